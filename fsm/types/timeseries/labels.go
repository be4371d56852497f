package timeseries

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// The commands that find series by their labels.

// matcher is one expression of a filter.
type matcher struct {
	name      []byte
	values    [][]byte // sorted
	isAny     bool     // each value counts
	isNegated bool
}

const sliceBytes = 24

// parseMatcher reads name=value, name=(a,b) and name=, and each with != in place of =.
func parseMatcher(c datatype.Counter, text []byte) (m matcher, ok bool) {
	c.Count(1 + len(text)/4)
	name, value, isNegated := bytes.Cut(text, []byte("!="))
	if ok = isNegated; !ok {
		name, value, ok = bytes.Cut(text, []byte("="))
	}
	m = matcher{name: name, isNegated: isNegated}
	switch list, isList := bytes.CutPrefix(value, []byte("(")); {
	case len(value) == 0: // name= says that the label is missing
		m.isAny, m.isNegated = true, !isNegated
	case !isList:
		m.values = [][]byte{value}
	case string(list) != ")":
		list, isClosed := bytes.CutSuffix(list, []byte(")"))
		c.Allocate(sliceBytes * (1 + bytes.Count(list, []byte(","))))
		m.values = bytes.Split(list, []byte(","))
		slices.SortFunc(m.values, bytes.Compare)
		m.values = slices.CompactFunc(m.values, bytes.Equal)
		ok = isClosed && len(m.values[0]) > 0
	}
	return m, ok && len(name) > 0
}

// findsKeys reports whether the index has all series that match.
func (m matcher) findsKeys() bool { return !m.isAny && !m.isNegated }

func (m matcher) matches(labels []label) bool {
	return m.isNegated != slices.ContainsFunc(labels, func(l label) bool {
		if !bytes.Equal(l.name, m.name) {
			return false
		}
		_, isListed := slices.BinarySearchFunc(m.values, l.value, bytes.Compare)
		return isListed || m.isAny
	})
}

// filter reads matchers up to the end, or up to GROUPBY.
func (a *arguments) filter() []matcher {
	const matcherBytes = 56
	var all []matcher
	for ; len(a.rest) > 0 && !command.OptionIs(a.rest[0], "groupby"); a.rest = a.rest[1:] {
		m, ok := parseMatcher(a, a.rest[0])
		a.RefuseIf(!ok, errFilter)
		all = append(datatype.Grow(a, all, 1, matcherBytes), m)
	}
	a.RefuseIf(!slices.ContainsFunc(all, matcher.findsKeys), "ERR TSDB: please provide at least one matcher")
	return all
}

const errFilter = "ERR TSDB: failed parsing labels"

// hit is a series that matches. It has no value, because many cold ones would not fit into the memory.
type hit struct {
	key    []byte
	labels []label
}

// find returns the series that match and that the user may read, in the order of their keys. It looks only at those
// of the matcher that has the fewest.
func find(c datatype.Call, filter []matcher) (hits []hit) {
	var best matcher
	fewest := math.MaxInt
	for _, m := range filter {
		if m.findsKeys() {
			count := 0
			for _, value := range m.values {
				count += c.CountLabeled(label{m.name, value}.term(c))
			}
			if count < fewest {
				best, fewest = m, count
			}
		}
	}
	for _, value := range best.values {
		for _, key := range c.Labeled(label{best.name, value}.term(c)) {
			v := c.TryRead(key)
			if !v.Exists() { // it has expired
				continue
			}
			labels := describe(v).labels
			c.Count(4 + len(filter)*(1+len(labels))/8)
			if !slices.ContainsFunc(filter, func(m matcher) bool { return !m.matches(labels) }) {
				hits = append(datatype.Grow(c, hits, 1, 2*sliceBytes), hit{key, labels})
			}
		}
	}
	slices.SortFunc(hits, func(a, b hit) int { return bytes.Compare(a.key, b.key) })
	return slices.CompactFunc(hits, func(a, b hit) bool { return bytes.Equal(a.key, b.key) })
}

func queryIndex(c datatype.Call) {
	args := arguments{c, c.Args()[1:]}
	filter := args.filter()
	c.RefuseIf(len(args.rest) > 0, errFilter)
	hits := find(c, filter)
	c.Set(len(hits))
	for _, h := range hits {
		c.Bulk(h.key)
	}
}

