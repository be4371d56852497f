package fsm

import "redoubt/glob"

// Match is glob.Match.
func Match(pattern, s []byte) bool { return glob.Match(pattern, s) }

// match is Match for commands: it counts its work.
func (c *call) match(pattern, s []byte) bool {
	const comparisonsPerStep = 16
	return glob.MatchCounting(pattern, s, func(comparisons int) { c.count(comparisons / comparisonsPerStep) })
}
