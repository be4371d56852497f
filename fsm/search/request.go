package search

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
)

// request is what FT.SEARCH, FT.AGGREGATE and FT.HYBRID have in common.
type request struct {
	Call
	definition *schema.Definition
	options    query.Options
	filters    []*query.Node
	scoring    index.Scoring
	timeoutMs  int
	isHybrid   bool
	profile    *profile // nil outside of FT.PROFILE

	query *query.Query
	found *index.Search
}

func newRequest(c Call) request {
	d, usual := queried(c), c.Defaults()
	return request{
		Call: c, definition: d, timeoutMs: usual.TimeoutMs,
		scoring: index.Scoring{Scorer: usual.Scorer, TanhFactor: float64(usual.TanhFactor)},
		options: query.Options{
			Dialect: usual.Dialect, Language: d.Language, Slop: query.AnySlop,
			SynonymsOf: func(word []byte) (groups, others []string) { return c.Indexes().SynonymsOf(d, word) },
		},
	}
}

// rewritten is a command with other arguments.
type rewritten struct {
	Call
	args [][]byte
}

func (c rewritten) Args() [][]byte { return c.args }

// parseOption refuses an unknown option.
func (r *request) parseOption(a *schema.Args) {
	const highestDialect = 4 // it is dialect 3 with shortcuts that no result shows
	a.RefuseUnsupported("EXPLAINSCORE", "EXPANDER", "WITHRAWIDS")
	switch o := &r.options; {
	case a.Option("DIALECT"):
		o.Dialect = a.Int("DIALECT", 1, highestDialect)
	case a.Option("PARAMS"):
		r.parseParams(a.List("PARAMS"))
	case a.Option("VERBATIM"):
		o.IsVerbatim = true
	case a.Option("NOSTOPWORDS"):
		o.KeepsStopWords = true
	case a.Option("LANGUAGE"):
		o.Language = schema.ParseLanguage(a)
	case a.Option("SLOP"):
		o.Slop = a.Int("SLOP", query.AnySlop, math.MaxInt32)
	case a.Option("INORDER"):
		o.IsInOrder = true
	case a.Option("INFIELDS"):
		r.parseInFields(a.List("INFIELDS"))
	case a.Option("INKEYS"):
		r.filters = append(r.filters, &query.Node{Op: query.Keys, Keys: a.List("INKEYS")})
	case a.Option("SCORER"):
		r.parseScorer(a.Next("SCORER"))
	case a.Option("PAYLOAD"):
		r.scoring.Payload = a.Next("PAYLOAD")
	case a.Option("TIMEOUT"):
		r.timeoutMs = a.Int("TIMEOUT", 0, math.MaxInt)
	case a.Option("FORMAT"):
		r.RefuseIf(!a.Option("STRING"), schema.Unsupported("another FORMAT than STRING"))
	case a.OneOf("WITHCOUNT", "WITHOUTCOUNT") != "": // the count is always exact
	default:
		a.Refusef("Unknown argument `%s` at position %d for <main>", schema.Quoted(a.Rest[0]),
			len(r.Args())-len(a.Rest)-2)
	}
}

func (r *request) parseParams(list [][]byte) {
	const paramBytes = 96
	r.RefuseIf(r.options.Params != nil, "Multiple PARAMS are not allowed. Parameters can be defined only once")
	r.RefuseIf(len(list) == 0 || len(list)%2 != 0, "Parameters must be specified in PARAM VALUE pairs")
	r.options.Params = map[string][]byte{}
	for pair := range slices.Chunk(list, 2) {
		r.Allocate(paramBytes + len(pair[0]))
		if _, isThere := r.options.Params[string(pair[0])]; isThere {
			r.Refuse("Duplicate parameter `" + schema.Quoted(pair[0]) + "`")
		}
		r.options.Params[string(pair[0])] = pair[1]
	}
}

func (r *request) parseInFields(names [][]byte) {
	if len(names) == 0 {
		return
	}
	r.options.InFields = []*schema.Field{}
	for _, name := range names {
		if f := r.field(string(name)); f != nil && !slices.Contains(r.options.InFields, f) {
			r.options.InFields = append(r.options.InFields, f)
		}
	}
}

func (r *request) parseScorer(name []byte) {
	i := slices.IndexFunc(index.Scorers, func(s index.Scorer) bool { return command.OptionIs(name, string(s)) })
	r.RefuseIf(i < 0, schema.Unsupported("the scorer "+schema.Quoted(name)))
	r.scoring.Scorer = index.Scorers[i]
}

