//lint:file-ignore ST1005 the texts of Redis

package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
	"redoubt/fsm/geo"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/shape"
	"redoubt/fsm/search/text"
	"redoubt/internal/wire"
)

// Row has the indexed values of a document. It is a list of parts, each with its length: the key, the traits, and a
// column for each field. A row from before an FT.ALTER lacks the last columns. nil is no row.
//
// The traits are the language, and the score if the index has a SCORE_FIELD. A column is a list of parts too:
//
//	TEXT, TAG     each value as the document has it
//	GEOSHAPE      the same; that text is also its term
//	NUMERIC, GEO  each value as a term, see numberTerm
//	VECTOR        a hash of each vector
type Row []byte

func parts(list []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for in := (wire.Decoder{Rest: list}); len(in.Rest) > 0 && yield(in.Sized()); {
		}
	}
}

// part returns nil if the row has no such part.
func (r Row) part(number int) []byte {
	in := wire.Decoder{Rest: r}
	for range number {
		in.Sized()
	}
	return in.Sized()
}

// Key returns the key of the document.
func (r Row) Key() []byte { return r.part(0) }

func (r Row) language() text.Language { return text.Language(r.part(1)[0]) }

const firstColumn = 2

func (x *Index) column(r Row, f *schema.Field) []byte {
	x.Count(1 + f.Number/16)
	return r.part(firstColumn + f.Number)
}

// columns returns none for a nil row.
func (r Row) columns() [][]byte {
	all := slices.AppendSeq(make([][]byte, 0, 16), parts(r))
	return all[min(firstColumn, len(all)):]
}

// documentScore returns the score that a document has of itself.
func (x *Index) documentScore(r Row) float64 {
	if score := r.part(1)[1:]; len(score) > 0 {
		return math.Float64frombits(binary.BigEndian.Uint64(score))
	}
	return x.Score
}

// SortValue returns the first value of a field, in the form in which SORTBY compares it. It refers to the row.
func (x *Index) SortValue(r Row, f *schema.Field) expr.Value {
	for value := range parts(x.column(r, f)) {
		switch {
		case f.Type == schema.Numeric || f.Type == schema.Geo:
			return expr.NumberOf(numberOf(value))
		case f.SortsInLowerCase():
			x.Allocate(len(value))
			value = text.AppendLower(nil, value)
		}
		return expr.StringOf(value)
	}
	return expr.Value{}
}

// numberTerm returns bytes that sort like the numbers. It omits zeros at the end, which most integers have.
func numberTerm(f float64) []byte {
	if f == 0 {
		f = 0 // without a sign
	}
	return bytes.TrimRight(keyspace.AppendScore(make([]byte, 0, 8), f), "\x00")
}

func numberOf(term []byte) float64 {
	var whole [8]byte
	copy(whole[:], term)
	f, _ := keyspace.ScoreOf(&keyspace.Record{Key: whole[:]})
	return f
}

// version is what an index should have of a document.
type version struct {
	row     Row              // nil: the index does not cover the key
	vectors map[int][][]byte // by the number of their field
	err     error            // the document is left out because of a wrong value
}

// versionOf takes nil for a key without a document.
func (x *Index) versionOf(d *Document) (v version) {
	if d == nil || !x.passesFilter(d) {
		return version{}
	}
	row := x.appendPart(make([]byte, 0, 256), d.Key)
	row = x.appendPart(row, x.traits(d))
	column := make([]byte, 0, 64)
	for _, f := range x.Fields {
		x.Count(2)
		column = column[:0]
		err := x.eachValue(d, f, func(value []byte) {
			if f.Type == schema.Embedding {
				value = v.addVector(x, f, value)
			}
			x.Count(1 + len(value)/128)
			column = x.appendPart(column, value)
		})
		if err != nil {
			return version{err: fieldError{err, f}}
		}
		row = x.appendPart(row, column)
	}
	v.row = row
	return v
}

func (x *Index) appendPart(list, part []byte) []byte {
	return wire.AppendSized(datatype.Grow(x, list, binary.MaxVarintLen32+len(part), 1), part)
}

const vectorHashBytes = 8

