package search

import (
	"iter"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
)

// aggregateRequest is an FT.AGGREGATE. The hits become rows, which flow through the stages.
type aggregateRequest struct {
	request
	hasScores, hasLoad, loadsAll bool
	cursor                       CursorOptions
	part                         cursorPart
	// steps make the stages. They run after the query is parsed, because they may use its distances.
	steps    []func()
	lastSort *sortStage // of the rows since the last GROUPBY

	sources []source
	input   *columns // of the rows before the first GROUPBY
	columns *columns // of the rows after the stages so far
	stages  []stage
	total   int // rows before LIMIT
}

func aggregate(c Call) {
	c, part := cutCursorPart(c)
	r := newAggregateRequest(newRequest(c))
	r.part = part
	r.runQuery()()
}

func runAggregate(common request) (reply func()) { return newAggregateRequest(common).runQuery() }

func newAggregateRequest(common request) *aggregateRequest {
	input := newColumns()
	return &aggregateRequest{request: common, input: input, columns: input}
}

// runQuery does all that may refuse the command.
func (r *aggregateRequest) runQuery() (reply func()) {
	for a := argsFrom(r, 3); a.HasMore(); {
		r.parseOption(a)
	}
	r.RefuseIf(r.cursor.IsWanted && r.profile != nil, "FT.PROFILE does not support cursor")
	if r.part.keys != nil {
		r.filters = append(r.filters, &query.Node{Op: query.Keys, Keys: r.part.keys})
	}
	r.parseQuery()
	var scores []float64
	if r.hasScores {
		r.addSource(property{name: scoreProperty, of: func(h *hit) expr.Value {
			position, _ := slices.BinarySearch(r.found.Hits, h.id)
			return expr.NumberOf(scores[position])
		}})
	}
	for _, n := range r.query.Distances {
		r.addSource(distanceProperty(n))
	}
	r.makeStages()
	r.withTimeout(func() {
		if r.hasScores {
			r.profile.begin("Scorer")
			scores = r.found.Scores(r.scoring)
			r.profile.passed(len(scores))
		}
		switch ids := r.found.Hits; {
		case r.part.keys != nil:
			reply = r.runPage()
		case r.part.mayReplyKeys && r.isWorthPages():
			reply = r.runForKeys()
		case r.query.Nearest != nil:
			reply = r.runOn(r.nearestFirst(r.query.Nearest, len(ids)))
		default:
			reply = r.runOn(ids)
		}
	})
	return reply
}

func (r *aggregateRequest) makeStages() {
	for _, step := range r.steps {
		step()
	}
}

func (r *aggregateRequest) parseOption(a *schema.Args) {
	if word := a.OneOf("HIGHLIGHT", "SUMMARIZE"); word != "" {
		r.Refuse(word + " is not supported on FT.AGGREGATE")
	}
	switch {
	case r.parseStep(a), r.cursor.parse(a):
	case a.Option("ADDSCORES"):
		r.hasScores = true
	default:
		r.request.parseOption(a)
	}
}

// parseStep returns false if the next argument begins no step.
func (r *aggregateRequest) parseStep(a *schema.Args) bool {
	const stepBytes = 256
	r.Allocate(stepBytes)
	switch {
	case a.Option("LOAD"):
		r.parseLoad(a)
	case a.Option("GROUPBY"):
		r.parseGroup(a)
	case a.Option("APPLY"):
		r.parseApply(a)
	case a.Option("FILTER"):
		e := r.parseExpression(a.Next("FILTER"))
		r.steps = append(r.steps, func() { r.addStage(&filterStage{r, r.bind(e)}) })
	case a.Option("SORTBY"):
		r.parseSort(a)
	case a.Option("LIMIT"):
		r.sortStage().page = new(parsePage(a))
	default:
		return false
	}
	return true
}

func (r *aggregateRequest) addStage(s stage) { r.stages = append(r.stages, s) }

