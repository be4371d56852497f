package raft

import "slices"

// DefaultCacheBytes is the default of Config.CacheBytes.
const DefaultCacheBytes = 2 << 20

// LogBuilder builds the log of a State from entries that are added one after the other. It
// keeps only the newest entries in memory. The core fetches the others when it needs them.
type LogBuilder struct {
	cache
	configs []Entry // all configurations
}

// NewLogBuilder returns an empty log that starts after entry index; term 0: unknown.
func NewLogBuilder(index, term uint64, cacheBytes int) *LogBuilder {
	return &LogBuilder{cache: newCache(index, term, cacheBytes)}
}

// Base returns the index of the entry before the first one.
func (b *LogBuilder) Base() uint64 { return b.base() }

// Last returns the index of the last entry.
func (b *LogBuilder) Last() uint64 { return b.last() }

// Term returns the term of an entry, which may also be the one before the first. 0: there is no
// such entry, or its term is unknown.
func (b *LogBuilder) Term(index uint64) uint64 {
	term, _ := b.term(index)
	return term
}

// Entries returns the entries that are in memory.
func (b *LogBuilder) Entries() []Entry { return b.between(b.evicted, b.last()) }

// Add appends an entry. It first deletes all entries from its index on.
func (b *LogBuilder) Add(e Entry) {
	b.void(e.Index)
	b.append(&e)
	if e.Type == EntryConfig {
		e.Data = slices.Clone(e.Data) // it may be a part of a whole segment
		b.configs = append(b.configs, e)
	}
}

func (b *LogBuilder) void(index uint64) {
	if index <= b.last() {
		b.truncate(index)
		for n := len(b.configs); n > 0 && b.configs[n-1].Index >= index; n-- {
			b.configs = b.configs[:n-1]
		}
	}
}

// Committed reports that entries up to index will not be deleted by Add, so they need not stay
// in memory. The last entry always stays.
func (b *LogBuilder) Committed(index uint64) { b.evict(min(index, b.last()-1)) }

// Compact removes all entries up to index, which a snapshot covers.
func (b *LogBuilder) Compact(index, term uint64) {
	b.compact(index)
	b.runs[0].term = term
	for len(b.configs) > 0 && b.configs[0].Index <= index {
		b.configs = b.configs[1:]
	}
}

// State returns the log together with hard state and snapshot, for New.
func (b *LogBuilder) State(hard HardState, snap SnapshotMeta) State {
	st := State{HardState: hard, Snapshot: snap, Entries: b.Entries()}
	if b.evicted > b.base() {
		older := *b
		older.void(b.evicted + 1)
		older.runs = slices.Clip(older.runs)
		st.older = &older
	}
	return st
}
