package vectorset

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/resp"
)

const (
	errVector   = "ERR invalid vector specification"
	errTooLarge = "ERR redoubt supports at most 32768 dimensions, " +
		"and 16777216 for their product with those before REDUCE"
)

// cutVector reads FP32 or VALUES, from at least one argument.
func cutVector(c datatype.Call, args [][]byte) (v []float32, rest [][]byte) {
	c.RefuseIf(len(args) < 2, errVector)
	if command.OptionIs(args[0], "FP32") {
		blob := args[1]
		c.RefuseIf(len(blob) == 0 || len(blob)%4 != 0, errVector)
		c.Allocate(len(blob))
		v = make([]float32, len(blob)/4)
		for i := range v {
			v[i] = floatAt(blob, i)
		}
		return v, args[2:]
	}
	c.RefuseIf(!command.OptionIs(args[0], "VALUES"), errVector)
	n := integerIn(c, args[1], 1, len(args)-2, errVector)
	c.Allocate(4 * n)
	v = make([]float32, n)
	for i := range v {
		v[i] = float32(c.Float(args[2+i], errVector))
	}
	return v, args[2+n:]
}

func integerIn(c datatype.Call, arg []byte, least, most int, errText string) int {
	n := c.Integer(arg, errText)
	c.RefuseIf(n < int64(least) || n > int64(most), errText)
	return int(n)
}

func parseEF(c datatype.Call, arg []byte) int {
	return integerIn(c, arg, 1, 1_000_000, "ERR invalid EF")
}

// refuseArity is for the numbers of arguments that the row allows. Redis has these names in capitals.
func refuseArity(c datatype.Call, isWrong bool) {
	if isWrong {
		c.Refuse(resp.WrongArity(strings.ToUpper(string(c.Args()[0]))))
	}
}

func (f format) refuseDimensions(c datatype.Call, got int) {
	c.Refuse(fmt.Sprintf("ERR Vector dimension mismatch - got %d but set has %d", got, f.dimensions))
}

func (f format) projectOrRefuse(c datatype.Call, v []float32) []float32 {
	if len(v) != f.inputDimensions {
		c.Refuse(fmt.Sprintf("ERR Input dimension mismatch for projection - got %d but projection expects %d",
			len(v), f.inputDimensions))
	}
	return f.project(c, v)
}

// addition has the arguments of VADD.
type addition struct {
	format
	m                   int
	vector              []float32
	element, attributes []byte
	hasAttributes       bool
	casAt               int // the position of the option CAS, or 0
}

func parseAddition(c datatype.Call) addition {
	a, rest := addition{m: defaultM}, c.Args()[2:]
	a.quantization = q8
	if command.OptionIs(rest[0], "REDUCE") {
		a.dimensions = integerIn(c, rest[1], 1, math.MaxInt, errVector)
		a.vector, rest = cutVector(c, rest[2:])
		a.inputDimensions = len(a.vector)
	} else {
		a.vector, rest = cutVector(c, rest)
		a.dimensions = len(a.vector)
	}
	refuseArity(c, len(rest) == 0)
	a.element = rest[0]
	for rest = rest[1:]; len(rest) > 0; rest = rest[1:] {
		switch option := rest[0]; {
		case command.OptionIs(option, "CAS"): // it only chooses Redis's thread
			a.casAt = len(c.Args()) - len(rest)
		case command.OptionIs(option, "NOQUANT"):
			a.quantization = noQuant
		case command.OptionIs(option, "Q8"):
			a.quantization = q8
		case command.OptionIs(option, "BIN"):
			a.quantization = signBits
		case len(rest) > 1 && command.OptionIs(option, "EF"):
			rest = rest[1:]
			parseEF(c, rest[0])
		case len(rest) > 1 && command.OptionIs(option, "M"):
			rest = rest[1:]
			a.m = integerIn(c, rest[0], minM, maxM, "ERR invalid M")
		case len(rest) > 1 && command.OptionIs(option, "SETATTR"):
			rest = rest[1:]
			a.attributes, a.hasAttributes = rest[0], true
		default:
			c.Refuse("ERR invalid option after element")
		}
	}
	return a
}

// check refuses an addition that does not suit a set.
func (a *addition) check(c datatype.Call, s set) {
	c.RefuseIf(a.quantization != s.quantization, "ERR asked quantization mismatch with existing vector set")
	c.RefuseIf(a.m != s.m, "ERR asked M value mismatch with existing vector set")
	isReduced := a.inputDimensions > 0
	if s.inputDimensions > 0 && (!isReduced || a.dimensions != s.dimensions) ||
		s.inputDimensions == 0 && len(a.vector) != s.dimensions {
		s.refuseDimensions(c, len(a.vector))
	}
	c.RefuseIf(isReduced && s.inputDimensions == 0, "ERR cannot add projection to existing set without projection")
}

func add(c datatype.Call) {
	a := parseAddition(c)
	e := c.Edit(c.Args()[1])
	s := open(e)
	if !e.Exists() {
		c.RefuseIf(!a.fits(), errTooLarge)
		s.format, s.m = a.format, a.m
	}
	a.check(c, s)
	if s.inputDimensions > 0 {
		a.vector = s.projectOrRefuse(c, a.vector)
	}
	id, isNew := editorOf(e, s).put(a.element, s.encode(a.vector))
	if a.hasAttributes && isNew { // here Redis keeps an empty text
		e.SetItem(nameOf(attributesItem, id), a.attributes)
	} else if a.hasAttributes {
		setAttributes(e, id, a.attributes)
	}
	if a.casAt > 0 && a.hasAttributes { // a Redis that follows would not save them, see omitted
		const argumentBytes = 24
		c.Allocate(len(c.Args()) * argumentBytes)
		c.Propagate(slices.Concat(c.Args()[1:a.casAt], c.Args()[a.casAt+1:]))
	}
	c.Bool(isNew)
}

