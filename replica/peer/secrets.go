package peer

import (
	"slices"

	"redoubt/raft"
)

// maxSecrets limits the macs of a caller. Release 0.1.0 may send four: for the empty secret, a second
// secret and two passwords.
const maxSecrets = 4

// secrets returns what this node proves and accepts. Passwords take the place of an empty first
// secret. The empty secret counts only while the first password is empty, too.
func (t *Transport) secrets() []string {
	secrets := t.config.Secrets
	if secrets[0] != "" || t.config.Passwords == nil {
		return secrets
	}
	passwords := t.config.Passwords()
	all := slices.Concat(secrets[1:], passwords)
	if passwords[0] == "" {
		return all
	}
	return slices.DeleteFunc(all, func(secret string) bool { return secret == "" })
}

// proofs returns one proof for each secret of this node.
func (t *Transport) proofs(h hello, c challenge) (all []*proof) {
	for _, secret := range t.secrets() {
		all = append(all, newProof(secret, h, c))
	}
	return all
}

// AcceptsAnybody reports whether this node has neither a cluster secret nor a password in its place.
func (t *Transport) AcceptsAnybody() bool {
	return t.config.Secrets[0] == "" && (t.config.Passwords == nil || t.config.Passwords()[0] == "")
}

// OtherSecrets returns the members that have another secret or password than this node.
func (t *Transport) OtherSecrets() (ids []raft.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.peers {
		if !p.guest && p.otherSecret.Load() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