func (r *aggregateRequest) parseLoad(a *schema.Args) {
	r.hasLoad = true
	if a.Option("*") {
		r.loadsAll = true
		return
	}
	list := a.List("LOAD")
	r.steps = append(r.steps, func() {
		r.RefuseIf(r.columns != r.input, "LOAD cannot be applied after projectors or reducers")
		for _, p := range r.loadedList(list, "LOAD", "@") {
			r.load(p)
		}
	})
}

func (r *aggregateRequest) parseExpression(source []byte) *expr.Expression {
	e, err := expr.Parse(r, source)
	if err == nil {
		err = e.Ambiguity()
	}
	if err != nil {
		r.Refuse(err.Error())
	}
	return e
}

func (r *aggregateRequest) bind(e *expr.Expression) boundExpression {
	for _, name := range e.Properties() {
		_, isThere := r.columns.position[name]
		if f := r.field(name); !isThere && r.loadsAll && r.definition.IsJSON && (f == nil || !f.Has(schema.Sortable)) {
			r.Refuse(notInPipeline(name)) // as in Redis, LOAD * gives only the text of the document
		}
	}
	return boundExpression{e, newInputs(r.columnsOf(e.Properties()))}
}

func (r *aggregateRequest) parseApply(a *schema.Args) {
	name := a.String("APPLY")
	e := r.parseExpression([]byte(name))
	if a.Option("AS") {
		name = a.String("AS")
	}
	r.steps = append(r.steps, func() {
		bound := r.bind(e)
		delete(r.columns.isImplicit, name)
		r.addStage(&applyStage{r, bound, r.columns.add(name)})
	})
}

// propertyName reads a name with an @ before it.
func propertyName(a *schema.Args, of string) string {
	name, hasSign := strings.CutPrefix(a.String(of), "@")
	if !hasSign {
		a.Refusef("Bad arguments for %s: Unknown property `%s`. Did you mean `@%[2]s`?", of, schema.Quoted(name))
	}
	return name
}

func (r *aggregateRequest) parseGroup(a *schema.Args) {
	const reducerBytes = 256
	var keys, results []string
	var reducers []*expr.Reducer
	for list := (&schema.Args{Context: r, Rest: a.List("GROUPBY")}); list.HasMore(); {
		keys = append(keys, propertyName(list, "GROUPBY"))
	}
	for a.Option("REDUCE") {
		a.Allocate(reducerBytes)
		function := a.Next("REDUCE")
		args := a.List("REDUCE")
		for _, arg := range args {
			a.Allocate(4 * len(arg))
		}
		reducer, err := expr.ParseReducer(function, args)
		if err != nil {
			r.Refuse(err.Error())
		}
		name := reducer.DefaultName()
		if a.Option("AS") {
			name = a.String("AS")
		}
		reducers, results = append(reducers, reducer), append(results, name)
	}
	r.lastSort = nil
	r.steps = append(r.steps, func() { r.addGroupStage(keys, reducers, results) })
}

func (r *aggregateRequest) addGroupStage(keys []string, reducers []*expr.Reducer, results []string) {
	g := &groupStage{request: r, keys: r.columnsOf(keys), output: newColumns(), byKey: map[string]*group{}}
	for _, reducer := range reducers {
		g.reducers = append(g.reducers, boundReducer{reducer, newInputs(r.columnsOf(reducer.Properties()))})
	}
	for i, name := range slices.Concat(keys, results) {
		r.RefuseIf(g.output.add(name) != i, "Property `"+schema.Quoted(name)+"` specified more than once")
	}
	r.columns = g.output
	r.addStage(g)
}

// sortStage returns the stage for SORTBY or LIMIT. As in Redis, they share one unless a GROUPBY is between them.
func (r *aggregateRequest) sortStage() *sortStage {
	if r.lastSort == nil {
		s := &sortStage{request: r}
		r.lastSort = s
		r.steps = append(r.steps, func() {
			s.columns = r.columnsOf(s.names)
			r.addStage(s)
		})
	}
	return r.lastSort
}

