package search

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/schema"
)

// markup has the options HIGHLIGHT and SUMMARIZE of an FT.SEARCH.
type markup struct {
	usual  style // of the options without FIELDS
	byName map[string]style
	names  []string // of FIELDS, in their order
}

// style says what happens to one field. nil parts do not apply.
type style struct {
	tags    *tags
	summary *summary
}

// tags stand around the words that match.
type tags struct{ open, close []byte }

// summary keeps the best fragments of a text.
type summary struct {
	fragments, words int
	separator        []byte
}

func (m *markup) parseHighlight(a *schema.Args) {
	t := &tags{[]byte("<b>"), []byte("</b>")}
	m.parseFields(a, "HIGHLIGHT", style{tags: t})
	for a.Option("TAGS") {
		t.open = a.Next("HIGHLIGHT")
		t.close = a.Next("HIGHLIGHT")
	}
}

func (m *markup) parseSummarize(a *schema.Args) {
	s := &summary{fragments: 3, words: 20, separator: []byte("... ")}
	m.parseFields(a, "SUMMARIZE", style{summary: s})
	for {
		switch {
		case a.Option("FRAGS"):
			s.fragments = a.Int("SUMMARIZE", 0, math.MaxInt32)
		case a.Option("LEN"):
			s.words = a.Int("SUMMARIZE", 0, math.MaxInt32)
		case a.Option("SEPARATOR"):
			s.separator = a.Next("SUMMARIZE")
		default:
			return
		}
	}
}

// or fills the parts that a style lacks.
func (s style) or(other style) style {
	return style{cmp.Or(s.tags, other.tags), cmp.Or(s.summary, other.summary)}
}

// parseFields gives a style to the fields of the option FIELDS, or to all.
func (m *markup) parseFields(a *schema.Args, of string, s style) {
	const nameBytes = 256
	list := &schema.Args{Context: a}
	if a.Option("FIELDS") {
		list.Rest = a.List(of)
	}
	if !list.HasMore() {
		m.usual = s.or(m.usual)
	} else if m.byName == nil {
		m.byName = map[string]style{}
	}
	for list.HasMore() {
		a.Allocate(nameBytes)
		name := list.String(of)
		if _, isKnown := m.byName[name]; !isKnown {
			m.names = append(m.names, name)
		}
		m.byName[name] = s.or(m.byName[name])
	}
}

func (m *markup) isWanted() bool { return m.usual != style{} || len(m.names) > 0 }

func (m *markup) check(r *searchRequest) {
	if !m.isWanted() {
		return
	}
	options := r.definition.Options
	r.RefuseIf(r.definition.IsJSON, "HIGHLIGHT/SUMMARIZE is not supported with JSON indexes")
	r.RefuseIf(slices.Contains(options, "NOOFFSETS") || slices.Contains(options, "NOHL"),
		"Cannot use HIGHLIGHT/SUMMARIZE because NOOFSETS was specified at index level")
	for _, name := range m.names {
		r.RefuseIf(r.field(name) == nil, "Property `"+schema.Quoted(name)+"` is not in schema")
	}
}

// apply changes the values of a hit. As in Redis, an option without FIELDS applies to the fields that RETURN or the
// other option name, and only without these to all.
func (m *markup) apply(h *hit, values []namedValue, areReturned bool) {
	for i := 0; i < len(values) && m.isWanted(); i++ {
		v := &values[i]
		s, isNamed := m.byName[string(v.name)]
		if isNamed || areReturned || len(m.names) == 0 {
			s = s.or(m.usual)
		}
		if s == (style{}) || v.value.Kind != expr.String {
			continue
		}
		if f := h.fieldOfValue(string(v.name)); f == nil || f.Type == schema.Text {
			v.value = expr.StringOf(newMarkedText(h, f, v.value.Text).in(s))
		}
	}
}

// fieldOfValue returns the field with a name, or else one with that identifier, or nil.
func (r *request) fieldOfValue(name string) *schema.Field {
	if f := r.field(name); f != nil {
		return f
	}
	if i := slices.IndexFunc(r.definition.Fields, func(f *schema.Field) bool { return f.Identifier == name }); i >= 0 {
		return r.definition.Fields[i]
	}
	return nil
}
