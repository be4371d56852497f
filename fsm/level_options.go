package fsm

import "slices"

// Some old commands have options that begin at Level3. Below this level such an option is an unknown
// word, as in older versions. The client's node replies a clearer error before, see Spec.LevelOf.

// newOption is arguments.option for an option that begins at Level3.
func (c *call) newOption(args *arguments, name string, values int) bool {
	return c.level() >= Level3 && args.option(name, values)
}

// LevelOf returns the first command level that has the command with these arguments; 0 means all
// levels.
func (s *Spec) LevelOf(args [][]byte) uint64 {
	own := s.Level
	if inner, innerArgs := s.Inner(args); inner != nil {
		s, args = inner, innerArgs
	}
	if s.hasNewOption != nil && s.hasNewOption(args) {
		return Level3
	}
	return max(own, s.Level)
}

// anyWordFrom returns a function that reports whether one of the words is among the arguments from a
// position on.
func anyWordFrom(position int, words ...string) func(args [][]byte) bool {
	return func(args [][]byte) bool {
		return slices.ContainsFunc(args[min(position, len(args)):], func(arg []byte) bool { return wordAmong(arg, words) >= 0 })
	}
}
