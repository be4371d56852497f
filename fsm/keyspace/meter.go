package keyspace

// Meter counts the work on collections and long strings. A step is about 100 ns. bytes is about the new memory.
//
// Count and MakeRoom may panic to end the work. They are never called in the middle of a change of a tree.
type Meter interface {
	Count(steps, bytes int)
	// MakeRoom is called before a copy that takes no steps.
	MakeRoom(bytes int)
	// CountCold gets the steps of the read of a cold value. It may be called at any moment, so it must not panic.
	CountCold(steps int)
}

// SetMeter makes m count from now on; nil: nothing is counted. A clone has no meter.
func (s *Space) SetMeter(m Meter) { s.meter = m }

const (
	findSteps          = 3   // to find an item by its key or position
	itemWriteSteps     = 6   // to write or remove an item
	readSteps          = 300 // of a quick read of the disk
	hashedBytesPerStep = 128 // hashed or copied to new memory in one step
	// tableShare is the length of a Blob divided by the size of its table of blocks.
	tableShare = blockBytes / 40
)

// count counts steps, and bytes that are read.
func (s *Space) count(steps, bytes int) {
	if s.meter != nil {
		s.meter.Count(steps+bytes/hashedBytesPerStep, 0)
	}
}

// makeRoom asks for the memory of a temporary copy of key.
func (s *Space) makeRoom(key []byte) {
	if s.meter != nil && len(key) > maxPage {
		s.meter.MakeRoom(len(key))
	}
}

// countCold counts work that only a cold value needs.
func (d *disk) countCold(steps int) {
	if m := d.space.meter; m != nil {
		m.CountCold(steps)
	}
}

// countFind counts the search for an item, and bytes that are read.
func (it *Items) countFind(bytes int) { it.space.count(findSteps, bytes) }

// countWrite counts a change that writes bytes.
func (s *Space) countWrite(bytes int) { s.countWrites(1, bytes) }

// countWrites counts n changes that write bytes together.
func (s *Space) countWrites(n, bytes int) {
	if s.meter != nil {
		s.meter.Count(n*itemWriteSteps+bytes/hashedBytesPerStep, n*recordBytes+bytes)
	}
}

// walkCount counts the items of a walk. It calls the meter only now and then, which would take as long as the rest.
type walkCount struct {
	space *Space
	steps int
}

func (c *walkCount) add(r *Record) {
	const maxUncountedSteps = 32
	c.steps += 1 + int(uint(r.size())/hashedBytesPerStep)
	if c.steps > maxUncountedSteps {
		c.flush()
	}
}

// flush must be called at the end.
func (c *walkCount) flush() {
	c.space.count(c.steps, 0)
	c.steps = 0
}

// size returns the length of the key and the value of an item.
func (r *Record) size() int { return len(r.Key) + r.Len() }

// ValueBytes returns the length of a string, or the estimated memory of the items of a collection.
func (r *Record) ValueBytes() int64 {
	if r.Items != nil {
		return r.Items.totals.bytes + int64(len(r.Items.small))
	}
	return int64(r.Len())
}

// CopyBytes returns about how much memory Space.Copy takes for a long string.
func (r *Record) CopyBytes() int { return r.Len() / tableShare }

// Unmetered returns s for reads that do not count. They still ask for room. The result is valid until s changes.
func (s *Space) Unmetered() *Space {
	u := &Space{databases: s.databases, used: s.used, secret: s.secret, generations: generations{disk: s.disk}}
	if s.meter != nil {
		u.meter = withoutCounts{s.meter}
	}
	return u
}

type withoutCounts struct{ Meter }

func (withoutCounts) Count(_, _ int) {}