// addVector returns the hash of the vector.
func (v *version) addVector(x *Index, f *schema.Field, blob []byte) []byte {
	if v.vectors == nil {
		v.vectors = map[int][][]byte{}
	}
	v.vectors[f.Number] = append(v.vectors[f.Number], blob)
	x.Count(len(blob) / 128)
	return binary.BigEndian.AppendUint64(nil, x.Space.Hash(blob))
}

func (x *Index) traits(d *Document) []byte {
	language, ok := text.LanguageNamed(d.Value(x.LanguageField).Text)
	if !ok || language == text.Chinese && x.WordRule == text.ASCIIRule { // nodes of 0.4.0 do not know its number
		language = x.Language
	}
	traits := []byte{byte(language)}
	if v := d.Value(x.ScoreField); v.Kind == expr.Number || v.Kind == expr.String {
		if score, ok := schema.ParseNumber(x, v.Bytes()); ok && !math.IsInf(score, 0) {
			traits = binary.BigEndian.AppendUint64(traits, math.Float64bits(score))
		}
	}
	return traits
}

// eachValue passes the values of a field to visit: texts, the terms of numbers and places, or vectors as blobs.
func (x *Index) eachValue(d *Document, f *schema.Field, visit func(value []byte)) error {
	if !d.isJSON {
		value, found := d.Field(f.Identifier)
		if !found {
			return nil
		}
		return x.visitText(f, value, visit)
	}
	for n := range f.Path.Select(d.root) {
		if err := x.visitJSON(f, n, visit); err != nil {
			return err
		}
	}
	return nil
}

func (x *Index) visitText(f *schema.Field, value []byte, visit func(value []byte)) error {
	switch f.Type {
	case schema.Text, schema.Tag:
	case schema.Numeric:
		number, ok := schema.ParseNumber(x, value)
		if !ok {
			return fmt.Errorf("Invalid numeric value: '%s'", schema.Quoted(value))
		}
		value = numberTerm(number)
	case schema.Geo:
		point, ok := x.parsePoint(value)
		if !ok {
			return errors.New("Invalid geo string")
		}
		value = numberTerm(point.Score())
	case schema.Shape:
		if _, err := shape.ParseValid(x, value, f.IsFlat); err != nil {
			return fmt.Errorf("Error indexing geoshape: %w", err)
		}
	case schema.Embedding:
		if want := f.Vector.BlobBytes(); len(value) != want {
			return fmt.Errorf("Could not add vector with blob size %d (expected size %d)", len(value), want)
		}
	}
	visit(value)
	return nil
}

// parsePoint reads a longitude and a latitude, with a comma or a space between them.
func (x *Index) parsePoint(value []byte) (p geo.Point, ok bool) {
	at := bytes.IndexAny(value, ", ")
	if at < 0 {
		return p, false
	}
	lon, isLon := schema.ParseNumber(x, value[:at])
	lat, isLat := schema.ParseNumber(x, value[at+1:])
	p = geo.Point{Lon: lon, Lat: lat}
	return p, isLon && isLat && p.OnMap()
}

func (x *Index) visitJSON(f *schema.Field, n document.Node, visit func(value []byte)) error {
	if n.Type() != document.Array {
		return x.visitScalar(f, n, visit)
	}
	if f.Type == schema.Embedding {
		return x.visitVector(f, n, visit)
	}
	for element := range n.Children() {
		if err := x.visitScalar(f, element, visit); err != nil {
			return err
		}
	}
	return nil
}

func (x *Index) visitScalar(f *schema.Field, n document.Node, visit func(value []byte)) error {
	switch t := n.Type(); {
	case t == document.Null:
	case t == document.String && f.Type != schema.Numeric && f.Type != schema.Embedding:
		return x.visitText(f, n.Text(), visit)
	case n.IsNumeric() && f.Type == schema.Numeric:
		visit(numberTerm(n.Float()))
	case (n.IsNumeric() || t == document.Boolean) && f.Type == schema.Tag:
		visit(n.JSON())
	default:
		return fmt.Errorf("Invalid JSON type for the %s field `%s`", f.Type, schema.Quoted(f.Name))
	}
	return nil
}

