package fsm

import (
	"errors"
	"strings"

	"redoubt/resp"
)

// foundKey is a key among the arguments of a command.
type foundKey struct {
	at    int
	flags string // of the KeySpec that found it
}

// Keys returns the keys among args, which is a complete command, in order. They share the
// memory of args. The text of the error is a reply.
func (s *Spec) Keys(args [][]byte) ([][]byte, error) {
	found, err := s.findKeys(args)
	if err != nil {
		return nil, err
	}
	keys := make([][]byte, len(found))
	for i, f := range found {
		keys[i] = args[f.at]
	}
	return keys, nil
}

// Inner returns the command that is an argument of a command such as REDOUBT ONCE; nil: none.
func (s *Spec) Inner(args [][]byte) (inner *Spec, innerArgs [][]byte) {
	if s.inner == 0 || len(args) <= s.inner {
		return nil, nil
	}
	inner, _ = Resolve(args[s.inner:])
	return inner, args[s.inner:]
}

func (s *Spec) findKeys(args [][]byte) ([]foundKey, error) {
	start := 0
	for inner, innerArgs := s.Inner(args); inner != nil; inner, innerArgs = s.Inner(args) { // a client chooses the depth
		start, s, args = start+s.inner, inner, innerArgs
	}
	var found []foundKey
	for i := range s.KeySpecs {
		k := &s.KeySpecs[i]
		if k.isUnknown() {
			continue
		}
		first, ok := k.begin(args)
		last := 0
		if ok {
			last, ok = k.end(args, &first)
		}
		switch {
		case !ok && i > 0 && k.Keyword != "":
			continue // an optional part that is not present
		case !ok:
			return nil, errors.New(resp.ErrInvalidArguments)
		}
		for at := first; at <= last; at += k.Step {
			found = append(found, foundKey{start + at, s.flagsOf(k, args)})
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
			if optionIs(args[i], k.Keyword) {
				return i + 1, true
			}
		}
	default:
		for i := len(args) + k.Index; i > 1; i-- { // 1 is the first argument, never an option
			if optionIs(args[i], k.Keyword) {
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
