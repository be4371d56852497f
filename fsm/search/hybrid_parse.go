package search

import (
	"fmt"
	"math"
	"strings"

	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// hybridOptions are the arguments of FT.HYBRID that FT.AGGREGATE does not have.
type hybridOptions struct {
	text, filter           []byte // the queries of SEARCH and VSIM
	fieldName, vectorParam string
	isRange                bool
	k, efRuntime           int
	radius, epsilon        float64

	isLinear bool       // otherwise it is RRF
	window   int        // how many hits of each side count
	constant float64    // of RRF
	weights  [2]float64 // of LINEAR, by side

	scoreNames   [2]string // of YIELD_SCORE_AS, by side
	combinedName string
	isUnsorted   bool
}

const errHybridDialect = "DIALECT is not supported in FT.HYBRID or any of its subqueries. " +
	"Please check the documentation on search-default-dialect configuration."

func (r *hybridRequest) parse(a *schema.Args) {
	r.hybridOptions = hybridOptions{filter: []byte("*"), k: 10, window: 20, constant: 60, weights: [2]float64{0.3, 0.7}}
	r.parseSearch(a)
	r.parseVSIM(a)
	if a.Option("COMBINE") {
		r.parseCombine(a)
	}
	for a.HasMore() {
		a.RefuseUnsupported("WITHCURSOR", "EXPLAINSCORE")
		r.RefuseIf(a.Option("DIALECT"), errHybridDialect)
		r.RefuseIf(a.Option("COMBINE"), "COMBINE must come right after VSIM")
		switch next := (schema.Args{Context: r, Rest: a.Rest}); {
		case a.Option("NOSORT"):
			r.isUnsorted = true
		case r.parseStep(a):
		case next.OneOf("PARAMS", "TIMEOUT", "FORMAT") != "":
			r.request.parseOption(a)
		default:
			a.Refusef("%s: Unknown argument", schema.Quoted(a.Rest[0]))
		}
	}
	r.RefuseIf(r.isUnsorted && r.lastSort != nil && r.lastSort.names != nil, "NOSORT is not allowed with SORTBY")
}

func (r *hybridRequest) parseSearch(a *schema.Args) {
	if a.Option("2") {
		r.RefuseIf(!a.Option("SEARCH"), "SEARCH keyword is required")
	} else if !a.Option("SEARCH") {
		_, isCount := resp.ParseInt(a.Next("SEARCH"))
		r.RefuseIf(isCount, "FT.HYBRID currently supports only two subqueries")
		r.Refuse("Invalid subqueries count: expected an unsigned integer")
	}
	r.RefuseIf(!a.HasMore(), "No query string provided for SEARCH")
	r.text = a.Next("SEARCH")
	for !a.Option("VSIM") {
		r.RefuseIf(!a.HasMore(), "VSIM argument is required")
		r.RefuseIf(a.Option("DIALECT"), errHybridDialect)
		switch {
		case a.Option("SCORER"):
			r.parseScorer(a.Next("SCORER"))
		case a.Option("YIELD_SCORE_AS"):
			r.scoreNames[textSide] = a.String("YIELD_SCORE_AS")
		default:
			a.Refusef("Unknown argument `%s` in SEARCH", schema.Quoted(a.Rest[0]))
		}
	}
}

func (r *hybridRequest) parseVSIM(a *schema.Args) {
	var hasSign bool
	r.fieldName, hasSign = strings.CutPrefix(a.String("VSIM"), "@")
	r.RefuseIf(!hasSign, "Missing @ prefix for vector field name")
	r.vectorParam, hasSign = strings.CutPrefix(a.String("VSIM"), "$")
	r.RefuseIf(!hasSign, "Invalid vector argument, expected a parameter name starting with $")
	switch {
	case a.Option("KNN"):
		c := parseClause(a, "KNN", "K", "EF_RUNTIME")
		r.RefuseIf(c.values["K"] == nil, "Missing required argument K")
		r.k, r.efRuntime = c.positive("K", 0), c.positive("EF_RUNTIME", 0)
	case a.Option("RANGE"):
		c := parseClause(a, "RANGE", "RADIUS", "EPSILON")
		r.RefuseIf(c.values["RADIUS"] == nil, "Missing required argument RADIUS")
		r.isRange, r.radius = true, c.number("RADIUS", 0, 0)
		r.epsilon = c.number("EPSILON", math.SmallestNonzeroFloat64, 0)
	}
	if a.Option("FILTER") {
		r.parseFilter(a)
	}
	if a.Option("YIELD_SCORE_AS") {
		r.scoreNames[vectorSide] = a.String("YIELD_SCORE_AS")
	}
}

// parseFilter reads a query, or a list with a query and hints. These tell Redis how to scan, and change no result.
func (r *hybridRequest) parseFilter(a *schema.Args) {
	r.RefuseIf(!a.HasMore(), "Missing argument count for FILTER")
	if count, isCount := resp.ParseInt(a.Rest[0]); !isCount || count < 0 {
		r.filter = a.Next("FILTER")
		return
	}
	list := &schema.Args{Context: r, Rest: a.List("FILTER")}
	for r.filter = list.Next("FILTER"); list.HasMore(); {
		switch {
		case list.Option("POLICY"):
			r.RefuseIf(list.OneOf("ADHOC", "BATCHES") == "", "POLICY: Invalid value for argument")
		case list.Option("BATCH_SIZE"):
			list.Int("BATCH_SIZE", 1, math.MaxInt)
		default:
			list.Refusef("%s: Unknown argument", schema.Quoted(list.Rest[0]))
		}
	}
}

func (r *hybridRequest) parseCombine(a *schema.Args) {
	var c clause
	switch a.OneOf("RRF", "LINEAR") {
	case "RRF":
		c = parseClause(a, "RRF", "CONSTANT", "WINDOW", "YIELD_SCORE_AS")
		r.constant = c.number("CONSTANT", 0, r.constant)
	case "LINEAR":
		c = parseClause(a, "LINEAR", "ALPHA", "BETA", "WINDOW", "YIELD_SCORE_AS")
		r.isLinear = true
		for side, name := range []string{"ALPHA", "BETA"} {
			r.RefuseIf(c.values[name] == nil && (c.values["ALPHA"] != nil || c.values["BETA"] != nil),
				"Missing value for "+name)
			r.weights[side] = c.number(name, -math.MaxFloat64, r.weights[side])
		}
	default:
		r.Refuse("COMBINE: Invalid value for argument")
	}
	r.window, r.combinedName = c.positive("WINDOW", r.window), string(c.values["YIELD_SCORE_AS"])
}

// clause is a counted list of names with their values.
type clause struct {
	schema.Context
	values map[string][]byte
}

func parseClause(a *schema.Args, of string, names ...string) clause {
	c, list := clause{a, map[string][]byte{}}, &schema.Args{Context: a, Rest: a.List(of)}
	if count := len(list.Rest); count == 0 || count%2 != 0 {
		a.Refusef("Invalid argument count: %d (must be a positive even number for key/value pairs)", count)
	}
	for list.HasMore() {
		name := list.OneOf(names...)
		switch {
		case name == "":
			a.Refusef("Unknown argument `%s` in %s", schema.Quoted(list.Rest[0]), of)
		case c.values[name] != nil:
			a.Refusef("Duplicate %s argument", name)
		}
		c.values[name] = []byte(list.String(name))
	}
	return c
}

func (c clause) positive(name string, byDefault int) int {
	if c.values[name] == nil {
		return byDefault
	}
	n, ok := resp.ParseInt(c.values[name])
	if !ok || n < 1 {
		c.Refuse("Invalid " + name + " value")
	}
	return int(min(n, math.MaxInt32))
}

func (c clause) number(name string, lowest, byDefault float64) float64 {
	if c.values[name] == nil {
		return byDefault
	}
	f, ok := schema.ParseNumber(c, c.values[name])
	if !ok || f < lowest {
		c.Refuse("Invalid " + name + " value")
	}
	return f
}

// vectorNode follows the options, because they have the vector.
func (r *hybridRequest) vectorNode() *query.Node {
	f := r.field(r.fieldName)
	r.RefuseIf(f == nil, "Unknown field `"+schema.Quoted(r.fieldName)+"`")
	r.RefuseIf(f.Type != schema.Embedding, "Expected a VECTOR field `"+schema.Quoted(r.fieldName)+"`")
	blob, isThere := r.options.Params[r.vectorParam]
	r.RefuseIf(!isThere, "No such parameter `"+schema.Quoted(r.vectorParam)+"`")
	if want := f.Vector.BlobBytes(); len(blob) != want {
		r.Refuse(fmt.Sprintf("Error parsing vector similarity query: "+
			"query vector blob size (%d) does not match index's expected size (%d).", len(blob), want))
	}
	n := &query.Node{
		Op: query.VectorRange, Fields: []*schema.Field{f}, Weight: 1, Slop: query.AnySlop, Text: blob, Max: math.Inf(1),
		DistanceName: "__" + f.Name + "_score", EFRuntime: r.efRuntime, Epsilon: r.epsilon,
	}
	if r.isRange {
		n.Max = r.radius
	}
	return n
}
