package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"redoubt/resp"
)

// In Redis, requirepass only sets the password of the default user. Here it is a setting of each node, so that one
// node after the other can get a new one, and a restart of one node does not change all. So the default user says
// whether it takes the requirepass of its node. It does until a command or a file replaces its passwords. From then
// on it has only the passwords that the cluster stores.
//
// WithRequirePass gives the user that is in force on a node. Logins, ACL LIST and ACL SAVE all use it.

// These modifiers exist only for the default user.
const (
	// TakeRequirePass makes it take requirepass again.
	TakeRequirePass = "requirepass"
	// EndRequirePass ends that. It may continue with =HASH,HASH: if the user took requirepass until now, it keeps
	// these passwords as its own.
	EndRequirePass = "norequirepass"
)

// RequirePass has the passwords of a node's settings. nil means none.
type RequirePass struct{ hashes [][sha256.Size]byte }

// NewRequirePass returns nil without a first password. The second one may be "".
func NewRequirePass(first, second string) *RequirePass {
	if first == "" {
		return nil
	}
	r := &RequirePass{[][sha256.Size]byte{sha256.Sum256([]byte(first))}}
	if second != "" && second != first {
		r.hashes = append(r.hashes, sha256.Sum256([]byte(second)))
	}
	return r
}

// End returns the modifier that makes these passwords ordinary ones, which later modifiers can remove.
func (r *RequirePass) End() string {
	var texts []string
	for _, hash := range r.hashes {
		texts = append(texts, hex.EncodeToString(hash[:]))
	}
	return EndRequirePass + "=" + strings.Join(texts, ",")
}

// RemovesPasswords reports whether a modifier can take a password away.
func RemovesPasswords(modifier []byte) bool {
	m := strings.ToLower(string(modifier))
	return m == "nopass" || m == "resetpass" || m == "reset" || strings.HasPrefix(m, "<") || strings.HasPrefix(m, "!")
}

// TakesRequirePass reports whether this is the default user, and the requirepass of a node counts for it.
func (u *User) TakesRequirePass() bool { return u != nil && u.ID == 0 && !u.endsRequirePass }

// WithRequirePass returns the user as it is in force on a node. u may be nil.
func (u *User) WithRequirePass(r *RequirePass) *User {
	if r == nil || !u.TakesRequirePass() {
		return u
	}
	inForce := *u
	inForce.putFirst(r.hashes)
	return &inForce
}

// putFirst gives the user passwords before its others.
func (u *User) putFirst(hashes [][sha256.Size]byte) {
	all := slices.Clone(hashes)
	for _, hash := range u.passwords {
		if !slices.Contains(hashes, hash) {
			all = append(all, hash)
		}
	}
	u.passwords, u.noPass = all, false
}

// isAboutRequirePass reports whether applyRequirePass handles this modifier, which is in lower case.
func (e *editor) isAboutRequirePass(u *User, word string) bool {
	name, _, _ := strings.Cut(word, "=")
	return u.Name == DefaultUser && (word == TakeRequirePass || name == EndRequirePass)
}

func (u *User) applyRequirePass(word string) (why string) {
	name, list, hasList := strings.Cut(word, "=")
	if hasList && !u.endsRequirePass {
		first, second, hasSecond := strings.Cut(list, ",")
		texts := []string{first}
		if hasSecond && second != first {
			texts = append(texts, second)
		}
		var hashes [][sha256.Size]byte
		for _, text := range texts {
			hash, ok := parseHash(text)
			if !ok {
				return resp.ACLBadHash
			}
			hashes = append(hashes, hash)
		}
		u.putFirst(hashes)
	}
	u.endsRequirePass = name == EndRequirePass
	return ""
}
