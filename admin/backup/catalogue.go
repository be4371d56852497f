package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"redoubt/replica/valuefile"
)

const (
	stateSuffix  = ".state"
	thinSuffix   = ".thin"
	valuesSuffix = ".values"
	logSuffix    = ".log"
)

// Point is a position in the log: an entry, and the date after it in ms. Dates go back where
// the clock of the cluster was set back.
type Point struct {
	Index uint64
	Ms    int64
}

func (p Point) String() string { return fmt.Sprintf("%s, index %d", FormatTime(p.Ms), p.Index) }

// FormatTime formats a date as "redoubt restore" reads it.
func FormatTime(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// State is a file with a complete state.
type State struct {
	Point
	Hash   uint64
	IsThin bool // it needs value files, see values.go
}

func (s State) name() string {
	suffix := stateSuffix
	if s.IsThin {
		suffix = thinSuffix
	}
	return fmt.Sprintf("%020d-%015d-%016x%s", s.Index, s.Ms, s.Hash, suffix)
}

// logFile is a file with the entries from First up to its Point.
type logFile struct {
	First uint64
	Point
}

func (l logFile) name() string {
	return fmt.Sprintf("%020d-%020d-%015d%s", l.First, l.Index, l.Ms, logSuffix)
}

// Catalogue lists the files of a backup.
type Catalogue struct {
	States []State   // sorted by index
	logs   []logFile // sorted by first entry
	values []valuefile.FileID
	broken broken
	sizes  map[string]int64 // by name, as the place has listed them
}

// newCatalogue ignores names that do not belong to a backup.
func newCatalogue(sizes map[string]int64) *Catalogue {
	c := &Catalogue{sizes: sizes}
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		c.add(name)
	}
	c.sort()
	return c
}

// add returns false if the name is not that of a state, a log file or a value file.
func (c *Catalogue) add(name string) bool {
	s := State{IsThin: strings.HasSuffix(name, thinSuffix)}
	var l logFile
	if _, err := fmt.Sscanf(name, "%d-%d-%d"+logSuffix, &l.First, &l.Index, &l.Ms); err == nil && l.name() == name {
		c.logs = append(c.logs, l)
	} else if _, err := fmt.Sscanf(name, "%d-%d-%x.", &s.Index, &s.Ms, &s.Hash); err == nil && s.name() == name {
		c.States = append(c.States, s)
	} else if id, ok := valuefile.ParseFileID(strings.TrimSuffix(name, valuesSuffix)); !ok || nameOf(id) != name {
		return false
	} else if c.sizes[name] == id.Size {
		c.values = append(c.values, id)
	} else {
		c.broken.values = append(c.broken.values, id)
	}
	return true
}

func isOwn(name string) bool { return new(Catalogue).add(name) }

func (c *Catalogue) sort() {
	slices.SortFunc(c.States, func(a, b State) int { return cmp.Compare(a.Index, b.Index) })
	slices.SortFunc(c.logs, func(a, b logFile) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Index, b.Index))
	})
}

// newestState returns the newest whole state, or the zero value.
func (c *Catalogue) newestState() State {
	if len(c.States) == 0 {
		return State{}
	}
	return c.States[len(c.States)-1]
}

// withBroken returns the states and log files that the place would have without damage.
func (c *Catalogue) withBroken() *Catalogue {
	all := &Catalogue{States: slices.Concat(c.States, c.broken.states), logs: slices.Concat(c.logs, c.broken.logs)}
	all.sort()
	return all
}

// Range is a period without gaps. Every moment from its first state to End can be restored.
type Range struct {
	States []State
	End    Point
}

// Ranges returns all ranges, oldest first.
func (c *Catalogue) Ranges() (ranges []Range) {
	logs := c.logs
	for _, s := range c.States {
		if n := len(ranges); n > 0 && s.Index <= ranges[n-1].End.Index {
			ranges[n-1].States = append(ranges[n-1].States, s)
			continue
		}
		r := Range{States: []State{s}, End: s.Point}
		for len(logs) > 0 && logs[0].First <= r.End.Index+1 {
			if logs[0].Index > r.End.Index {
				r.End = logs[0].Point
			}
			logs = logs[1:]
		}
		ranges = append(ranges, r)
	}
	return ranges
}

