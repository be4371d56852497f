package keyspace

import (
	"bytes"
	"cmp"
	"slices"
)

// A Batch fills a new set, sorted set or hash. It collects items, sorts them, and writes whole pages. Single changes
// would search for each item, wait for the memory of a random leaf, and copy each page many times while it grows.
//
// No key may have the collection, so neither the journal nor the effects need its changes. Nobody may use it between
// Add or Put and Flush. A set or a hash must not be ordered by its encoding.
type Batch struct {
	Into *Items
	// Combine returns the score of a member that is added again. nil: the later score counts.
	Combine func(earlier, later float64) float64

	members  []batched
	texts    []byte
	maxBytes int64 // 0: it has not begun
}

type batched struct {
	place         uint32
	from, to, end uint32 // in Batch.texts: the member or key, and then the value
	score         float64
}

const (
	batchedBytes       = 24 + 32 // with what sort needs
	maxBatchBytes      = 256 << 20
	comparisonsPerStep = 4
	minBatched         = 256 // from so many members on, whole pages pay
)

// Add adds a member to a set or a sorted set. A set ignores the score.
func (b *Batch) Add(member []byte, score float64) {
	switch it, r := b.Into, (Record{Kind: String, Key: member}); {
	case it.kind == Set:
		b.Put(&r)
	case b.takes(&r):
		b.collect(&r, score)
	default:
		if earlier, found := it.Score(member); found {
			score = b.combined(earlier, score)
		}
		it.SetScore(member, score)
	}
}

// Put is Items.Put.
func (b *Batch) Put(r *Record) {
	if b.takes(r) {
		b.collect(r, 0)
	} else {
		b.Into.Put(r)
	}
}

// takes reports whether r can be collected. If not, the collection has all earlier items.
func (b *Batch) takes(r *Record) bool {
	if r.size() > maxInline || r.ExpireAt != 0 {
		b.Flush()
		return false
	}
	if int64(len(b.texts)+batchedBytes*len(b.members)) > b.maxBytes {
		b.Flush()
	}
	if b.maxBytes == 0 && b.Into.Len() >= minBatched && !b.Into.isDense {
		b.begin()
	}
	return b.maxBytes > 0
}

func (b *Batch) combined(earlier, later float64) float64 {
	if b.Combine == nil {
		return later
	}
	return b.Combine(earlier, later)
}

// begin takes the first members back. The others belong between them, and only an empty tree can take them as pages.
func (b *Batch) begin() {
	it, d := b.Into, b.Into.space.disk
	b.maxBytes = maxBatchBytes
	if d.budget.PoolBytes > 0 { // most of the room is for the result
		b.maxBytes = min(b.maxBytes, 1+(max(0, d.roomBytes())+d.budget.commandBytes())/4)
	}
	if it.totals.bytes > b.maxBytes || it.SoonestMs() != never {
		return
	}
	it.Between(0, it.Len(), func(r *Record) bool {
		if it.kind == SortedSet {
			score, member := ScoreOf(r)
			b.collect(&Record{Key: member}, score)
		} else {
			b.collect(r, 0)
		}
		return true
	})
	it.tree = newTree()
	if it.members != nil {
		*it.members = newTree()
	}
}

func (b *Batch) collect(r *Record, score float64) {
	s, from := b.Into.space, len(b.texts)
	s.count(1, r.size())
	s.leaveGarbage(int64(r.size() + batchedBytes))
	if len(b.members) == cap(b.members) { // append would add only a quarter, and leave much more garbage
		if s.meter != nil {
			s.meter.MakeRoom(2 * (from + batchedBytes*len(b.members)))
		}
		b.members, b.texts = slices.Grow(b.members, len(b.members)), slices.Grow(b.texts, from)
	}
	b.texts = append(append(b.texts, r.Key...), r.Bytes()...)
	to, end := uint32(from+len(r.Key)), uint32(len(b.texts))
	b.members = append(b.members, batched{s.itemPlace(r.Key), uint32(from), to, end, score})
}

func (b *Batch) text(m batched) []byte { return b.texts[m.from:m.to] }

