package fsm

import (
	"fmt"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
)

// Backfills and moves of vectors advance in entries without commands, which HasBackgroundWork asks for. So the writes
// of clients come in between. The entry that begins a backfill also advances it, which is enough for a small database.

// backfillDivisor: a backfill leaves 1/backfillDivisor of the memory to clients. A smaller index leaves them as much as
// it has, because otherwise even an empty one would wait on a node that is nearly full.
const backfillDivisor = 16

// canBackfill is false while room is short, or an eviction is due. Searches are complete meanwhile, but slower.
func (s *executor) canBackfill() bool {
	return len(s.indexes.Backfills()) > 0 && s.hasRoomForBackfill() && !s.needsEviction()
}

func (s *executor) hasRoomForBackfill() bool {
	return s.hasDiskForIndexes(s.disk.BackgroundBytes) && s.hasMemoryForBackfill()
}

// hasMemoryForBackfill needs a backfill. It is true for a cache, which is always full but makes room.
func (s *executor) hasMemoryForBackfill() bool {
	freeBytes := -s.excessBytes()
	if freeBytes >= s.limitBytes()/backfillDivisor || s.canEvict() {
		return true
	}
	size := index.SizeOf(s.space, s.indexDB(), s.indexes.Named(s.indexes.Backfills()[0].Name))
	return freeBytes > size.PinnedBytes+size.RowBytes
}

// hasDiskForIndexes reports whether the entry has added less than one of the limits in DiskRoom.
func (s *executor) hasDiskForIndexes(maxBytes int64) bool {
	return !s.IsFieldExpiryPaused() && (s.disk.WriteBytes == 0 || max(0, s.space.Bytes()-s.quota.dataBytes) < maxBytes)
}

// StalledIndex returns the quoted name of an index whose backfill lacks room, or "". Only a leader knows the disks.
func (s *Store) StalledIndex() string {
	if len(s.indexes.Backfills()) == 0 || s.hasRoomForBackfill() {
		return ""
	}
	return fmt.Sprintf("%.100q", s.indexes.Backfills()[0].Name)
}

// nextBackfill returns the log time at which a backfill or a move tries again. Only an entry learns that a short disk
// has room.
func (s *executor) nextBackfill() (ms int64, ok bool) {
	const shortDiskMs = 1000
	isWanted := len(s.indexes.Backfills()) > 0 && s.hasMemoryForBackfill() || s.indexes.HasMoves(s.level)
	return s.now + shortDiskMs, isWanted && !s.IsFieldExpiryPaused()
}

// canMoveVectors needs no free memory, because a move takes about as much as it frees.
func (s *executor) canMoveVectors() bool {
	return s.indexes.HasMoves(s.level) && s.hasDiskForIndexes(s.disk.BackgroundBytes) && !s.needsEviction()
}

func (s *executor) hasIndexWork() bool {
	return s.indexes != nil && (s.canBackfill() || s.canMoveVectors())
}

// workOnIndexes lets moves come first. A backfill causes them, and its vectors find better partitions after them.
func (s *executor) workOnIndexes() {
	for j := s.beginJob(); j.goesOn() && s.hasIndexWork(); {
		if s.canMoveVectors() {
			s.moveVectors()
		} else {
			s.backfillSome(s.indexes.Backfills()[0], j)
		}
	}
}

// moveVectors reads only documents that were within the limits when they were indexed.
func (s *executor) moveVectors() {
	s.withoutLimits(func() {
		store := s.openIndexes()
		store.MoveVectors()
		s.indexes = store.Catalog
	})
}

// backfillSome indexes the next keys, at least those of one place.
func (s *executor) backfillSome(b index.Backfill, j job) {
	const visitedKeys = 4096
	d := s.indexes.Named(b.Name)
	var keys [][]byte
	var next keyspace.Place
	var isAtEnd bool
	s.withoutLimits(func() { keys, next, isAtEnd = s.openIndexes().Open(d).NextKeys(b.Cursor, visitedKeys) })
	for _, key := range keys {
		place := s.space.Place(key)
		if place != b.Cursor && (!j.goesOn() || !s.canBackfill()) {
			next, isAtEnd = place, false
			break
		}
		b.Cursor = place
		s.backfillKey(d, key)
	}
	s.withoutLimits(func() {
		store := s.openIndexes()
		if isAtEnd {
			store.EndBackfill(d)
		} else {
			b.Cursor = next
			store.SetBackfill(d, b)
		}
		s.indexes = store.Catalog
	})
}

// backfillKey has the limits of a command. A document that passes them stays unindexed.
func (s *executor) backfillKey(d *schema.Definition, key []byte) {
	const maxSteps = 20_000_000 // about two seconds
	m := s.newMeter()
	m.steps = min(m.steps, maxSteps)
	errText := s.guarded(&m, true, func() {
		s.updateIndex(d, key, nil)
		if s.isInRound {
			s.reserveEntry(0)
		}
	})
	if errText != "" {
		s.withoutLimits(func() { s.openIndexes().Skip(d, key) })
	}
}
