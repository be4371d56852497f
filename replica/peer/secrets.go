package peer

import (
	"slices"

	"redoubt/raft"
)

// PasswordLevel is the first command level whose releases all prove Config.Passwords.
const PasswordLevel = 2

const (
	// maxSecrets per node: the empty one, a second secret and two passwords.
	maxSecrets = 4
	// maxOldSecrets is how many macs a node of the preview accepts.
	maxOldSecrets = 2
)

// proofs returns one proof for each secret of this node. Those of Config.Secrets come first, because
// older releases know only these.
func (t *Transport) proofs(h hello, c challenge) []*proof {
	var passwords []string
	if t.config.Passwords != nil && t.config.Secrets[0] == "" {
		passwords = t.config.Passwords()
	}
	var all []*proof
	for _, secret := range slices.Concat(t.config.Secrets, passwords) {
		p := newProof(secret, h, c)
		p.provisional = secret == "" && len(passwords) > 0 && passwords[0] != ""
		if !p.provisional || !t.strict.Load() && !t.passwordFirst.Load() {
			all = append(all, p)
		}
	}
	return all
}

// AcceptsAnybody reports whether this node has neither a cluster secret nor a password in its place.
func (t *Transport) AcceptsAnybody() bool {
	return t.config.Secrets[0] == "" && (t.config.Passwords == nil || t.config.Passwords()[0] == "")
}

// RequirePassword ends the time in which a node with Config.Passwords also accepts the empty secret.
// It closes the connections of callers that have proven only that. It returns true the first time.
func (t *Transport) RequirePassword() bool {
	if t.strict.Swap(true) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, in := range t.inbound {
		if in.provisional {
			in.link.cancel()
		}
	}
	return true
}

// levelToSendLocked keeps the cluster below PasswordLevel while this node would then refuse a caller.
// The leader may have no password, so it cannot know this.
func (t *Transport) levelToSendLocked(level uint64) uint64 {
	if t.strict.Load() {
		return level
	}
	for _, in := range t.inbound {
		if in.provisional {
			return min(level, PasswordLevel-1)
		}
	}
	return level
}

// OtherSecrets returns the members that have another secret or password than this node. Older releases
// prove no password, so that alone does not count.
func (t *Transport) OtherSecrets() (ids []raft.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.peers {
		in := t.inbound[inboundKey{id, laneCtl}]
		if !p.guest && (p.otherSecret.Load() || in != nil && in.provisional && runOf(in.version) != 0) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