// Flush gives the collection all that was added.
func (b *Batch) Flush() {
	if len(b.members) == 0 {
		return
	}
	b.sort(func(x, y batched) int { return bytes.Compare(b.text(x), b.text(y)) })
	b.joinEqual()
	if it := b.Into; it.kind == SortedSet {
		b.writeScored()
	} else {
		b.write(&it.tree, func(r *Record, m batched) { r.Key, r.Short = b.text(m), b.texts[m.to:m.end] })
	}
	b.members, b.texts = b.members[:0], b.texts[:0]
}

// sort orders the members by their places, then by compare, and keeps the order of equal ones. It sorts plain numbers
// first, which is three times as fast.
func (b *Batch) sort(compare func(x, y batched) int) {
	order, sorted := make([]uint64, len(b.members)), make([]batched, len(b.members))
	for i, m := range b.members {
		order[i] = uint64(m.place)<<32 | uint64(i)
	}
	slices.Sort(order)
	for i, o := range order {
		sorted[i] = b.members[uint32(o)]
	}
	comparisons := 0
	for first, end := 0, 1; end <= len(sorted); end++ {
		if end == len(sorted) || sorted[end].place != sorted[first].place {
			slices.SortFunc(sorted[first:end], func(x, y batched) int {
				comparisons++
				if comparisons%comparisonsPerStep == 0 { // all scores may be equal, and the command must be able to end
					b.Into.space.count(1, 0)
				}
				return cmp.Or(compare(x, y), cmp.Compare(x.from, y.from))
			})
			first = end
		}
	}
	b.members = sorted
}

// joinEqual keeps the last of equal members. If a sorted set has it already, it removes the item with the old score.
func (b *Batch) joinEqual() {
	it, distinct := b.Into, b.members[:0]
	for _, m := range b.members {
		last := len(distinct) - 1
		if last >= 0 && distinct[last].place == m.place && bytes.Equal(b.text(distinct[last]), b.text(m)) {
			m.score = b.combined(distinct[last].score, m.score)
			distinct[last] = m
			continue
		}
		if it.kind == SortedSet && it.members.root.count > 0 {
			if old, found := it.Score(b.text(m)); found {
				it.removeFrom(&it.tree, scoredItem(old, b.text(m)).Key)
				m.score = b.combined(old, m.score)
			}
		}
		distinct = append(distinct, m)
	}
	b.members = distinct
}

// writeScored writes the index, and then the items in their own order.
func (b *Batch) writeScored() {
	it, buffer := b.Into, make([]byte, 0, scoreBytes+maxInline)
	b.write(it.members, func(r *Record, m batched) {
		r.Key, r.Short = b.text(m), append(AppendScore(buffer, m.score), signOfZero(m.score)...)
	})
	for i, m := range b.members {
		b.members[i].place = it.place(AppendScore(buffer, m.score))
	}
	b.sort(func(x, y batched) int {
		return cmp.Or(cmp.Compare(x.score, y.score), bytes.Compare(b.text(x), b.text(y)))
	})
	b.write(&it.tree, func(r *Record, m batched) {
		r.Key, r.Short = append(AppendScore(buffer, m.score), b.text(m)...), signOfZero(m.score)
	})
}

// write puts the members into t. fill makes the record of one. Only an empty tree gets whole leaves. Any other still
// gains from their order: each of its leaves is read and changed once, even if it is cold.
func (b *Batch) write(t *tree, fill func(r *Record, m batched)) {
	it, isEmpty := b.Into, t.root.count == 0
	w, r := writer{g: it.generations(), totals: &t.totals}, &Record{Kind: String}
	c := &child{soonest: never}
	for _, m := range b.members {
		fill(r, m)
		it.space.countWrite(r.size())
		if !isEmpty {
			it.putIn(t, r)
			continue
		}
		stored := canonical(w.g, r)
		if c.page.free() < encodedSize(&stored)+entryOf(true) {
			if c.count > 0 {
				t.appendLeaf(w.g, c)
				t.makeRoom(w.g)
			}
			*c = child{soonest: never, leaf: leaf{page: newPage(maxPage), made: w.g.current}}
		}
		c.leaf.put(c.count, false, m.place, &stored)
		w.add(c, c.count, never)
		c.count++
	}
	if c.count > 0 {
		c.resize(w.g, 0) // it may be nearly empty
		t.appendLeaf(w.g, c)
	}
}
