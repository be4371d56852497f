package search

import (
	"math"
	"slices"
	"strings"

	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
)

// aggregateRequest is an FT.AGGREGATE. The hits become rows, which flow through the stages.
type aggregateRequest struct {
	request
	hasScores, loadsAll bool
	cursor              CursorOptions
	// steps make the stages. They run after the query is parsed, because they may use its distances.
	steps    []func()
	lastSort *sortStage // of the rows since the last GROUPBY

	sources []source
	input   *columns // of the rows before the first GROUPBY
	columns *columns // of the rows after the stages so far
	stages  []stage
	total   int // rows before LIMIT
}

// source fills one column of the rows.
type source struct {
	property
	column int
}

// columns has the names of the values of a row.
type columns struct {
	names    []string
	position map[string]int
}

func newColumns() *columns { return &columns{position: map[string]int{}} }

// add returns the position of a column, which may exist already.
func (c *columns) add(name string) int {
	if _, exists := c.position[name]; !exists {
		c.position[name], c.names = len(c.names), append(c.names, name)
	}
	return c.position[name]
}

// CursorOptions are those of WITHCURSOR. The command always replies all rows, with the cursor 0. The node of the client
// cuts that reply into pages, so that the state needs to know no cursor.
type CursorOptions struct {
	IsWanted  bool
	Count     int // rows of a page; 0: the default
	MaxIdleMs int // 0: the default
}

// CursorOptionsOf returns those of an FT.AGGREGATE. They are zero if an argument is wrong.
func CursorOptionsOf(args [][]byte) (o CursorOptions) {
	_ = schema.Try(func(c schema.Context) { // the execution replies the error
		for a := (&schema.Args{Context: c, Rest: args[3:]}); a.HasMore(); {
			switch {
			case o.parse(a):
			case a.OneOf("LOAD", "GROUPBY", "SORTBY", "PARAMS", "INKEYS", "INFIELDS") != "":
				if !a.Option("*") {
					a.List("")
				}
			case a.Option("REDUCE"):
				a.Next("")
				a.List("")
			default:
				a.OneOf("APPLY", "FILTER", "AS")
				a.Next("")
			}
		}
	})
	return o
}

// parse returns false if the next argument is not WITHCURSOR.
func (o *CursorOptions) parse(a *schema.Args) bool {
	if !a.Option("WITHCURSOR") {
		return false
	}
	o.IsWanted = true
	for {
		switch {
		case a.Option("COUNT"):
			o.Count = a.Int("COUNT", 1, math.MaxInt32)
		case a.Option("MAXIDLE"):
			o.MaxIdleMs = a.Int("MAXIDLE", 1, math.MaxInt32)
		default:
			return true
		}
	}
}

func aggregate(c Call) {
	r := &aggregateRequest{request: newRequest(c), input: newColumns()}
	r.columns = r.input
	for a := argsFrom(c, 3); a.HasMore(); {
		const stepBytes = 256
		c.Allocate(stepBytes)
		r.parseOption(a)
	}
	r.parseQuery()
	var scores []float64
	if r.hasScores {
		r.addSource(property{name: "__score", of: func(h *hit) expr.Value {
			position, _ := slices.BinarySearch(r.found.Hits, h.id)
			return expr.NumberOf(scores[position])
		}})
	}
	for _, n := range r.query.Distances {
		r.addSource(distanceProperty(n))
	}
	for _, step := range r.steps {
		step()
	}
	var rows []row
	r.withTimeout(func() {
		if r.hasScores {
			scores = r.found.Scores(index.Scoring{Scorer: r.scorer, TanhFactor: 4})
		}
		rows = r.run()
	})
	r.reply(rows)
}

func (r *aggregateRequest) parseOption(a *schema.Args) {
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
	case a.Option("ADDSCORES"):
		r.hasScores = true
	case r.cursor.parse(a):
	default:
		r.request.parseOption(a)
	}
}

func (r *aggregateRequest) addStage(s stage) { r.stages = append(r.stages, s) }

func (r *aggregateRequest) addSource(p property) int {
	r.sources = append(r.sources, source{p, r.input.add(p.name)})
	return r.input.position[p.name]
}

