package document

import (
	"bytes"
	"iter"
	"math"
	"strconv"

	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
	"redoubt/internal/bigbytes"
)

// Kind is the kind of a key with a document.
const Kind keyspace.Kind = 13

// Counter counts the work and the memory of a command.
type Counter = datatype.Counter

// Type is the type of a JSON value.
type Type uint8

const (
	Null Type = iota
	Boolean
	Integer // it was written without a fraction and an exponent, and fits into an int64 or a uint64
	Number  // any other number
	String
	Array
	Object
)

// String returns what JSON.TYPE replies.
func (t Type) String() string {
	return [...]string{"null", "boolean", "integer", "number", "string", "array", "object"}[t]
}

// Node is a JSON value with its place in a document. A node of a stored document, and all slices that it returns, are
// read-only and valid until the document changes.
type Node struct {
	counter Counter
	stored  datatype.Value // only if the document has pieces

	id    pieceID
	piece []byte
	// These are offsets in piece: of the name, of the value, and after the value. Without a name, start equals from.
	start, from, to int
	depth           int // the number of containers around the node
}

// Root returns the root of a stored document, which must exist.
func Root(c Counter, v datatype.Value) Node {
	if v.Len() > 0 {
		return Compact(c, v.Bytes(0, v.Len()))
	}
	text, _ := v.Item(rootID.itemName())
	return Node{counter: c, stored: v, piece: text, to: len(text)}
}

// Compact returns the value of text that is normalised already. It neither checks nor copies the text.
func Compact(c Counter, text []byte) Node { return Node{counter: c, piece: text, to: len(text)} }

// value returns the text of the node, or its reference.
func (n Node) value() []byte { return n.piece[n.from:n.to:n.to] }

// label returns "name": for a member, and nothing for another node.
func (n Node) label() []byte { return n.piece[n.start:n.from] }

// Type returns the type of the value.
func (n Node) Type() Type {
	switch n.piece[n.from] {
	case 'n':
		return Null
	case 't', 'f':
		return Boolean
	case '"':
		return String
	case '[':
		return Array
	case '{':
		return Object
	}
	if hasIntegerForm(n.value()) {
		return Integer
	}
	return Number
}

func (n *Node) isArray() bool  { return n.piece[n.from] == '[' }
func (n *Node) isObject() bool { return n.piece[n.from] == '{' }

// IsContainer reports whether the value is an array or an object.
func (n Node) IsContainer() bool { return n.isArray() || n.isObject() }

// IsNumeric reports whether the value is an Integer or a Number.
func (n Node) IsNumeric() bool { return n.Type() == Integer || n.Type() == Number }

// Bool returns the value of a Boolean.
func (n Node) Bool() bool { return n.piece[n.from] == 't' }

// Int returns the value of an Integer that fits into an int64. For any other node, ok is false.
func (n Node) Int() (i int64, ok bool) {
	if n.Type() != Integer {
		return 0, false
	}
	i, err := strconv.ParseInt(string(n.value()), 10, 64)
	return i, err == nil
}

// Float returns the value of an Integer or a Number.
func (n Node) Float() float64 { return parseFloat(n.counter, n.value()) }

// Text returns the content of a String. It makes no copy if that has no escapes.
func (n Node) Text() []byte { return unquote(n.counter, n.value()) }

// Name returns the name of a member of an object, as Text would.
func (n Node) Name() []byte { return unquote(n.counter, n.piece[n.start:n.from-1]) }

// IsEmpty reports whether the value is a container without children.
func (n Node) IsEmpty() bool {
	if n.isOpened() {
		return n.Len() == 0
	}
	return n.IsContainer() && len(n.value()) == len("[]")
}

// Len returns the number of children. It reads the whole text of a container that is not opened.
func (n Node) Len() (length int) {
	if n.isOpened() {
		from, to := ranksOf(n.stored, n.number())
		return to - from
	}
	for c := n.cursor(0, math.MaxInt); c.next(); {
		length++
	}
	return length
}

// Children returns the elements of an array or the members of an object, in their order. Other values have none.
func (n Node) Children() iter.Seq[Node] { return n.Range(0, math.MaxInt) }

// Range returns the children with the indexes from ≤ i < to, as far as they exist. from must not be negative.
func (n Node) Range(from, to int) iter.Seq[Node] {
	return func(yield func(Node) bool) {
		for c := n.cursor(from, to); c.next(); {
			if !yield(c.child) {
				return
			}
		}
	}
}

// Child returns the child with an index that is not negative.
func (n Node) Child(index int) (child Node, found bool) {
	c := n.cursor(index, index+1)
	found = c.next()
	return c.child, found
}

// member returns the member of an object that has a label.
func (n Node) member(label []byte) (child Node, found bool) {
	found = n.enter(label)
	return n, found
}

// enter is member, but moves n there. Indexes read each written document with it, so it copies no Node. If
// the member is missing, n is of no use afterwards.
func (n *Node) enter(label []byte) (found bool) {
	const membersPerStep = 4
	if !n.isObject() {
		return false
	}
	if n.isOpened() {
		*n, found = n.openedMember(label)
		return found
	}
	text, begin := n.piece[:n.to], n.from
	at, passed := begin+len("{"), 0
	for ; at < len(text)-1 && !found; passed++ {
		from := endOfString(text, at) + len(":")
		to := endOfValue(text, from)
		found = bytes.Equal(text[at:from], label)
		n.start, n.from, n.to = at, from, to
		at = to + len(",")
	}
	n.depth++
	n.counter.Count(1 + passed/membersPerStep + (at-begin)/scannedBytes)
	return found
}

