package acl

import (
	"slices"
	"strings"

	"redoubt/internal/glob"
)

// Request is a command that a user wants to run.
type Request struct {
	Command  int // its number in the Catalog
	Args     [][]byte
	Keys     []Key
	Channels []Channel
}

// Key is an argument that is a key, and how the command uses this key.
type Key struct {
	At     int // position in Request.Args
	Access Access
}

// Channel is an argument that is a channel or a pattern of channels.
type Channel struct {
	At      int
	Pattern bool
}

// Reason says why a command is denied. If several selectors deny it for different reasons, the
// highest one is reported.
type Reason uint8

const (
	Allowed Reason = iota
	NoCommand
	NoKey
	NoChannel
	TooManySteps // too many comparisons of keys with rules
	NoUser       // the user was deleted
)

// Denial says why a user may not run a command. The zero Denial means that the command is
// allowed.
type Denial struct {
	Reason Reason
	At     int    // position of the denied key or channel
	Needed string // the denied command, if it is another than the one that was sent
	User   string // its name
}

// maxSteps limits the comparisons with rules for one command. They may take up to a third of a
// second, during which the node applies nothing else.
const maxSteps = 1 << 22

// MayAll reports whether the user may run everything, so that no checks are needed.
func (u *User) MayAll() bool {
	for _, s := range u.selectors {
		if s.allKeys && s.allChannels && len(s.rules) == 1 && s.rules[0] == everything {
			return true
		}
	}
	return false
}

// PassedRules estimates the cost of the rules that a check skips, in comparisons. The counts of the checks leave that
// out. arguments is the length of the command. u may be nil.
func (u *User) PassedRules(arguments int) (comparisons int) {
	const rulesPerComparison, bytesPerComparison = 8, 16
	if u == nil {
		return 0
	}
	rules, firstArgs := 0, 0
	for _, s := range u.selectors {
		rules += 1 + len(s.keys) + len(s.channels)
		firstArgs += len(s.firstArgs)
	}
	comparisons = len(u.selectors) - 1 + arguments*rules/rulesPerComparison
	if firstArgs > 0 {
		comparisons += firstArgs + int(u.bytes)/bytesPerComparison
	}
	return comparisons
}

// MayHear reports whether the user may subscribe to a channel or to a pattern of channels. It also returns the
// number of comparisons with rules.
func (u *User) MayHear(name []byte, isPattern bool) (isAllowed bool, comparisons int) {
	const ruleBytes, bytesPerComparison = 64, 256 // a pattern takes no steps, because it must be equal to a rule
	steps, rules := maxSteps, 0
	isAllowed = slices.ContainsFunc(u.selectors, func(s *selector) bool {
		rules += 1 + len(s.channels)
		return s.allChannels || s.allowsChannel(name, isPattern, &steps)
	})
	return isAllowed, min(maxSteps-steps, maxSteps) + rules*(ruleBytes+len(name))/bytesPerComparison
}

// KeepsChannelsOf reports whether u still has each rule about channels that old has.
func (u *User) KeepsChannelsOf(old *User) bool {
	rules := map[string]bool{}
	for _, s := range u.selectors {
		if s.allChannels {
			return true
		}
		for _, p := range s.channels {
			rules[string(p.text)] = true
		}
	}
	return !slices.ContainsFunc(old.selectors, func(s *selector) bool {
		return s.allChannels || slices.ContainsFunc(s.channels, func(p pattern) bool { return !rules[string(p.text)] })
	})
}

// Check decides whether a user may run a command. nil is a deleted user, which may run nothing.
func (u *Users) Check(user *User, r *Request) Denial {
	d, _ := u.CheckCounting(user, r)
	return d
}

// CheckCounting is Check, and also returns the number of comparisons with rules.
func (u *Users) CheckCounting(user *User, r *Request) (_ Denial, comparisons int) {
	if user == nil {
		return Denial{Reason: NoUser}, 0
	}
	denial, steps := Denial{Reason: NoCommand}, maxSteps
	for _, s := range user.selectors {
		d := s.check(u.catalog, r, &steps)
		if d.Reason == Allowed || d.Reason == TooManySteps {
			return d, min(maxSteps-steps, maxSteps)
		}
		if d.Reason > denial.Reason || d.Reason == denial.Reason && d.At > denial.At {
			denial = d
		}
	}
	denial.User = user.Name
	return denial, maxSteps - steps
}

// ReadsAllKeys reports whether the user may run a command that reads keys that are not among
// its arguments. It also returns the number of comparisons with rules.
func (u *Users) ReadsAllKeys(user *User, r *Request) (isAllowed bool, comparisons int) {
	if user == nil {
		return false, 0
	}
	steps := maxSteps
	isAllowed = slices.ContainsFunc(user.selectors, func(s *selector) bool {
		return s.readsAll() && s.check(u.catalog, r, &steps).Reason == Allowed
	})
	return isAllowed, min(maxSteps-steps, maxSteps)
}

