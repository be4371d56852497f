// Package cli reads a command line into a struct, and writes help and completion for its flags.
//
// Each exported field is a flag, also in an embedded struct, and its tag says the rest:
//
//	name         the flag without its dashes; the default is the field's name in lower case, with hyphens.
//	             A field with the name "-" is no flag
//	placeholder  the form of the value, such as HOST:PORT. A flag without one is a switch
//	enum         the words that the value can be, with commas; it replaces the placeholder
//	default      the value without the flag. A field that is not zero keeps its value instead
//	env          an environment variable that has priority over the default
//	shown        describes the default where the value is not enough
//	group        a heading in the help text, before this flag
//	help         what the flag means
//	nonempty     an empty value is an error
//	repeats      each use of the flag adds to its list, and an empty value adds an empty element
//	hidden       help and completion do not show the flag
//	arg          the field is an operand and no flag. A slice takes all operands, also between flags
//
// A value follows its flag after a space or after "=". After a space it does not begin with two
// dashes. A switch takes a value only after "=". If the placeholder is yes|no, a missing value is yes.
//
// So flags take their values as in Redis: --fsync no, --timeout -1. alecthomas/kong needs workarounds for that, and has
// no completion. spf13/cobra reads --fsync no as yes and an operand.
package cli
