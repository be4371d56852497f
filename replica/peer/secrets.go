package peer

import (
	"net"
	"slices"

	"redoubt/raft"
)

// maxSecrets limits the macs of a caller. It has at most two secrets and two passwords.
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

// proofs returns one proof for each secret that counts on conn. The empty secret would lead around the users, so
// beside them it counts only within this machine.
func (t *Transport) proofs(conn net.Conn, h hello, c challenge) (all []*proof) {
	for _, secret := range t.secrets() {
		if secret != "" || !t.config.HasUsers() || isWithinMachine(conn) {
			all = append(all, newProof(secret, h, c))
		}
	}
	return all
}

func isWithinMachine(conn net.Conn) bool {
	local, _ := conn.LocalAddr().(*net.TCPAddr)
	remote, _ := conn.RemoteAddr().(*net.TCPAddr)
	return local != nil && remote != nil && (remote.IP.IsLoopback() || remote.IP.Equal(local.IP))
}

// noProof is the refusal of a node that has no proof for a connection.
func noProof() *refusal {
	return &refusal{
		word: refusedNoSecret,
		text: "a node with users refuses nodes of other machines until all have a cluster-secret",
	}
}

// AcceptsAnybody reports whether this node has neither a cluster secret nor a password in its place.
func (t *Transport) AcceptsAnybody() bool {
	return t.config.Secrets[0] == "" && (t.config.Passwords == nil || t.config.Passwords()[0] == "")
}

// AcceptsPassword reports whether a password of clients is a secret of this node.
func (t *Transport) AcceptsPassword() bool {
	return t.config.Passwords != nil && slices.ContainsFunc(t.config.Passwords(), func(password string) bool {
		return password != "" && slices.Contains(t.secrets(), password)
	})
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
