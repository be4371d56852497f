package acl

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"math"
	"slices"
	"strings"

	"redoubt/resp"
)

// User is a user with its rights. It never changes.
type User struct {
	Name string
	// ID is unique. A later user with the same name has another ID, so connections of a deleted
	// user do not get the rights of the new one. The default user has ID 0.
	ID uint64

	on        bool
	noPass    bool
	sanitize  string // a modifier without effect here, or ""
	passwords [][sha256.Size]byte
	selectors []*selector // the first one contains the rules outside parentheses

	endsRequirePass bool // the requirepass of a node no longer counts for the default user

	digest, bytes uint64
}

// DefaultUser is the name of the user of new connections.
const DefaultUser = "default"

// Node is the user ID of commands that a node runs by itself. They may do everything.
const Node = math.MaxUint64

const (
	maxRules = 1024
	maxBytes = 64 << 10
)

// editor changes users.
type editor struct {
	catalog     *Catalog
	allChannels bool                  // for new selectors: acl-pubsub-default
	isRestoring bool                  // the limits are for input, and the stored form of a user may be longer than that
	count       func(comparisons int) // gets the cost of each modifier; it may be nil
}

func (e *editor) newUser(name string, id uint64) *User {
	return &User{Name: name, ID: id, selectors: []*selector{newSelector(e.catalog, e.allChannels)}}
}

func (u *User) clone() *User {
	clone := *u
	clone.passwords, clone.selectors = slices.Clone(u.passwords), nil
	for _, s := range u.selectors {
		clone.selectors = append(clone.selectors, s.clone())
	}
	return &clone
}

// modify returns a copy of u with all modifiers applied, or an error reply.
func (e *editor) modify(u *User, modifiers []string) (changed *User, errText string) {
	isLimited := !e.isRestoring
	if isLimited && len(modifiers) > 4*maxRules {
		return nil, resp.ErrUserTooLong
	}
	modifiers, errText = e.joinSelectors(modifiers)
	if errText != "" {
		return nil, errText
	}
	u = u.clone()
	oldRules, rules := u.size(), 0
	for _, m := range modifiers {
		if isLimited && len(m) > maxBytes {
			return nil, resp.ErrUserTooLong
		}
		added := len(words(m))
		rules += added
		if isLimited && rules > 4*maxRules {
			return nil, resp.ErrUserTooLong
		}
		if m == "" {
			continue
		}
		if e.count != nil {
			e.count(added * (oldRules + rules))
		}
		if why := e.apply(u, m); why != "" {
			return nil, resp.ACLModifier(m, why)
		}
	}
	u.summarize()
	if isLimited && (u.size() > maxRules || u.bytes > maxBytes) {
		return nil, resp.ErrUserTooLong
	}
	return u.compacted(), ""
}

// joinSelectors combines selectors that were passed in several arguments. One that begins inside another one
// is a wrong rule of the first.
func (e *editor) joinSelectors(modifiers []string) (joined []string, errText string) {
	var open []string
	for _, m := range modifiers {
		switch {
		case strings.HasPrefix(m, "(") && !strings.HasSuffix(m, ")") && open == nil:
			open = []string{m}
		case open == nil:
			joined = append(joined, m)
		default:
			open = append(open, m)
			if strings.HasSuffix(m, ")") {
				joined = append(joined, strings.Join(open, " "))
				open = nil
			}
		}
	}
	if open != nil {
		return nil, resp.UnmatchedSelector(open[0])
	}
	return joined, ""
}

// apply applies one modifier to u. If the modifier is invalid, it returns the reason.
func (e *editor) apply(u *User, m string) (why string) {
	switch word := strings.ToLower(m); word {
	case "on", "off":
		u.on = word == "on"
	case "sanitize-payload", "skip-sanitize-payload":
		u.sanitize = strings.Clone(word)
	case "nopass", "resetpass":
		u.noPass, u.passwords = word == "nopass", nil
	case "clearselectors":
		u.selectors = u.selectors[:1]
	case "reset":
		selectors := []*selector{newSelector(e.catalog, e.allChannels)}
		*u = User{Name: u.Name, ID: u.ID, sanitize: "sanitize-payload", selectors: selectors,
			endsRequirePass: u.endsRequirePass}
	default:
		switch {
		case e.isAboutRequirePass(u, word):
			return u.applyRequirePass(word)
		case strings.ContainsRune("><#!", rune(m[0])):
			return u.applyPassword(m)
		case m[0] == '(' && m[len(m)-1] == ')':
			s := newSelector(e.catalog, e.allChannels)
			for _, rule := range words(m[1 : len(m)-1]) {
				if why := s.apply(e, rule); why != "" {
					return why
				}
			}
			u.selectors = append(u.selectors, s)
			return ""
		}
		return u.selectors[0].apply(e, m)
	}
	return ""
}

// applyPassword applies >password, <password, #hash or !hash.
func (u *User) applyPassword(m string) (why string) {
	hash := sha256.Sum256([]byte(m[1:]))
	if m[0] == '#' || m[0] == '!' {
		var ok bool
		if hash, ok = parseHash(m[1:]); !ok {
			return resp.ACLBadHash
		}
	}
	at := slices.Index(u.passwords, hash)
	switch {
	case m[0] == '<' || m[0] == '!':
		if at < 0 {
			return resp.ACLNoSuchPassword
		}
		u.passwords = slices.Delete(u.passwords, at, at+1)
		return ""
	case at < 0:
		u.passwords = append(u.passwords, hash)
	}
	u.noPass = false
	return ""
}

