package query

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/geo"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// This file has the parts of a query that begin with a field.

// fieldName is the name of a field with its position in the query.
type fieldName struct {
	name string
	at   int
}

// fieldName reads the name after an @.
func (p *parser) fieldName() fieldName {
	at := p.at - len("@")
	return fieldName{string(p.name()), at}
}

// field returns the field with a name. If there is none of that type, dialect 1 returns nil and the others refuse.
func (p *parser) field(n fieldName, t schema.Type) *schema.Field {
	p.Count(len(p.definition.Fields) / 8)
	f := p.definition.FieldNamed(n.name)
	switch {
	case f != nil && (f.Type == t || t == ""):
		return f
	case p.Dialect == 1:
	case f == nil:
		p.Refuse(fmt.Sprintf("Unknown field at offset %d near %s", n.at, schema.Quoted(n.name)))
	default:
		p.Refuse(fmt.Sprintf("Expected a %s field at offset %d near %s", t, n.at, schema.Quoted(n.name)))
	}
	return nil
}

// inField gives a node its field, which may be nil.
func (p *parser) inField(n *Node, f *schema.Field) *Node {
	if f == nil {
		return p.nothing()
	}
	n.Fields = []*schema.Field{f}
	return n
}

// fieldOperand reads what follows an @.
func (p *parser) fieldOperand() *Node {
	names := []fieldName{p.fieldName()}
	for p.takeAdjacent("|") {
		names = append(names, p.fieldName())
	}
	if n := p.comparison(names[0]); n != nil {
		return n
	}
	p.expect(":")
	p.skipSpaces()
	switch {
	case len(names) > 1:
	case p.Dialect > 1 && p.has("''"): // the empty text; take would skip the quotes as separators
	case p.take("{"):
		return p.tags(p.field(names[0], schema.Tag))
	case p.take("["):
		n := p.brackets(names[0])
		p.expect("]")
		return n
	}
	return p.words(names)
}

// words reads an operand whose words are searched only in some fields.
func (p *parser) words(names []fieldName) *Node {
	outer := p.textFields
	defer func() { p.textFields = outer }()
	p.textFields = nil
	for _, name := range names {
		if f := p.field(name, schema.Text); slices.Contains(outer, f) && !slices.Contains(p.textFields, f) {
			p.textFields = append(p.textFields, f)
		}
	}
	if p.Dialect == 1 {
		return p.unionOfOperands()
	}
	if p.takeAdjacent("''") {
		return p.term(nil, false)
	}
	return p.operand()
}

func (p *parser) missing() *Node {
	p.expect("ismissing(")
	p.expect("@")
	f := p.field(p.fieldName(), "")
	p.expect(")")
	if !f.Has(schema.IndexMissing) {
		p.Refuse("'ismissing' requires defining the field with 'INDEXMISSING'")
	}
	return p.inField(p.node(Missing), f)
}

// Tags.

// tags reads the rest of {a | b}.
func (p *parser) tags(f *schema.Field) *Node {
	n := p.union(func() *Node {
		n := p.tag()
		if f != nil && !f.Has(schema.CaseSensitive) {
			n.Text = text.AppendLower(nil, n.Text)
		}
		if f != nil && len(n.Text) == 0 {
			p.checkEmpty([]*schema.Field{f})
		}
		return p.inField(n, f)
	})
	p.expect("}")
	return n
}

// tag takes all signs for a part of the tag, except its borders. Redis wants an escape before each of them.
func (p *parser) tag() *Node {
	n := p.node(Term)
	p.skipSpaces()
	switch {
	case p.Dialect > 1 && p.takeAdjacent("w'"):
		n.Op, n.Text = Wildcard, p.wildcard()
	case p.takeAdjacent(`"`):
		n.Text = unescaped(p.quoted(`"`))
	case p.takeAdjacent("''"):
	default:
		isSuffix := p.takeAdjacent("*")
		literal := p.until("{}|*")
		isPrefix := p.takeAdjacent("*")
		if !isPrefix {
			literal = withoutLastSpaces(literal)
		}
		if len(literal) == 0 {
			p.fail()
		}
		n.Text = unescaped(literal)
		if literal[0] == '$' {
			n.Text = p.resolved(literal)
		}
		if isPrefix || isSuffix {
			n.Op, n.Text = affix(n.Text, isPrefix, isSuffix)
		}
	}
	return n
}

