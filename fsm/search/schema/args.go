package schema

import (
	"errors"
	"fmt"
	"math"

	"redoubt/fsm/command"
	"redoubt/fsm/script/number"
	"redoubt/resp"
)

// Context is the command on whose behalf a parser works.
type Context interface {
	// Count counts work in advance. A step is about 100 ns.
	Count(steps int)
	// Allocate counts memory in advance.
	Allocate(bytes int)
	// Refuse ends the command with an error. It does not return.
	Refuse(errText string)
}

// Try calls work with a Context that has no limits. It returns the text of a refusal as an error.
func Try(work func(Context)) error {
	var c unlimited
	func() {
		defer func() {
			if c.err != nil { // other panics keep their stack
				_ = recover()
			}
		}()
		work(&c)
	}()
	return c.err
}

type unlimited struct{ err error }

func (*unlimited) Count(int)    {}
func (*unlimited) Allocate(int) {}

func (c *unlimited) Refuse(errText string) {
	c.err = errors.New(errText)
	panic(c.err)
}

// Args are the arguments that a command has not read yet. The methods refuse a command whose arguments are wrong.
// Their parameter "of" names the option in that error.
type Args struct {
	Context
	Rest [][]byte
}

// Refusef is Refuse with a format.
func (a *Args) Refusef(format string, args ...any) { a.Refuse(fmt.Sprintf(format, args...)) }

// Quoted returns the beginning of a text, for an error.
func Quoted[T string | []byte](text T) string {
	const maxBytes = 200
	return string(text[:min(len(text), maxBytes)])
}

// Unsupported returns the error for a feature of Redis that redoubt leaves out.
func Unsupported(feature string) string { return "ERR redoubt does not support " + feature }

// HasMore reports whether an argument is left.
func (a *Args) HasMore() bool { return len(a.Rest) > 0 }

// Option reads the next argument if it is this word, ignoring case.
func (a *Args) Option(word string) bool {
	isThere := a.HasMore() && command.OptionIs(a.Rest[0], word)
	if isThere {
		a.Rest = a.Rest[1:]
	}
	return isThere
}

// OneOf reads the next argument if it is one of the words, and returns that word. Otherwise it returns "".
func (a *Args) OneOf(words ...string) string {
	for _, word := range words {
		if a.Option(word) {
			return word
		}
	}
	return ""
}

// RefuseUnsupported refuses the command if the next argument is one of the words.
func (a *Args) RefuseUnsupported(words ...string) {
	if word := a.OneOf(words...); word != "" {
		a.Refuse(Unsupported(word))
	}
}

// Next reads one argument.
func (a *Args) Next(of string) (arg []byte) {
	if !a.HasMore() {
		a.Refusef("Bad arguments for %s: Expected an argument, but none provided", of)
	}
	arg, a.Rest = a.Rest[0], a.Rest[1:]
	return arg
}

// String is Next with a copy.
func (a *Args) String(of string) string {
	arg := a.Next(of)
	a.Allocate(len(arg))
	return string(arg)
}

// Int reads an integer from lowest to highest.
func (a *Args) Int(of string, lowest, highest int) int {
	n, ok := resp.ParseInt(a.Next(of))
	if !ok {
		a.Refusef("Bad arguments for %s: Could not convert argument to expected type", of)
	}
	if n < int64(lowest) || n > int64(highest) {
		a.Refusef("Bad arguments for %s: Value is outside acceptable bounds", of)
	}
	return int(n)
}

// Float reads a number from lowest to highest.
func (a *Args) Float(of string, lowest, highest float64) float64 {
	f, ok := ParseNumber(a, a.Next(of))
	if !ok {
		a.Refusef("Bad arguments for %s: Could not convert argument to expected type", of)
	}
	if f < lowest || f > highest {
		a.Refusef("Bad arguments for %s: Value is outside acceptable bounds", of)
	}
	return f
}

// List reads a count, and then so many arguments.
func (a *Args) List(of string) (list [][]byte) {
	n := a.Int(of, 0, math.MaxInt)
	if n > len(a.Rest) {
		a.Refusef("Bad arguments for %s: Expected an argument, but none provided", of)
	}
	list, a.Rest = a.Rest[:n:n], a.Rest[n:]
	return list
}

// ParseNumber parses a floating-point number. It accepts inf, but not nan.
func ParseNumber(c interface{ Count(steps int) }, text []byte) (f float64, ok bool) {
	const maxBytes, instructionsPerStep = 1100, 8 // no double has more significant digits
	if len(text) > maxBytes {
		return 0, false
	}
	c.Count(number.ParseCost(text) / instructionsPerStep)
	f, ok = number.Parse(string(text))
	return f, ok && !math.IsNaN(f)
}
