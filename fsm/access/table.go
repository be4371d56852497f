package access

import (
	"math/bits"
	"slices"
)

// Hash identifies a key. It must be the same on all nodes.
type Hash uint32

func (h Hash) tag() uint32   { return uint32(h >> 8) }
func (h Hash) bucket() uint8 { return uint8(h) }

// cell is the newest access to a key. The zero cell is free.
type cell uint64

// tickMs is the unit of the time in a cell. The time wraps round after eight years.
const tickMs = 64

func newCell(h Hash, atMs int64, counter uint8) cell {
	return cell(h.tag())<<40 | cell(uint32(atMs/tickMs))<<8 | cell(counter)
}

func (c cell) tag() uint32    { return uint32(c >> 40) }
func (c cell) counter() uint8 { return uint8(c) }

func (c cell) idleMs(nowMs int64) int64 {
	ticks := int32(uint32(nowMs/tickMs) - uint32(c>>8))
	return max(int64(ticks), 0) * tickMs
}

const (
	bucketCells = 8
	pageCells   = 256 * bucketCells
)

type (
	bucket [bucketCells]cell
	page   [pageCells / bucketCells]bucket
)

// Table has the newest accesses to keys. It belongs to one goroutine. The zero Table is empty.
type Table struct {
	rules Rules
	nowMs int64
	keys  int // that exist

	pages []*page
	used  int // cells that are not free

	queued []Hash // accesses that the next Update records
	report []byte // the changes since the last TakeReport
	random uint64
	sink   cell // makes the loads of a prefetch necessary
}

// Bytes returns the memory of the cells.
func (t *Table) Bytes() int64 { return int64(len(t.pages)) * pageCells * 8 }

// pageNumber returns the page of a tag. A page that was not split yet also has the tags of its future half.
func (t *Table) pageNumber(tag uint32) int {
	mask := uint32(1)<<bits.Len(uint(len(t.pages)-1)) - 1
	if int(tag&mask) >= len(t.pages) {
		mask >>= 1
	}
	return int(tag & mask)
}

func (t *Table) bucketOf(h Hash) *bucket { return &t.pages[t.pageNumber(h.tag())][h.bucket()] }

// find returns the cell of a key, or nil.
func (t *Table) find(h Hash) *cell {
	if len(t.pages) == 0 {
		return nil
	}
	b := t.bucketOf(h)
	for i, c := range b {
		if c.tag() == h.tag() && c != 0 {
			return &b[i]
		}
	}
	return nil
}

// findOrOldest is find. But under LRU a full bucket may have forgotten the key, which was older than all its cells.
func (t *Table) findOrOldest(h Hash) *cell {
	if c := t.find(h); c != nil || len(t.pages) == 0 || t.rules.IsLFU || slices.Contains(t.bucketOf(h)[:], 0) {
		return c
	}
	var idleMs int64
	for _, c := range t.bucketOf(h) {
		idleMs = max(idleMs, c.idleMs(t.nowMs))
	}
	return new(newCell(h, t.nowMs-idleMs, 0))
}

// put stores the cell of a key. old is the result of find.
func (t *Table) put(h Hash, old *cell, c cell) {
	if old != nil {
		*old = c
		return
	}
	if cells := len(t.pages) * pageCells; cells == 0 || t.used > cells/2 && cells+pageCells <= t.maxCells() {
		t.grow()
	}
	t.insert(t.bucketOf(h), c)
}

// KeyBytes is the memory up to which a table grows for each key.
const KeyBytes = 12

func (t *Table) maxCells() int { return t.keys * KeyBytes / 8 }

// insert takes a free cell, or that of the key which would be evicted first.
func (t *Table) insert(b *bucket, c cell) {
	coldest, lowest := 0, Rank(1<<63-1)
	for i, other := range b {
		if other == 0 {
			b[i] = c
			t.used++
			return
		}
		if rank := t.rankOfCell(other); rank < lowest {
			coldest, lowest = i, rank
		}
	}
	b[coldest] = c
}

// grow adds a page, which takes over half of the cells of one other page.
func (t *Table) grow() {
	number, added := len(t.pages), new(page)
	t.pages = append(t.pages, added)
	if number == 0 {
		return
	}
	split := t.pages[number-1<<(bits.Len(uint(number))-1)]
	for b := range split {
		for i, c := range split[b] {
			if c != 0 && t.pageNumber(c.tag()) == number {
				added[b][i], split[b][i] = c, 0
			}
		}
	}
}

// shrink undoes some calls of grow, if many keys are gone.
func (t *Table) shrink() {
	const maxPages = 16
	for range maxPages {
		last := len(t.pages) - 1
		if last*pageCells <= 2*t.maxCells() {
			return
		}
		removed := t.pages[last]
		t.pages[last], t.pages = nil, t.pages[:last]
		for b := range removed {
			for _, c := range removed[b] {
				if c != 0 {
					t.used--
					t.insert(&t.pages[t.pageNumber(c.tag())][b], c)
				}
			}
		}
	}
}

// Extract returns a table that knows only some keys. Another goroutine may use it.
func (t *Table) Extract(keys []Hash) *Table {
	part := &Table{rules: t.rules, nowMs: t.nowMs, keys: pageCells * len(keys)}
	for _, h := range keys {
		if c := t.findOrOldest(h); c != nil {
			part.put(h, part.find(h), *c)
		}
	}
	return part
}
