package access

import (
	"encoding/binary"
	"slices"
)

const (
	// maxQueued limits the accesses between two calls of Update. More are lost.
	maxQueued = 256 << 10
	// MaxReportBytes limits a report. More changes are not reported.
	MaxReportBytes = 50_000 * reportedBytes
	reportedBytes  = 5
	// prefetchKeys is the number of buckets that are loaded together.
	prefetchKeys = 16
)

// Touch notes an access to a key. The next Update records it. A command would wait for the memory of its
// bucket, and Update waits for many together.
func (t *Table) Touch(h Hash) {
	if len(t.queued) < maxQueued {
		t.queued = append(t.queued, h)
	}
}

// TakeTouches moves the accesses that wait in another table to t.
func (t *Table) TakeTouches(from *Table) {
	for _, h := range from.queued {
		t.Touch(h)
	}
	from.queued = nil
}

// IsEmpty reports whether the table knows of no access.
func (t *Table) IsEmpty() bool { return len(t.queued)+len(t.pages) == 0 }

// Update sets the rules, the time and the number of keys that exist. Then it records the accesses that wait.
// A change between LRU and LFU empties the table.
func (t *Table) Update(rules Rules, nowMs int64, keys int) {
	if rules.IsLFU != t.rules.IsLFU {
		t.pages, t.used, t.report = nil, 0, nil
	}
	t.rules, t.nowMs, t.keys = rules, nowMs, keys
	t.shrink()
	for group := range slices.Chunk(t.queued, prefetchKeys) {
		t.Prefetch(group)
		for _, h := range group {
			t.record(h)
		}
	}
	t.queued = t.queued[:0]
}

// Prefetch loads the buckets of keys into the processor's cache.
func (t *Table) Prefetch(keys []Hash) {
	if len(t.pages) == 0 {
		return
	}
	for _, h := range keys {
		t.sink ^= t.bucketOf(h)[0]
	}
}

func (t *Table) record(h Hash) {
	old, counter := t.find(h), uint8(0)
	if t.rules.IsLFU {
		counter = initialCounter
		if old != nil {
			counter = t.counterOf(*old)
		}
		counter = t.increment(counter)
	}
	c := newCell(h, t.nowMs, counter)
	if old != nil && *old == c {
		return
	}
	t.put(h, old, c)
	if len(t.report) < MaxReportBytes {
		t.report = append(binary.LittleEndian.AppendUint32(t.report, uint32(h)), counter)
	}
}

// TakeReport returns what has changed through Touch since the last call, or nil. The caller owns the result.
func (t *Table) TakeReport() []byte {
	report := t.report
	t.report = nil
	return report
}

// Merge records the report of another table. Any bytes are valid.
func (t *Table) Merge(report []byte) {
	var keys [prefetchKeys]Hash
	for group := range slices.Chunk(report, prefetchKeys*reportedBytes) {
		n := len(group) / reportedBytes
		for i := range n {
			keys[i] = Hash(binary.LittleEndian.Uint32(group[i*reportedBytes:]))
		}
		t.Prefetch(keys[:n])
		for i, h := range keys[:n] {
			t.merge(h, group[(i+1)*reportedBytes-1])
		}
	}
}

func (t *Table) merge(h Hash, counter uint8) {
	old := t.find(h)
	if !t.rules.IsLFU {
		counter = 0
	} else if old != nil {
		counter = max(counter, t.counterOf(*old))
	}
	t.put(h, old, newCell(h, t.nowMs, counter))
}