// memberFinder returns a function like member, for one call with each member of another object.
func (n Node) memberFinder(other Node) func(label []byte) (Node, bool) {
	const fewMembers, entrySteps, entryBytes = 8, 2, 256
	if _, hasMany := other.Child(fewMembers); n.isOpened() || !hasMany {
		return n.member
	}
	members := map[string]Node{}
	for child := range n.Children() {
		n.counter.Count(entrySteps)
		n.counter.Allocate(entryBytes + len(child.label()))
		members[string(child.label())] = child
	}
	return func(label []byte) (Node, bool) {
		child, found := members[string(label)]
		return child, found
	}
}

// inner returns a child that lies in the same piece.
func (n Node) inner(start, from, to int) Node {
	n.start, n.from, n.to = start, from, to
	n.depth++
	return n
}

// cursor walks over children. Unlike a function that takes the body of a loop, it makes nothing escape to the heap.
type cursor struct {
	parent, child Node
	// In text, at is the offset of the next child, and left is the number of children that are still wanted. In an
	// opened container they are the rank and the number of the pieces after batch.
	at, left int
	batch    []piece
}

// cursor returns a cursor before the children with the indexes from ≤ i < to.
func (n Node) cursor(from, to int) cursor {
	switch {
	case !n.IsContainer() || from >= to:
		return cursor{}
	case n.isOpened():
		first, end := ranksOf(n.stored, n.number())
		return cursor{parent: n, at: first + from, left: min(to, end-first) - from}
	}
	c := cursor{parent: n, at: n.from + 1, left: to}
	for from > 0 && c.next() {
		from--
	}
	return c
}

// next moves to the next child, and reports whether there is one.
func (c *cursor) next() bool {
	n := &c.parent
	switch {
	case c.left <= 0 && len(c.batch) == 0:
		return false
	case n.isOpened():
		c.nextPiece()
		return true
	case c.at >= n.to-1:
		return false
	}
	from := c.at
	if n.isObject() {
		from = endOfString(n.piece, from) + len(":")
	}
	to := endOfValue(n.piece, from)
	n.counter.Count(1 + (to-c.at)/scannedBytes)
	c.child = n.inner(c.at, from, to)
	c.at = to + len(",")
	c.left--
	return true
}

func (c *cursor) nextPiece() {
	const batchPieces = 32
	if len(c.batch) == 0 {
		c.batch = readPieces(c.parent.stored, c.at, c.at+min(c.left, batchPieces))
		c.at += len(c.batch)
		c.left -= len(c.batch)
	}
	c.child = c.parent.childIn(c.batch[0])
	c.batch = c.batch[1:]
}

// Chunks returns the compact text in parts, without a copy of the whole.
func (n Node) Chunks() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) { n.chunks(yield) }
}

func (n Node) chunks(yield func([]byte) bool) bool {
	if !n.isOpened() {
		return yield(n.value())
	}
	signs := []byte("[,]")
	if n.isObject() {
		signs = []byte("{,}")
	}
	opening, comma, closing := signs[:1], signs[1:2], signs[2:]
	if !yield(opening) {
		return false
	}
	var separator []byte
	for c := n.cursor(0, math.MaxInt); c.next(); separator = comma {
		if !yield(separator) || !yield(c.child.label()) || !c.child.chunks(yield) {
			return false
		}
	}
	return yield(closing)
}

// Size returns the length of the compact text in bytes.
func (n Node) Size() (bytes int) {
	for chunk := range n.Chunks() {
		bytes += len(chunk)
	}
	return bytes
}

// AppendJSON appends the compact text. It counts the memory of that text, whatever capacity dst has.
func (n Node) AppendJSON(dst []byte) []byte {
	size := n.Size()
	n.counter.Allocate(size)
	dst = bigbytes.Grow(dst, size)
	for chunk := range n.Chunks() {
		dst = bigbytes.Append(dst, chunk)
	}
	return dst
}

// JSON returns the compact text. It makes no copy if that is stored in one piece.
func (n Node) JSON() []byte {
	if n.isOpened() {
		return n.AppendJSON(nil)
	}
	return n.value()
}

// Equal reports whether two values are the same, apart from the order of members. An Integer never equals a Number.
func (n Node) Equal(other Node) bool {
	n.counter.Count(1 + min(len(n.value()), len(other.value()))/copiedBytes)
	switch {
	case n.Type() != other.Type():
		return false
	case !n.IsContainer():
		return bytes.Equal(n.value(), other.value())
	case n.Len() != other.Len():
		return false
	case n.isArray():
		for a, b := n.cursor(0, math.MaxInt), other.cursor(0, math.MaxInt); a.next() && b.next(); {
			if !a.child.Equal(b.child) {
				return false
			}
		}
		return true
	}
	find := other.memberFinder(n)
	for child := range n.Children() {
		if twin, found := find(child.label()); !found || !child.Equal(twin) {
			return false
		}
	}
	return true
}