// end returns the newest moment that can be restored.
func (c *Catalogue) end() Point {
	ranges := c.Ranges()
	if len(ranges) == 0 {
		return Point{}
	}
	return ranges[len(ranges)-1].End
}

// lost returns a log file after the first state that belongs to no range. So a file before it is
// missing.
func (c *Catalogue) lost() (logFile, bool) {
	ranges := c.Ranges()
	for _, l := range c.logs {
		before := -1
		for i := range ranges {
			if ranges[i].States[0].Index <= l.Index {
				before = i
			}
		}
		if before >= 0 && l.Index > ranges[before].End.Index {
			return l, true
		}
	}
	return logFile{}, false
}

// lastIndex returns the newest entry of any file, or 0.
func (c *Catalogue) lastIndex() (index uint64) {
	for _, s := range c.States {
		index = max(index, s.Index)
	}
	for _, l := range c.logs {
		index = max(index, l.Index)
	}
	return index
}

// next returns the log file that contains the entry after index and ends last.
func (c *Catalogue) next(index uint64) (best logFile, ok bool) {
	for _, l := range c.logs {
		if l.First > index+1 {
			break
		}
		if l.Index > index && l.Index > best.Index {
			best, ok = l, true
		}
	}
	return best, ok
}

// Retention says what to keep: everything needed to restore any moment of the last Age, or the
// newest States with the log after them. The zero value keeps everything.
type Retention struct {
	Age    time.Duration
	States int
}

// outdated returns the files that are not needed any more. nowMs is the clock of this machine.
//
// A broken state never takes the place of a whole one. But it stays for its time, because the user may have a copy of
// what it lacks.
func (c *Catalogue) outdated(r Retention, nowMs int64) (names []string) {
	if len(c.States) == 0 || r == (Retention{}) {
		return nil
	}
	all := c.withBroken()
	first := min(c.oldestKept(r, nowMs).Index, all.oldestKept(r, nowMs).Index)
	for _, s := range all.States {
		if s.Index < first {
			names = append(names, s.name())
		}
	}
	for _, l := range all.logs {
		if l.Index < first {
			names = append(names, l.name())
		}
	}
	return names
}

func (c *Catalogue) oldestKept(r Retention, nowMs int64) State {
	if r.States > 0 {
		return c.States[max(0, len(c.States)-r.States)]
	}
	return c.States[c.oldestNeeded(r.Age.Milliseconds(), nowMs)]
}

// oldestNeeded returns the position of the state from which the last ageMs can be restored. Any
// clock may be wrong, or may have been. So the age counts from the earliest of: nowMs, the end of the
// backup, and the moment before a recent pause that is so long that it may be a jump of both clocks.
func (c *Catalogue) oldestNeeded(ageMs, nowMs int64) (first int) {
	const dayMs = 24 * 60 * 60 * 1000
	nowMs = min(nowMs, c.end().Ms)
	since, points := nowMs-ageMs, c.points()
	for i := len(points) - 1; i > 0 && points[i].Ms > nowMs-dayMs; i-- {
		if before := points[i-1].Ms; points[i].Ms-before > dayMs {
			since = min(since, before-ageMs)
		}
	}
	firstMs := int64(0)
	for i, s := range c.States {
		switch {
		case s.Ms > nowMs, s.Ms < firstMs: // from a wrong clock
		case s.Ms > since:
			return first
		default:
			first, firstMs = i, s.Ms
		}
	}
	return first
}

// points returns the positions of the states and of the ends of the log files, sorted by index.
func (c *Catalogue) points() (points []Point) {
	for _, s := range c.States {
		points = append(points, s.Point)
	}
	for _, l := range c.logs {
		points = append(points, l.Point)
	}
	slices.SortStableFunc(points, func(a, b Point) int { return cmp.Compare(a.Index, b.Index) })
	return points
}
