package command

const bitUnitWords = "[BYTE | BIT]"

var bitmapCommands = []*Spec{
	{
		Name: "bitcount", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.6.0", Complexity: "O(N), N being the length of the range",
		Syntax:  "key [start:integer end:integer " + bitUnitWords + "]",
		Summary: "Counts the set bits in a string or a part of it.",
	},
	{
		Name: "bitfield", Arity: -2, Class: Write, Flags: FlagWrite | FlagDenyOOM,
		KeySpecs: OneKey("RW access update variable_flags"), keyFlags: bitFieldKeyFlags,
		Since: "3.2.0", Complexity: "O(1) for each operation",
		Syntax: "key [<GET encoding offset:integer | <[OVERFLOW <WRAP | SAT | FAIL>] " +
			"<SET encoding offset:integer value:integer | INCRBY encoding offset:integer increment:integer>>> ...]",
		Summary: "Reads, sets and increments integers of any width in a string.",
		Differences: "With OVERFLOW SAT, a SET of the lowest 64-bit integers stores the smallest value; " +
			"Redis overflows and stores the largest. " +
			"If the string became longer, it has changed for WATCH, " +
			"even if OVERFLOW FAIL then prevented the write; in Redis it has not. " +
			ofAnyLength,
	},
	{
		Name: "bitfield_ro", Arity: -2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "6.0.0", Complexity: "O(1) for each operation", Syntax: "key [GET encoding offset:integer ...]",
		Summary: "Reads integers of any width in a string.",
	},
	{
		Name: "bitop", Arity: -4, Class: Write, Flags: FlagWrite | FlagDenyOOM,
		KeySpecs: []KeySpec{{Flags: "OW update", Index: 2, Step: 1}, {Flags: "RO access", Index: 3, Last: -1, Step: 1}},
		Since:    "2.6.0", Complexity: "O(N), N being the length of the longest string",
		Syntax: "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey:key key ...",
		Summary: "Stores the bitwise AND, OR, XOR or NOT of strings. " +
			"DIFF keeps the bits that only the first string has, DIFF1 those that only the others have, " +
			"ANDOR those of the first that another has too, and ONE those that exactly one string has.",
	},
	{
		Name: "bitpos", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.8.7", Complexity: "O(N), N being the length of the range",
		Syntax:  "key bit:integer [start:integer [end:integer " + bitUnitWords + "]]",
		Summary: "Finds the first set or clear bit in a string or a part of it.",
	},
	{
		Name: "getbit", Arity: 3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "2.2.0", Complexity: "O(1)", Syntax: "key offset:integer",
		Summary: "Returns a bit of a string.",
	},
	{
		Name: "setbit", Arity: 4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: OneKey("RW access update"),
		Since: "2.2.0", Complexity: "O(1)", Syntax: "key offset:integer value:integer",
		Summary: "Sets or clears a bit of a string and returns the old bit. " +
			"Extends the string with zero bytes if necessary.",
		Differences: ofAnyLength,
	},
}

// bitFieldKeyFlags returns how BITFIELD uses its key, for COMMAND GETKEYSANDFLAGS. Invalid
// arguments count as a write.
func bitFieldKeyFlags(args [][]byte) string {
	for rest := args[2:]; len(rest) > 0; {
		switch {
		case OptionIs(rest[0], "GET") && len(rest) >= 3:
			rest = rest[3:]
		case OptionIs(rest[0], "OVERFLOW") && len(rest) >= 2:
			rest = rest[2:]
		default:
			return "RW access update"
		}
	}
	return "RO access"
}