// withoutLastSpaces keeps a space that has an escape.
func withoutLastSpaces(escaped []byte) []byte {
	trimmed := bytes.TrimRight(escaped, " \t\r\n")
	backslashes := len(trimmed) - len(bytes.TrimRight(trimmed, `\`))
	return escaped[:min(len(trimmed)+backslashes%2, len(escaped))]
}

// Numbers and places.

// comparison reads the rest of @field>=5. It returns nil if no comparison follows.
func (p *parser) comparison(name fieldName) *Node {
	p.skipSpaces()
	operators := []string{"==", "!=", ">=", "<=", ">", "<"}
	i := slices.IndexFunc(operators, p.takeAdjacent)
	if i < 0 {
		return nil
	}
	if p.Dialect == 1 {
		p.fail()
	}
	operator, value := operators[i], p.number(p.value())
	low, high := bound{value, operator == ">"}, bound{value, operator == "<"}
	switch operator[0] {
	case '>':
		high = bound{value: math.Inf(1)}
	case '<':
		low = bound{value: math.Inf(-1)}
	}
	n := p.inField(p.between(low, high), p.field(name, schema.Numeric))
	if operator == "!=" {
		return p.node(Not, n)
	}
	return n
}

// brackets reads what stands between [ and ].
func (p *parser) brackets(name fieldName) *Node {
	const areaValues = 4
	if p.Dialect > 1 && p.keyword("VECTOR_RANGE") {
		return p.vectorRange(p.field(name, schema.Embedding))
	}
	if p.Dialect > 1 && slices.ContainsFunc([]string{"WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"}, p.keyword) {
		p.Refuse(schema.Unsupported("GEOSHAPE"))
	}
	var values [][]byte
	for len(values) < areaValues && !p.has("]") {
		value := p.value()
		if string(value) == "(" {
			value = append([]byte("("), p.value()...)
		}
		values = append(values, value)
		p.skipSpaces()
	}
	switch {
	case len(values) == areaValues:
		return p.inField(p.radius(values), p.field(name, schema.Geo))
	case len(values) == 2 || len(values) == 1 && p.Dialect > 1:
		n := p.between(p.bound(values[0]), p.bound(values[len(values)-1]))
		return p.inField(n, p.field(name, schema.Numeric))
	}
	p.fail()
	return nil
}

// bound is one end of a range.
type bound struct {
	value  float64
	isOpen bool
}

func (p *parser) bound(value []byte) bound {
	value, isOpen := bytes.CutPrefix(value, []byte("("))
	return bound{p.number(value), isOpen}
}

func (p *parser) number(value []byte) float64 {
	sign := 1.0
	if bytes.HasPrefix(value, []byte("-$")) {
		sign, value = -1, value[1:]
	}
	resolved := p.resolved(bytes.TrimPrefix(value, []byte("+")))
	f, ok := schema.ParseNumber(p, resolved)
	if !ok {
		p.Refuse("Syntax error: Invalid numeric value (" + schema.Quoted(resolved) + ")")
	}
	return sign * f
}

func (p *parser) between(low, high bound) *Node {
	n := p.node(Range)
	n.Min, n.Max = low.value, high.value
	if low.isOpen {
		n.Min = math.Nextafter(n.Min, math.Inf(1))
	}
	if high.isOpen {
		n.Max = math.Nextafter(n.Max, math.Inf(-1))
	}
	if n.Min > n.Max || (low.isOpen || high.isOpen) && low.value == high.value {
		return p.nothing()
	}
	return n
}

// radius takes a longitude, a latitude, a distance and its unit.
func (p *parser) radius(values [][]byte) *Node {
	n := p.node(Radius)
	n.Area.Center = geo.Point{Lon: p.number(values[0]), Lat: p.number(values[1])}
	if !n.Area.Center.OnMap() {
		p.Refuse("Invalid GeoFilter lat/lon")
	}
	distance := p.number(values[2])
	if distance <= 0 {
		p.Refuse("Invalid GeoFilter radius")
	}
	unit := strings.ToLower(schema.Quoted(p.resolved(values[3])))
	n.Area.Radius = distance * map[string]float64{"m": 1, "km": 1000, "ft": 0.3048, "mi": 1609.34}[unit]
	if !(n.Area.Radius > 0) {
		p.Refuse("Invalid GeoFilter unit")
	}
	return n
}

// ParseFilter reads the rest of the option FILTER of FT.SEARCH: a field and a range.
func ParseFilter(a *schema.Args, d *schema.Definition) *Node {
	p := &parser{scanner: scanner{Context: a}, Options: &Options{Dialect: 1}, definition: d}
	f := p.field(fieldName{name: a.String("FILTER")}, schema.Numeric)
	low := p.bound(a.Next("FILTER"))
	high := p.bound(a.Next("FILTER"))
	return p.inField(p.between(low, high), f)
}

// ParseGeoFilter reads the rest of the option GEOFILTER: a field and an area.
func ParseGeoFilter(a *schema.Args, d *schema.Definition) *Node {
	p := &parser{scanner: scanner{Context: a}, Options: &Options{Dialect: 1}, definition: d}
	f := p.field(fieldName{name: a.String("GEOFILTER")}, schema.Geo)
	values := make([][]byte, 4)
	for i := range values {
		values[i] = a.Next("GEOFILTER")
	}
	return p.inField(p.radius(values), f)
}

// Vectors.

func (p *parser) vectorRange(f *schema.Field) *Node {
	radius := p.number(p.value())
	if radius < 0 {
		p.Refuse("Error parsing vector similarity query: negative radius given in a range query")
	}
	n := p.vector(f)
	n.Max = radius
	return n
}

// vector reads the parameter with a vector.
func (p *parser) vector(f *schema.Field) *Node {
	p.expect("$")
	n := p.inField(p.node(VectorRange), f)
	n.Text, n.Max = p.param(p.name()), math.Inf(1)
	if want := f.Vector.BlobBytes(); len(n.Text) != want {
		p.Refuse(fmt.Sprintf("Error parsing vector similarity query: "+
			"query vector blob size (%d) does not match index's expected size (%d).", len(n.Text), want))
	}
	return n
}

// nearest reads the KNN clause after its arrow.
func (p *parser) nearest() {
	p.expect("[")
	if !p.keyword("KNN") {
		p.fail()
	}
	k := schema.Args{Context: p.Context, Rest: [][]byte{p.resolved(p.value())}}
	p.query.K = k.Int("KNN", 0, math.MaxInt)
	p.expect("@")
	f := p.field(p.fieldName(), schema.Embedding)
	n := p.vector(f)
	for p.peek() != ']' {
		name := p.name()
		p.attribute(n, name, p.resolved(p.value()))
	}
	p.expect("]")
	if p.takeAttributes() {
		p.attributes(n)
	}
	if n.DistanceName == "" {
		p.yieldDistance(n, "__"+f.Name+"_score")
	}
	p.query.Nearest = n
}

func (p *parser) yieldDistance(n *Node, name string) {
	p.Count(len(p.query.Distances) + len(p.definition.Fields)/8)
	switch {
	case n.DistanceName != "":
		p.Refuse("Distance field was specified twice for vector query: " + schema.Quoted(name))
	case p.definition.FieldNamed(name) != nil:
		p.Refuse("Property `" + schema.Quoted(name) + "` already exists in schema")
	case slices.ContainsFunc(p.query.Distances, func(other *Node) bool { return other.DistanceName == name }):
		p.Refuse("Property `" + schema.Quoted(name) + "` specified more than once")
	}
	n.DistanceName = name
	p.query.Distances = append(p.query.Distances, n)
}
