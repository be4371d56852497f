package index

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"redoubt/fsm/keyspace"
)

// An index does not describe a stale key as a search must see it. There are three reasons:
//
//   - The backfill has not reached the key, and the search uses one of its fields.
//   - The key or one of its fields has expired, and was not removed yet.
//   - The document was too large for the limits, see Store.Skip.
//
// A search ignores what the index says of such a key, and makes a row of its document. That is slower, but gives the
// same result.

// backfillFor returns the cursor of a backfill that has not given all keys the fields up to a number.
func (x *Index) backfillFor(lastField int) (cursor keyspace.Place, isRunning bool) {
	b, isRunning := x.Catalog.backfillOf(x.Name)
	return b.Cursor, isRunning && b.FirstField <= lastField
}

// checkBackfill refuses a search that would read very many documents for a backfill. Each takes some microseconds, or a
// read of the disk, and all searches of the application would pay that.
func (x *Index) checkBackfill(lastField int) {
	const maxDocuments = 20_000
	cursor, isRunning := x.backfillFor(lastField)
	if !isRunning {
		return
	}
	documents := 0
	x.Space.Walk(DocumentsDB, cursor, func(_ keyspace.Place, r *keyspace.Record) bool {
		x.Count(1 + len(x.Prefixes)/8)
		if r.Kind == x.kind() && x.Covers(r.Key) {
			documents++
		}
		return documents <= maxDocuments
	})
	if documents > maxDocuments {
		x.Refuse(fmt.Sprintf("ERR The index is being built, and %d %% of that is done. "+
			"Try again later; percent_indexed of FT.INFO shows the progress", uint64(cursor)*100>>32))
	}
}

// staleKeys returns each key once that is stale for the fields up to a number. The keys are valid until the keyspace
// changes.
func (x *Index) staleKeys(lastField int) iter.Seq[[]byte] {
	return func(yield func(key []byte) bool) {
		cursor, isBackfilling := x.backfillFor(lastField)
		isAhead := func(place keyspace.Place) bool { return isBackfilling && place >= cursor }
		goesOn := true
		visit := func(key []byte) bool {
			x.Count(1 + len(x.Prefixes)/8)
			goesOn = goesOn && (!x.Covers(key) || yield(key))
			return goesOn
		}
		x.Space.WalkExpired(DocumentsDB, x.CutoffMs, func(place keyspace.Place, r *keyspace.Record) {
			if !isAhead(place) && !x.isUnindexed(r.Key) {
				visit(r.Key)
			}
		})
		from, to := x.pinned.span([]byte{unindexedItem})
		x.pinned.Between(from, to, func(mark *keyspace.Record) bool {
			if place := keyspace.Place(binary.BigEndian.Uint32(mark.Key[1:])); !isAhead(place) {
				x.eachMarked(place, mark.Key, visit)
			}
			return goesOn
		})
		if isBackfilling {
			x.Space.Walk(DocumentsDB, cursor, func(_ keyspace.Place, r *keyspace.Record) bool { return visit(r.Key) })
		}
	}
}

// markOf returns the name of the item that says that a document is unindexed. It is pinned, so it has no copy of the
// key.
func (x *Index) markOf(key []byte) []byte {
	x.Count(1 + len(key)/32)
	mark := binary.BigEndian.AppendUint32(append(make([]byte, 0, 16), unindexedItem), uint32(x.Space.Place(key)))
	return binary.BigEndian.AppendUint64(mark, x.Space.Hash(key))
}

// eachMarked calls visit for the key of a mark.
func (x *Index) eachMarked(place keyspace.Place, mark []byte, visit func(key []byte) bool) {
	x.Space.Walk(DocumentsDB, place, func(at keyspace.Place, r *keyspace.Record) bool {
		return at == place && (!slices.Equal(x.markOf(r.Key), mark) || visit(r.Key))
	})
}

func (x *Index) isUnindexed(key []byte) bool {
	var mark keyspace.Record
	return x.pinned.Get(x.markOf(key), &mark)
}

// freshHit is a stale document that the query finds.
type freshHit struct {
	key   []byte
	words int
}

// readStale lets the search see the stale keys as they are. It returns the IDs of those that the query finds. A
// document that is new to the index gets the ID that a backfill would give it.
func (s *Search) readStale(root *node) (hits []ID) {
	const hitBytes = 128 // a map may be less than half full
	lastID := s.LastID
	for key := range s.Fetched(s.staleKeys(s.lastField)) {
		id, old := s.Index.find(key)
		if old != nil {
			s.stale = append(grown(s.Allocate, s.stale, 1, idSize), id)
			s.documents, s.words = s.documents-1, s.words-s.length(old)
		}
		row := s.versionOf(s.Document(key)).row
		if row == nil {
			continue
		}
		if old == nil {
			lastID++
			id = lastID
		}
		words := s.length(row)
		s.documents, s.words = s.documents+1, s.words+words
		s.countFresh(id, row)
		if s.matches(root, id, row) {
			s.Allocate(hitBytes)
			s.fresh[id] = freshHit{key, words}
			hits = append(grown(s.Allocate, hits, 1, idSize), id)
		}
	}
	s.stale = s.sorted(s.stale)
	return hits
}

// NextKeys returns some keys from a cursor on that a backfill has to index, and the cursor after them. It looks at
// about most keys, and fetches the cold values of those that it returns. The caller owns them.
func (x *Index) NextKeys(cursor keyspace.Place, most int) (keys [][]byte, next keyspace.Place, isAtEnd bool) {
	isAtEnd = true
	x.Space.Walk(DocumentsDB, cursor, func(place keyspace.Place, r *keyspace.Record) bool {
		isAtEnd = place == next || most > 0 && len(keys) < fetchedKeys // a cursor cannot part the keys of one place
		next = place
		if isAtEnd && r.Kind == x.kind() && x.Covers(r.Key) {
			keys = append(keys, slices.Clone(r.Key))
			most -= len(r.Key) / 256
		}
		most -= 1 + len(x.Prefixes)/8
		return isAtEnd
	})
	x.Space.Fetch(DocumentsDB, keys)
	return keys, next, isAtEnd
}