func parseHash(text string) (hash [sha256.Size]byte, ok bool) {
	if len(text) != hashBytes {
		return hash, false
	}
	decoded, err := hex.DecodeString(text)
	if err != nil || strings.ToLower(text) != text {
		return hash, false
	}
	return [sha256.Size]byte(decoded), true
}

// HashPasswords returns modifiers of ACL SETUSER with hashes instead of passwords, so that no
// password is written to a log. An invalid modifier stays invalid. It does not change its argument.
func HashPasswords(modifiers [][]byte) [][]byte {
	hashed := slices.Clone(modifiers)
	for i, m := range modifiers {
		if at := passwordAt(m); at >= 0 {
			hashed[i] = appendHashed(make([]byte, 0, at+1+hashBytes), m)
		}
	}
	return hashed
}

// hashBytes is the length of a hash in hexadecimal.
const hashBytes = 2 * sha256.Size

// MaxHashBytes returns how much longer a modifier or a line may be with hashes instead of its passwords.
func MaxHashBytes(text []byte) (sum int) {
	for word := range bytes.FieldsFuncSeq(text, isSpace) {
		if passwordAt(word) >= 0 {
			sum += hashBytes
		}
	}
	return sum
}

// appendHashed appends a modifier, with a hash instead of its password.
func appendHashed(dst, m []byte) []byte {
	at := passwordAt(m)
	if at < 0 {
		return append(dst, m...)
	}
	dst = append(dst, m[:at]...)
	hash := sha256.Sum256(m[at+1:])
	switch m[at] {
	case '>':
		return hex.AppendEncode(append(dst, '#'), hash[:])
	case '<':
		return hex.AppendEncode(append(dst, '!'), hash[:])
	}
	return append(append(dst, m[at]), "(redacted)"...)
}

// passwordAt returns the position of the sign before a password; -1: there is none. It also finds a
// password that is in the wrong place: within a selector, after other rules in one argument, or
// instead of a hash.
func passwordAt(m []byte) int {
	if len(m) > 0 && (m[0] == '#' || m[0] == '!') {
		if _, ok := parseHash(string(m[1:])); !ok {
			return 0
		}
	}
	for i, b := range m {
		if (b == '>' || b == '<') && (i == 0 || i == 1 && m[0] == '(' || HasSpace(string(m[i-1:i]))) {
			return i
		}
	}
	return -1
}

// HashPasswordsOfLine is HashPasswords for a line of a file of users.
func HashPasswordsOfLine(line []byte) []byte {
	hashed := make([]byte, 0, len(line)+MaxHashBytes(line))
	for word := range bytes.FieldsFuncSeq(line, isSpace) {
		isName := string(hashed) == "user"
		if len(hashed) > 0 {
			hashed = append(hashed, ' ')
		}
		if isName {
			hashed = append(hashed, word...)
		} else {
			hashed = appendHashed(hashed, word)
		}
	}
	return hashed
}

// Accepts reports whether the user can log in with the password. The time for comparing
// passwords does not depend on how much of the password is correct. A nil user is never
// accepted.
func (u *User) Accepts(password []byte) bool { return u.AcceptsHash(sha256.Sum256(password)) }

// AcceptsHash is Accepts for the SHA-256 of a password.
func (u *User) AcceptsHash(hash [sha256.Size]byte) bool {
	right := 0
	if u == nil || !u.on {
		return false
	}
	for i := range u.passwords {
		right |= subtle.ConstantTimeCompare(hash[:], u.passwords[i][:])
	}
	return u.noPass || right == 1
}

// IsOn reports whether the user can log in.
func (u *User) IsOn() bool { return u.on }

// NeedsNoPassword reports whether any password is accepted.
func (u *User) NeedsNoPassword() bool { return u.noPass }

// WithDefaultFlags returns the user as Redis 7.2 shows it: with sanitize-payload, unless it has the
// opposite flag.
func (u *User) WithDefaultFlags() *User {
	shown := *u
	shown.sanitize = cmp.Or(u.sanitize, "sanitize-payload")
	return &shown
}

// Flags returns the flags of the user, such as "on" and "nopass".
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.on {
		flags[0] = "on"
	}
	if u.noPass {
		flags = append(flags, "nopass")
	}
	if u.sanitize != "" {
		flags = append(flags, u.sanitize)
	}
	return flags
}

// Passwords returns the hashes of the passwords in hexadecimal.
func (u *User) Passwords() []string {
	var all []string
	for i := range u.passwords {
		all = append(all, hex.EncodeToString(u.passwords[i][:]))
	}
	return all
}

// Rights contains the rules of one selector, separated by spaces.
type Rights struct{ Commands, Keys, Channels string }

// Rights returns the rules of all selectors. The first element contains the rules outside
// parentheses.
func (u *User) Rights() []Rights {
	var all []Rights
	for _, s := range u.selectors {
		all = append(all, Rights{s.commandRules(), s.keyRules(), s.channelRules()})
	}
	return all
}

// describe returns the modifiers of the user. rules is selector.listed or selector.exact.
func (u *User) describe(rules func(*selector) []string) []string {
	all := u.Flags()
	for _, hash := range u.Passwords() {
		all = append(all, "#"+hash)
	}
	all = append(all, rules(u.selectors[0])...)
	for _, s := range u.selectors[1:] {
		all = append(all, "("+strings.Join(rules(s), " ")+")")
	}
	return all
}

// String returns the user in the format of ACL LIST.
func (u *User) String() string { return u.line((*selector).listed) }

func (u *User) line(rules func(*selector) []string) string {
	return "user " + u.Name + " " + strings.Join(u.describe(rules), " ")
}

func (u *User) size() int {
	n := len(u.passwords)
	for _, s := range u.selectors {
		n += s.size()
	}
	return n
}