// HasPrefixes reports whether a user may run a command, and has an access to all keys that begin with one of the
// prefixes. One selector must allow all that. Only a pattern of the form text* counts, because no other one is sure to
// match all such keys.
func (u *Users) HasPrefixes(
	user *User, r *Request, prefixes []string, access Access,
) (isAllowed bool, comparisons int) {
	if user == nil {
		return false, 0
	}
	steps := maxSteps
	isAllowed = slices.ContainsFunc(user.selectors, func(s *selector) bool {
		lacks := func(prefix string) bool { return !s.hasPrefix(prefix, access, &steps) }
		lacksOne := slices.ContainsFunc(prefixes, lacks)
		return !lacksOne && s.check(u.catalog, r, &steps).Reason == Allowed
	})
	return isAllowed, min(maxSteps-steps, maxSteps)
}

func (s *selector) readsAll() bool {
	for i := range s.keys {
		if k := &s.keys[i]; k.access&Read != 0 && string(k.text) == "*" {
			return true
		}
	}
	return s.allKeys
}

// hasPrefix reports whether one pattern gives an access to all keys with a prefix. It returns false when the steps are
// used up.
func (s *selector) hasPrefix(prefix string, access Access, steps *int) bool {
	for i := 0; i < len(s.keys) && *steps > 0; i++ {
		k := &s.keys[i]
		*steps -= 1 + min(len(k.text), len(prefix))/16
		if k.access&access == access && coversPrefix(k.text, prefix) {
			return true
		}
	}
	return s.allKeys
}

// coversPrefix reports whether a pattern is a beginning of the prefix, and then a star.
func coversPrefix(pattern []byte, prefix string) bool {
	for ; len(pattern) > 1 && prefix != ""; pattern, prefix = pattern[1:], prefix[1:] {
		if pattern[0] == '\\' {
			pattern = pattern[1:]
		} else if strings.IndexByte("*?[", pattern[0]) >= 0 {
			return false
		}
		if pattern[0] != prefix[0] {
			return false
		}
	}
	return string(pattern) == "*"
}

func (s *selector) check(c *Catalog, r *Request, steps *int) Denial {
	if !s.commands.has(r.Command) && !c.open.has(r.Command) && !s.allowsFirstArg(c, r) {
		return Denial{Reason: NoCommand}
	}
	if !s.allKeys {
		for _, key := range r.Keys {
			if !s.allowsKey(r.Args[key.At], key.Access, steps) {
				return denied(NoKey, key.At, *steps)
			}
		}
	}
	if !s.allChannels {
		for _, channel := range r.Channels {
			if !s.allowsChannel(r.Args[channel.At], channel.Pattern, steps) {
				return denied(NoChannel, channel.At, *steps)
			}
		}
	}
	return Denial{}
}

func denied(why Reason, at, steps int) Denial {
	if steps < 0 {
		why = TooManySteps
	}
	return Denial{Reason: why, At: at}
}

func (s *selector) allowsFirstArg(c *Catalog, r *Request) bool {
	for _, allowed := range s.firstArgs {
		if allowed.command == r.Command && len(r.Args) > 1 && equalFold(r.Args[1], allowed.text) {
			return true
		}
	}
	return false
}

// equalFold compares arg with a lower-case text, ignoring case.
func equalFold(arg []byte, lower string) bool {
	if len(arg) != len(lower) {
		return false
	}
	for i, b := range arg {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != lower[i] {
			return false
		}
	}
	return true
}

func (s *selector) allowsKey(key []byte, access Access, steps *int) bool {
	for i := range s.keys {
		if k := &s.keys[i]; k.access&access == access && k.matches(key, steps) {
			return true
		}
	}
	return false
}

// allowsChannel reports whether a rule allows a channel. A subscription to a pattern needs a
// rule with exactly the same pattern.
func (s *selector) allowsChannel(name []byte, isPattern bool, steps *int) bool {
	for i := range s.channels {
		p := &s.channels[i]
		if isPattern && p.is(name) || !isPattern && p.matches(name, steps) {
			return true
		}
	}
	return false
}

// matches returns false if there are no steps left.
func (p *pattern) matches(text []byte, steps *int) bool {
	const bytesPerStep = 16
	cost := len(p.text) + len(text)
	if p.stars > 1 {
		cost = len(p.text) * len(text)
	}
	*steps -= 1 + cost/bytesPerStep
	return *steps >= 0 && glob.Match(p.text, text)
}
