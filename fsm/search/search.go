package search

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
)

// searchRequest is an FT.SEARCH.
type searchRequest struct {
	request
	page
	hasNoContent                       bool
	hasScores, hasPayloads, hasSortKey bool
	returned                           [][]byte // nil: the whole document
	sortBy                             string
	isDescending                       bool

	sortValue  func(index.ID) expr.Value // nil: the order is by score
	properties []property
	scores     []float64 // of the hits; nil until they are needed
}

// page is the part of a result that LIMIT names.
type page struct{ offset, count int }

// defaultPage is also that of a SORTBY in FT.AGGREGATE.
func defaultPage() page { return page{count: 10} }

func parsePage(a *schema.Args) page {
	offset := a.Int("LIMIT", 0, math.MaxInt)
	count := a.Int("LIMIT", 0, math.MaxInt)
	if offset > 0 && count == 0 {
		a.Refuse("The `offset` of the LIMIT must be 0 when `num` is 0")
	}
	return page{offset, count}
}

// end returns how many results the page needs.
func (p page) end() int {
	if p.count == 0 {
		return 0
	}
	return p.offset + min(p.count, math.MaxInt-p.offset)
}

func search(c Call) {
	r := &searchRequest{request: newRequest(c), page: defaultPage()}
	for a := argsFrom(c, 3); a.HasMore(); {
		r.parseOption(a)
	}
	r.parseQuery()
	r.chooseOrder()
	r.chooseProperties()
	var ids []index.ID
	r.withTimeout(func() {
		ids = r.first(r.end())
		ids = ids[min(r.offset, len(ids)):]
		if r.hasScores {
			r.computeScores()
		}
	})
	r.reply(ids)
}

func (r *searchRequest) parseOption(a *schema.Args) {
	switch {
	case a.Option("LIMIT"):
		r.page = parsePage(a)
	case a.Option("SORTBY"):
		r.RefuseIf(r.sortBy != "", "Multiple SORTBY steps are not allowed")
		r.sortBy = strings.TrimPrefix(a.String("SORTBY"), "@")
		r.isDescending = a.OneOf("ASC", "DESC") == "DESC"
	case a.Option("RETURN"):
		r.returned = a.List("RETURN")
		r.hasNoContent = r.hasNoContent || len(r.returned) == 0
	case a.Option("NOCONTENT"):
		r.hasNoContent = true
	case a.Option("WITHSCORES"):
		r.hasScores = true
	case a.Option("WITHPAYLOADS"):
		r.hasPayloads = true
	case a.Option("WITHSORTKEYS"):
		r.hasSortKey = true
	case a.Option("FILTER"):
		r.filters = append(r.filters, query.ParseFilter(a, r.definition))
	case a.Option("GEOFILTER"):
		r.filters = append(r.filters, query.ParseGeoFilter(a, r.definition))
	default:
		r.request.parseOption(a)
	}
}

func (r *searchRequest) chooseOrder() {
	distance, f := r.distanceNamed(r.sortBy), r.field(r.sortBy)
	switch {
	case r.sortBy == "":
		distance = r.query.Nearest
	case f != nil && f.Type == schema.Embedding: // the row has only a hash of the vector
		r.sortValue = func(id index.ID) expr.Value { return r.found.Document(r.found.Key(id)).Value(f.Source) }
	case f != nil:
		r.sortValue = func(id index.ID) expr.Value { return r.found.SortValue(r.found.Row(id), f) }
	case distance == nil:
		r.Refuse("Property `" + schema.Quoted(r.sortBy) + "` not loaded nor in schema")
	}
	if distance != nil {
		r.sortValue = func(id index.ID) expr.Value { return r.distance(distance, id) }
	}
}

// chooseProperties follows Redis: without RETURN, the distances and the value of SORTBY come before the document.
func (r *searchRequest) chooseProperties() {
	if r.returned != nil {
		isNamed := map[string]bool{}
		for _, p := range r.loadedList(r.returned, "RETURN", "") {
			if !isNamed[p.name] {
				r.properties, isNamed[p.name] = append(r.properties, p), true
			}
		}
		return
	}
	for _, n := range r.query.Distances {
		r.properties = append(r.properties, distanceProperty(n))
	}
	if r.field(r.sortBy) != nil {
		r.properties = append(r.properties, r.loaded(r.sortBy))
	}
}

