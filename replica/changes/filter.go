package changes

import (
	"slices"

	"redoubt/fsm"
	"redoubt/internal/glob"
)

// Filter selects changes. The zero value selects all.
type Filter struct {
	Key       []byte // a pattern as for KEYS; nil = any key. Changes without a key always match
	Databases []int  // nil = all
}

func (f *Filter) passes(c *fsm.Change) bool {
	return (f.Databases == nil || slices.Contains(f.Databases, c.DB)) &&
		(f.Key == nil || c.Key == nil || glob.Match(f.Key, c.Key))
}
