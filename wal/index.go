package wal

import (
	"slices"
	"sort"
	"sync"
)

// spansOfSegment is about the number of index spans per segment. A reader reads one span at a
// time.
const spansOfSegment = 8

// index maps entries to positions in the segments. The owner of the log adds each frame when it
// is durable. Readers use the index from other goroutines.
type index struct {
	mu        sync.Mutex
	spans     []span // in the order of their entries and frames
	last      uint64 // the newest entry of the log
	spanBytes int64
}

// span is a sequence of frames in one segment. Of the entries in it, only those from first up
// to the first entry of the next span are in the log. The others were replaced later.
type span struct {
	first    uint64
	segment  uint64 // number of the segment's first frame
	from, to int64  // offsets in the segment
}

// added describes what one frame adds to the log.
type added struct {
	lowest, last uint64 // entries; 0: none
	mark         uint64 // index of the snapshot mark before them; 0: none
}

func (a *added) sawEntry(index uint64) {
	if a.lowest == 0 || index < a.lowest {
		a.lowest = index
	}
	a.last = index
}

func (a *added) sawMark(index uint64) { *a = added{mark: index} }

// add adds a frame at the offsets from to to of a segment.
func (x *index) add(segment uint64, from, to int64, a added) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if a.mark > 0 {
		x.spans, x.last = nil, a.mark
	}
	overrides := a.lowest > 0 && a.lowest <= x.last
	if overrides {
		x.spans = slices.DeleteFunc(x.spans, func(s span) bool { return s.first >= a.lowest })
	}
	n := len(x.spans)
	if n > 0 && !overrides && x.spans[n-1].segment == segment && x.spans[n-1].to-x.spans[n-1].from < x.spanBytes {
		x.spans[n-1].to = to
	} else if a.lowest > 0 {
		x.spans = append(x.spans, span{a.lowest, segment, from, to})
	}
	if a.lowest > 0 {
		x.last = a.last
	}
}

// drop removes all segments before the given one.
func (x *index) drop(segment uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.spans = slices.DeleteFunc(x.spans, func(s span) bool { return s.segment < segment })
}

// find returns the span that contains an entry, and the last entry that the log has in this
// span. If last is lower than entry, the segments do not contain the entry. Frames never
// change, so the result stays valid until the segment is removed.
func (x *index) find(entry uint64) (s span, last uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := sort.Search(len(x.spans), func(i int) bool { return x.spans[i].first > entry })
	switch {
	case i == 0:
		return span{}, 0
	case i < len(x.spans):
		return x.spans[i-1], x.spans[i].first - 1
	}
	return x.spans[i-1], x.last
}
