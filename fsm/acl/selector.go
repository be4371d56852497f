package acl

import (
	"bytes"
	"slices"
	"strings"

	"redoubt/resp"
)

// selector is a set of rights. One selector must allow a command with all its keys and
// channels. Every user has at least one selector.
type selector struct {
	allKeys     bool
	keys        []keyPattern
	allChannels bool
	channels    []pattern

	rules     []string // about commands, as entered; the first is "+@all" or "-@all"
	commands  set      // the allowed commands
	firstArgs []firstArg
}

// firstArg allows a command if its first argument is text.
type firstArg struct {
	command int
	text    string // in lower case
}

type keyPattern struct {
	pattern
	access Access
}

// Access says how a command uses a key.
type Access uint8

const (
	Read Access = 1 << iota
	Write
)

const nothing, everything = "-@all", "+@all"

func newSelector(c *Catalog, allChannels bool) *selector {
	return &selector{allChannels: allChannels, rules: []string{nothing}, commands: newSet(len(c.commands))}
}

func (s *selector) clone() *selector {
	clone := *s
	clone.keys, clone.channels = slices.Clone(s.keys), slices.Clone(s.channels)
	clone.rules, clone.commands = slices.Clone(s.rules), slices.Clone(s.commands)
	clone.firstArgs = slices.Clone(s.firstArgs)
	return &clone
}

// apply adds a rule. If the rule is invalid, it returns the reason.
func (s *selector) apply(e *editor, rule string) (why string) {
	switch strings.ToLower(rule) {
	case "allkeys", "~*":
		s.allKeys, s.keys = true, nil
	case "resetkeys":
		s.allKeys, s.keys = false, nil
	case "allchannels", "&*":
		s.allChannels, s.channels = true, nil
	case "resetchannels":
		s.allChannels, s.channels = false, nil
	case "allcommands", everything:
		s.all(true)
	case "nocommands", nothing:
		s.all(false)
	case "alldbs": // Valkey can limit a user to some databases. Here every user has all
	default:
		switch rule[0] {
		case '~', '%':
			return s.addKeys(rule)
		case '&':
			return s.addChannels(rule[1:])
		case '+', '-':
			return s.applyToCommands(e, rule)
		}
		return resp.ACLSyntax
	}
	return ""
}

func (s *selector) all(allowed bool) {
	for i := range s.commands {
		s.commands[i] = 0
		if allowed {
			s.commands[i] = ^uint64(0)
		}
	}
	s.firstArgs = nil
	s.rules = []string{nothing}
	if allowed {
		s.rules = []string{everything}
	}
}

// addKeys adds a rule of the form ~pattern, %R~pattern, %W~pattern or %RW~pattern.
func (s *selector) addKeys(rule string) (why string) {
	if s.allKeys {
		return resp.ACLAfterAllKeys
	}
	access, text := Read|Write, rule[1:]
	if rule[0] == '%' {
		access = 0
		for text != "" && text[0] != '~' {
			given := Access(0)
			switch text[0] {
			case 'R', 'r':
				given = Read
			case 'W', 'w':
				given = Write
			}
			if given == 0 || access&given != 0 {
				return resp.ACLSyntax
			}
			access, text = access|given, text[1:]
		}
		text = strings.TrimPrefix(text, "~")
		if access == 0 {
			return resp.ACLSyntax
		}
	}
	if HasSpace(text) {
		return resp.ACLSyntax
	}
	if i := slices.IndexFunc(s.keys, func(k keyPattern) bool { return string(k.text) == text }); i >= 0 {
		s.keys[i].access |= access
	} else {
		s.keys = append(s.keys, keyPattern{newPattern(text), access})
	}
	return ""
}

func (s *selector) addChannels(text string) (why string) {
	switch {
	case s.allChannels:
		return resp.ACLAfterAllChannels
	case HasSpace(text):
		return resp.ACLSyntax
	case !slices.ContainsFunc(s.channels, func(p pattern) bool { return string(p.text) == text }):
		s.channels = append(s.channels, newPattern(text))
	}
	return ""
}

