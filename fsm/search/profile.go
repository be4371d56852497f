package search

import (
	"fmt"
	"slices"

	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
)

// profile notes where the steps of a query go. Its methods do nothing for nil.
type profile struct {
	Call
	isLimited bool

	current   *processor
	since     int64       // the step from which on the current processor works
	pipelines []*pipeline // FT.HYBRID has one for each search, and one for the rest
}

// processor is one part of the work. It has the name of the nearest "result processor" of Redis.
type processor struct {
	name    string
	steps   int64
	results int // that it has passed on
}

type pipeline struct {
	request    *request // whose query the first processor runs, or nil
	processors []*processor
}

func msOf(steps int64) float64 { return float64(steps) / stepsPerMs }

// runProfile is FT.PROFILE index kind [LIMITED] QUERY arguments.
func runProfile(c Call) {
	a := argsFrom(c, 2)
	kind := a.OneOf("SEARCH", "AGGREGATE", "HYBRID")
	c.RefuseIf(kind == "", "No `SEARCH`, `AGGREGATE` or `HYBRID` provided")
	parsing := &processor{}
	p := &profile{Call: c, isLimited: a.Option("LIMITED"), current: parsing, since: c.Steps()}
	c.RefuseIf(!a.Option("QUERY") || !a.HasMore(), "The QUERY keyword is expected")
	r := newRequest(rewritten{c, slices.Concat(c.Args()[:2], a.Rest)})
	r.profile = p
	if kind == "HYBRID" {
		runHybrid(r)()
	} else {
		p.runSingle(r, kind)
	}
	p.enter(nil)
	shard, coordinator := p.describe(p.pipelines[0], parsing.steps), pairs{}
	if kind == "HYBRID" {
		shard = pairs{"SEARCH", shard, "VSIM", p.describe(p.pipelines[1], 0)}
		coordinator = p.describe(p.pipelines[2], 0)
	}
	if c.IsRESP3() {
		c.Simple("Profile")
	}
	replyTree(c, pairs{"Shards", []any{shard}, "Coordinator", coordinator})
}

// runSingle replies the result of FT.SEARCH or FT.AGGREGATE as the first of two parts.
func (p *profile) runSingle(r request, kind string) {
	run := runSearch
	if kind == "AGGREGATE" {
		run = runAggregate
	}
	reply := run(r)
	if p.IsRESP3() {
		p.Map(2)
		p.Simple("Results")
	} else {
		p.Array(2)
	}
	reply()
}

// enter gives the following steps to a processor. It returns the one that has had them so far.
func (p *profile) enter(next *processor) (before *processor) {
	now := p.Steps()
	p.current.steps += now - p.since
	before, p.current, p.since = p.current, next, now
	return before
}

func (p *profile) add(name string) *processor {
	added, last := &processor{name: name}, p.pipelines[len(p.pipelines)-1]
	last.processors = append(last.processors, added)
	return added
}

// begin gives the following steps to a new processor.
func (p *profile) begin(name string) {
	if p != nil {
		p.enter(p.add(name))
	}
}

// beginPipeline is begin for the first processor of a pipeline.
func (p *profile) beginPipeline(r *request, name string) {
	if p != nil {
		p.pipelines = append(p.pipelines, &pipeline{request: r})
		p.begin(name)
	}
}

// passed counts results of the current processor.
func (p *profile) passed(results int) {
	if p != nil {
		p.current.results += results
	}
}

// watched returns stages that count their steps and results.
func (p *profile) watched(stages []stage) []stage {
	if p == nil {
		return stages
	}
	stages = slices.Clone(stages)
	for i, s := range stages {
		stages[i] = watchedStage{s, p, p.add(nameOf(s))}
	}
	return stages
}

func nameOf(s stage) string {
	switch s := s.(type) {
	case *applyStage:
		return "Projector"
	case *filterStage:
		return "Filter"
	case *sortStage:
		if len(s.columns) == 0 {
			return "Pager/Limiter"
		}
		return "Sorter"
	}
	return "Grouper"
}

type watchedStage struct {
	stage
	profile   *profile
	processor *processor
}

