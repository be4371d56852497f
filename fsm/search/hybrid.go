package search

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/vector"
)

// hybridRequest is an FT.HYBRID. Two searches rank the documents. The best of both become rows, in the order of their
// combined score, and flow through the stages of FT.AGGREGATE.
type hybridRequest struct {
	*aggregateRequest // its query is that of SEARCH
	hybridOptions

	vectors request // has the query of VSIM
	near    *query.Node
}

// The two searches.
const textSide, vectorSide = 0, 1

// fused is a document that one or both searches have ranked.
type fused struct {
	hit
	scores [2]expr.Value // of each side; Missing if that has not ranked it
	score  float64
}

func hybrid(c Call) { runHybrid(newRequest(c))() }

// runHybrid does all that may refuse the command.
func runHybrid(common request) (reply func()) {
	firstStep := common.Steps()
	common.isHybrid, common.options.Dialect = true, max(common.options.Dialect, 2)
	r := &hybridRequest{aggregateRequest: newAggregateRequest(common)}
	r.parse(argsFrom(r, 2))
	r.parseQueries()
	r.addScores()
	if !r.isUnsorted {
		r.sortStage() // without SORTBY it only limits, because the rows arrive in their order
	}
	r.makeStages()
	all := r.fuse()
	rows := r.collect(len(all), r.fusedHits(all))
	return func() { r.reply(rows, firstStep) }
}

func (r *hybridRequest) parseQueries() {
	r.query = r.parsePart(r.text, "SEARCH")
	q := r.parsePart(r.filter, "VSIM FILTER")
	r.RefuseIf(hasNode(q.Root, func(n *query.Node) bool { return n.Weight != 1 }),
		"Weight attributes are not allowed in FT.HYBRID VSIM FILTER")
	r.near = r.vectorNode()
	if r.isRange {
		q.Restrict([]*query.Node{r.near})
	} else {
		q.Nearest, q.K = r.near, min(r.k, r.window)
	}
	q.Distances = append(q.Distances, r.near)
	r.vectors = r.request
	r.vectors.query = q
}

func (r *hybridRequest) parsePart(source []byte, of string) *query.Query {
	q := query.Parse(r, r.definition, source, &r.options)
	r.RefuseIf(q.Nearest != nil || hasNode(q.Root, func(n *query.Node) bool { return n.Op == query.VectorRange }),
		"Vector expressions are not allowed in FT.HYBRID "+of)
	return q
}

func hasNode(n *query.Node, isWanted func(*query.Node) bool) bool {
	return isWanted(n) || slices.ContainsFunc(n.Children, func(c *query.Node) bool { return hasNode(c, isWanted) })
}

// addScores adds the columns that need no LOAD.
func (r *hybridRequest) addScores() {
	add := func(name string, of func(*hit) expr.Value) {
		_, isTaken := r.input.position[name]
		r.RefuseIf(isTaken, "Could not create score alias, name already exists in query, score alias: "+
			schema.Quoted(name))
		r.addSource(property{name: name, of: of})
	}
	for side, name := range r.scoreNames {
		if name != "" {
			add(name, func(h *hit) expr.Value { return h.fused.scores[side] })
		}
	}
	if !r.hasLoad {
		r.load(r.loaded(index.KeyProperty))
	}
	if r.combinedName != "" {
		add(r.combinedName, r.loaded(scoreProperty).of)
	} else if !r.hasLoad {
		r.load(r.loaded(scoreProperty))
	}
}

// fuse runs both searches. It returns their best hits, with the highest combined score first.
func (r *hybridRequest) fuse() (all []*fused) {
	const fusedBytes, sortSteps = 400, 4
	byKey := map[string]*fused{}
	add := func(side int, from *request, ids []index.ID, scoreAt func(position int) float64) {
		r.profile.passed(len(ids))
		from.found.Each(ids, false, func(position int, key []byte) bool {
			f := byKey[string(key)]
			if f == nil {
				r.Count(sortSteps)
				r.Allocate(fusedBytes + len(key))
				f = &fused{hit: hit{request: from, id: ids[position], key: key}}
				f.fused, byKey[string(key)], all = f, f, append(all, f)
			}
			f.scores[side] = expr.NumberOf(scoreAt(position))
			f.score += r.share(side, position+1, f.scores[side].Number)
			return true
		})
	}
	r.find()
	r.profile.begin("Sorter")
	best, scores := r.found.Best(r.scoring, r.window)
	add(textSide, &r.request, best, func(position int) float64 { return scores[position] })

	r.vectors.find()
	r.profile.begin("Sorter")
	nearest := r.vectors.nearestFirst(r.near, r.window)
	add(vectorSide, &r.vectors, nearest, func(position int) float64 {
		return similarity(r.near.Fields[0].Vector.Metric, r.vectors.distance(r.near, nearest[position]).Number)
	})

	r.profile.beginPipeline(nil, "Hybrid Merger")
	r.profile.passed(len(all))
	slices.SortStableFunc(all, func(a, b *fused) int {
		return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.id, b.id))
	})
	return all
}

// share returns what one side adds to the combined score. The first rank is 1.
func (r *hybridRequest) share(side, rank int, score float64) float64 {
	if r.isLinear {
		return float64(r.weights[side] * score)
	}
	return 1 / (r.constant + float64(rank)) // reciprocal rank fusion (Cormack and others, 2009)
}

// similarity returns the score of Redis for a distance. For IP it rises with the distance, as it does there.
func similarity(metric vector.Metric, distance float64) float64 {
	switch {
	case math.IsInf(distance, 0): // it is undefined
		return 0
	case metric == vector.L2:
		return 1 / (1 + distance)
	case metric == vector.IP:
		return (1 + distance) / 2
	}
	return (1 + (1 - distance)) / 2
}

// fusedHits reads the cold documents side by side if the rows need them.
func (r *hybridRequest) fusedHits(all []*fused) iter.Seq[*hit] {
	const fetchedKeys = 64
	return func(yield func(*hit) bool) {
		for some := range slices.Chunk(all, fetchedKeys) {
			if r.needsDocuments() {
				var keys [][]byte
				for _, f := range some {
					keys = append(keys, f.key)
				}
				r.found.Space.Fetch(index.DocumentsDB, keys)
			}
			for _, f := range some {
				if !yield(new(f.hit)) { // a copy, so that nothing keeps its document
					return
				}
			}
		}
	}
}

// reply leaves the last place of the map to FT.PROFILE.
func (r *hybridRequest) reply(rows []row, firstStep int64) {
	const parts = 4
	switch {
	case r.profile == nil:
		r.Map(parts)
	case r.IsRESP3():
		r.Map(parts + 1)
	default:
		r.Array(2*parts + 1)
	}
	replyEach(r, pairs{"total_results", r.total, "results"})
	r.Array(len(rows))
	r.eachShown(rows, func(properties, content []namedValue) { replyValues(r, properties, content) })
	ms, warnings := msOf(r.Steps()-firstStep), []string{}
	if r.timeoutMs > 0 && ms > float64(r.timeoutMs) { // clients expect no error here, and a part would look whole
		warnings = append(warnings, errTimeout)
	}
	replyEach(r, pairs{"warnings", warnings, "execution_time", ms})
}
