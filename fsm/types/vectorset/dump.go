package vectorset

import (
	"encoding/binary"
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/murmur"
	"redoubt/fsm/rdb"
)

// The RDB form has the dimensions, the number of elements, the quantization with M, and flags. The dimensions before
// REDUCE and its matrix may follow. Each element has its name, perhaps attributes, its code, and a list of numbers. The
// last of these has the length and the peak, and the others are its place in the graph.
//
// Without a graph the list has only its last number. Redis refuses such a short list.
const (
	rdbVersion = 0

	hasMatrix     = 1
	hasAttributes = 2
)

// appendMatrixRow appends the float32s of a row.
func (f format) appendMatrixRow(dst []byte, row int) []byte {
	weights := f.weights()
	for column := range f.inputDimensions {
		dst = appendFloat(dst, weights[sideOf(row, column)])
	}
	return dst
}

func (f format) saveHead(c datatype.Counter, w *rdb.ModuleWriter, size, m int) {
	w.Unsigned(uint64(f.dimensions))
	w.Unsigned(uint64(size))
	w.Unsigned(uint64(m)<<8 | uint64(f.quantization))
	if f.inputDimensions == 0 {
		w.Unsigned(hasAttributes)
		return
	}
	w.Unsigned(hasAttributes | hasMatrix)
	w.Unsigned(uint64(f.inputDimensions))
	w.Chunks(4*f.dimensions*f.inputDimensions, func(yield func([]byte) bool) {
		c.Allocate(4 * f.inputDimensions)
		memory := make([]byte, 0, 4*f.inputDimensions)
		for row := 0; row < f.dimensions && yield(f.appendMatrixRow(memory, row)); row++ {
		}
	})
}

func saveElement(w *rdb.ModuleWriter, element, attributes []byte, p point, links []uint64) {
	w.Text(element)
	w.Text(attributes)
	w.Text(p.code)
	w.Unsigned(uint64(len(links) + 1))
	for _, n := range links {
		w.Unsigned(n)
	}
	w.Unsigned(uint64(math.Float32bits(p.peak))<<32 | uint64(math.Float32bits(p.length)))
}

// elementsBytes returns a bound for the elements in the RDB form, without reading them. The items of an element are
// longer than its parts there.
func (s set) elementsBytes() int {
	// On average a node is in 4/3 layers, and has twice its new links in each. A number has at most 6 bytes.
	const linksBytes = 6 * (2 + (2+2*newLinks)*4/3 + 1)
	if !s.canLink() {
		return int(s.MemoryBytes())
	}
	return int(s.MemoryBytes()) + s.count(elementItem)*linksBytes
}

// attributesInOrder returns a function that must get all IDs, in their order. It reads ahead, because a lookup for each
// ID would read a cold page many times.
func (s set) attributesInOrder() func(id uint64) []byte {
	const readAhead = 64
	from, to := s.span(attributesItem)
	ahead := map[uint64][]byte{}
	return func(id uint64) []byte {
		if len(ahead) == 0 && from < to {
			for name, text := range s.Items(from, min(from+readAhead, to)) {
				ahead[idOf(name[1:])] = text
			}
			from += readAhead
		}
		text := ahead[id]
		delete(ahead, id)
		return text
	}
}

func save(v datatype.Value, w *rdb.ModuleWriter) {
	s := open(v)
	s.saveHead(s, w, s.count(elementItem), s.m)
	if w.OnlyCounts() {
		w.Chunks(s.elementsBytes(), nil)
		return
	}
	var g *graph
	if s.canLink() {
		g = newGraph(s, s.format, s.count(elementItem), func(yield func(point) bool) {
			for _, value := range s.Items(s.span(pointItem)) {
				if p, _ := s.pointIn(value); !yield(p) {
					return
				}
			}
		})
	}
	var numbers []uint64
	rank, attributesOf := 0, s.attributesInOrder()
	for name, value := range s.Items(s.span(pointItem)) {
		p, element := s.pointIn(value)
		if g != nil {
			numbers = g.appendLinks(numbers[:0], rank, s.m)
		}
		saveElement(w, element, attributesOf(idOf(name[1:])), p, numbers)
		rank++
	}
}

// saved reads the RDB form.
type saved struct {
	*rdb.ModuleReader
	format
	m           int
	size, flags uint64
}

func readHead(r *rdb.ModuleReader) saved {
	s := saved{ModuleReader: r}
	bounded := func() int {
		n := r.Unsigned()
		r.Require(n > 0 && n <= maxMatrixCells)
		return int(n)
	}
	r.Require(r.Version == rdbVersion)
	s.dimensions, s.size = bounded(), r.Unsigned()
	config := r.Unsigned()
	s.quantization, s.m, s.flags = quantization(config), int(config>>8), r.Unsigned()
	if s.m == 0 { // from before Redis had the option
		s.m = defaultM
	}
	if s.flags&hasMatrix != 0 {
		s.inputDimensions = bounded()
	}
	r.Require(s.size > 0 && s.fits() && s.m >= minM && s.m <= maxM && s.flags <= hasMatrix|hasAttributes)
	if s.flags&hasMatrix != 0 {
		s.checkMatrix()
	}
	return s
}

