package changes

import (
	"errors"
	"slices"

	"redoubt/fsm"
	"redoubt/internal/glob"
)

// Filter selects changes. The zero value selects all.
type Filter struct {
	Key       []byte // a pattern as for KEYS; nil = any key. Changes without a key always match
	Databases []int  // nil = all
	// MustStop is asked while Key takes long to match. After true, the read fails with ErrStopped. Optional.
	MustStop func() bool
}

// ErrStopped is the error for Filter.MustStop.
var ErrStopped = errors.New("ERR The reader of the changes has left")

func (f *Filter) passes(c *fsm.Change, m *glob.Matcher) bool {
	return (f.Databases == nil || slices.Contains(f.Databases, c.DB)) &&
		(f.Key == nil || c.Key == nil || m.Match(f.Key, c.Key))
}