// applyToCommands applies +command, -command, +@category, -@category or
// +command|first-argument.
func (s *selector) applyToCommands(e *editor, rule string) (why string) {
	allowed, name := rule[0] == '+', strings.ToLower(rule[1:])
	if isOfModule(name) && !e.catalog.has(name) {
		s.remember(rule[:1], name)
		return ""
	}
	if category, ok := strings.CutPrefix(name, "@"); ok {
		bit := e.catalog.category(category)
		if bit == 0 {
			return resp.ACLUnknown
		}
		isIn := func(number int) bool { return e.catalog.commands[number].Categories&bit != 0 }
		s.firstArgs = slices.DeleteFunc(s.firstArgs, func(f firstArg) bool { return isIn(f.command) })
		for number := range e.catalog.commands {
			if isIn(number) {
				s.put(e.catalog, number, allowed)
			}
		}
		s.remember(rule[:1], name)
		return ""
	}
	if number, ok := e.catalog.find(name); ok {
		s.firstArgs = slices.DeleteFunc(s.firstArgs, func(f firstArg) bool { return f.command == number })
		s.put(e.catalog, number, allowed)
		s.remember(rule[:1], name)
		return ""
	}
	at := strings.LastIndexByte(name, '|')
	if at < 0 || !allowed {
		return resp.ACLUnknown
	}
	number, ok := e.catalog.find(name[:at])
	switch first := name[at+1:]; {
	case !ok:
		return resp.ACLUnknown
	case strings.Contains(name[:at], "|"):
		return resp.ACLFirstArgOfSubcommand
	case first == "" || HasSpace(first):
		return resp.ACLSyntax
	case len(e.catalog.within[number]) > 0:
		return resp.ACLUnknown // the container has no such subcommand
	default:
		if f := (firstArg{number, strings.Clone(first)}); !slices.Contains(s.firstArgs, f) {
			s.firstArgs = append(s.firstArgs, f)
		}
	}
	s.remember(rule[:1], name)
	return ""
}

// isOfModule reports whether a name is a category or a command of the modules that come with Redis 8. Rules may
// name them even if redoubt does not have them.
func isOfModule(name string) bool {
	categories := strings.Fields("@array @bloom @cms @cuckoo @json @search @tdigest @timeseries @topk")
	prefix, command, _ := strings.Cut(name, ".")
	isCommand := command != "" && strings.Trim(command, "abcdefghijklmnopqrstuvwxyz_") == ""
	return slices.Contains(categories, name) ||
		isCommand && slices.Contains(strings.Fields("bf cf cms ft json tdigest topk ts"), prefix)
}

// put allows or forbids a command and all its subcommands.
func (s *selector) put(c *Catalog, number int, allowed bool) {
	s.commands.put(number, allowed)
	for _, sub := range c.within[number] {
		s.commands.put(sub, allowed)
	}
}

// remember stores a rule and removes earlier ones that no longer have an effect.
func (s *selector) remember(sign, name string) {
	prefix := name + "|"
	s.rules = slices.DeleteFunc(s.rules, func(rule string) bool {
		return rule[1:] == name || strings.HasPrefix(rule[1:], prefix)
	})
	s.rules = append(s.rules, sign+name)
}

// commandRules returns the rules about commands, such as "-@all +get".
func (s *selector) commandRules() string { return strings.Join(s.rules, " ") }

// keyRules returns the rules about keys, such as "~a* %R~b*".
func (s *selector) keyRules() string {
	if s.allKeys {
		return "~*"
	}
	var all []string
	for _, k := range s.keys {
		all = append(all, [...]string{Read: "%R~", Write: "%W~", Read | Write: "~"}[k.access]+string(k.text))
	}
	return strings.Join(all, " ")
}

func (s *selector) channelRules() string {
	if s.allChannels {
		return "&*"
	}
	var all []string
	for _, p := range s.channels {
		all = append(all, "&"+string(p.text))
	}
	return strings.Join(all, " ")
}

// listed returns the rules for ACL LIST and for the digest. They may create another selector, but they
// must not change: nodes of all versions compare the digest.
func (s *selector) listed() []string { return s.describe(strings.Fields) }

// exact returns rules that create an equal selector.
func (s *selector) exact() []string {
	rules := s.describe(words)
	if i := slices.Index(rules, "~*"); i >= 0 && !s.allKeys {
		rules[i] = readWriteAll
	}
	return rules
}

// readWriteAll allows the same as ~*, but other patterns may stand beside it.
const readWriteAll = "%RW~*"

func (s *selector) describe(split func(string) []string) (rules []string) {
	rules = split(s.keyRules())
	if !s.allChannels {
		rules = append(rules, "resetchannels")
	}
	rules = append(rules, split(s.channelRules())...)
	return append(rules, s.rules...)
}

// size returns the number of rules.
func (s *selector) size() int { return 1 + len(s.keys) + len(s.channels) + len(s.rules) }

// HasSpace reports whether text contains a character that separates rules.
func HasSpace(text string) bool { return strings.ContainsAny(text, spaces+"\x00") }

const spaces = " \t\n\v\f\r"

// words splits rules. Unlike strings.Fields it keeps the spaces of Unicode, which a name, a password
// or a pattern may contain.
func words(text string) []string { return strings.FieldsFunc(text, isSpace) }

func isSpace(r rune) bool { return strings.ContainsRune(spaces, r) }

// pattern is a glob pattern.
type pattern struct {
	text  []byte
	stars int
}

func newPattern(text string) pattern {
	return pattern{[]byte(text), strings.Count(text, "*")}
}

func (p *pattern) is(text []byte) bool { return bytes.Equal(p.text, text) }
