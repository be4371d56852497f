package document

import (
	"encoding/binary"

	"redoubt/fsm/datatype"
)

// This file reads the form with items. The documentation of the package has its layout.

// The byte that follows the number in the name of an item.
const (
	tagCounter = 'c'
	tagName    = 'n'
	tagPiece   = 'p'
)

const (
	numberBytes    = 8
	middlePosition = 1 << 63
)

// pieceID is the place of a piece: the number of its container, and its position there.
type pieceID struct{ container, position uint64 }

// rootID belongs to the root. It is also the ID of a document that is one text.
var rootID = pieceID{}

type piece struct {
	id   pieceID
	text []byte
}

func itemName(container uint64, tag byte, rest []byte) []byte {
	name := make([]byte, 0, numberBytes+1+len(rest))
	name = binary.BigEndian.AppendUint64(name, container)
	name = append(name, tag)
	return append(name, rest...)
}

// positionName returns the name of the item that has the position of a member.
func positionName(c Counter, container uint64, label []byte) []byte {
	c.Allocate(len(label))
	return itemName(container, tagName, label)
}

func (id pieceID) itemName() []byte {
	return itemName(id.container, tagPiece, encodeNumber(id.position))
}

func encodeNumber(n uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, numberBytes), n)
}
func decodeNumber(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

// ranksOf returns the ranks of the pieces of a container: from ≤ i < to.
func ranksOf(v datatype.Value, container uint64) (from, to int) {
	return v.Rank(itemName(container, tagPiece, nil)), v.Rank(itemName(container, tagPiece+1, nil))
}

// readPieces returns the pieces with the ranks from ≤ i < to.
func readPieces(v datatype.Value, from, to int) []piece {
	pieces := make([]piece, 0, to-from)
	for name, text := range v.Items(from, to) {
		pieces = append(pieces, piece{pieceID{decodeNumber(name), decodeNumber(name[numberBytes+1:])}, text})
	}
	return pieces
}

// isOpened reports whether the value is a reference.
func (n *Node) isOpened() bool { return n.to-n.from > 1 && n.piece[n.from+1] == 0 }

// number returns the number of an opened container.
func (n Node) number() uint64 { return decodeNumber(n.piece[n.to-numberBytes:]) }

// reference returns the piece that stands for a container after it was opened.
func (n Node) reference(number uint64) []byte {
	text := datatype.Grow(n.counter, []byte(nil), len(n.label())+2+numberBytes, 1)
	text = append(text, n.label()...)
	text = append(text, n.piece[n.from], 0)
	return binary.BigEndian.AppendUint64(text, number)
}

// nodeOf returns the node that fills a piece.
func nodeOf(c Counter, v datatype.Value, p piece) Node {
	n := Node{counter: c, stored: v, id: p.id, piece: p.text, to: len(p.text)}
	if p.text[0] == '"' {
		end := endOfString(p.text, 0)
		c.Count(end / scannedBytes)
		if end < len(p.text) { // otherwise the string is an element, and no name
			n.from = end + len(":")
		}
	}
	return n
}

// childIn returns the child of an opened container that fills a piece.
func (n Node) childIn(p piece) Node {
	n.counter.Count(1)
	child := nodeOf(n.counter, n.stored, p)
	child.depth = n.depth + 1
	return child
}

func (n Node) openedMember(label []byte) (child Node, found bool) {
	n.counter.Count(1)
	position, found := n.stored.Item(positionName(n.counter, n.number(), label))
	if !found {
		return Node{}, false
	}
	id := pieceID{n.number(), decodeNumber(position)}
	text, _ := n.stored.Item(id.itemName())
	return n.childIn(piece{id, text}), true
}
