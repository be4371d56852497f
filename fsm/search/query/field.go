package query

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/geo"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/shape"
	"redoubt/fsm/search/text"
)

// This file has the parts of a query that begin with a field.

// field returns the field that a token names. If there is none of that type, dialect 1 returns nil and the others
// refuse.
func (p *parser) field(name token, t schema.Type) *schema.Field {
	p.Count(len(p.definition.Fields) / 8)
	plain := unescaped(name.text)
	f := p.definition.FieldNamed(string(plain))
	switch {
	case f != nil && (f.Type == t || t == ""):
		return f
	case p.isDialect1:
		if f == nil && t != schema.Text && p.unknown == nil {
			p.unknown = new(name)
		}
	case f == nil:
		p.Refuse(fmt.Sprintf("Unknown field at offset %d near %s", name.at, schema.Quoted(plain)))
	default:
		p.Refuse(fmt.Sprintf("Expected a %s field at offset %d near %s", t, name.at, schema.Quoted(plain)))
	}
	return nil
}

// inField gives a node its field, which may be nil.
func (p *parser) inField(n *Node, f *schema.Field) *Node {
	if f == nil {
		return p.nothing()
	}
	if !n.isNothing() {
		n.Fields = []*schema.Field{f}
	}
	return n
}

func (p *parser) fieldOperand() *Node {
	names := []token{p.read()}
	if n := p.comparison(names[0]); n != nil {
		return n
	}
	for p.take('|') {
		names = append(names, p.expect(wordToken, numberToken))
	}
	p.expect(':')
	switch {
	case len(names) > 1 || !p.next.isOneOf('{', '['):
		return p.words(names)
	case p.take('['):
		n := p.brackets(names[0])
		p.expect(']')
		return n
	}
	return p.tags(p.field(names[0], schema.Tag))
}

// words reads an operand whose words are searched only in some fields.
func (p *parser) words(names []token) (n *Node) {
	outer, wasInField := p.textFields, p.isInField
	p.textFields, p.isInField = []*schema.Field{}, true
	for _, name := range names {
		if f := p.field(name, schema.Text); slices.Contains(outer, f) && !slices.Contains(p.textFields, f) {
			p.textFields = append(p.textFields, f)
		}
	}
	if p.isDialect1 {
		n = p.unionOfOperands()
	} else {
		n = p.withTail(p.plainOperand())
	}
	if n != nil && n.scope == nil {
		n.scope = p.textFields
	}
	p.textFields, p.isInField = outer, wasInField
	return n
}

func (p *parser) missing() *Node {
	p.read()
	p.expect('(')
	name := p.expect(fieldToken)
	f := p.field(name, "")
	p.expect(')')
	if !f.Has(schema.IndexMissing) {
		p.failAt(name.at, "'ismissing' requires defining the field with 'INDEXMISSING'")
	}
	return p.labelled(p.inField(p.node(Missing), f), "ISMISSING{%s}", f.Name)
}

// Tags.

// tags reads {a | b}.
func (p *parser) tags(f *schema.Field) *Node {
	p.read()
	tags := []*Node{p.tag(f)}
	for p.tagToken('|', '}').kind == '|' {
		tags = append(tags, p.tag(f))
	}
	if p.isDialect1 && p.next.kind == '|' && p.afterNext().isOneOf(wordToken, numberToken, affixToken) {
		p.fail() // Redis takes that word for one more tag
	}
	switch {
	case f == nil:
		return p.nothing()
	case len(tags) == 1 && !p.explains:
		return tags[0]
	}
	return p.labelled(p.node(Or, tags...), "TAG:@%s", f.Name)
}

// tagToken reads a token between braces. It refuses a sign without an escape, which Redis takes for a space.
func (p *parser) tagToken(kinds ...kind) token {
	if sign := bytes.TrimLeft(p.next.gap, spaces); len(sign) > 0 {
		p.failAt(p.next.at-len(sign), fmt.Sprintf("Syntax error: %q in a tag needs an escape", sign[0]))
	}
	return p.expect(kinds...)
}

