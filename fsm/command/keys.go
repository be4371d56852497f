package command

import (
	"errors"
	"strings"

	"redoubt/resp"
)

// Key is a key among the arguments of a command.
type Key struct {
	At    int
	Flags string // of the KeySpec that found it
}

// Keys returns the keys among args, which is a complete command, in order. They share the
// memory of args. The text of the error is a reply.
func (s *Spec) Keys(args [][]byte) ([][]byte, error) {
	found, err := s.FindKeys(args)
	if err != nil {
		return nil, err
	}
	keys := make([][]byte, len(found))
	for i, f := range found {
		keys[i] = args[f.At]
	}
	return keys, nil
}

// Inner returns the command that is an argument of a command such as REDOUBT ONCE; nil: none.
func (s *Spec) Inner(args [][]byte) (inner *Spec, innerArgs [][]byte) {
	if s.InnerAt == 0 || len(args) <= s.InnerAt {
		return nil, nil
	}
	inner, _ = s.table.Resolve(args[s.InnerAt:])
	return inner, args[s.InnerAt:]
}

// AccessedKeys returns the keys for which a user needs rights. Arguments may be missing.
func (s *Spec) AccessedKeys(args [][]byte) (found []Key) {
	if s.findsKeys != nil {
		return s.findsKeys(args)
	}
	if s.HasKeys() {
		found, _ = s.FindKeys(args) // after an error the command has no effect
	}
	return found
}

// FindKeys returns the keys that KeySpecs find, as COMMAND GETKEYS shows them.
func (s *Spec) FindKeys(args [][]byte) ([]Key, error) {
	start := 0
	// A client chooses the depth, so this is no recursion.
	for inner, innerArgs := s.Inner(args); inner != nil; inner, innerArgs = s.Inner(args) {
		start, s, args = start+s.InnerAt, inner, innerArgs
	}
	var found []Key
	for i := range s.KeySpecs {
		k := &s.KeySpecs[i]
		if k.IsUnknown() {
			continue
		}
		first, ok := k.begin(args)
		last := 0
		if ok {
			last, ok = k.end(args, &first)
		}
		switch {
		case !ok && k.Keyword != "" && (i > 0 || s.Flags&FlagNoMandatoryKeys != 0):
			continue // an optional part that is not present
		case !ok:
			return nil, errors.New(resp.ErrInvalidArguments)
		}
		if keys := (last-first)/k.Step + 1; keys > 1 { // append would leave four times as much garbage
			found = append(make([]Key, 0, len(found)+keys), found...)
		}
		for at := first; at <= last; at += k.Step {
			found = append(found, Key{start + at, s.flagsOf(k, args)})
		}
	}
	return found, nil
}

func (s *Spec) flagsOf(k *KeySpec, args [][]byte) string {
	if s.keyFlags != nil && strings.Contains(k.Flags, "variable_flags") {
		return s.keyFlags(args)
	}
	return k.Flags
}

// begin finds the position of the first key, or of the number of keys.
func (k *KeySpec) begin(args [][]byte) (int, bool) {
	switch {
	case k.Keyword == "":
		return k.Index, true
	case k.Index >= 0:
		for i := k.Index; i < len(args); i++ {
			if OptionIs(args[i], k.Keyword) {
				return i + 1, true
			}
		}
	default:
		for i := len(args) + k.Index; i > 1; i-- { // 1 is the first argument, never an option
			if OptionIs(args[i], k.Keyword) {
				return i + 1, true
			}
		}
	}
	return 0, false
}

// end finds the position of the last key. If the spec has a number of keys, end also moves
// first to the position after this number.
func (k *KeySpec) end(args [][]byte, first *int) (int, bool) {
	last := *first + k.Last
	if k.Keyword != "" && *first >= len(args) {
		return 0, false
	}
	switch {
	case k.Counted:
		if *first >= len(args) {
			return 0, false
		}
		n, ok := resp.ParseInt(args[*first])
		if !ok || n < 0 || n > int64(len(args)) {
			return 0, false
		}
		*first++
		last = *first + (int(n)-1)*k.Step
	case k.Last < 0 && k.Limit > 1:
		last = *first + (len(args)-*first)/k.Limit - 1
	case k.Last < 0:
		last = len(args) + k.Last
	}
	hasNone := last < *first && (k.Counted || k.Limit > 1)
	return last, !hasNone && last < len(args)
}

// optionKeys returns a function that finds the keys of a command in the same way as the command
// itself: it reads one option after the other, from args[first] on, and skips their values. A
// KeySpec only searches for a word. values contains the number of values of each option.
func optionKeys(first int, values map[string]int) func(args [][]byte) []Key {
	return func(args [][]byte) (found []Key) {
		if first > 1 {
			found = append(found, Key{1, "RO access"})
		}
		for i := first; i < len(args); i++ {
			var lower [maxNameBytes]byte
			word := string(LowerASCII(lower[:0], args[i][:min(len(args[i]), maxNameBytes)]))
			switch word {
			case "store", "storedist":
				if i+1 < len(args) {
					found = append(found, Key{i + 1, "OW update"})
				}
			case "streams":
				found = append(make([]Key, 0, len(found)+(len(args)-i)/2), found...)
				for at := i + 1; at <= i+(len(args)-1-i)/2; at++ {
					found = append(found, Key{at, "RO access"})
				}
				return found
			}
			i += values[word]
		}
		return found
	}
}

// migrateKeys finds the keys of MIGRATE: either one key before the options, or all keys after
// the word KEYS.
func migrateKeys(args [][]byte) (found []Key) {
	const flags = "RW access delete"
	if len(args) > 3 && len(args[3]) > 0 {
		return []Key{{3, flags}}
	}
	for i := 6; i < len(args); i++ {
		switch {
		case OptionIs(args[i], "auth"):
			i++
		case OptionIs(args[i], "auth2"):
			i += 2
		case OptionIs(args[i], "keys"):
			for at := i + 1; at < len(args); at++ {
				found = append(found, Key{at, flags})
			}
			return found
		}
	}
	return found
}

// The number of values of the options of some commands.
var (
	sortValues  = map[string]int{"limit": 2, "by": 1, "get": 1, "store": 1}
	geoValues   = map[string]int{"count": 1, "store": 1, "storedist": 1}
	xreadValues = map[string]int{"block": 1, "count": 1, "group": 2}
)