// selection is the options that choose series and their labels.
type selection struct {
	filter     []matcher
	withLabels bool
	selected   [][]byte
	groupBy    []byte
	reducer    aggregation
}

// option reads one option, or returns false. FILTER reads all that follows.
func (s *selection) option(a *arguments) bool {
	const maxSelected = 50
	switch {
	case a.option("withlabels"):
		s.withLabels = true
	case a.option("selected_labels"):
		n := slices.IndexFunc(a.rest, endsSelectedLabels)
		if n < 0 {
			n = len(a.rest)
		}
		a.RefuseIf(n == 0, "ERR TSDB: SELECT_LABELS should have at least 1 parameter")
		a.RefuseIf(n > maxSelected, "ERR TSDB: reached max size for SELECT_LABELS")
		s.selected, a.rest = a.rest[:n], a.rest[n:]
	case a.option("groupby"):
		a.Refuse("ERR TSDB: GROUPBY should always come after filter")
	case a.option("filter"):
		a.RefuseIf(len(a.rest) == 0, "ERR TSDB: missing labels for filter argument")
		s.filter = a.filter()
		if a.option("groupby") {
			s.parseGroups(a)
		}
	default:
		return false
	}
	a.RefuseIf(s.withLabels && s.selected != nil, "ERR TSDB: cannot accept WITHLABELS and SELECT_LABELS together")
	return true
}

func endsSelectedLabels(arg []byte) bool {
	return slices.ContainsFunc([]string{
		"withlabels", "aggregation", "groupby", "reduce", "filter", "filter_by_value", "filter_by_ts", "count", "align",
		"latest",
	}, func(word string) bool { return command.OptionIs(arg, word) })
}

func (s *selection) parseGroups(a *arguments) {
	const errReducer = "ERR TSDB: Invalid reducer type"
	a.refuseArityIf(len(a.rest) != 3 || !command.OptionIs(a.rest[1], "reduce"))
	s.groupBy, a.rest = a.rest[0], a.rest[2:]
	s.reducer = aggregation(a.oneOf(errReducer, aggregationNames...))
	a.RefuseIf(s.reducer == ofFirst || s.reducer == ofLast || s.reducer == ofTimeWeighted, errReducer)
}

// shown returns the labels for the reply.
func (s *selection) shown(c datatype.Counter, labels []label) []label {
	if s.withLabels {
		return labels
	}
	c.Count(len(s.selected) * (1 + len(labels)) / 4)
	shown := make([]label, len(s.selected))
	for i, name := range s.selected {
		shown[i].name = name
		if at := slices.IndexFunc(labels, func(l label) bool { return bytes.EqualFold(l.name, name) }); at >= 0 {
			shown[i] = labels[at]
		}
	}
	return shown
}

func getMany(c datatype.Call) {
	args, isLatest := &arguments{c, c.Args()[1:]}, false
	_, hasFilter := args.after("filter")
	args.refuseArityIf(!hasFilter)
	var s selection
	for len(args.rest) > 0 {
		if args.option("latest") {
			isLatest = true
		} else if !s.option(args) {
			args.refuseNext()
		}
	}
	c.RefuseIf(s.reducer != noAggregation, errFilter)
	hits := find(c, s.filter)
	replyEntries(c, len(hits))
	for _, h := range hits {
		replyEntry(c, h.key, 2)
		replyLabels(c, s.shown(c, h.labels))
		replyLast(c, h.key, opened(c.Read(h.key)), isLatest)
	}
}

func forwardMany(c datatype.Call)  { replyRanges(c, false) }
func backwardMany(c datatype.Call) { replyRanges(c, true) }

func replyRanges(c datatype.Call, isReverse bool) {
	const errNoFilter = "ERR TSDB: missing FILTER argument"
	args := &arguments{c, c.Args()[1:]}
	_, hasFilter := args.after("filter")
	c.RefuseIf(!hasFilter, errNoFilter)
	var s selection
	q := parseQuery(args, isReverse, func() bool { return s.option(args) })
	c.RefuseIf(s.filter == nil, errNoFilter)
	hits := find(c, s.filter)
	if s.reducer != noAggregation {
		s.replyGroups(c, q, hits)
		return
	}
	replyEntries(c, len(hits))
	var samples []sample
	for _, h := range hits {
		replyEntry(c, h.key, 2+int(flagIf(c.IsRESP3(), 1)))
		replyLabels(c, s.shown(c, h.labels))
		if c.IsRESP3() {
			replyList(c, "aggregators", bytes.Fields([]byte(aggregationNames[q.kind])))
		}
		samples = collect(c, samples, q.result(c, h.key, opened(c.Read(h.key))))
		replySamples(c, samples)
	}
}

