package command

import (
	"bytes"
	"slices"
	"strings"

	"redoubt/resp"
)

// maxNameBytes is more than the length of every command name.
const maxNameBytes = 32

// Lookup finds a command by its name, ignoring case. It finds containers, but not their
// subcommands. It returns nil for an unknown name.
func (t *Table) Lookup(name []byte) *Spec {
	if len(name) > maxNameBytes {
		return nil
	}
	return *t.byName.slot(name)
}

// nameIndex is a hash table of rows. A map would need the name in lower case first, and a slower
// hash. Clients cannot add names, so they cannot make a search long.
type nameIndex [2048]*Spec

// slot returns the slot that has the row with this name, or else a free slot for it.
func (x *nameIndex) slot(name []byte) **Spec {
	hash := uint32(0)
	for _, b := range name {
		hash = (hash + uint32(b|('a'-'A'))) * 0x9e3779b1
	}
	for at := hash >> 16; ; at++ {
		if slot := &x[at%uint32(len(x))]; *slot == nil || equalsLower(name, (*slot).Name) {
			return slot
		}
	}
}

// equalsLower reports whether name in lower case is lower.
func equalsLower(name []byte, lower string) bool {
	if len(name) != len(lower) {
		return false
	}
	for i, b := range name {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != lower[i] {
			return false
		}
	}
	return true
}

// Subcommand finds a subcommand by its own name, ignoring case.
func (s *Spec) Subcommand(name []byte) *Spec {
	for _, sub := range s.Subcommands {
		if equalsLower(name, sub.Name[len(s.Name)+len("|"):]) {
			return sub
		}
	}
	return nil
}

// LookupFullName finds a command, or a subcommand by its full name "container|sub".
func (t *Table) LookupFullName(name []byte) *Spec {
	container, sub, isSub := bytes.Cut(name, []byte("|"))
	s := t.Lookup(container)
	if s == nil || !isSub {
		return s
	}
	return s.Subcommand(sub)
}

// LookupArgs finds the command or the subcommand that args call. It does not check the number
// of arguments.
func (t *Table) LookupArgs(args [][]byte) *Spec {
	s := t.Lookup(args[0])
	if s != nil && s.Container() && len(args) > 1 {
		return s.Subcommand(args[1])
	}
	return s
}

// Resolve finds the row of a complete command and checks the number of its arguments. If it
// returns nil, errText is the error to reply.
func (t *Table) Resolve(args [][]byte) (s *Spec, errText string) {
	s = t.LookupArgs(args)
	switch {
	case s != nil && s.ArityFits(len(args)):
		return s, ""
	case s != nil:
		return nil, resp.WrongArity(s.Name)
	case t.Lookup(args[0]) != nil:
		return nil, resp.UnknownSubcommand(string(args[0]), args[1])
	}
	return nil, resp.UnknownCommand(args)
}

// ArityFits reports whether the command takes n arguments, with its name.
func (s *Spec) ArityFits(n int) bool {
	return n == s.Arity || s.Arity < 0 && n >= -s.Arity
}

// OptionIs reports whether an argument is the option with this name, ignoring case.
func OptionIs(arg []byte, name string) bool {
	return len(arg) == len(name) && strings.EqualFold(string(arg), name)
}

// LowerASCII appends name to dst in lower case.
func LowerASCII(dst, name []byte) []byte {
	for _, b := range name {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		dst = append(dst, b)
	}
	return dst
}

// hasWordFrom reports whether one of the words is among the arguments from a position on.
func hasWordFrom(args [][]byte, position int, words ...string) bool {
	return slices.ContainsFunc(args[min(position, len(args)):], func(arg []byte) bool {
		return slices.ContainsFunc(words, func(word string) bool { return OptionIs(arg, word) })
	})
}
