package keyspace

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"redoubt/internal/wire"
)

// The items of a sorted set are ordered by score and member. The key of an item is the score,
// encoded in 8 bytes that sort like the number, followed by the member. -0 sorts like 0; its
// sign is stored as the value of the item.
//
// A large sorted set has a second tree, members, which maps members to scores. In a small one,
// members are searched one by one.

const (
	scoreBytes = 8
	// maxSearched is the largest size of a sorted set without members.
	maxSearched = 64
)

// AppendScore appends an encoding of score whose bytes sort like the numbers. score must not be
// NaN.
func AppendScore(dst []byte, score float64) []byte {
	b := math.Float64bits(score + 0) // -0 becomes 0
	if b>>63 == 1 {
		b = ^b
	} else {
		b |= 1 << 63
	}
	return binary.BigEndian.AppendUint64(dst, b)
}

// ScoreOf returns score and member of an item of a sorted set.
func ScoreOf(r *Record) (score float64, member []byte) {
	b := binary.BigEndian.Uint64(r.Key)
	switch {
	case r.Len() > 0:
		return math.Copysign(0, -1), r.Key[scoreBytes:]
	case b>>63 == 1:
		b &^= 1 << 63
	default:
		b = ^b
	}
	return math.Float64frombits(b), r.Key[scoreBytes:]
}

// Member is ScoreOf for a sorted set or a set. The members of a set have the score 1.
func (it *Items) Member(r *Record) (score float64, member []byte) {
	if it.kind == SortedSet {
		return ScoreOf(r)
	}
	return 1, r.Key
}

// scoredItem returns the item for a member with a score.
func scoredItem(score float64, member []byte) Record {
	key := make([]byte, 0, scoreBytes+len(member))
	return Record{Kind: String, Key: append(AppendScore(key, score), member...), Short: signOfZero(score)}
}

// signOfZero returns the value of an item.
func signOfZero(score float64) []byte {
	if score == 0 && math.Signbit(score) {
		return []byte{'-'}
	}
	return nil
}

// scoreInIndex returns the score in a record of members.
func scoreInIndex(r *Record) float64 {
	b := r.Bytes()
	score, _ := ScoreOf(&Record{Key: b[:scoreBytes], Short: b[scoreBytes:]})
	return score
}

// itemOf converts a record of members to the item of the sorted set. The value of the record is
// the encoded score followed by the value of the item.
func itemOf(r *Record) *Record {
	b := r.Bytes()
	return &Record{Kind: String, Key: slices.Concat(b[:scoreBytes], r.Key), Short: b[scoreBytes:]}
}

// Score returns the score of a member and whether the member exists.
func (it *Items) Score(member []byte) (score float64, found bool) {
	it.countFind(len(member))
	if it.isDense {
		var r Record
		if !it.getDense(member, &r) {
			return 0, false
		}
		score, _ = ScoreOf(&r)
		return score, true
	}
	it.open()
	if it.members != nil {
		var r Record
		if !it.space.findItem(it.members, it.space.itemPlace(member), member, &r) {
			return 0, false
		}
		return scoreInIndex(&r), true
	}
	it.eachCandidate(member, func(r *Record) bool {
		found = bytes.Equal(r.Key[scoreBytes:], member)
		if found {
			score, _ = ScoreOf(r)
		}
		return !found
	})
	return score, found
}

// SetScore adds a member to a sorted set or changes its score.
func (it *Items) SetScore(member []byte, score float64) {
	it.space.countWrite(len(member))
	if it.isDense && len(member) > MaxDenseBytes { // it is not copied for an attempt
		it.becomeTree()
	}
	if it.isDense {
		it.removeDense(member)
		if it.putDense(new(scoredItem(score, member))) {
			return
		}
	}
	it.space.countWrite(len(member)) // for the index
	if c := it.recording(); c != nil {
		c.bytes = appendSetScore(c.bytes, member, score)
	}
	old, found := it.scoreBeforeChange(member)
	if it.Len() >= maxSearched {
		it.space.makeRoom(member) // for the index; the counts cover only two copies
	}
	item := new(scoredItem(score, member))
	if found {
		AppendScore(item.Key[:0], old) // a long member needs no second copy
		it.removeFrom(&it.tree, item.Key)
		AppendScore(item.Key[:0], score)
	}
	it.putIn(&it.tree, item)
	if it.members != nil {
		it.indexMember(item)
	} else if it.root.count > maxSearched {
		it.space.countWrites(it.Len(), int(it.totals.bytes))
		it.indexMembers()
	}
}

