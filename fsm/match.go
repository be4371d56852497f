package fsm

import "redoubt/internal/glob"

// match is glob.Match for commands: it counts its work.
func (c *call) match(pattern, s []byte) bool {
	const comparisonsPerStep = 16
	return glob.MatchCounting(pattern, s, func(comparisons int) { c.count(comparisons / comparisonsPerStep) })
}
