package raft

import (
	"fmt"
	"slices"
	"sort"
)

// entryOverheadBytes is added to the size of each entry, so that limits in bytes also limit the
// number of empty entries.
const entryOverheadBytes = 64

func entryBytes(e *Entry) int { return len(e.Data) + entryOverheadBytes }

func sizeOf(entries []Entry) int {
	n := 0
	for i := range entries {
		n += entryBytes(&entries[i])
	}
	return n
}

// chunk returns as many entries as fit into maxBytes, but at least one, and their size.
func chunk(entries []Entry, maxBytes int) ([]Entry, int) {
	n := 0
	for i := range entries {
		size := entryBytes(&entries[i])
		if i > 0 && n+size > maxBytes {
			return entries[:i:i], n
		}
		n += size
	}
	return entries, n
}

// cache is a log that keeps only its newest entries in memory. For older entries it knows the
// terms and the approximate size.
type cache struct {
	maxBytes int
	evicted  uint64 // index of the newest entry that is only on disk
	entries  []Entry
	bytes    int // of entries
	// heldBytes is the size of the evicted entries that are still in the array of entries.
	heldBytes int

	// runs cover the entry before the log and all entries of the log, in order.
	runs []run
	end  int // position in bytes after the last entry, as run.at
}

// run is a sequence of entries with the same term.
type run struct {
	first uint64
	term  uint64
	at    int // bytes of all entries before this run; only differences matter
}

const (
	// runsPerCache sets the precision of sizes: a new run has at most maxBytes/runsPerCache bytes.
	runsPerCache = 256
	// manyRuns bounds the memory for a long log. Only the disk limits the log that a backup holds.
	manyRuns = 1 << 15
)

// newCache returns an empty log that starts after entry base.
func newCache(base, term uint64, maxBytes int) cache {
	return cache{maxBytes: maxBytes, evicted: base, runs: []run{{first: base, term: term}}}
}

// base returns the index of the entry before the first one.
func (l *cache) base() uint64 { return l.runs[0].first }

func (l *cache) last() uint64 { return l.evicted + uint64(len(l.entries)) }

func (l *cache) lastTerm() uint64 { return l.runs[len(l.runs)-1].term }

// size returns the size of all entries, in memory and on disk.
func (l *cache) size() int { return l.end - l.runs[0].at }

// runOf returns the number of the run that contains entry i. Entry i must not be before base.
func (l *cache) runOf(i uint64) int {
	return sort.Search(len(l.runs), func(k int) bool { return l.runs[k].first > i }) - 1
}

// term returns the term of entry i. It returns false if the log does not contain entry i.
func (l *cache) term(i uint64) (uint64, bool) {
	if i < l.base() || i > l.last() {
		return 0, false
	}
	return l.runs[l.runOf(i)].term, true
}

func (l *cache) matches(i, term uint64) bool {
	t, ok := l.term(i)
	return ok && t == term
}

// between returns the entries lo+1…hi, which must be in memory. The capacity of the slice is
// its length, so that an append by the caller cannot write into the log.
func (l *cache) between(lo, hi uint64) []Entry {
	if hi <= lo {
		return nil
	}
	if lo < l.evicted || hi > l.last() {
		panic(fmt.Sprintf("raft: entries (%d,%d] wanted, in memory are (%d,%d]", lo, hi, l.evicted, l.last()))
	}
	return l.entries[lo-l.evicted : hi-l.evicted : hi-l.evicted]
}

// longestEntryBytes returns the size of the longest of the entries lo+1…hi that are in memory.
func (l *cache) longestEntryBytes(lo, hi uint64) (bytes int) {
	entries := l.between(max(lo, l.evicted), hi)
	for i := range entries {
		bytes = max(bytes, entryBytes(&entries[i]))
	}
	return bytes
}

// bytesBetween returns the approximate size of the entries lo+1…hi.
func (l *cache) bytesBetween(lo, hi uint64) int {
	return l.runs[l.runOf(hi)].at - l.runs[l.runOf(max(lo, l.base()))].at
}

func (l *cache) append(e *Entry) {
	if e.Index != l.last()+1 || e.Term < l.lastTerm() {
		panic(fmt.Sprintf("raft: append of %d/t%d behind %d/t%d", e.Index, e.Term, l.last(), l.lastTerm()))
	}
	if e.Term > l.lastTerm() || l.end-l.runs[len(l.runs)-1].at > l.maxBytes/runsPerCache {
		if len(l.runs)%manyRuns == 0 {
			l.mergeRuns()
		}
		l.runs = append(l.runs, run{e.Index, e.Term, l.end})
	}
	if len(l.entries) == cap(l.entries) {
		l.heldBytes = 0
	}
	l.entries = append(l.entries, *e)
	l.bytes += entryBytes(e)
	l.end += entryBytes(e)
}

// mergeRuns joins old runs of the same term. The newest ones keep their precision.
func (l *cache) mergeRuns() {
	minBytes, newest := l.size()/(manyRuns/2), len(l.runs)-manyRuns/8
	merged := append(make([]run, 0, len(l.runs)), l.runs[0])
	for _, r := range l.runs[1:newest] {
		if last := merged[len(merged)-1]; r.term != last.term || r.at-last.at >= minBytes {
			merged = append(merged, r)
		}
	}
	l.runs = append(merged, l.runs[newest:]...)
}

// truncate removes entry i and all later ones, which must be in memory, and returns their size.
// It does not overwrite the array: a Write or a message may still read it.
func (l *cache) truncate(i uint64) int {
	size := sizeOf(l.between(i-1, l.last()))
	l.entries = slices.Clip(l.entries[:i-1-l.evicted])
	l.runs = l.runs[:l.runOf(i-1)+1]
	l.bytes -= size
	l.end -= size
	return size
}

// evict drops the oldest entries from memory, at most up to upTo, until the rest fits into
// maxBytes. Their memory becomes free with the array, which a Write or a message may still read.
// With large entries it would take long until append needs the next array.
func (l *cache) evict(upTo uint64) {
	for l.bytes > l.maxBytes && l.evicted < upTo {
		size := entryBytes(&l.entries[0])
		l.bytes, l.heldBytes = l.bytes-size, l.heldBytes+size
		l.entries = l.entries[1:]
		l.evicted++
	}
	if l.heldBytes > l.maxBytes {
		l.entries, l.heldBytes = slices.Clone(l.entries), 0
	}
}

// compact removes all entries up to index.
func (l *cache) compact(index uint64) {
	l.runs = slices.Clone(l.runs[l.runOf(index):])
	l.runs[0].first = index
	if index >= l.evicted {
		l.entries = slices.Clone(l.between(index, l.last()))
		l.evicted, l.bytes, l.heldBytes = index, sizeOf(l.entries), 0
		l.runs[0].at = l.end - l.bytes
	}
}

// lastNotAfter returns the last entry at or before i whose term is not higher than term. This
// is the last entry at which a log that contains (i, term) can agree with this log. The search
// stops at the entry before the log, whose term may be unknown (0).
func (l *cache) lastNotAfter(i, term uint64) (index, t uint64) {
	i = min(i, l.last())
	if i < l.base() {
		return i, 0
	}
	k := l.runOf(i)
	for ; l.runs[k].term > term; k-- {
		if k == 0 {
			return l.base(), l.runs[0].term
		}
		i = l.runs[k].first - 1
	}
	return i, l.runs[k].term
}