func (r *aggregateRequest) parseSort(a *schema.Args) {
	r.RefuseIf(r.lastSort != nil && r.lastSort.names != nil,
		"Multiple SORTBY steps are not allowed. Sort multiple fields in a single step")
	for list := (&schema.Args{Context: r, Rest: a.List("SORTBY")}); list.HasMore(); {
		s := r.sortStage() // SORTBY 0 makes none, so it does not limit the rows
		s.names = append(s.names, strings.TrimPrefix(list.String("SORTBY"), "@"))
		s.areDescending = append(s.areDescending, list.OneOf("ASC", "DESC") == "DESC")
	}
	if a.Option("MAX") {
		if most := a.Int("MAX", 0, math.MaxInt); most > 0 {
			s := r.sortStage()
			s.page = &page{s.limit().offset, most}
		}
	}
}

// runOn runs all stages on some hits.
func (r *aggregateRequest) runOn(ids []index.ID) (reply func()) {
	rows := r.collect(len(ids), r.hitsOf(ids))
	return func() { r.reply(rows) }
}

// hitsOf returns hits, after it has read the cold documents that their rows need.
func (r *aggregateRequest) hitsOf(ids []index.ID) iter.Seq[*hit] {
	return func(yield func(*hit) bool) {
		r.found.Each(ids, r.needsDocuments(), func(position int, key []byte) bool {
			return yield(&hit{request: &r.request, id: ids[position], key: key})
		})
	}
}

func (r *aggregateRequest) needsDocuments() bool {
	return r.loadsAll || slices.ContainsFunc(r.sources, func(s source) bool { return s.needsDocument })
}

// collect returns the rows that leave the last stage.
func (r *aggregateRequest) collect(count int, hits iter.Seq[*hit]) (rows []row) {
	r.run(count, hits, func(last row) bool {
		r.found.Allocate(last.bytes())
		rows = append(rows, last)
		return true
	})
	return rows
}

// run lets so many hits flow through the stages.
func (r *aggregateRequest) run(count int, hits iter.Seq[*hit], last output) {
	r.profile.begin("Loader")
	stages := r.profile.watched(r.stages)
	outputs := make([]output, len(stages)+1)
	outputs[len(stages)] = last
	for i, s := range slices.Backward(stages) {
		outputs[i] = func(in row) bool { return s.push(in, outputs[i+1]) }
	}
	r.total = count
	for h := range hits {
		r.profile.passed(1)
		if !outputs[0](r.rowOf(h)) {
			break
		}
	}
	for i, s := range stages {
		s.end(outputs[i+1])
	}
}

func (r *aggregateRequest) rowOf(h *hit) row {
	result := r.newRow(r.input)
	result.key = h.key
	for _, s := range r.sources {
		result.values[s.column] = owned(r.found, s.of(h))
	}
	if r.loadsAll {
		result.content = h.content()
	}
	for i, field := range result.content {
		result.content[i] = namedValue{slices.Clone(field.name), owned(r.found, field.value)}
	}
	return result
}

func (r *aggregateRequest) newRow(c *columns) row {
	r.found.Count(1 + len(c.names))
	r.found.Allocate(len(c.names) * valueBytes(expr.Value{}))
	return row{values: make([]expr.Value, len(c.names))}
}

func (r *aggregateRequest) reply(rows []row) {
	if r.cursor.IsWanted {
		r.Array(2)
	}
	beginResults(r, r.total, len(rows), 1)
	r.eachShown(rows, r.replyRow)
	if r.cursor.IsWanted {
		r.Int(0)
	}
}

// eachShown calls reply with the values of each row.
func (r *aggregateRequest) eachShown(rows []row, reply func(properties, content []namedValue)) {
	names := make([][]byte, len(r.columns.names))
	for i, name := range r.columns.names {
		if r.columns.position[name] == i {
			names[i] = []byte(name)
		}
	}
	var properties []namedValue
	for _, row := range rows {
		properties = properties[:0]
		for i, v := range row.values {
			if names[i] != nil {
				properties = append(properties, namedValue{names[i], v})
			}
		}
		reply(properties, row.content)
	}
}

func (r *aggregateRequest) replyRow(properties, content []namedValue) {
	if r.IsRESP3() {
		r.Map(2)
		r.Simple("extra_attributes")
	}
	replyValues(r, properties, content)
	if r.IsRESP3() {
		r.Simple("values")
		r.Array(0)
	}
}