func (s watchedStage) push(r row, out output) bool {
	defer s.profile.enter(s.profile.enter(s.processor))
	return s.stage.push(r, s.counting(out))
}

func (s watchedStage) end(out output) {
	defer s.profile.enter(s.profile.enter(s.processor))
	s.stage.end(s.counting(out))
}

func (s watchedStage) counting(out output) output {
	return func(r row) bool {
		s.processor.results++
		return out(r)
	}
}

// describe takes the steps for parsing, which include those that make the stages.
func (p *profile) describe(list *pipeline, parsingSteps int64) pairs {
	var processors []any
	steps := parsingSteps
	for _, each := range list.processors {
		steps += each.steps
		processors = append(processors,
			pairs{"Type", each.name, "Time", msOf(each.steps), "Results processed", each.results})
	}
	description := pairs{
		"Total profile time", msOf(steps), "Parsing time", msOf(parsingSteps), "Pipeline creation time", 0.0,
		"Warning", []string{"None"},
	}
	if r := list.request; r != nil {
		description = append(description, "Iterators profile", p.rootIterator(r, list.processors[0]))
	}
	return append(description, "Result processors profile", processors)
}

const readsLabel = "Number of reading operations"

func (p *profile) rootIterator(r *request, search *processor) pairs {
	if r.query.Nearest == nil {
		return p.iterator(r, r.query.Root, search)
	}
	root := pairs{"Type", "VECTOR", "Time", msOf(search.steps), readsLabel, search.results}
	if r.query.Root.Op != query.All {
		root = append(root, "Child iterator", p.iterator(r, r.query.Root, nil))
	}
	return root
}

// iterator describes a part of a query. The planner has no iterators, and may skip most of a part. So unless there is
// a search for it already, the part is searched alone.
func (p *profile) iterator(r *request, n *query.Node, search *processor) pairs {
	const iteratorBytes = 512
	p.Allocate(iteratorBytes + 4*len(n.Text))
	if search == nil {
		before := p.Steps()
		search = &processor{results: len(r.found.Index.Search(&query.Query{Root: n}).Hits)}
		search.steps = p.Steps() - before
	}
	description := append(typeOf(n), "Time", msOf(search.steps), readsLabel, search.results)
	switch {
	case len(n.Children) == 0:
		return description
	case n.Op == query.Not || n.Op == query.Optional:
		return append(description, "Child iterator", p.iterator(r, n.Children[0], nil))
	case n.Op == query.Or && p.isLimited:
		return append(description, "Child iterators",
			fmt.Sprint("The number of iterators in the union is ", len(n.Children)))
	}
	var children []any
	for _, child := range n.Children {
		children = append(children, p.iterator(r, child, nil))
	}
	return append(description, "Child iterators", children)
}

// typeOf names the iterator that Redis has for a node.
func typeOf(n *query.Node) pairs {
	union := func(kind string) pairs { return pairs{"Type", "UNION", "Query type", kind} }
	switch n.Op {
	case query.Term:
		if len(n.Fields) > 0 && n.Fields[0].Type == schema.Tag {
			return pairs{"Type", "TAG", "Term", string(n.Text)}
		}
		return pairs{"Type", "TEXT", "Term", string(n.Text)}
	case query.Prefix:
		return union("PREFIX - " + string(n.Text))
	case query.Wildcard:
		return union("WILDCARD - " + string(n.Text))
	case query.Fuzzy:
		return union("FUZZY - " + string(n.Text))
	case query.Range:
		return pairs{"Type", "NUMERIC", "Term", fmt.Sprintf("%g - %g", n.Min, n.Max)}
	case query.Or:
		if len(n.Children) == 0 {
			return pairs{"Type", "EMPTY"}
		}
		return union("UNION")
	default:
		return pairs{"Type", map[query.Op]string{
			query.All: "WILDCARD", query.And: "INTERSECT", query.Not: "NOT", query.Optional: "OPTIONAL",
			query.Radius: "GEO", query.VectorRange: "METRIC - VECTOR DISTANCE", query.Missing: "MISSING",
			query.Keys: "ID-LIST", query.Shape: "GEO-SHAPE",
		}[n.Op]}
	}
}