// ranked is a hit with the value by which it is sorted.
type ranked struct {
	id    index.ID
	value expr.Value
}

// first returns the first hits in the order of the request.
func (r *searchRequest) first(most int) []index.ID {
	hits := r.found.Hits
	switch f := r.field(r.sortBy); {
	case most == 0:
		return nil
	case r.sortValue == nil:
		ids, _ := r.found.Best(index.Scoring{Scorer: r.scorer, TanhFactor: 4}, most)
		return ids
	case f != nil:
		if ids, ok := r.found.FirstByNumber(f, r.isDescending, most); ok {
			return ids
		}
	}
	return r.firstBy(most, r.isDescending, func(position int) expr.Value { return r.sortValue(hits[position]) })
}

// firstBy sorts the hits by a value, and equal ones by their age.
func (r *request) firstBy(most int, isDescending bool, valueAt func(position int) expr.Value) (ids []index.ID) {
	engine := r.found.Engine
	first := top[ranked]{engine: engine, most: most, bytesOf: func(h ranked) int { return valueBytes(h.value) }}
	first.compare = func(a, b ranked) int {
		byAge := cmp.Compare(a.id, b.id)
		if isDescending {
			byAge = -byAge
		}
		return cmp.Or(compareForSort(a.value, b.value, isDescending), byAge)
	}
	for position, id := range r.found.Hits {
		engine.Count(1)
		if h := (ranked{id, valueAt(position)}); first.wants(h) {
			first.add(ranked{id, owned(engine, h.value)})
		}
	}
	for _, h := range first.sorted() {
		ids = append(ids, h.id)
	}
	return ids
}

func (r *searchRequest) computeScores() {
	if r.scores == nil {
		r.scores = r.found.Scores(index.Scoring{Scorer: r.scorer, TanhFactor: 4})
	}
}

func (r *searchRequest) reply(ids []index.ID) {
	parts := 1
	for _, isThere := range []bool{r.hasScores, r.hasPayloads, r.hasSortKey, !r.hasNoContent} {
		if isThere {
			parts++
		}
	}
	beginResults(r, len(r.found.Hits), len(ids), parts)
	needsDocument := func(p property) bool { return p.needsDocument }
	needsDocuments := !r.hasNoContent && (r.returned == nil || slices.ContainsFunc(r.properties, needsDocument))
	r.found.Each(ids, needsDocuments, func(position int, key []byte) bool {
		r.replyHit(&hit{request: &r.request, id: ids[position], key: key}, parts)
		return true
	})
}

func (r *searchRequest) replyHit(h *hit, parts int) {
	// has also replies the name of a part, which only RESP3 has.
	has := func(isThere bool, name string) bool {
		if isThere && r.IsRESP3() {
			r.Simple(name)
		}
		return isThere
	}
	if r.IsRESP3() {
		r.Map(parts + 1)
		r.Simple("id")
	}
	r.Bulk(h.key)
	if has(r.hasScores, "score") {
		position, _ := slices.BinarySearch(r.found.Hits, h.id)
		r.Double(r.scores[position])
	}
	if has(r.hasPayloads, "payload") {
		replyValue(r, h.open().Value(r.definition.PayloadField))
	}
	if has(r.hasSortKey, "sortkey") {
		r.replySortKey(h.id)
	}
	if has(!r.hasNoContent, "extra_attributes") {
		r.replyContent(h)
	}
	if has(r.IsRESP3(), "values") {
		r.Array(0)
	}
}

func (r *searchRequest) replySortKey(id index.ID) {
	var v expr.Value
	if r.sortBy != "" {
		v = r.sortValue(id)
	}
	switch v.Kind {
	case expr.Number:
		r.Bulk(strconv.AppendFloat([]byte("#"), v.Number, 'g', 17, 64))
	case expr.String:
		r.Allocate(len(v.Text))
		r.Bulk(append([]byte("$"), v.Text...))
	default:
		r.Null()
	}
}

func (r *searchRequest) replyContent(h *hit) {
	var properties, content []namedValue
	for _, p := range r.properties {
		r.Count(1 + len(p.name)/128)
		properties = append(properties, namedValue{[]byte(p.name), p.of(h)})
	}
	if r.returned == nil {
		content = h.content()
	}
	replyValues(r, properties, content)
}
