package raft

// Fetch asks the runtime to read entries after index After from disk. For is the member that
// needs them, or this node if its state machine does. The runtime answers with Core.Fetched, at
// any later time.
type Fetch struct {
	For   NodeID
	After uint64
}

// fetchBuffer holds the entries that were read from disk for one member or for the state machine.
type fetchBuffer struct {
	asked   bool // a Fetch is in progress
	entries []Entry
}

// entriesAfter returns entries that follow lo, for the reader that owns f. If they are only on
// disk, it returns none and requests them.
func (c *Core) entriesAfter(lo uint64, reader NodeID, f *fetchBuffer) []Entry {
	if lo >= c.log.evicted {
		f.entries = nil
		return c.log.between(lo, c.log.last())
	}
	if n := len(f.entries); n > 0 && f.entries[0].Index <= lo+1 && lo < f.entries[n-1].Index {
		return f.entries[lo+1-f.entries[0].Index:]
	}
	f.entries = nil
	if !f.asked {
		f.asked = true
		c.fetches = append(c.fetches, Fetch{For: reader, After: lo})
	}
	return nil
}

// Fetched answers f with consecutive entries, or with none; a reader that needs more asks
// again. The log may have changed since the disk was read: it may have been truncated, or this
// node may have lost leadership. Therefore only entries count that are committed and that this
// log still contains with the same index and term (§5.3).
func (c *Core) Fetched(f Fetch, entries []Entry) {
	to := &c.own
	if f.For != c.cfg.ID {
		if c.role != Leader || c.lead.progress[f.For] == nil {
			return
		}
		to = &c.lead.progress[f.For].fetchBuffer
	}
	n := 0
	for n < len(entries) && entries[n].Index <= c.log.commit && c.log.matches(entries[n].Index, entries[n].Term) {
		n++
	}
	*to = fetchBuffer{entries: entries[:n]}
}

// takeCommitted returns the next committed entries for the state machine. It returns none while
// the state machine still has more than CacheBytes of entries to apply.
func (c *Core) takeCommitted() []Entry {
	if c.lacksState {
		return nil
	}
	l := &c.log
	upTo := min(l.commit, l.durable)
	if upTo <= l.delivered || c.AwaitsApplier() {
		return nil
	}
	entries := c.entriesAfter(l.delivered, c.cfg.ID, &c.own)
	n := min(uint64(len(entries)), upTo-l.delivered)
	l.delivered += n
	return entries[:n:n]
}

// AwaitsApplier reports whether the core returns no more committed entries before the next call of Applied.
func (c *Core) AwaitsApplier() bool {
	return c.log.bytesBetween(c.log.applied, c.log.delivered) > c.log.maxBytes
}