func replyList(c datatype.Call, name string, list [][]byte) {
	c.Map(1)
	c.Bulk([]byte(name))
	c.Array(len(list))
	for _, b := range list {
		c.Bulk(b)
	}
}

// group is the series with one value of a label.
type group struct {
	label
	keys [][]byte
}

func groupsOf(c datatype.Counter, hits []hit, name []byte) (groups []group) {
	positions := map[string]int{}
	for _, h := range hits {
		c.Count(4 + len(h.labels)/8)
		at := slices.IndexFunc(h.labels, func(l label) bool { return bytes.Equal(l.name, name) })
		if at < 0 {
			continue
		}
		l := h.labels[at]
		i, found := positions[string(l.value)]
		if !found {
			c.Allocate(len(l.value) + 2*sliceBytes)
			i, positions[string(l.value)] = len(groups), len(groups)
			groups = append(datatype.Grow(c, groups, 1, 3*sliceBytes), group{label: l})
		}
		groups[i].keys = append(datatype.Grow(c, groups[i].keys, 1, sliceBytes), h.key)
	}
	slices.SortFunc(groups, func(a, b group) int { return bytes.Compare(a.value, b.value) })
	return groups
}

func (s *selection) replyGroups(c datatype.Call, q *query, hits []hit) {
	groups, reducer := groupsOf(c, hits, s.groupBy), []byte(aggregationNames[s.reducer])
	replyEntries(c, len(groups))
	r := reduction{kind: s.reducer, positions: map[int64]int{}}
	for _, g := range groups {
		replyEntry(c, g.term(c), 2+int(flagIf(c.IsRESP3(), 2)))
		labels := []label{g.label}
		if s.selected != nil || s.withLabels && !c.IsRESP3() {
			for _, key := range g.keys {
				c.Allocate(len(key) + 1)
			}
			sources := append([]byte{}, bytes.Join(g.keys, []byte(","))...)
			labels = append(labels, label{[]byte("__reducer__"), reducer}, label{[]byte("__source__"), sources})
		}
		replyLabels(c, s.shown(c, labels))
		if c.IsRESP3() {
			replyList(c, "reducers", [][]byte{reducer})
			replyList(c, "sources", g.keys)
		}
		r.reply(c, q, g.keys)
	}
}

// reduction joins the samples of several series that have the same time. All groups use its memory.
type reduction struct {
	kind      aggregation
	positions map[int64]int
	times     []accumulator // firstMs is the time
}

func (r *reduction) reply(c datatype.Call, q *query, keys [][]byte) {
	const accumulatorBytes, positionBytes = 88, 48
	for _, key := range keys {
		for x := range q.result(c, key, opened(c.Read(key))) {
			c.Count(1)
			i, found := r.positions[x.ms]
			if !found {
				c.Count(3) // for the sort
				i, r.positions[x.ms] = len(r.times), len(r.times)
				r.times = datatype.Grow(c, r.times, 1, accumulatorBytes+positionBytes)
				r.times = append(r.times, accumulator{kind: r.kind, firstMs: x.ms})
			}
			r.times[i].add(x, 0)
		}
	}
	slices.SortFunc(r.times, func(a, b accumulator) int { return cmp.Compare(a.firstMs, b.firstMs) })
	if q.isReverse {
		slices.Reverse(r.times)
	}
	shown := r.times[:min(int64(len(r.times)), q.count)]
	c.Array(len(shown))
	for i := range shown {
		x := sample{shown[i].firstMs, nan()}
		if shown[i].count > 0 || r.kind.counts() {
			x.value = shown[i].value()
		}
		replySample(c, x)
	}
	for i := range r.times { // clear would take as long as for the largest group
		delete(r.positions, r.times[i].firstMs)
	}
	r.times = r.times[:0]
}
