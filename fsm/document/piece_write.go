package document

import (
	"math"
	"slices"
)

// This file writes the form with items.

const (
	// A document stays one text up to this length. Above it, a write to pieces is clearly cheaper.
	maxWholeBytes = 16 << 10
	// A container stays text up to this length.
	maxClosedBytes = 4 << 10
)

// storeDocument stores a document that is one text. For marks, see splice.
func (e *Editor) storeDocument(root Node, marks []int) {
	if len(root.piece) <= maxWholeBytes || !e.shouldOpen(root, marks) {
		e.edit.Set(root.piece)
		return
	}
	e.edit.Clear()
	e.open(rootID, root, marks)
}

// storePiece stores a node that is text, with its name.
func (e *Editor) storePiece(id pieceID, n Node, marks []int) {
	if e.shouldOpen(n, marks) {
		e.open(id, n, marks)
	} else {
		e.edit.SetItem(id.itemName(), n.piece[n.start:n.to])
	}
}

// shouldOpen reports whether a node is a long container with a change inside, and whether there is room to open it.
func (e *Editor) shouldOpen(n Node, marks []int) bool {
	const itemSteps, itemBytes = 20, 64
	if !n.IsContainer() || len(n.value()) <= maxClosedBytes {
		return false
	}
	if i, _ := slices.BinarySearch(marks, n.from); i == len(marks) || marks[i] >= n.to-1 {
		return false
	}
	items, textBytes := 0, len(n.value())
	for child := range n.Children() {
		items++
		if n.isObject() {
			items++
			textBytes += len(child.label())
		}
	}
	// The sums include the containers around n, because their last children are not stored yet.
	e.openingSteps += items*itemSteps + textBytes/escapedBytes
	e.openingBytes += items*itemBytes + textBytes
	return e.edit.HasRoom(e.openingSteps, e.openingBytes)
}

// open stores a container as a reference and a piece for each child.
func (e *Editor) open(id pieceID, n Node, marks []int) {
	number := e.newNumber()
	e.edit.SetItem(id.itemName(), n.reference(number))
	e.addPieces(pieceID{number, middlePosition}, n, marks)
}

func (e *Editor) newNumber() uint64 {
	name, number := itemName(0, tagCounter, nil), uint64(1)
	if highest, found := e.edit.Item(name); found {
		number += decodeNumber(highest)
	}
	e.edit.SetItem(name, encodeNumber(number))
	return number
}

// addPieces stores the children of a container that is text. They get the positions from that of id on.
func (e *Editor) addPieces(id pieceID, parent Node, marks []int) {
	for child := range parent.Children() {
		if parent.isObject() {
			e.edit.SetItem(positionName(e.edit, id.container, child.label()), encodeNumber(id.position))
		}
		e.storePiece(id, child, marks)
		id.position++
	}
}

func (e *Editor) pieceAt(rank int) piece { return readPieces(e.edit, rank, rank+1)[0] }

// insertPieces stores the children of values before an index of an opened container, or at its end.
func (e *Editor) insertPieces(container uint64, index int, values Node) {
	first, end := ranksOf(e.edit, container)
	at, count := first+min(index, end-first), uint64(values.Len())
	var position uint64
	switch {
	case first == end:
		position = middlePosition
	case at == end:
		position = e.pieceAt(end-1).id.position + 1
	case at-first < end-at:
		position = e.pieceAt(at).id.position - count
		for rank := first; rank < at; rank++ {
			e.moveElement(rank, -count)
		}
	default:
		position = e.pieceAt(at).id.position
		for rank := end - 1; rank >= at; rank-- {
			e.moveElement(rank, count)
		}
	}
	e.addPieces(pieceID{container, position}, values, nil)
}

// moveElement adds a distance to a position, modulo 2^64. The element must keep its rank.
func (e *Editor) moveElement(rank int, distance uint64) {
	p := e.pieceAt(rank)
	e.edit.Count(1 + len(p.text)/copiedBytes)
	e.moved = Append(e.edit, e.moved[:0], p.text)
	e.edit.RemoveItem(p.id.itemName())
	p.id.position += distance
	e.edit.SetItem(p.id.itemName(), e.moved)
}

// removePieces removes the pieces of a container from one piece to a last position, with all that they refer to.
func (e *Editor) removePieces(first pieceID, lastPosition uint64) {
	count := e.edit.Rank(pieceID{first.container, lastPosition + 1}.itemName()) - e.edit.Rank(first.itemName())
	for range count {
		n := nodeOf(e.edit, e.edit, e.pieceAt(e.edit.Rank(first.itemName())))
		position := positionName(e.edit, first.container, n.label()) // the text of n does not survive a change
		e.free(n)
		e.edit.RemoveItem(n.id.itemName())
		if n.from > 0 {
			e.edit.RemoveItem(position)
		}
	}
}

// free removes the items that a node refers to.
func (e *Editor) free(n Node) {
	if n.isOpened() {
		e.removePieces(pieceID{n.number(), 0}, math.MaxUint64-1)
	}
}