func rem(c datatype.Call) {
	e, element := c.Edit(c.Args()[1]), c.Args()[2]
	s := open(e)
	id, found := s.find(element)
	if found {
		editorOf(e, s).remove(element, id)
	}
	c.Bool(found)
}

func setAttr(c datatype.Call) {
	e := c.Edit(c.Args()[1])
	id, found := set{Value: e}.find(c.Args()[2])
	if found {
		setAttributes(e, id, c.Args()[3])
	}
	c.Bool(found)
}

func read(c datatype.Call) set { return open(c.Read(c.Args()[1])) }

func getAttr(c datatype.Call) {
	s := read(c)
	id, _ := s.find(c.Args()[2]) // no element has the ID 0
	s.replyAttributes(c, id)
}

func (s set) replyAttributes(c datatype.Call, id uint64) {
	if text, found := s.attributes(id); found {
		c.Bulk(text)
	} else {
		c.Null()
	}
}

func card(c datatype.Call) { c.Int(int64(read(c).count(elementItem))) }

func dim(c datatype.Call) {
	s := read(c)
	c.RefuseIf(!s.Exists(), "ERR key does not exist")
	c.Int(int64(s.dimensions))
}

func isMember(c datatype.Call) {
	_, found := read(c).find(c.Args()[2])
	c.Bool(found)
}

func emb(c datatype.Call) {
	options := c.Args()[3:]
	for _, option := range options {
		c.RefuseIf(!command.OptionIs(option, "RAW"), "ERR invalid option")
	}
	s := read(c)
	id, found := s.find(c.Args()[2])
	if !found {
		c.Null()
		return
	}
	p, _ := s.point(id)
	var numbers []float32
	if len(options) == 0 {
		numbers = s.decode(p)
		c.Array(len(numbers))
	} else {
		numbers = []float32{p.length}
		if s.quantization == q8 {
			numbers = append(numbers, p.peak)
		}
		c.Array(2 + len(numbers))
		c.Simple(s.quantization.String())
		c.Bulk(p.code)
	}
	for _, x := range numbers {
		c.Double(float64(x))
	}
}

func info(c datatype.Call) {
	s := read(c)
	if !s.Exists() {
		c.NullArray()
		return
	}
	numbers := []struct {
		name string
		n    int
	}{
		{"hnsw-m", s.m}, {"vector-dim", s.dimensions}, {"projection-input-dim", s.inputDimensions},
		{"size", s.count(elementItem)}, {"max-level", 0}, {"attributes-count", s.count(attributesItem)},
		{"vset-uid", 0}, {"hnsw-max-node-uid", int(s.lastID)},
	}
	c.Map(1 + len(numbers))
	c.Simple("quant-type")
	c.Simple(s.quantization.String())
	for _, field := range numbers {
		c.Simple(field.name)
		c.Int(int64(field.n))
	}
}

func (s set) replyElements(c datatype.Call, from, to int) {
	for name := range s.Items(from, to) {
		c.Bulk(name[1:])
	}
}

func randMember(c datatype.Call) {
	const movedBytes, pickSteps = 48, 4
	args, count := c.Args(), -1
	refuseArity(c, len(args) > 3)
	if len(args) == 3 {
		count = integerIn(c, args[2], -math.MaxInt, math.MaxInt, "ERR COUNT value is not an integer")
	}
	if count == 0 {
		c.Array(0)
		return
	}
	s := read(c)
	from, to := s.span(elementItem)
	picks := min(count, to-from)
	if count < 0 && s.Exists() {
		picks = -count
	}
	picks = max(picks, 0)
	c.Count(min(picks, math.MaxInt32) * pickSteps)
	if len(args) == 3 {
		c.Array(picks)
	} else if picks == 0 {
		c.Null()
	}
	moved := map[int]int{} // how far a shuffle has moved the content of a position
	for range picks {
		position := from + int(c.Random()%uint64(to-from))
		picked := position + moved[position]
		if count > 0 {
			c.Allocate(movedBytes)
			moved[position] = from + moved[from] - position
			from++
		}
		s.replyElements(c, picked, picked+1)
	}
}

func isBound(arg []byte) bool {
	return len(arg) == 1 && beginsWithAny(arg, "-+") || len(arg) > 1 && beginsWithAny(arg, "[(")
}

// position returns that of a bound. With the bracket that it is given, it lies after the element.
func (s set) position(bound []byte, after byte) int {
	switch bound[0] {
	case '-':
		return s.Rank([]byte{elementItem})
	case '+':
		return s.Rank([]byte{elementItem + 1})
	case after:
		return s.Rank(append(s.elementName(bound[1:]), 0))
	}
	return s.Rank(s.elementName(bound[1:]))
}

func elementRange(c datatype.Call) {
	args, count := c.Args(), int64(-1)
	refuseArity(c, len(args) > 5)
	if len(args) == 5 {
		count = c.Integer(args[4], "ERR invalid COUNT value")
	}
	start, end := args[2], args[3]
	c.RefuseIf(!isBound(start), "ERR invalid start range format")
	c.RefuseIf(!isBound(end), "ERR invalid end range format")
	c.RefuseIf(start[0] == '+' || end[0] == '-', "ERR '-' can only be used as first argument, '+' only as second")
	s := read(c)
	from := s.position(start, '(')
	length := max(s.position(end, '[')-from, 0)
	if count >= 0 {
		length = min(length, int(count))
	}
	c.Array(length)
	s.replyElements(c, from, from+length)
}
