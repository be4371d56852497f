package search

import (
	"math"
	"slices"
	"strings"

	"redoubt/fsm/search/expr"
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
			scores = r.found.Scores(r.scorer)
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

func (r *aggregateRequest) parseLoad(a *schema.Args) {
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
	for list, isFirst := (&schema.Args{Context: r, Rest: a.List("SORTBY")}), true; list.HasMore(); isFirst = false {
		s := r.sortStage()
		r.RefuseIf(isFirst && s.names != nil,
			"Multiple SORTBY steps are not allowed. Sort multiple fields in a single step")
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
