package timeseries

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/internal/wire"
)

// policy says what a second sample for a time does. The numbers are those of the RDB form.
type policy uint8

const (
	noPolicy policy = iota // it blocks too; only old versions of the module have it
	block
	keepLast
	keepFirst
	keepMin
	keepMax
	keepSum
)

var policyNames = []string{"", "block", "last", "first", "min", "max", "sum"}

func (p policy) merge(old, value float64) (_ float64, ok bool) {
	switch isOldNaN, isNaN := math.IsNaN(old), math.IsNaN(value); {
	case p <= block || p >= keepMin && isOldNaN != isNaN:
		return 0, false
	case isOldNaN:
		return value, true
	case isNaN || p == keepFirst || p == keepMin && old < value || p == keepMax && old > value:
		return old, true
	case p == keepSum:
		return old + value, true
	}
	return value, true
}

// description is the part of a series that no sample needs.
type description struct {
	// chunkSize and isUncompressed shape only the RDB form.
	chunkSize      int64
	isUncompressed bool
	source         []byte // nil: none
	labels         []label
}

type label struct{ name, value []byte }

const labelBytes = 48

const (
	uncompressedFlag = 1
	sourceFlag       = 2
)

// describe returns a copy, so it outlasts changes.
func describe(v datatype.Value) (d description) {
	item, _ := v.Item(descriptionItem)
	v.Allocate(len(item))
	in := wire.Decoder{Rest: slices.Clone(item)}
	d.chunkSize = int64(in.Uvarint())
	flags := in.Byte()
	d.isUncompressed = flags&uncompressedFlag != 0
	if flags&sourceFlag != 0 {
		d.source = in.Sized()
	}
	count := int(in.Uvarint())
	v.Count(count / 4)
	v.Allocate(count * labelBytes)
	d.labels = make([]label, count)
	for i := range d.labels {
		d.labels[i] = label{in.Sized(), in.Sized()}
	}
	return d
}

func (d *description) save(e datatype.Edit) {
	size := 3*binary.MaxVarintLen64 + len(d.source)
	for _, l := range d.labels {
		size += 2*binary.MaxVarintLen32 + len(l.name) + len(l.value)
	}
	e.Allocate(size)
	b := binary.AppendUvarint(make([]byte, 0, size), uint64(d.chunkSize))
	flags := flagIf(d.isUncompressed, uncompressedFlag) | flagIf(d.source != nil, sourceFlag)
	b = append(b, flags)
	if d.source != nil {
		b = wire.AppendSized(b, d.source)
	}
	b = binary.AppendUvarint(b, uint64(len(d.labels)))
	for _, l := range d.labels {
		b = wire.AppendSized(wire.AppendSized(b, l.name), l.value)
	}
	e.SetItem(descriptionItem, b)
}

func flagIf(isSet bool, flag byte) byte {
	if isSet {
		return flag
	}
	return 0
}

func (d *description) isFedBy(key []byte) bool { return d.source != nil && bytes.Equal(d.source, key) }

// term is the form of a label in the index of the engine.
func (l label) term(c datatype.Counter) []byte {
	c.Allocate(len(l.name) + 1 + len(l.value))
	return slices.Concat(l.name, []byte("="), l.value)
}

func eachTerm(v datatype.Value, visit func(term []byte)) {
	for _, l := range describe(v).labels {
		visit(l.term(v))
	}
}
