package keyspace

import "slices"

// DryRun calls work, and then drops all its changes. It may be called under a savepoint, but not within a change.
//
// work never waits for the disk. Find takes a key for missing if its value is not cached, and all other reads panic
// with a Miss. So do changes beyond maxBytes of memory. Savepoints undo nothing. The Space keeps the addresses that
// work has lacked, as its forecast.
//
// work gets no Clone, because a collection refers to its Space, and so to the meter and the journal.
func (s *Space) DryRun(maxBytes int64, work func()) {
	databases, meter, saved, hint := s.databases, s.meter, s.journal, s.hint
	scrub, changes, d := s.scrub, s.changes, s.disk
	held, dirty, recorder := s.hold(), s.SwapDirtySet(false), s.recorder
	d.finishForecast()
	s.databases, s.meter, s.journal, s.hint, s.changes = slices.Clone(databases), nil, journal{}, nil, new(int64)
	s.disk = &disk{space: s, values: dryValues{d.values}, mayNotWait: true, isDry: true, maxDryBytes: maxBytes}
	s.recorder = nil
	defer func() {
		d.forecast = s.disk.forecast
		s.databases, s.meter, s.journal, s.hint = databases, meter, saved, hint
		s.scrub, s.changes, s.disk, s.dirty = scrub, changes, d, dirty
		s.recorder = recorder
		s.release(held)
	}()
	work()
}

// IsDryRunFull reports whether the current DryRun has used up its memory.
func (s *Space) IsDryRunFull() bool {
	return s.disk.grownBytes+int64(s.ForecastLen())*forecastBytes > s.disk.maxDryBytes
}

// dryValues leave the cache as it is. Nobody calls Append, because a dry run has no Budget and no journal.
type dryValues struct{ Values }

func (dryValues) Forget(Address)       {}
func (dryValues) Inherit(_, _ Address) {}

func (v dryValues) Cached(a Address) []byte {
	if !v.IsCached(a) {
		return nil
	}
	b, _ := v.Read(a, false) // after an error, the value is only missing
	return b
}

// forecast has the addresses that a dry run has lacked. Their values may be larger than the cache. So they are fetched
// in parts: a read that must wait for one of them also fetches the next ones.
type forecast struct {
	addresses []Address      // in the order of their first use
	positions map[uint64]int // by offset; only of those that were not read yet
	repeated  []Address      // addresses that a second command has lacked
}

// fetched replaces the position of an address that take has returned.
const fetched = -1

// forecastBytes is about the memory for one address.
const forecastBytes = 64

// ForecastLen returns how many addresses the newest DryRun has lacked.
func (s *Space) ForecastLen() int { return len(s.disk.forecast.addresses) }

// DropForecast must be called before a snapshot begins, because that frees the addresses of removed values.
func (s *Space) DropForecast() { s.disk.forecast = forecast{} }

// ColdReads counts the reads of single values that came from the disk.
type ColdReads struct {
	Foreseen   int // a forecast has fetched them
	Unforeseen int // each has waited alone
}

// ColdReads returns the counts so far.
func (s *Space) ColdReads() ColdReads { return s.disk.coldReads }

func (f *forecast) add(a Address) {
	if f.positions == nil {
		f.positions = map[uint64]int{}
	}
	if _, isKnown := f.positions[a.Offset]; !isKnown {
		f.positions[a.Offset] = len(f.addresses)
		f.addresses = append(f.addresses, a)
	}
}

// isFirstRepeat reports whether exactly one command has lacked an address before. It does so for a few addresses only.
func (f *forecast) isFirstRepeat(a Address) bool {
	const maxRepeated = 16
	_, isKnown := f.positions[a.Offset]
	if !isKnown || len(f.repeated) == maxRepeated || slices.Contains(f.repeated, a) {
		return false
	}
	f.repeated = append(f.repeated, a)
	return true
}

// take returns the part that begins with an address, or nil. It returns no address twice.
func (f *forecast) take(first Address) (part []Address) {
	from, ok := f.positions[first.Offset]
	if !ok || from == fetched {
		return nil
	}
	bytes := 0
	for i, a := range f.addresses[from:] {
		if f.positions[a.Offset] != from+i || len(part) == maxMissing || bytes >= maxAheadBytes {
			break
		}
		f.positions[a.Offset] = fetched
		part = append(part, a)
		bytes += a.Length
	}
	return part
}

// countForeseen is called for a read that finds its value in the cache.
func (d *disk) countForeseen(a Address) {
	if d.forecast.positions[a.Offset] == fetched {
		delete(d.forecast.positions, a.Offset)
		d.coldReads.Foreseen++
	}
}

// finishForecast fetches the first part if no read has asked for it. The last dry run may have failed at a value that
// the real script has passed long ago, and the next one must get further.
func (d *disk) finishForecast() {
	f := d.forecast
	d.forecast = forecast{}
	if len(f.addresses) == 0 {
		return
	}
	if part := f.take(f.addresses[0]); part != nil {
		d.waits++
		d.values.Prefetch(part, true)()
	}
}
