package search

import (
	"cmp"
	"slices"

	"redoubt/fsm/search/expr"
)

// row is one result of FT.AGGREGATE on its way through the stages. It owns its memory.
type row struct {
	key     []byte       // of its document; a group has none
	values  []expr.Value // by column
	content []namedValue // of LOAD *
	number  int          // in the order of arrival at a sortStage
}

func (r row) bytes() int {
	bytes := 128 + len(r.key)
	for _, v := range r.values {
		bytes += valueBytes(v)
	}
	for _, field := range r.content {
		bytes += len(field.name) + 2*valueBytes(expr.Value{}) + len(field.value.Text)
	}
	return bytes
}

// output takes a row. It returns false if it wants no more.
type output func(row) (wantsMore bool)

// stage is one step of FT.AGGREGATE.
type stage interface {
	push(r row, out output) (wantsMore bool)
	// end passes on the rows that the stage has kept.
	end(out output)
}

// inputs picks the values for an expression or a reducer from a row.
type inputs struct {
	columns []int
	values  []expr.Value
}

func newInputs(columns []int) inputs { return inputs{columns, make([]expr.Value, len(columns))} }

// of returns values that are valid until the next call.
func (in inputs) of(r row) []expr.Value {
	for i, column := range in.columns {
		in.values[i] = r.values[column]
	}
	return in.values
}

type boundExpression struct {
	*expr.Expression
	inputs
}

func (r *aggregateRequest) evaluate(e boundExpression, in row) expr.Value {
	v, err := e.Evaluate(r.found, e.of(in))
	if err != nil {
		r.Refuse(err.Error())
	}
	return v
}

type applyStage struct {
	request    *aggregateRequest
	expression boundExpression
	column     int
}

func (s *applyStage) push(r row, out output) bool {
	r.values[s.column] = s.request.evaluate(s.expression, r)
	return out(r)
}

func (*applyStage) end(output) {}

type filterStage struct {
	request    *aggregateRequest
	expression boundExpression
}

func (s *filterStage) push(r row, out output) bool {
	if s.request.evaluate(s.expression, r).IsTrue() {
		return out(r)
	}
	s.request.total--
	return true
}

func (*filterStage) end(output) {}

// sortStage is SORTBY, LIMIT or both.
type sortStage struct {
	request       *aggregateRequest
	names         []string
	areDescending []bool
	columns       []int
	page          *page // nil: there is no LIMIT and no MAX

	arrived int
	first   top[row]
}

func (s *sortStage) limit() page { return *cmp.Or(s.page, new(defaultPage())) }

func (s *sortStage) push(r row, out output) bool {
	r.number = s.arrived
	s.arrived++
	limit := s.limit()
	if len(s.columns) == 0 {
		isInPage := limit.offset <= r.number && r.number < limit.end()
		// FT.HYBRID has few rows. All of them pass the earlier stages, so that its total is exact.
		return (!isInPage || out(r)) && (s.arrived < limit.end() || s.request.isHybrid)
	}
	if r.number == 0 {
		s.first = top[row]{engine: s.request.found, most: limit.end(), compare: s.compare, bytesOf: row.bytes}
	}
	if s.first.wants(r) {
		s.first.add(r)
	}
	return true
}

func (s *sortStage) compare(a, b row) int {
	for i, column := range s.columns {
		if order := compareForSort(a.values[column], b.values[column], s.areDescending[i]); order != 0 {
			return order
		}
	}
	if s.areDescending[len(s.columns)-1] { // as in Redis
		return cmp.Compare(b.number, a.number)
	}
	return cmp.Compare(a.number, b.number)
}

func (s *sortStage) end(out output) {
	if len(s.first.list) == 0 {
		return
	}
	rows := s.first.sorted()
	passAll(rows[min(s.limit().offset, len(rows)):], out)
}

// passAll passes things to the next stage while it wants more.
func passAll[T any](things []T, out func(T) (wantsMore bool)) {
	for i, wantsMore := 0, true; i < len(things) && wantsMore; i++ {
		wantsMore = out(things[i])
	}
}

type boundReducer struct {
	*expr.Reducer
	inputs
}

// groupStage is GROUPBY. The groups leave in the order of their first rows.
type groupStage struct {
	request  *aggregateRequest
	keys     []int
	reducers []boundReducer
	output   *columns

	groups []*group
	byKey  map[string]*group
	key    []byte // memory for the key of a group
}

type group struct {
	keys         []expr.Value
	accumulators []expr.Accumulator
}

func (s *groupStage) push(r row, _ output) bool {
	keys := make([]expr.Value, len(s.keys))
	for i, column := range s.keys {
		keys[i] = r.values[column]
		if keys[i].Kind == expr.Missing || keys[i].Kind == expr.List && len(keys[i].List) == 0 {
			keys[i] = expr.Value{Kind: expr.Null}
		}
	}
	s.addToGroups(r, keys)
	return true
}

// addToGroups adds a row to one group for each element of a list.
func (s *groupStage) addToGroups(r row, keys []expr.Value) {
	s.request.found.Count(1 + len(keys) + len(s.reducers))
	i := slices.IndexFunc(keys, func(v expr.Value) bool { return v.Kind == expr.List })
	if i < 0 {
		for number, a := range s.groupOf(keys).accumulators {
			a.Add(s.reducers[number].of(r))
		}
		return
	}
	list := keys[i]
	for _, keys[i] = range list.List {
		s.addToGroups(r, keys)
	}
	keys[i] = list
}

func (s *groupStage) groupOf(keys []expr.Value) *group {
	const groupBytes, accumulatorBytes = 160, 96
	engine := s.request.found
	s.key = s.key[:0]
	for _, v := range keys {
		engine.Count(len(v.Text) / 64)
		engine.Allocate(2 * len(v.Text))
		s.key = expr.AppendKey(s.key, v)
	}
	if g := s.byKey[string(s.key)]; g != nil {
		return g
	}
	engine.Allocate(groupBytes + len(s.key) + row{values: keys}.bytes() + accumulatorBytes*len(s.reducers))
	g := &group{keys: slices.Clone(keys)}
	for _, reducer := range s.reducers {
		g.accumulators = append(g.accumulators, reducer.New(engine, s.request.Random()))
	}
	s.groups, s.byKey[string(s.key)] = append(s.groups, g), g
	return g
}

func (s *groupStage) end(out output) {
	s.request.total = len(s.groups)
	passAll(s.groups, func(g *group) bool {
		r := s.request.newRow(s.output)
		copy(r.values, g.keys)
		for i, a := range g.accumulators {
			r.values[len(g.keys)+i] = a.Result()
		}
		return out(r)
	})
}