// scoreBeforeChange is Score for a member that the command has probably searched already.
func (it *Items) scoreBeforeChange(member []byte) (score float64, found bool) {
	if s := it.space; it.members != nil {
		if l := it.members.follow(s.itemRoute, member); l != nil {
			var r Record
			it.countFind(len(member))
			s.disk.decode(l, s.itemRoute.record, &r)
			return scoreInIndex(&r), true
		}
	}
	return it.Score(member)
}

// RemoveMember removes a member from a sorted set and reports whether it existed.
func (it *Items) RemoveMember(member []byte) bool {
	if it.isDense {
		return it.removeDense(member)
	}
	score, found := it.Score(member)
	if !found {
		return false
	}
	it.space.count(2*itemWriteSteps, 2*len(member))
	if c := it.recording(); c != nil {
		c.bytes = wire.AppendSized(append(c.bytes, stepRemoveMember), member)
	}
	it.removeFrom(&it.tree, scoredItem(score, member).Key)
	if it.members != nil {
		it.removeFrom(it.members, member)
	}
	return true
}

// indexMembers creates the index members.
func (it *Items) indexMembers() {
	members := newTree()
	it.members = &members
	it.between(it.space.disk, 0, it.root.count, func(r *Record) bool {
		it.indexMember(r)
		return true
	})
}

// indexMember adds an item to the index members.
func (it *Items) indexMember(item *Record) {
	score, member := item.Key[:scoreBytes], item.Key[scoreBytes:]
	r := Record{Kind: String, Key: member, Short: slices.Concat(score, item.Bytes())}
	it.putIn(it.members, &r)
}

// unindex removes the items at positions from ≤ i < to from the index. They must have been saved. If
// the other items are few, it drops the index, and the caller builds a new one.
func (it *Items) unindex(from, to int) {
	n, rest := to-from, it.Len()-(to-from)
	if n >= maxSavedAtOnce && rest < n && it.isCheapToIndex(rest) { // RollBack has a clone of the index
		it.members = nil
		return
	}
	const passShare = 8 // a search at a random place takes about as long as a pass over so many members
	isMany := n >= maxSavedAtOnce && n >= it.Len()/passShare
	it.between(it.space.disk, from, to, func(r *Record) bool {
		if isMany || it.members.totals.cold > 0 && it.outnumberLeaves(to-from) {
			return false
		}
		_, member := ScoreOf(r)
		it.removeFrom(it.members, member)
		from++
		return true
	})
	if from < to {
		first := outsidePage(it.keyAt(it.space.disk, from))
		last := outsidePage(it.keyAt(it.space.disk, to-1))
		it.unindexInOnePass(first, last)
	}
}

// outnumberLeaves reports whether n changes at random places would write more than the whole tree.
func (it *Items) outnumberLeaves(n int) bool { return int64(n)*maxPage >= it.totals.bytes }

// isCheapToIndex reports whether a new index of n members spills less than a pass through the old one.
func (it *Items) isCheapToIndex(n int) bool {
	d := it.space.disk
	indexBytes := int64(n) * it.totals.bytes / int64(it.Len())
	return d.hasRoomForClone() || indexBytes <= d.budget.commandBytes()/8 || !it.outnumberLeaves(n)
}

// unindexInOnePass removes the items with first ≤ key ≤ last from the index. It goes in the order of the index. So it
// writes a cold leaf once, and not once for each member.
func (it *Items) unindexInOnePass(first, last []byte) {
	var key []byte
	for next, hasMore := uint32(0), true; hasMore; {
		var found [][]byte
		foundBytes := 0
		it.members.walk(it.space.disk, next, func(place uint32, r *Record) bool {
			key = append(append(key[:0], r.Bytes()[:scoreBytes]...), r.Key...)
			if bytes.Compare(first, key) <= 0 && bytes.Compare(key, last) <= 0 {
				found = append(found, outsidePage(r.Key))
				foundBytes += len(key)
			}
			next = place
			return foundBytes < maxPage
		})
		for _, member := range found {
			it.removeFrom(it.members, member)
		}
		hasMore = foundBytes >= maxPage
	}
}

// walkMembers is Walk for sorted sets. Scores change, so only the places in members are
// constant. A small set is visited completely.
func (it *Items) walkMembers(from uint32, visit func(place uint32, r *Record) bool) {
	if it.members == nil || it.Len() <= maxSearched {
		it.between(it.space.disk, 0, it.root.count, func(r *Record) bool { return visit(0, r) })
		return
	}
	it.members.walk(it.space.disk, from, func(place uint32, r *Record) bool {
		it.space.makeRoom(r.Key)
		return visit(place, itemOf(r))
	})
}