func (p *parser) tag(f *schema.Field) *Node {
	t := p.tagToken(wordToken, numberToken, quotedToken, paramToken, affixToken, wildcardToken)
	n := p.node(Term)
	switch value := p.value(t); t.kind {
	case wildcardToken:
		n.Op, n.Text = Wildcard, value
		p.labelled(n, "WILDCARD{%s}", value)
	case affixToken:
		n.Text = unescaped(value)
	default:
		n.Text = slices.Clip(unescaped(value))
		p.joinWords(p.labelled(n, "%s", value), t)
	}
	if f != nil && !f.Has(schema.CaseSensitive) {
		n.Text = text.AppendLower(nil, n.Text)
	}
	if t.kind == affixToken {
		n = p.withStars(n, t.isPrefix, t.isSuffix)
	} else if f != nil && len(n.Text) == 0 {
		p.checkEmpty([]*schema.Field{f})
	}
	return p.inField(n, f)
}

// joinWords reads the rest of a tag of several words. One space stands between them.
func (p *parser) joinWords(n *Node, first token) {
	for p.next.isOneOf(wordToken, numberToken, quotedToken, paramToken) {
		// Redis would look for a space in v1.2, and leaves out stop words or refuses them.
		if len(p.next.gap) == 0 || p.isDialect1 && (p.isStopWord(first) || p.isStopWord(p.next)) {
			p.fail()
		}
		word := unescaped(p.value(p.tagToken(p.next.kind)))
		if p.explains {
			if n.Op == Term {
				n.Op, n.label, n.Children = And, "", []*Node{p.labelled(p.node(Term), "%s", n.Text)}
			}
			n.Children = append(n.Children, p.labelled(p.node(Term), "%s", word))
		}
		n.Text = append(append(n.Text, ' '), word...)
	}
}

// Numbers and places.

// comparison reads the rest of @field>=5. It returns nil if no comparison follows. The signs of its operator begin no
// token.
func (p *parser) comparison(name token) *Node {
	operator := string(bytes.Trim(bytes.TrimSuffix(p.next.gap, []byte("+")), spaces))
	if p.isDialect1 || !slices.Contains([]string{"==", "!=", ">=", "<=", ">", "<"}, operator) {
		return nil
	}
	value := p.number()
	low, high := bound{value, operator == ">"}, bound{value, operator == "<"}
	switch operator[0] {
	case '>':
		high = bound{value: math.Inf(1)}
	case '<':
		low = bound{value: math.Inf(-1)}
	}
	n := p.between(p.field(name, schema.Numeric), low, high)
	if operator == "!=" {
		return p.node(Not, n)
	}
	return n
}

// brackets reads what stands between [ and ].
func (p *parser) brackets(name token) *Node {
	switch {
	case p.isDialect1 || p.next.kind != wordToken:
	case p.next.isKeyword("VECTOR_RANGE"):
		return p.vectorRange(p.field(name, schema.Embedding))
	default:
		return p.shape(name)
	}
	low := p.bound()
	high := low
	if p.next.kind != ']' || p.isDialect1 || low.isOpen {
		high = p.bound()
	}
	if p.next.kind != ']' && !low.isOpen && !high.isOpen {
		distance, unit := p.number(), p.value(p.literal())
		return p.radius(p.field(name, schema.Geo), low.value, high.value, distance, unit)
	}
	return p.between(p.field(name, schema.Numeric), low, high)
}

// bound is one end of a range.
type bound struct {
	value  float64
	isOpen bool
}

func (p *parser) bound() bound {
	isOpen := p.take('(')
	return bound{p.number(), isOpen}
}

func (p *parser) number() float64 {
	sign := 1.0
	for p.take('-') {
		sign = -sign
	}
	t := p.expect(numberToken, paramToken)
	value := p.value(t)
	f, ok := schema.ParseNumber(p, value)
	if !ok {
		p.failNumber(t, value)
	}
	return sign * f
}

func (p *parser) failNumber(t token, value []byte) {
	if !t.isParam {
		p.failAt(t.at, "Syntax error")
	}
	p.Refuse("Invalid numeric value (" + schema.Quoted(value) + ") for parameter `" + schema.Quoted(t.text) + "`")
}

