package raft

import (
	"fmt"
	"slices"
)

// log is the replicated log since the newest compaction, with its indexes. Invariants:
//
//	base ≤ applied ≤ delivered ≤ min(commit, durable)    evicted ≤ min(commit, durable)
//	commit, durable, written ≤ last
//
// Exception: installing a snapshot raises base and delivered immediately, but applied and durable
// only when the runtime reports them.
type log struct {
	cache

	commit    uint64
	delivered uint64 // returned in Output.Committed
	applied   uint64 // reported by the runtime
	written   uint64 // returned in Output.Write
	durable   uint64 // the disk has the same entries as this log up to here

	writes []pendingWrite

	uncommitted   int    // bytes of the entries above commit
	truncatedTerm uint64 // the highest term of an entry that was truncated
}

// pendingWrite is a Write that is not durable yet. last is the highest index of this log that
// the write makes durable. Truncation lowers last: a late report must not count for entries
// that replaced the written ones.
type pendingWrite struct {
	seq  uint64
	last uint64
	tick uint64 // when Flush returned it
}

func (l *log) append(entries ...Entry) {
	for i := range entries {
		l.cache.append(&entries[i])
		l.uncommitted += entryBytes(&entries[i])
	}
}

// truncate removes entry i and all later ones.
func (l *log) truncate(i uint64) {
	l.truncatedTerm = max(l.truncatedTerm, l.lastTerm())
	if i <= l.commit {
		panic(fmt.Sprintf("raft: truncation at %d, committed up to %d", i, l.commit))
	}
	l.uncommitted -= l.cache.truncate(i)
	l.forgetDurable(i - 1)
}

// forgetDurable records that entries after i differ from what was written.
func (l *log) forgetDurable(i uint64) {
	l.written = min(l.written, i)
	l.durable = min(l.durable, i)
	for j := range l.writes {
		l.writes[j].last = min(l.writes[j].last, i)
	}
}

// commitTo raises the commit index. It never lowers it.
func (l *log) commitTo(i uint64) bool {
	if i <= l.commit {
		return false
	}
	l.uncommitted -= sizeOf(l.between(l.commit, i))
	l.commit = i
	return true
}

// restart replaces the whole log by a snapshot whose last entry the log does not contain.
func (l *log) restart(index, term uint64) {
	l.forgetDurable(l.commit)
	l.cache = newCache(index, term, l.maxBytes)
	l.commit, l.delivered, l.written = index, index, index
	l.uncommitted = 0
}

// persisted records that write seq and all earlier writes are durable.
func (l *log) persisted(seq uint64) {
	n := 0
	for n < len(l.writes) && l.writes[n].seq <= seq {
		l.durable = max(l.durable, l.writes[n].last)
		n++
	}
	l.writes = slices.Delete(l.writes, 0, n)
}

// writeOf returns the pending write that makes entry i durable; 0: no Write contains it yet.
// Entry i must not be durable.
func (l *log) writeOf(i uint64) uint64 {
	for _, w := range l.writes {
		if w.last >= i {
			return w.seq
		}
	}
	return 0
}