// field returns nil if the index has no such field.
func (r *request) field(name string) *schema.Field {
	r.Count(1 + len(r.definition.Fields)/8)
	return r.definition.FieldNamed(name)
}

// parseQuery follows the options, because they have its dialect and its parameters.
func (r *request) parseQuery() {
	r.query = query.Parse(r, r.definition, r.Args()[2], &r.options)
	if len(r.filters) > 0 {
		r.query.Restrict(r.filters)
	}
}

// distanceNamed returns the node whose distance is a property, or nil.
func (r *request) distanceNamed(name string) *query.Node {
	for _, n := range r.query.Distances {
		if n.DistanceName == name {
			return n
		}
	}
	return nil
}

// stepsPerMs is the time of a command. There is no clock.
const stepsPerMs = 10_000

// withTimeout runs the query, and then work. That must not reply, because TIMEOUT may refuse the command.
func (r *request) withTimeout(work func()) {
	store := r.Indexes()
	if engine := store.Engine; r.timeoutMs > 0 {
		store.Engine = timedEngine{engine, r, r.Steps() + stepsPerMs*int64(min(r.timeoutMs, math.MaxInt32))}
		defer func() { store.Engine = engine }()
	}
	r.find()
	work()
}

// find runs the query.
func (r *request) find() {
	r.profile.beginPipeline(r, "Index")
	r.found = r.Indexes().Open(r.definition).Search(r.query)
	r.profile.passed(len(r.found.Hits))
}

const errTimeout = "Timeout limit was reached"

// timedEngine has no clock, so it takes steps for time.
type timedEngine struct {
	index.Engine
	call     Call
	lastStep int64
}

func (e timedEngine) Count(steps int) {
	e.Engine.Count(steps)
	e.call.RefuseIf(e.call.Steps() > e.lastStep, errTimeout)
}

// hit is a document that the query has found.
type hit struct {
	*request
	id       index.ID
	key      []byte
	document *index.Document
	fused    *fused // only in FT.HYBRID
}

func (h *hit) open() *index.Document {
	if h.document == nil {
		h.document = h.found.Document(h.key)
	}
	return h.document
}

const scoreProperty = "__score"

// property is a value that a result may have of each document.
type property struct {
	name          string
	of            func(*hit) expr.Value // the bytes of the value may belong to the keyspace
	needsDocument bool
}

func distanceProperty(n *query.Node) property {
	return property{name: n.DistanceName, of: func(h *hit) expr.Value { return h.distance(n, h.id) }}
}

func (r *request) distance(n *query.Node, id index.ID) expr.Value {
	switch distance, ok := r.found.Distance(n, id); {
	case !ok:
		return expr.Value{}
	case math.IsNaN(distance): // a NaN would sort before the nearest hit
		return expr.Value{Kind: expr.Number, Number: math.Inf(1), Text: []byte("nan")}
	default:
		return expr.NumberOf(distance)
	}
}

// loaded returns the property for an argument of RETURN or LOAD: a distance, the key, a field of the index, a field of
// a hash, or a JSON path.
func (r *request) loaded(name string) property {
	if n := r.distanceNamed(name); n != nil {
		return distanceProperty(n)
	}
	p, f := property{name: name, needsDocument: true}, r.field(name)
	switch isJSON := r.definition.IsJSON; {
	case name == scoreProperty && r.isHybrid:
		p.of, p.needsDocument = func(h *hit) expr.Value { return expr.NumberOf(h.fused.score) }, false
	case name == index.KeyProperty:
		p.of, p.needsDocument = func(h *hit) expr.Value { return expr.StringOf(h.key) }, false
	case isJSON && f != nil:
		p.of = r.fromJSON(f.Source)
	case isJSON && name != "" && name[0] == '$':
		p.of = r.fromJSON(r.definition.SourceOf(r, name))
	case isJSON:
		p.of, p.needsDocument = func(*hit) expr.Value { return expr.Value{} }, false
	case f != nil:
		p.of = func(h *hit) expr.Value { return h.open().Attribute(f) }
	default:
		p.of = func(h *hit) expr.Value { return h.open().Value(schema.Source{Identifier: name}) }
	}
	return p
}