func (p *parser) between(f *schema.Field, low, high bound) *Node {
	n := p.node(Range)
	n.Min, n.Max = low.value, high.value
	lowSign, highSign := "<=", "<="
	if low.isOpen {
		n.Min, lowSign = math.Nextafter(n.Min, math.Inf(1)), "<"
	}
	if high.isOpen {
		n.Max, highSign = math.Nextafter(n.Max, math.Inf(-1)), "<"
	}
	if n.Min > n.Max || (low.isOpen || high.isOpen) && low.value == high.value {
		n = p.nothing()
	}
	if p.explains && f != nil {
		p.labelled(n, "NUMERIC {%s %s @%s %s %s}", decimal(low.value), lowSign, f.Name, highSign, decimal(high.value))
	}
	return p.inField(n, f)
}

func (p *parser) radius(f *schema.Field, lon, lat, distance float64, unitName []byte) *Node {
	n := p.node(Radius)
	n.Area.Center = geo.Point{Lon: lon, Lat: lat}
	if !n.Area.Center.OnMap() {
		p.Refuse("Invalid GeoFilter lat/lon")
	}
	if distance <= 0 || math.IsInf(distance, 0) {
		p.Refuse("Invalid GeoFilter radius")
	}
	unit := strings.ToLower(schema.Quoted(unitName))
	n.Area.Radius = distance * map[string]float64{"m": 1, "km": 1000, "ft": 0.3048, "mi": 1609.34}[unit]
	if !(n.Area.Radius > 0) {
		p.Refuse("Invalid GeoFilter unit")
	}
	if f != nil {
		p.labelled(n, "GEO %s:{%f,%f --> %f %s}", f.Name, lon, lat, distance, unit)
	}
	return p.inField(n, f)
}

// shape reads WITHIN $shape and the like.
func (p *parser) shape(name token) *Node {
	relation, wkt := shape.RelationNamed(p.read().text), p.expect(paramToken)
	if relation == 0 {
		p.failAt(wkt.at, "Syntax error: Expecting a geoshape predicate")
	}
	f := p.field(name, schema.Shape)
	s, err := shape.ParseValid(p, p.value(wkt), f.IsFlat)
	if err != nil {
		p.Refuse("Error querying geoshape index: " + err.Error())
	}
	n := p.inField(p.node(Shape), f)
	n.Shape = &shape.Query{Relation: relation, Shape: s}
	return p.labelled(n, "GEOSHAPE{%d %s}", relation, p.value(wkt))
}

// ParseFilter reads the rest of the option FILTER of FT.SEARCH: a field and a range.
func ParseFilter(a *schema.Args, d *schema.Definition) *Node {
	p, f := filterParser(a, d, "FILTER", schema.Numeric)
	var bounds [2]bound
	for i := range bounds {
		value, isOpen := bytes.CutPrefix(a.Next("FILTER"), []byte("("))
		bounds[i] = bound{filterNumber(a, value), isOpen}
	}
	return p.between(f, bounds[0], bounds[1])
}

// ParseGeoFilter reads the rest of the option GEOFILTER: a field and an area.
func ParseGeoFilter(a *schema.Args, d *schema.Definition) *Node {
	p, f := filterParser(a, d, "GEOFILTER", schema.Geo)
	var numbers [3]float64
	for i := range numbers {
		numbers[i] = filterNumber(a, a.Next("GEOFILTER"))
	}
	return p.radius(f, numbers[0], numbers[1], numbers[2], a.Next("GEOFILTER"))
}

// filterParser reads the field of an option. It is nil if the index has none of that type.
func filterParser(a *schema.Args, d *schema.Definition, of string, t schema.Type) (*parser, *schema.Field) {
	p := &parser{scanner: scanner{Context: a, isDialect1: true}, definition: d}
	return p, p.field(token{text: a.Next(of)}, t)
}

func filterNumber(a *schema.Args, value []byte) float64 {
	f, ok := schema.ParseNumber(a, value)
	if !ok {
		a.Refuse("Syntax error: Invalid numeric value (" + schema.Quoted(value) + ")")
	}
	return f
}
