package document

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"slices"

	"encoding/json/jsontext"

	"redoubt/fsm/datatype"
)

// MaxDepth is the number of containers that may lie inside each other.
const MaxDepth = 128

// Parse checks JSON text, and returns its value in new memory. The text of an error is a reply.
func Parse(c Counter, input []byte) (Node, error) {
	const setupSteps = 5
	c.Count(setupSteps + len(input)/scannedBytes)
	c.Allocate(len(input))
	p := parser{counter: c, input: input, out: make([]byte, 0, len(input))}
	p.in = jsontext.NewDecoder(bytes.NewBuffer(input), jsontext.AllowDuplicateNames(true))
	if err := p.value(0); err != nil {
		return Node{}, err
	}
	if end := p.skip(whiteSpace); end < len(input) {
		return Node{}, p.errorAt(end, "trailing characters")
	}
	return Compact(c, p.out), nil
}

const whiteSpace = " \t\r\n"

type parser struct {
	counter Counter
	input   []byte
	in      *jsontext.Decoder
	out     []byte
	members []member // of all objects that have not ended yet
}

// member has offsets in parser.out.
type member struct {
	start, from, to int // of the name, of the value, and after the value
	order           int // the start of the first member with this name
}

const memberBytes = 32

// skip returns the offset of the first byte after the last good token that is not in a set.
func (p *parser) skip(set string) int {
	return len(p.input) - len(bytes.TrimLeft(p.input[p.in.InputOffset():], set))
}

func (p *parser) errorAt(offset int, what string) error {
	before := p.input[:offset]
	line, column := 1+bytes.Count(before, []byte("\n")), offset-bytes.LastIndexByte(before, '\n')
	return fmt.Errorf("%s at line %d column %d", what, line, column)
}

// syntaxError replaces an error of the library, because its texts and offsets may change with its version.
func (p *parser) syntaxError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return p.errorAt(len(p.input), "EOF while parsing a value")
	}
	return p.errorAt(p.skip(whiteSpace+",:"), "expected value")
}

func (p *parser) value(depth int) error {
	p.counter.Count(1)
	kind := p.in.PeekKind()
	if kind != '[' && kind != '{' {
		return p.scalar()
	}
	if depth == MaxDepth {
		return p.errorAt(p.skip(whiteSpace+",:"), "recursion limit exceeded")
	}
	if err := p.bracket(); err != nil {
		return err
	}
	firstMember := len(p.members)
	for i := 0; p.in.PeekKind() != ']' && p.in.PeekKind() != '}'; i++ {
		if i > 0 {
			p.out = Append(p.counter, p.out, ",")
		}
		read := p.value
		if kind == '{' {
			read = p.member
		}
		if err := read(depth + 1); err != nil {
			return err
		}
	}
	p.removeRepeated(p.members[firstMember:])
	p.members = p.members[:firstMember]
	return p.bracket()
}

func (p *parser) bracket() error {
	token, err := p.in.ReadToken()
	if err != nil {
		return p.syntaxError(err)
	}
	p.out = append(datatype.Grow(p.counter, p.out, 1, 1), byte(token.Kind()))
	return nil
}

func (p *parser) member(depth int) error {
	// For an error, the library copies the names around it several times.
	const shortNameBytes, nameCopies = 1 << 10, 16
	p.counter.Count(1)
	if kind := p.in.PeekKind(); kind == '[' || kind == '{' {
		return p.errorAt(p.skip(whiteSpace+","), "key must be a string")
	}
	m, before := member{start: len(p.out), order: len(p.out)}, p.in.InputOffset()
	if err := p.scalar(); err != nil {
		return err
	}
	p.out = Append(p.counter, p.out, ":")
	m.from = len(p.out)
	if nameBytes := int(p.in.InputOffset() - before); nameBytes > shortNameBytes {
		p.counter.Allocate(nameCopies * nameBytes)
	}
	if err := p.value(depth); err != nil {
		return err
	}
	m.to = len(p.out)
	p.members = append(datatype.Grow(p.counter, p.members, 1, memberBytes), m)
	return nil
}

func (p *parser) scalar() error {
	text, err := p.in.ReadValue()
	if err != nil {
		return p.syntaxError(err)
	}
	switch kind := text.Kind(); {
	case kind == '"' && bytes.IndexByte(text, '\\') >= 0:
		p.out = AppendString(p.counter, p.out, unquote(p.counter, text))
	case kind == '0' && !isInteger(text):
		return p.float(text)
	default:
		p.out = Append(p.counter, p.out, []byte(text))
	}
	return nil
}

func (p *parser) float(number []byte) error {
	const printSteps = 2
	f := parseFloat(p.counter, number)
	if math.IsInf(f, 0) {
		return p.errorAt(int(p.in.InputOffset())-1, "number out of range")
	}
	p.counter.Count(printSteps)
	var memory [maxNumberBytes]byte
	p.out = Append(p.counter, p.out, AppendFloat(memory[:0], f))
	return nil
}

// removeRepeated leaves one member for each name in the object at the end of the output. That member has the position
// of the first one, and the value of the last one.
func (p *parser) removeRepeated(members []member) {
	if len(members) < 2 {
		return
	}
	start, nameBytes := members[0].start, 0
	for _, m := range members {
		nameBytes += m.from - m.start
	}
	p.counter.Count(sortSteps(len(members) + nameBytes/scannedBytes))
	nameOf := func(m member) []byte { return p.out[m.start:m.from] }
	slices.SortFunc(members, func(a, b member) int {
		return cmp.Or(bytes.Compare(nameOf(a), nameOf(b)), a.start-b.start)
	})
	kept := members[:1]
	for _, m := range members[1:] {
		if last := &kept[len(kept)-1]; bytes.Equal(nameOf(*last), nameOf(m)) {
			last.start, last.from, last.to = m.start, m.from, m.to
		} else {
			kept = append(kept, m)
		}
	}
	if len(kept) == len(members) {
		return
	}
	slices.SortFunc(kept, func(a, b member) int { return a.order - b.order })
	p.counter.Allocate(len(p.out) - start)
	text := make([]byte, 0, len(p.out)-start)
	for _, m := range kept {
		text = append(text, p.out[m.start:m.to]...)
		text = append(text, ',')
	}
	p.out = append(p.out[:start], text[:len(text)-1]...)
}

// sortSteps is the work to sort n short things. It does not depend on how Go sorts.
func sortSteps(n int) int {
	const comparisonsPerStep = 4
	return n * bits.Len(uint(n)) / comparisonsPerStep
}