// fromJSON gives the first value of a path. From dialect 3 on, a reply shows a JSON array of all values.
func (r *request) fromJSON(s schema.Source) func(*hit) expr.Value {
	return func(h *hit) expr.Value {
		first := h.open().Value(s)
		if r.options.Dialect >= 3 && first.Kind != expr.Missing {
			return first.ShownAs(r.allValues(s.Path, h.open().Root()))
		}
		return first
	}
}

func (r *request) allValues(path *document.Path, root document.Node) (array []byte) {
	for n := range path.Select(root) {
		array = append(datatype.Grow(r, array, len(",]")+n.Size(), 1), ',')
		for chunk := range n.Chunks() {
			array = append(array, chunk...)
		}
	}
	array[0] = '['
	return append(array, ']')
}

// loadedList reads the list of RETURN or LOAD. Each name may have AS and another name after it.
func (r *request) loadedList(list [][]byte, of, prefix string) (properties []property) {
	const propertyBytes = 128
	for a := (&schema.Args{Context: r, Rest: list}); a.HasMore(); {
		r.Allocate(propertyBytes)
		name := a.String(of)
		if prefix != "" && len(name) > len(prefix) && name[:len(prefix)] == prefix {
			name = name[len(prefix):]
		}
		p := r.loaded(name)
		if a.Option("AS") {
			r.RefuseIf(!a.HasMore(), of+" path AS name - must be accompanied with NAME")
			p.name = a.String("AS")
		}
		properties = append(properties, p)
	}
	return properties
}

// namedValue is one property of one result.
type namedValue struct {
	name  []byte
	value expr.Value
}

// content returns the whole document. A hash lacks the fields for its language, score and payload, as in Redis.
func (h *hit) content() (values []namedValue) {
	const valueBytes = 192
	d := h.definition
	if d.IsJSON {
		text := h.open().Root().JSON()
		if h.options.Dialect >= 3 {
			h.Allocate(len(text))
			text = slices.Concat([]byte("["), text, []byte("]"))
		}
		return []namedValue{{[]byte("$"), expr.StringOf(text)}}
	}
	hidden := []string{d.LanguageField.Identifier, d.ScoreField.Identifier, d.PayloadField.Identifier}
	for name, value := range h.open().Fields() {
		if len(name) == 0 || !slices.Contains(hidden, string(name)) {
			h.Allocate(valueBytes)
			values = append(values, namedValue{name, expr.StringOf(value)})
		}
	}
	return values
}

// replyValues replies a map of the properties of a result, and of the content that has other names.
func replyValues(c Call, properties, content []namedValue) {
	properties = slices.DeleteFunc(properties, func(p namedValue) bool { return p.value.Kind == expr.Missing })
	c.Count(len(properties) * len(content) / 8)
	content = slices.DeleteFunc(content, func(field namedValue) bool {
		return slices.ContainsFunc(properties, func(p namedValue) bool { return slices.Equal(p.name, field.name) })
	})
	c.Map(len(properties) + len(content))
	for _, values := range [][]namedValue{properties, content} {
		for _, v := range values {
			c.Bulk(v.name)
			replyValue(c, v.value)
		}
	}
}

func replyValue(c Call, v expr.Value) {
	const printSteps = 4
	c.Count(printSteps)
	v = v.Shown()
	switch v.Kind {
	case expr.Missing, expr.Null:
		c.Null()
	case expr.Number, expr.String:
		c.Bulk(v.Bytes())
	case expr.List:
		c.Array(len(v.List))
		for _, element := range v.List {
			replyValue(c, element)
		}
	}
}

// beginResults replies what comes before the results of FT.SEARCH or FT.AGGREGATE. In RESP2, each result has so many
// parts. The results come last in RESP3 too, so that a cursor can cut them into pages.
func beginResults(c Call, total, results, parts int) {
	if !c.IsRESP3() {
		c.Array(1 + results*parts)
		c.Int(int64(total))
		return
	}
	c.Map(5)
	head := pairs{"attributes", []any{}, "format", "STRING", "warning", []any{}, "total_results", total, "results"}
	replyEach(c, head)
	c.Array(results)
}

// compareForSort puts a missing value last in both directions. Null is the lowest value.
func compareForSort(a, b expr.Value, isDescending bool) int {
	isAbsent := func(v expr.Value) int {
		if v.Kind == expr.Missing {
			return 1
		}
		return 0
	}
	if isAbsent(a)+isAbsent(b) > 0 {
		return cmp.Compare(isAbsent(a), isAbsent(b))
	}
	if isDescending {
		return expr.Compare(b, a)
	}
	return expr.Compare(a, b)
}