// checkMatrix accepts only the matrix that project has.
func (s saved) checkMatrix() {
	cell, weights := 0, s.weights()
	length := s.Chunks(func(chunk []byte) {
		for i := range len(chunk) / 4 {
			s.Require(floatAt(chunk, i) == weights[sideOf(cell/s.inputDimensions, cell%s.inputDimensions)])
			cell++
		}
	})
	s.Require(length == 4*s.dimensions*s.inputDimensions)
}

func (s saved) next() (element, attributes []byte, p point, isLinked bool) {
	element = s.Text()
	if s.flags&hasAttributes != 0 {
		attributes = s.Text()
	}
	p.code = s.Text()
	numbers, last := s.Unsigned(), uint64(0)
	s.Require(len(p.code) == s.codeBytes() && numbers > 0)
	for range numbers {
		last = s.Unsigned()
	}
	p.length = math.Float32frombits(uint32(last))
	if s.quantization == q8 { // otherwise Redis writes whatever its memory had
		p.peak = math.Float32frombits(uint32(last >> 32))
	}
	return element, attributes, p, numbers > 1
}

func load(r *rdb.ModuleReader, e datatype.Edit) {
	s := readHead(r)
	target := editorOf(e, set{Value: e, format: s.format, m: s.m})
	for range s.size {
		element, attributes, p, _ := s.next()
		id, isNew := target.put(element, p)
		r.Require(isNew)
		if len(attributes) > 0 {
			setAttributes(e, id, attributes)
		}
	}
	for target.index.IsDraining() {
		target.drainOnce()
	}
}

// content leaves out the graph. It adds hashes up, because the order in Redis depends on the history of the value.
func content(r *rdb.ModuleReader, _ func([]byte)) (header []byte) {
	s, sum := readHead(r), uint64(0)
	for range s.size {
		element, attributes, p, _ := s.next()
		hash := uint64(0)
		for _, part := range [][]byte{element, attributes, p.bytesWith(nil)} {
			hash = murmur.Sum64(part, hash)
		}
		sum += hash
	}
	return binary.LittleEndian.AppendUint64(set{format: s.format, m: s.m}.head(), sum)
}

func rebuild(r *rdb.ModuleReader, add func(name string, args ...string)) {
	s := readHead(r)
	head := string(set{format: s.format, m: s.m}.head())
	for range s.size {
		element, attributes, p, _ := s.next()
		add("VSET.LOAD", head, string(element), string(attributes), string(p.bytesWith(nil)))
	}
}

// loadElement executes a command of rebuild. VADD cannot do that, because it would round each vector once more.
func loadElement(c datatype.Call) {
	const errData = "ERR invalid data for this vector set"
	args := c.Args()
	head, element, attributes, stored := args[2], args[3], args[4], args[5]
	e := c.Edit(args[1])
	c.RefuseIf(len(head) != headBytes, errData)
	s, old := withHead(e, head), open(e)
	c.RefuseIf(!s.fits() || s.m < minM || s.m > maxM || len(stored) != pointHeadBytes+s.codeBytes(), errData)
	p, _ := s.pointIn(stored)
	c.RefuseIf(e.Exists() && (s.format != old.format || s.m != old.m) || s.quantization != q8 && p.peak != 0, errData)
	s.lastID = old.lastID
	id, isNew := editorOf(e, s).put(element, p)
	setAttributes(e, id, attributes)
	c.Bool(isNew)
}

func suitsRedis(r *rdb.ModuleReader) (isLinked bool) {
	s := readHead(r)
	for range s.size {
		_, _, _, isLinked = s.next()
	}
	return isLinked
}

// omitted looks for attributes. Redis 8.6 does not count those of VADD with CAS, and saves none while its count is 0.
func omitted(r *rdb.ModuleReader, ask func(name string, args ...string)) (remedy string) {
	s := readHead(r)
	for range s.size {
		if element, _, _, _ := s.next(); s.flags&hasAttributes == 0 {
			ask("VGETATTR", string(element))
		}
	}
	return "Redis leaves its attributes out of each copy: add one element with SETATTR and without CAS, and copy again"
}

// addGraph is for the first copy of a follow. VADD cannot replace it, because it would round each vector once more.
func addGraph(c datatype.Counter, r *rdb.ModuleReader, w *rdb.ModuleWriter) {
	s := readHead(r)
	var elements, attributes [][]byte
	var points []point
	for range s.size {
		element, text, p, _ := s.next()
		p.code = slices.Clone(p.code)
		elements, attributes = append(elements, slices.Clone(element)), append(attributes, slices.Clone(text))
		points = append(points, p)
	}
	g := newGraph(c, s.format, len(points), slices.Values(points))
	s.saveHead(c, w, len(points), s.m)
	for rank, p := range points {
		saveElement(w, elements[rank], attributes[rank], p, g.appendLinks(nil, rank, s.m))
	}
}
