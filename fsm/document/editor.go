package document

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/internal/bigbytes"
)

// ErrTooDeep means that a change would put more than MaxDepth containers inside each other. Its text is a reply.
var ErrTooDeep = errors.New("ERR recursion limit exceeded")

// Editor changes a stored document in two phases. First it records changes of the nodes below Root. These nodes stay as
// they are, so the command can still refuse, or reply them. Then Apply makes all changes.
//
// A change inside a node that is replaced or removed has no effect. Of two changes of the same place, the first counts.
// New values must come from Parse or Compact.
type Editor struct {
	edit    datatype.Edit
	root    Node
	changes []change
	err     error

	moved                      []byte // memory for moveElement
	openingSteps, openingBytes int    // estimates for the containers that Apply opens
}

// change replaces the bytes from ≤ i < to of a piece.
type change struct {
	id       pieceID
	from, to int    // equal for an insertion
	text     []byte // nil for a removal; for an insertion it is a container with the new children

	index        int    // of an insertion into an opened container
	lastPosition uint64 // of a removal of whole pieces
}

const changeBytes = 72

func (c *change) isInsertion() bool { return c.from == c.to }

// NewEditor returns an editor for a document, which must exist.
func NewEditor(e datatype.Edit) *Editor { return &Editor{edit: e, root: Root(e, e)} }

// Root returns the root of the document. It is valid until Apply.
func (e *Editor) Root() Node { return e.root }

// Err returns ErrTooDeep if a recorded change is not possible. Then the caller must not call Apply.
func (e *Editor) Err() error { return e.err }

func (e *Editor) record(c change) {
	e.edit.Count(1)
	e.changes = append(datatype.Grow(e.edit, e.changes, 1, changeBytes), c)
}

// checkDepth checks that a value can take the place of a node.
func (e *Editor) checkDepth(n, value Node) {
	if !value.IsContainer() {
		return
	}
	e.edit.Count(len(value.value()) / scannedBytes)
	if _, height := scanContainer(value.piece, value.from); n.depth+height > MaxDepth {
		e.err = ErrTooDeep
	}
}

// Replace gives a node another value.
func (e *Editor) Replace(n, value Node) {
	e.checkDepth(n, value)
	e.record(change{id: n.id, from: n.from, to: n.to, text: value.value()})
}

// Remove removes a node from its container. It must not be the root.
func (e *Editor) Remove(n Node) { e.removeSiblings(n, n) }

// RemoveRange removes the children with the indexes from ≤ i < to, which must exist.
func (e *Editor) RemoveRange(container Node, from, to int) {
	if from < to {
		first, _ := container.Child(from)
		last, _ := container.Child(to - 1)
		e.removeSiblings(first, last)
	}
}

func (e *Editor) removeSiblings(first, last Node) {
	c := change{id: first.id, from: first.start, to: last.to, lastPosition: last.id.position}
	if first.id != last.id {
		c.to = first.to
	}
	e.record(c)
}

// AtEnd is the index after the last child of any container.
const AtEnd = 1 << 40

// Insert adds the children of values to a container of the same type, before the child with an index. An object gets
// only names that it does not have, and only AtEnd.
func (e *Editor) Insert(container Node, index int, values Node) {
	e.checkDepth(container, values)
	at := container.to - 1 // if this lies in a reference, then that tells Apply whether the container still exists
	if index != AtEnd && !container.isOpened() {
		if next, found := container.Child(index); found {
			at = next.start
		}
	}
	e.record(change{id: container.id, from: at, to: at, text: values.value(), index: index})
}

