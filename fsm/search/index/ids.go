package index

import (
	"math/bits"
	"slices"
)

// IDs are never used twice, so those of an index with many deletions lie far apart. Lists whose IDs are close use a bit
// for each, and the others a search or a sort.

// bitmapOf returns nil if the IDs from first to last are too many for a list.
func (s *Store) bitmapOf(ids []ID, first, last ID) []uint64 {
	const wordsPerID, wordsPerStep = 4, 32
	words := int((last-first)/64) + 1
	if words > wordsPerID*len(ids) {
		return nil
	}
	s.Count((words + len(ids)) / wordsPerStep)
	s.Allocate(2 * idSize * words) // with the ranks of an idSet
	bitmap := make([]uint64, words)
	for _, id := range ids {
		bitmap[(id-first)/64] |= 1 << ((id - first) % 64)
	}
	return bitmap
}

// sorted sorts a list, and drops its repeats.
func (s *Store) sorted(ids []ID) []ID {
	const idsPerStep = 32
	s.Count(len(ids) / idsPerStep)
	if slices.IsSorted(ids) {
		return slices.Compact(ids)
	}
	first := slices.Min(ids)
	bitmap := s.bitmapOf(ids, first, slices.Max(ids))
	if bitmap == nil {
		s.countSort(len(ids) / 2)
		slices.Sort(ids)
		return slices.Compact(ids)
	}
	return appendBits(ids[:0], first, bitmap)
}

func appendBits(ids []ID, first ID, bitmap []uint64) []ID {
	for i, word := range bitmap {
		for ; word != 0; word &= word - 1 {
			ids = append(ids, first+ID(64*i+bits.TrailingZeros64(word)))
		}
	}
	return ids
}

func countBits(bitmap []uint64) (count int) {
	for _, word := range bitmap {
		count += bits.OnesCount64(word)
	}
	return count
}

// listOfBits takes a bitmap that begins with the ID 0.
func (s *Store) listOfBits(bitmap []uint64) []ID {
	const idsPerStep = 32
	count := countBits(bitmap)
	s.Count(count / idsPerStep)
	s.Allocate(idSize * count)
	return appendBits(make([]ID, 0, count), 0, bitmap)
}

// idSet finds an ID in an ascending list.
type idSet struct {
	ids    []ID
	first  ID
	bitmap []uint64 // may be nil
	ranks  []int    // the number of IDs before each word of the bitmap
}

func (s *Store) setOf(ids []ID) idSet {
	if len(ids) == 0 {
		return idSet{}
	}
	set := idSet{ids: ids, first: ids[0], bitmap: s.bitmapOf(ids, ids[0], ids[len(ids)-1])}
	set.ranks = make([]int, len(set.bitmap))
	for i := 1; i < len(set.bitmap); i++ {
		set.ranks[i] = set.ranks[i-1] + bits.OnesCount64(set.bitmap[i-1])
	}
	return set
}

func (set *idSet) has(id uint64) bool {
	if at := (id - uint64(set.first)); at/64 < uint64(len(set.bitmap)) {
		return set.bitmap[at/64]>>(at%64)&1 != 0
	}
	return set.bitmap == nil && isAmong(set.ids, ID(id))
}

// position returns that of an ID in the list.
func (set *idSet) position(id ID) (position int, found bool) {
	if set.bitmap == nil {
		return slices.BinarySearch(set.ids, id)
	}
	at := id - set.first
	if at/64 >= ID(len(set.bitmap)) {
		return 0, false
	}
	upTo := set.bitmap[at/64] << (63 - at%64)
	return set.ranks[at/64] + bits.OnesCount64(upTo) - 1, upTo>>63 != 0
}

func isAmong(ascending []ID, id ID) bool {
	_, found := slices.BinarySearch(ascending, id)
	return found
}
