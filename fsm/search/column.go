package search

import (
	"redoubt/fsm/document"
	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
)

// This file says where the values of the rows of FT.AGGREGATE come from.

// source fills one column of the rows.
type source struct {
	property
	column int
}

// columns has the names of the values of a row.
type columns struct {
	names      []string
	position   map[string]int  // a name may have several columns; later stages and the reply use this one
	isImplicit map[string]bool // a stage has used the property without a LOAD
}

func newColumns() *columns {
	return &columns{position: map[string]int{}, isImplicit: map[string]bool{}}
}

// add returns the position of a column, which may exist already.
func (c *columns) add(name string) int {
	if _, exists := c.position[name]; !exists {
		c.position[name], c.names = len(c.names), append(c.names, name)
	}
	return c.position[name]
}

func (r *aggregateRequest) addSource(p property) int {
	r.sources = append(r.sources, source{p, r.input.add(p.name)})
	return r.input.position[p.name]
}

// load adds a property of LOAD. Earlier stages keep the value that they have used, which may be in lower case.
func (r *aggregateRequest) load(p property) {
	if r.input.isImplicit[p.name] {
		delete(r.input.isImplicit, p.name)
		delete(r.input.position, p.name)
	}
	if _, exists := r.input.position[p.name]; !exists {
		r.addSource(p)
	}
}

func notInPipeline(name string) string {
	return "Property `" + schema.Quoted(name) + "` not loaded nor in pipeline"
}

// column returns the position of a property that a stage needs. A field of the index needs no LOAD.
func (r *aggregateRequest) column(name string) int {
	if position, exists := r.columns.position[name]; exists {
		return position
	}
	r.RefuseIf(r.columns != r.input, notInPipeline(name))
	p, f := r.loaded(name), r.field(name)
	isKnown := name == index.KeyProperty || name == scoreProperty && r.isHybrid
	if f != nil {
		p = r.attribute(f, p)
	} else if !isKnown && (!r.loadsAll || r.definition.IsJSON) {
		r.Refuse("Property `" + schema.Quoted(name) + "` not loaded nor in schema")
	}
	r.input.isImplicit[name] = true
	return r.addSource(p)
}

// attribute returns the property of a field that no LOAD has named. Redis takes a SORTABLE field from its index, and
// any other from the document. The row is shorter than the document, so it also serves where both are the same.
func (r *aggregateRequest) attribute(f *schema.Field, loaded property) property {
	fromRow := property{name: f.Name, of: func(h *hit) expr.Value { return h.found.SortValue(h.found.Row(h.id), f) }}
	switch isJSON := r.definition.IsJSON; {
	case f.Type == schema.Geo || f.Type == schema.Embedding:
		return loaded
	case !isJSON && r.loadsAll && f.Type != schema.Numeric && f.SortsInLowerCase():
		return loaded
	case isJSON && !f.Has(schema.Sortable): // the row does not tell null, a Boolean or an array
		return loaded
	case isJSON && r.options.Dialect >= 3:
		return property{name: f.Name, needsDocument: true, of: func(h *hit) expr.Value {
			if hasList(f.Path, h.open().Root()) {
				return loaded.of(h)
			}
			return fromRow.of(h)
		}}
	}
	return fromRow
}

// hasList reports whether a path has several values, or an array.
func hasList(path *document.Path, root document.Node) bool {
	values := 0
	for n := range path.Select(root) {
		values++
		if values > 1 || n.Type() == document.Array {
			return true
		}
	}
	return false
}

func (r *aggregateRequest) columnsOf(names []string) (positions []int) {
	for _, name := range names {
		positions = append(positions, r.column(name))
	}
	return positions
}
