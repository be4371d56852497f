package fsm

import (
	"slices"

	"redoubt/fsm/command"
	"redoubt/resp"
)

// arguments are the arguments that a command has not read yet.
type arguments [][]byte

// from returns the arguments from a position on. The name of the command has position 0.
func (c *call) from(position int) arguments { return c.args[position:] }

// next reads one argument.
func (a *arguments) next() (arg []byte) {
	arg, *a = (*a)[0], (*a)[1:]
	return arg
}

// option reads the next argument if it is the name of an option, and if at least values arguments
// follow it. The caller reads these.
func (a *arguments) option(name string, values int) bool {
	found := len(*a) > values && optionIs((*a)[0], name)
	if found {
		*a = (*a)[1:]
	}
	return found
}

// integer reads an integer.
func (c *call) integer(arg []byte) int64 { return c.integerOr(arg, resp.ErrNotInteger) }

// integerOr is integer with another error.
func (c *call) integerOr(arg []byte, errText string) int64 {
	n, ok := resp.ParseInt(arg)
	c.refuseIf(!ok, errText)
	return n
}

// atLeast is integerOr, and also refuses a number below lowest.
func (c *call) atLeast(lowest int64, arg []byte, errText string) int64 {
	n := c.integerOr(arg, errText)
	c.refuseIf(n < lowest, errText)
	return n
}

// floatOr reads a floating-point number.
func (c *call) floatOr(arg []byte, errText string) float64 {
	f, ok := parseDouble(arg)
	c.refuseIf(!ok, errText)
	return f
}

// oneOf returns the position of an argument among the words that are allowed.
func (c *call) oneOf(arg []byte, errText string, words ...string) int {
	i := wordAmong(arg, words)
	c.refuseIf(i < 0, errText)
	return i
}

// wordAmong returns the position of an argument among words, ignoring case; -1: it is none of them.
func wordAmong(arg []byte, words []string) int {
	return slices.IndexFunc(words, func(word string) bool { return optionIs(arg, word) })
}

// optionIs reports whether an argument is the option with this name, ignoring case.
func optionIs(arg []byte, name string) bool { return command.OptionIs(arg, name) }
