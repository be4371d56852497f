package peer

import "slices"

// PasswordLevel is the first command level whose releases all prove Config.Passwords.
const PasswordLevel = 2

const (
	// maxSecrets per node: the empty one, a second secret and two passwords.
	maxSecrets = 4
	// maxOldSecrets is how many macs a node of release 0.1.0 accepts.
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
		if !p.provisional || !t.strict.Load() {
			all = append(all, p)
		}
	}
	return all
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