// Apply makes the recorded changes, and returns how many had an effect. The editor is of no use afterwards.
func (e *Editor) Apply() (applied int) {
	// A container has a higher number than its parent. So the order puts each change before those inside of it.
	e.edit.Count(2 * sortSteps(len(e.changes)))
	slices.SortStableFunc(e.changes, compareChanges)
	var insertions []insertion
	for rest := e.changes; len(rest) > 0; {
		var changes []change
		changes, rest = takePiece(rest)
		n, found := e.nodeAt(changes[0].id)
		if !found {
			continue
		}
		applied += len(changes)
		if c := changes[0]; c.isInsertion() && n.isOpened() {
			insertions = datatype.Grow(e.edit, insertions, 1, changeBytes)
			insertions = append(insertions, insertion{n.number(), c.index, c.text})
		} else {
			e.changePiece(n, changes)
		}
	}
	for _, i := range insertions {
		e.insertPieces(i.container, i.index, Compact(e.edit, i.values))
	}
	return applied
}

// insertion is a change of an opened container. It moves pieces, so it waits until no other change names one.
type insertion struct {
	container uint64
	index     int
	values    []byte
}

func compareChanges(a, b change) int {
	order := cmp.Or(cmp.Compare(a.id.container, b.id.container), cmp.Compare(a.id.position, b.id.position))
	order = cmp.Or(order, a.from-b.from)
	switch {
	case order != 0:
		return order
	case a.isInsertion() || b.isInsertion(): // it lies before the node that begins there
		return a.to - b.to
	}
	return cmp.Or(b.to-a.to, cmp.Compare(b.lastPosition, a.lastPosition))
}

// takePiece splits off the sorted changes of the first piece. It leaves out those that have no effect.
func takePiece(sorted []change) (changes, rest []change) {
	changes, rest = sorted[:1], sorted[1:]
	for ; len(rest) > 0 && rest[0].id == changes[0].id; rest = rest[1:] {
		c, last := rest[0], changes[len(changes)-1]
		isInside := c.from < last.to
		isRepeated := c.isInsertion() && last.isInsertion() && c.from == last.from
		if !isInside && !isRepeated {
			changes = append(changes, c)
		}
	}
	return changes, rest
}

// nodeAt returns the node that fills a piece, unless an earlier change has removed it.
func (e *Editor) nodeAt(id pieceID) (n Node, found bool) {
	if id == rootID {
		return e.root, true
	}
	text, found := e.edit.Item(id.itemName())
	if !found {
		return Node{}, false
	}
	return nodeOf(e.edit, e.edit, piece{id, text}), true
}

func (e *Editor) changePiece(n Node, changes []change) {
	if c := changes[0]; c.text == nil && c.from == 0 {
		e.removePieces(c.id, c.lastPosition)
		return
	}
	text, marks := splice(e.edit, n.piece, changes)
	changed := nodeOf(e.edit, nil, piece{n.id, text})
	if n.id == rootID {
		e.storeDocument(changed, marks)
		return
	}
	e.free(n)
	e.storePiece(n.id, changed, marks)
}

// splice returns a changed copy of text. For each change, marks has the offset of the last byte before it that is no
// comma. So the containers around a change are those that have its mark before their closing bracket.
func splice(c Counter, text []byte, changes []change) (out []byte, marks []int) {
	const markBytes = 8
	length := len(text)
	for _, change := range changes {
		length += len(change.text) - (change.to - change.from)
	}
	c.Allocate(length + len(changes)*markBytes)
	out, marks = make([]byte, 0, length), make([]int, 0, len(changes))
	comma, end := []byte(","), 0
	for _, change := range changes {
		out = join(out, text[end:change.from])
		marks = append(marks, len(bytes.TrimSuffix(out, comma))-1)
		if change.isInsertion() {
			out = join(out, comma)
			out = join(out, change.text[1:len(change.text)-1])
			out = join(out, comma)
		} else {
			out = join(out, change.text)
		}
		end = change.to
	}
	return join(out, text[end:]), marks
}

// join appends text, and drops a comma at the border if that separates nothing. The border lies between two tokens.
func join(out, text []byte) []byte {
	if len(out) == 0 || len(text) == 0 {
		return bigbytes.Append(out, text)
	}
	switch last, first := out[len(out)-1], text[0]; {
	case first == ',' && (last == ',' || last == '[' || last == '{'):
		text = text[1:]
	case last == ',' && (first == ']' || first == '}'):
		out = out[:len(out)-1]
	}
	return bigbytes.Append(out, text)
}