// column returns the position of a property that a stage needs. A field of the index needs no LOAD.
func (r *aggregateRequest) column(name string) int {
	if position, exists := r.columns.position[name]; exists {
		return position
	}
	f := r.field(name)
	switch {
	case r.columns != r.input:
		r.Refuse("Property `" + schema.Quoted(name) + "` not loaded nor in pipeline")
	case r.loadsAll && r.definition.IsJSON && (f == nil || !f.Has(schema.Sortable)): // as in Redis, it is missing
		return r.input.add(name)
	case f != nil && f.Type != schema.Geo && f.Type != schema.Embedding: // the row is shorter than the document
		fromRow := func(h *hit) expr.Value { return r.found.SortValue(r.found.Row(h.id), f) }
		return r.addSource(property{name: name, of: fromRow})
	case f == nil && !r.loadsAll && name != index.KeyProperty:
		r.Refuse("Property `" + schema.Quoted(name) + "` not loaded nor in schema")
	}
	return r.addSource(r.loaded(name))
}

func (r *aggregateRequest) columnsOf(names []string) (positions []int) {
	for _, name := range names {
		positions = append(positions, r.column(name))
	}
	return positions
}

func (r *aggregateRequest) parseLoad(a *schema.Args) {
	if a.Option("*") {
		r.loadsAll = true
		return
	}
	list := a.List("LOAD")
	r.steps = append(r.steps, func() {
		r.RefuseIf(r.columns != r.input, "LOAD cannot be applied after projectors or reducers")
		for _, p := range r.loadedList(list, "LOAD", "@") {
			r.addSource(p)
		}
	})
}

func (r *aggregateRequest) parseExpression(source []byte) *expr.Expression {
	e, err := expr.Parse(r, source)
	if err != nil {
		r.Refuse(err.Error())
	}
	return e
}

func (r *aggregateRequest) bind(e *expr.Expression) boundExpression {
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
	s := r.sortStage()
	r.RefuseIf(s.names != nil, "Multiple SORTBY steps are not allowed. Sort multiple fields in a single step")
	for list := (&schema.Args{Context: r, Rest: a.List("SORTBY")}); list.HasMore(); {
		s.names = append(s.names, strings.TrimPrefix(list.String("SORTBY"), "@"))
		s.areDescending = append(s.areDescending, list.OneOf("ASC", "DESC") == "DESC")
	}
	if a.Option("MAX") {
		if most := a.Int("MAX", 0, math.MaxInt); most > 0 {
			s.page = &page{count: most}
		}
	}
}

// run returns the rows that leave the last stage.
func (r *aggregateRequest) run() (rows []row) {
	outputs := make([]output, len(r.stages)+1)
	outputs[len(r.stages)] = func(last row) bool {
		r.found.Allocate(last.bytes())
		rows = append(rows, last)
		return true
	}
	for i, s := range slices.Backward(r.stages) {
		outputs[i] = func(in row) bool { return s.push(in, outputs[i+1]) }
	}
	ids := r.found.Hits
	if n := r.query.Nearest; n != nil {
		ids = r.firstBy(len(ids), false, func(position int) expr.Value { return r.distance(n, ids[position]) })
	}
	r.total = len(ids)
	needsDocuments := r.loadsAll || slices.ContainsFunc(r.sources, func(s source) bool { return s.needsDocument })
	r.found.Each(ids, needsDocuments, func(position int, key []byte) bool {
		return outputs[0](r.rowOf(&hit{request: &r.request, id: ids[position], key: key}))
	})
	for i, s := range r.stages {
		s.end(outputs[i+1])
	}
	return rows
}

func (r *aggregateRequest) rowOf(h *hit) row {
	result := r.newRow(r.input)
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
	names := make([][]byte, len(r.columns.names))
	for i, name := range r.columns.names {
		names[i] = []byte(name)
	}
	var properties []namedValue
	for _, row := range rows {
		properties = properties[:0]
		for i, v := range row.values {
			properties = append(properties, namedValue{names[i], v})
		}
		r.replyRow(properties, row.content)
	}
	if r.cursor.IsWanted {
		r.Int(0)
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
