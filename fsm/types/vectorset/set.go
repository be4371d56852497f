package vectorset

import (
	"encoding/binary"
	"iter"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/partition"
)

// The first byte of the name of an item.
const (
	headItem       = 5
	elementItem    = 6
	pointItem      = 7
	attributesItem = 8
)

// The values of M that Redis accepts.
const minM, defaultM, maxM = 4, 16, 4096

// set reads a value. Its results are valid until the value changes. Without a value, its head is zero.
type set struct {
	datatype.Value
	format
	m      int // of Redis's graph
	lastID uint64
}

func open(v datatype.Value) set {
	head, found := v.Item([]byte{headItem})
	if !found {
		return set{Value: v}
	}
	return withHead(v, head)
}

const headBytes, pointHeadBytes = 19, 8

func withHead(v datatype.Value, head []byte) set {
	numbers := binary.LittleEndian
	f := format{quantization(head[0]), int(numbers.Uint32(head[3:])), int(numbers.Uint32(head[7:]))}
	return set{v, f, int(numbers.Uint16(head[1:])), numbers.Uint64(head[11:])}
}

func (s set) head() []byte {
	numbers := binary.LittleEndian
	head := numbers.AppendUint16(append(make([]byte, 0, headBytes), byte(s.quantization)), uint16(s.m))
	head = numbers.AppendUint32(numbers.AppendUint32(head, uint32(s.dimensions)), uint32(s.inputDimensions))
	return numbers.AppendUint64(head, s.lastID)
}

func nameOf(item byte, id uint64) []byte {
	name := binary.BigEndian.AppendUint16(append(make([]byte, 0, 7), item), uint16(id>>32))
	return binary.BigEndian.AppendUint32(name, uint32(id))
}

func idOf(b []byte) uint64 {
	return uint64(binary.BigEndian.Uint16(b))<<32 | uint64(binary.BigEndian.Uint32(b[2:]))
}

func (s set) elementName(element []byte) []byte {
	s.Allocate(len(element))
	return slices.Concat([]byte{elementItem}, element)
}

// span returns the positions of the items of a kind.
func (s set) span(item byte) (from, to int) { return s.Rank([]byte{item}), s.Rank([]byte{item + 1}) }

func (s set) count(item byte) int {
	from, to := s.span(item)
	return to - from
}

func (s set) find(element []byte) (id uint64, found bool) {
	value, found := s.Item(s.elementName(element))
	if !found {
		return 0, false
	}
	return idOf(value), true
}

// bytesWith returns the value of an item.
func (p point) bytesWith(element []byte) []byte {
	return slices.Concat(appendFloat(appendFloat(nil, p.length), p.peak), p.code, element)
}

func (s set) pointIn(value []byte) (_ point, element []byte) {
	end := pointHeadBytes + s.codeBytes()
	return point{floatAt(value, 0), floatAt(value, 1), value[pointHeadBytes:end]}, value[end:]
}

// point takes an ID that exists.
func (s set) point(id uint64) (_ point, element []byte) {
	value, _ := s.Item(nameOf(pointItem, id))
	return s.pointIn(value)
}

func (s set) attributes(id uint64) (_ []byte, found bool) { return s.Item(nameOf(attributesItem, id)) }

// readOnly lets a search open the index.
type readOnly struct{ datatype.Value }

func (readOnly) SetItem(_, _ []byte)    { panic("vectorset: a search changes the index") }
func (readOnly) RemoveItem([]byte) bool { panic("vectorset: a search changes the index") }

// editor changes a set.
type editor struct {
	set
	edit  datatype.Edit
	index *partition.Index
}

// editorOf takes a set with a head.
func editorOf(e datatype.Edit, s set) *editor { return &editor{s, e, partition.Open(e, s.space())} }

// put adds an element, or gives it another vector.
func (e *editor) put(element []byte, p point) (id uint64, isNew bool) {
	id, found := e.find(element)
	e.lastID++ // Redis takes a new one for an update too, and VINFO shows it
	e.edit.SetItem([]byte{headItem}, e.head())
	if found {
		e.index.Remove(partition.Label{ID: id})
	} else {
		id = e.lastID
		e.edit.SetItem(e.elementName(element), nameOf(pointItem, id)[1:])
	}
	e.Allocate(len(p.code) + len(element))
	e.edit.SetItem(nameOf(pointItem, id), p.bytesWith(element))
	e.index.Add(partition.Label{ID: id}, e.blob(p))
	e.drainOnce()
	return id, !found
}

func (e *editor) remove(element []byte, id uint64) {
	if e.count(elementItem) == 1 {
		e.edit.Clear()
		return
	}
	e.index.Remove(partition.Label{ID: id})
	e.edit.RemoveItem(e.elementName(element))
	e.edit.RemoveItem(nameOf(pointItem, id))
	e.edit.RemoveItem(nameOf(attributesItem, id))
	e.drainOnce()
}

// drainOnce keeps the index in shape, because a value has no background job.
func (e *editor) drainOnce() {
	if !e.index.IsDraining() {
		return
	}
	e.index.Drain(func(labels []partition.Label) iter.Seq[[]byte] {
		return func(yield func([]byte) bool) {
			for _, l := range labels {
				if p, _ := e.point(l.ID); !yield(e.blob(p)) {
					return
				}
			}
		}
	})
}

// setAttributes removes them if the text is empty.
func setAttributes(e datatype.Edit, id uint64, text []byte) {
	if len(text) > 0 {
		e.SetItem(nameOf(attributesItem, id), text)
	} else {
		e.RemoveItem(nameOf(attributesItem, id))
	}
}