func (x *Index) visitVector(f *schema.Field, array document.Node, visit func(value []byte)) error {
	v := &f.Vector
	if length := array.Len(); length != v.Dimensions {
		return fmt.Errorf("Invalid vector length. Expected %d, got %d", v.Dimensions, length)
	}
	x.Count(v.Dimensions)
	x.Allocate(v.BlobBytes())
	blob := make([]byte, 0, v.BlobBytes())
	for element := range array.Children() {
		if !element.IsNumeric() {
			return fmt.Errorf("Invalid vector element in the field `%s`", schema.Quoted(f.Name))
		}
		blob = v.AppendElement(blob, element.Float())
	}
	visit(blob)
	return nil
}

// valueGap is the distance between the words of two values, so that no phrase reaches from one to the other.
const valueGap = 100

// terms returns the terms of a column in their order, each with its position. A term is valid until the next one.
func (x *Index) terms(f *schema.Field, column []byte) iter.Seq2[int, []byte] {
	return func(yield func(position int, term []byte) bool) {
		if f.Has(schema.NoIndex) || f.Type == schema.Embedding {
			return
		}
		const bytesPerStep = 8
		x.Count(len(column) / bytesPerStep)
		position := 0
		for value := range parts(column) {
			x.borrow(len(value)) // for its lower case
			for term := range x.termsOfValue(f, value) {
				position++
				if (len(term) > 0 || f.Has(schema.IndexEmpty)) && !yield(position, term) {
					return
				}
			}
			position += valueGap
		}
	}
}

func (x *Index) termsOfValue(f *schema.Field, value []byte) iter.Seq[[]byte] {
	return func(yield func(term []byte) bool) {
		switch {
		case f.Type == schema.Tag:
			x.eachTag(f, value, yield)
		case f.Type == schema.Text && len(value) > 0:
			for word := range x.WordRule.Words(value) {
				if !x.IsStopWord(word) && !yield(word) {
					return
				}
			}
		default:
			yield(value)
		}
	}
}

func (x *Index) eachTag(f *schema.Field, value []byte, yield func(tag []byte) bool) {
	if !f.Has(schema.CaseSensitive) {
		value = text.AppendLower(nil, value)
	}
	if f.Separator == "" {
		yield(value)
		return
	}
	for tag := range bytes.SplitSeq(value, []byte(f.Separator)) {
		if !yield(bytes.Trim(tag, " \t\n\v\f\r")) {
			return
		}
	}
}

// length returns the number of words of a document.
func (x *Index) length(r Row) (words int) {
	for i, column := range r.columns() {
		if f := x.Fields[i]; f.Type == schema.Text {
			for range x.terms(f, column) {
				words++
			}
		}
	}
	return words
}

// counted is a term with the count of its posting. For a word that is how often the field has it. For a number it is
// firstValue or laterValue, because SORTBY uses only the first one.
type counted struct {
	term  []byte
	count int
}

const firstValue, laterValue = 1, 2

func compareTerms(a, b counted) int { return bytes.Compare(a.term, b.term) }

// distinctTerms returns the terms of a column, sorted.
func (x *Index) distinctTerms(f *schema.Field, column []byte) (list []counted) {
	const countedBytes = 32
	x.Allocate(2 * len(column))
	termBytes := make([]byte, 0, len(column))
	for position, term := range x.terms(f, column) {
		if len(list) == cap(list) { // a long text has many repeats
			list = x.compact(f, list)
			x.Allocate(countedBytes * (2*len(list) + 4))
			list = append(make([]counted, 0, 2*len(list)+4), list...)
		}
		if len(term) > cap(termBytes)-len(termBytes) { // pairs have each character twice
			x.Allocate(max(len(term), len(column)))
			termBytes = make([]byte, 0, max(len(term), len(column)))
		}
		termBytes = append(termBytes, term...)
		c := counted{termBytes[len(termBytes)-len(term):], 1}
		if f.Type == schema.Numeric && position > 1 {
			c.count = laterValue
		}
		list = append(list, c)
	}
	return x.compact(f, list)
}

func (x *Index) compact(f *schema.Field, list []counted) (distinct []counted) {
	x.countSort(len(list))
	slices.SortFunc(list, compareTerms)
	distinct = list[:0]
	for _, c := range list {
		switch last := len(distinct) - 1; {
		case last < 0 || !bytes.Equal(distinct[last].term, c.term):
			distinct = append(distinct, c)
		case f.Type == schema.Text:
			distinct[last].count += c.count
		default:
			distinct[last].count = min(distinct[last].count, c.count)
		}
	}
	return distinct
}
