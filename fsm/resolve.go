package fsm

import (
	"bytes"
	"strings"

	"redoubt/resp"
)

// maxNameBytes is more than the length of every command name.
const maxNameBytes = 32

// Lookup finds a command by its name, ignoring case. It finds containers, but not their
// subcommands. It returns nil for an unknown name.
func Lookup(name []byte) *Spec {
	if len(name) > maxNameBytes {
		return nil
	}
	return *rows.byName().slot(name)
}

// nameIndex is a hash table of rows. A map would need the name in lower case first, and a slower
// hash. Clients cannot add names, so they cannot make a search long.
type nameIndex [1024]*Spec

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

// rows gives access to the rows of the table. Some commands use the table themselves, and Go
// does not allow a table whose rows refer to the table. A call through an interface avoids
// this. So the initialization of a global variable must not use Lookup: the table may not exist
// yet.
var rows interface{ byName() *nameIndex } = tableRows{}

type tableRows struct{}

func (tableRows) byName() *nameIndex { return tableByName }

// Subcommand finds a subcommand by its own name, ignoring case.
func (s *Spec) Subcommand(name []byte) *Spec {
	for _, sub := range s.Subcommands {
		if equalsLower(name, sub.Name[len(s.Name)+len("|"):]) {
			return sub
		}
	}
	return nil
}

// lookupFullName finds a command, or a subcommand by its full name "container|sub".
func lookupFullName(name []byte) *Spec {
	container, sub, isSub := bytes.Cut(name, []byte("|"))
	s := Lookup(container)
	if s == nil || !isSub {
		return s
	}
	return s.Subcommand(sub)
}

// lookupArgs finds the command or the subcommand that args call. It does not check the number
// of arguments.
func lookupArgs(args [][]byte) *Spec {
	s := Lookup(args[0])
	if s != nil && s.Container() && len(args) > 1 {
		return s.Subcommand(args[1])
	}
	return s
}

// Resolve finds the row of a complete command and checks the number of its arguments. If it
// returns nil, errText is the error to reply.
func Resolve(args [][]byte) (s *Spec, errText string) {
	s = lookupArgs(args)
	switch {
	case s != nil && s.arityFits(len(args)):
		return s, ""
	case s != nil:
		return nil, resp.WrongArity(s.Name)
	case Lookup(args[0]) != nil:
		return nil, resp.UnknownSubcommand(string(args[0]), args[1])
	}
	return nil, resp.UnknownCommand(args)
}

func (s *Spec) arityFits(n int) bool {
	return n == s.Arity || s.Arity < 0 && n >= -s.Arity
}

// optionIs reports whether an argument is the option with this name, ignoring case.
func optionIs(arg []byte, name string) bool {
	return len(arg) == len(name) && strings.EqualFold(string(arg), name)
}

// lowerASCII appends name to dst in lower case.
func lowerASCII(dst, name []byte) []byte {
	for _, b := range name {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		dst = append(dst, b)
	}
	return dst
}
