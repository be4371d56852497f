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
	explainsScores                     bool
	hasScores, hasPayloads, hasSortKey bool
	returned                           [][]byte // nil: the whole document
	sortBy                             string
	isDescending                       bool
	markup                             markup

	sortValue  func(index.ID) expr.Value // nil: the order is by score
	properties []property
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

func search(c Call) { runSearch(newRequest(c))() }

// runSearch does all that may refuse the command.
func runSearch(common request) (reply func()) {
	r := &searchRequest{request: common, page: defaultPage()}
	for a := argsFrom(r, 3); a.HasMore(); {
		r.parseOption(a)
	}
	r.RefuseIf(r.explainsScores && !r.hasScores, "EXPLAINSCORE must be accompanied with WITHSCORES")
	r.parseQuery()
	r.chooseOrder()
	r.chooseProperties()
	r.markup.check(r)
	var ids []index.ID
	var scores []float64
	r.withTimeout(func() {
		r.profile.begin("Sorter")
		ids, scores = r.first(r.end())
		ids, scores = ids[min(r.offset, len(ids)):], scores[min(r.offset, len(scores)):]
		r.profile.passed(len(ids))
	})
	return func() { r.reply(ids, scores) }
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
	case a.Option("EXPLAINSCORE"):
		r.explainsScores = true
	case a.Option("WITHPAYLOADS"):
		r.hasPayloads = true
	case a.Option("WITHSORTKEYS"):
		r.hasSortKey = true
	case a.Option("HIGHLIGHT"):
		r.markup.parseHighlight(a)
	case a.Option("SUMMARIZE"):
		r.markup.parseSummarize(a)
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

// chooseProperties follows Redis: without RETURN, the distances, the value of SORTBY and the FIELDS of HIGHLIGHT and
// SUMMARIZE come before the document.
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
	for _, name := range r.markup.names {
		if name != r.sortBy {
			r.properties = append(r.properties, r.loaded(name))
		}
	}
}

// ranked is a hit with the value by which it is sorted.
type ranked struct {
	id    index.ID
	value expr.Value
}

// first returns the first hits in the order of the request. It has their scores if the reply needs them.
func (r *searchRequest) first(most int) (ids []index.ID, scores []float64) {
	hits, isSorted := r.found.Hits, false
	switch f := r.field(r.sortBy); {
	case most == 0:
		return nil, nil
	case r.sortValue == nil:
		return r.found.Best(r.scoring, most)
	case f != nil:
		ids, isSorted = r.found.FirstByNumber(f, r.isDescending, most)
	}
	if !isSorted {
		ids = r.firstBy(most, r.isDescending, func(position int) expr.Value { return r.sortValue(hits[position]) })
	}
	if r.hasScores {
		scores = r.pick(r.found.Scores(r.scoring), ids)
	}
	return ids, scores
}

// pick takes the scores of all hits, and returns those of some.
func (r *request) pick(all []float64, ids []index.ID) []float64 {
	r.found.Allocate(8 * len(ids))
	scores := make([]float64, len(ids))
	for i, id := range ids {
		position, _ := slices.BinarySearch(r.found.Hits, id)
		scores[i] = all[position]
	}
	return scores
}

// nearestFirst returns the hits with the least distances.
func (r *request) nearestFirst(n *query.Node, most int) []index.ID {
	return r.firstBy(most, false, func(position int) expr.Value { return r.distance(n, r.found.Hits[position]) })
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

func (r *searchRequest) reply(ids []index.ID, scores []float64) {
	r.profile.begin("Loader")
	r.profile.passed(len(ids))
	parts := 1
	for _, isThere := range []bool{r.hasScores, r.hasPayloads, r.hasSortKey, !r.hasNoContent} {
		if isThere {
			parts++
		}
	}
	var reasons map[index.ID][]string
	if r.explainsScores {
		reasons = r.found.Explain(r.scoring, ids)
	}
	beginResults(r, len(r.found.Hits), len(ids), parts)
	needsDocument := func(p property) bool { return p.needsDocument }
	needsDocuments := !r.hasNoContent && (r.returned == nil || slices.ContainsFunc(r.properties, needsDocument))
	r.found.Each(ids, needsDocuments, func(position int, key []byte) bool {
		var score any
		switch {
		case r.explainsScores:
			lines := reasons[ids[position]]
			score = []any{scores[position], []any{lines[0], lines[1:]}}
		case r.hasScores:
			score = scores[position]
		}
		r.replyHit(&hit{request: &r.request, id: ids[position], key: key}, score, parts)
		return true
	})
}

func (r *searchRequest) replyHit(h *hit, score any, parts int) {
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
		replyTree(r, score)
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
	r.markup.apply(h, properties, r.returned != nil)
	r.markup.apply(h, content, false)
	replyValues(r, properties, content)
}
