package index

import (
	"iter"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
)

// Search is the result of a query. It is valid until the keyspace changes.
type Search struct {
	*Index
	// Hits are the documents that the query finds, in ascending order.
	Hits []ID

	scored    []*termSet
	vectors   map[*query.Node]*vectorSearch
	hasKeys   bool // the query lists them
	lastField int  // the highest number of a field that the query uses

	stale            []ID // what the index says of these does not count
	fresh            map[ID]freshHit
	documents, words int // as in Stats, but with the stale documents as they are
}

// Search runs a query. It refuses if very many documents wait for a backfill.
func (x *Index) Search(q *query.Query) *Search {
	s, root := x.prepareSearch(q)
	x.checkBackfill(s.lastField)
	s.run(q, root)
	return s
}

func (x *Index) prepareSearch(q *query.Query) (s *Search, root *node) {
	s = &Search{
		Index: x, documents: x.Documents, words: x.Words,
		vectors: map[*query.Node]*vectorSearch{}, fresh: map[ID]freshHit{},
	}
	if q.Nearest != nil {
		s.lastField = q.Nearest.Fields[0].Number
	}
	return s, s.prepare(q.Root, 1)
}

func (s *Search) run(q *query.Query, root *node) {
	fresh := s.readStale(root)
	if q.Nearest != nil {
		s.Hits = s.vectorSearchOf(q.Nearest).nearest(s.findAmong(root), fresh, q.K)
		return
	}
	s.Hits = s.withoutStale(s.find(root))
	if len(fresh) > 0 {
		s.Hits = s.sorted(append(grown(s.Allocate, s.Hits, len(fresh), idSize), fresh...))
	}
}

func (s *Search) withoutStale(ids []ID) []ID {
	if len(s.stale) == 0 {
		return ids
	}
	return s.keepIf(ids, s.stale, false)
}

// Keys returns those of all documents. The caller owns them.
func (x *Index) Keys() (keys [][]byte) {
	const headerBytes = 24
	all := &query.Query{Root: &query.Node{Op: query.All}}
	s, root := x.prepareSearch(all)
	s.run(all, root)
	x.Allocate(headerBytes * len(s.Hits))
	keys = make([][]byte, len(s.Hits))
	for i, id := range s.Hits {
		keys[i] = s.Key(id)
	}
	return keys
}

// Row returns the row of a hit. It may lack the fields that the query does not use.
func (s *Search) Row(id ID) Row {
	if hit, isFresh := s.fresh[id]; isFresh {
		return s.versionOf(s.Document(hit.key)).row
	}
	return s.storedRow(id)
}

// SortValue returns the first value of a field, in the form in which SORTBY compares it. It refers to the row. If the
// row still waits for the field, it reads the document.
func (s *Search) SortValue(r Row, f *schema.Field) expr.Value {
	if _, isBackfilling := s.backfillFor(f.Number); isBackfilling && f.Number >= len(r.columns()) {
		r = s.versionOf(s.Document(r.Key())).row
	}
	return s.Index.SortValue(r, f)
}

// Key returns the key of a hit. The caller owns it, and Allocate has counted it.
func (s *Search) Key(id ID) (key []byte) {
	if hit, isFresh := s.fresh[id]; isFresh {
		key = hit.key
	} else {
		key = s.storedRow(id).Key()
	}
	s.Allocate(len(key))
	return slices.Clone(key)
}

// Each calls visit with the position and the key of some hits, until it returns false. It reads their cold documents
// side by side if they are needed.
func (s *Search) Each(ids []ID, needsDocuments bool, visit func(position int, key []byte) bool) {
	goesOn := true
	for first := 0; first < len(ids) && goesOn; first += fetchedKeys {
		var keys [][]byte
		for _, id := range ids[first:min(first+fetchedKeys, len(ids))] {
			keys = append(keys, s.Key(id))
		}
		if needsDocuments {
			s.Space.Fetch(DocumentsDB, keys)
		}
		for i := 0; i < len(keys) && goesOn; i++ {
			goesOn = visit(first+i, keys[i])
		}
	}
}

// FirstByNumber returns the first hits in the order of a field. Equal values are in the order of their IDs, and hits
// without a value come last. It walks through the postings and reads no row. ok is false if that is not possible, or
// probably more work than sorting.
func (s *Search) FirstByNumber(f *schema.Field, isDescending bool, most int) (ids []ID, ok bool) {
	most = min(most, len(s.Hits))
	_, isBackfilling := s.backfillFor(f.Number)
	isPossible := f.Type == schema.Numeric && !f.Has(schema.NoIndex) && len(s.stale)+len(s.fresh) == 0 && !isBackfilling
	if !isPossible || most == 0 || s.Documents/len(s.Hits) >= rowBlocks*len(s.Hits)/most {
		return nil, false
	}
	s.Allocate(idSize * most)
	ids = make([]ID, 0, most)
	walk := s.pinned.Between
	if isDescending {
		walk = s.pinned.Backwards
	}
	from, to := s.positionsOf(f, span{})
	walk(from, to, func(block *keyspace.Record) bool {
		for _, p := range inDirection(s.decode(block.Bytes()), isDescending) {
			s.Count(1)
			if _, isHit := slices.BinarySearch(s.Hits, p.id); isHit && p.count == firstValue && len(ids) < most {
				ids = append(ids, p.id)
			}
		}
		return len(ids) < most
	})
	return ids, len(ids) == most
}

func inDirection[T any](list []T, isDescending bool) iter.Seq2[int, T] {
	if isDescending {
		return slices.Backward(list)
	}
	return slices.All(list)
}

// TagValues returns the different tags of a field, sorted.
func (x *Index) TagValues(f *schema.Field) (tags [][]byte) {
	const headerBytes = 24
	add := func(tag []byte) {
		if len(tags) == 0 || !slices.Equal(tags[len(tags)-1], tag) {
			x.Allocate(len(tag))
			tags = append(grown(x.Allocate, tags, 1, headerBytes), slices.Clone(tag))
		}
	}
	s := x.Search(&query.Query{Root: &query.Node{Op: query.Or, Fields: []*schema.Field{f}}})
	from, to := x.positionsOf(f, span{})
	x.pinned.Between(from, to, func(block *keyspace.Record) bool {
		if slices.ContainsFunc(x.decode(block.Bytes()), func(p posting) bool { return !s.isStale(p.id) }) {
			add(x.termOf([]byte{}, block.Key))
		}
		return true
	})
	for key := range x.Fetched(x.staleKeys(f.Number)) {
		for _, tag := range x.terms(f, x.column(x.versionOf(x.Document(key)).row, f)) {
			add(tag)
		}
	}
	x.countSort(len(tags))
	slices.SortFunc(tags, slices.Compare)
	return slices.CompactFunc(tags, slices.Equal)
}

func (s *Search) isStale(id ID) bool {
	return len(s.stale) > 0 && isAmong(s.stale, id)
}
