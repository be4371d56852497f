package rdb

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
)

// CompareIDs returns -1, 0 or 1 if a is before, equal to or after b.
func CompareIDs(a, b StreamID) int { return cmp.Or(cmp.Compare(a.Ms, b.Ms), cmp.Compare(a.Seq, b.Seq)) }

func appendID(dst []byte, id StreamID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

// blockEntries is Redis's default number of entries in a block.
const blockEntries = 100

// Stream writes a stream. entries must have s.Entries entries, ordered by ID. The fields of each
// alternate between names and values.
//
// A payload has the form of Redis 7.2 if Consumer.ActiveMs needs that. A file loses these times.
func (w *Writer) Stream(s *Stream, entries iter.Seq2[StreamID, [][]byte]) {
	form := byte(formStream2)
	if w.dialect == Redis6 {
		form = formStream
	} else if !w.dropsActive && s.hasActiveTimes() {
		form, w.version = formStream3, activeTimeVersion
	}
	w.form(form)
	w.number((s.Entries + blockEntries - 1) / blockEntries)
	var first StreamID
	var block streamBlock
	left := s.Entries
	for id, fields := range entries {
		if left == s.Entries {
			first = id
		}
		if len(block.b) == 0 {
			block.begin(id, int64(min(left, blockEntries)), fields)
		}
		block.entry(id, fields)
		left--
		if left == 0 || (s.Entries-left)%blockEntries == 0 {
			w.Text(appendID(nil, block.first))
			w.Text(block.end())
			block = streamBlock{}
		}
	}
	w.number(s.Entries)
	w.id(s.Last)
	if form != formStream {
		w.id(first)
		w.id(s.Deleted)
		w.number(s.Added)
	}
	w.number(uint64(len(s.Groups)))
	for i := range s.Groups {
		w.group(&s.Groups[i], form)
	}
}

func (s *Stream) hasActiveTimes() bool {
	return slices.ContainsFunc(s.Groups, func(g Group) bool {
		return slices.ContainsFunc(g.Consumers, func(c Consumer) bool { return c.ActiveMs != c.SeenMs })
	})
}

func (w *Writer) id(id StreamID) {
	w.number(id.Ms)
	w.number(id.Seq)
}

func (w *Writer) group(g *Group, form byte) {
	w.Text(g.Name)
	w.id(g.Last)
	if form != formStream {
		w.number(uint64(g.Read))
	}
	w.number(uint64(len(g.Pending)))
	owned := make([][]StreamID, len(g.Consumers))
	for _, p := range g.Pending {
		w.append(appendID(nil, p.ID))
		w.uint64(uint64(p.DeliveredMs))
		w.number(p.Deliveries)
		owned[p.Consumer] = append(owned[p.Consumer], p.ID)
	}
	w.number(uint64(len(g.Consumers)))
	for i, consumer := range g.Consumers {
		w.Text(consumer.Name)
		w.uint64(uint64(consumer.SeenMs))
		if form == formStream3 {
			w.uint64(uint64(consumer.ActiveMs))
		}
		w.number(uint64(len(owned[i])))
		for _, id := range owned[i] {
			w.append(appendID(nil, id))
		}
	}
}

// streamBlock builds a listpack of entries.
type streamBlock struct {
	listpackWriter
	first StreamID
	names [][]byte // of the fields of the first entry
}

func (b *streamBlock) begin(first StreamID, entries int64, fields [][]byte) {
	b.first = first
	for i := 0; i < len(fields); i += 2 {
		b.names = append(b.names, fields[i])
	}
	b.number(entries)
	b.number(0) // number of deleted entries
	b.number(int64(len(b.names)))
	for _, name := range b.names {
		b.text(name)
	}
	b.number(0)
}

func (b *streamBlock) entry(id StreamID, fields [][]byte) {
	flags, before := int64(0), b.items
	if b.hasNames(fields) {
		flags = entrySameFields
	}
	b.number(flags)
	b.number(int64(id.Ms - b.first.Ms))
	b.number(int64(id.Seq - b.first.Seq))
	if flags == 0 {
		b.number(int64(len(fields) / 2))
	}
	for i, text := range fields {
		if flags == 0 || i%2 == 1 {
			b.text(text)
		}
	}
	b.number(int64(b.items - before))
}

func (b *streamBlock) hasNames(fields [][]byte) bool {
	if len(fields) != 2*len(b.names) {
		return false
	}
	for i, name := range b.names {
		if string(fields[2*i]) != string(name) {
			return false
		}
	}
	return true
}

// listpackWriter builds a listpack; see reader.listpack.
type listpackWriter struct {
	Writer
	items int
}

const listpackHeadBytes = 6

func (l *listpackWriter) item(head, content []byte) {
	if l.items == 0 {
		l.append(make([]byte, listpackHeadBytes))
	}
	l.append(head)
	l.append(content)
	length := len(head) + len(content)
	backward := make([]byte, backwardBytes(length))
	for i := len(backward) - 1; i >= 0; i-- {
		backward[i] = byte(length&0x7f) | 0x80
		length >>= 7
	}
	backward[0] &= 0x7f
	l.append(backward)
	l.items++
}

func (l *listpackWriter) number(n int64) {
	if 0 <= n && n < 0x80 {
		l.item([]byte{byte(n)}, nil)
	} else {
		l.item([]byte{0xf4}, binary.LittleEndian.AppendUint64(nil, uint64(n)))
	}
}

func (l *listpackWriter) text(text []byte) {
	switch n := len(text); {
	case n < 1<<6:
		l.item([]byte{0x80 | byte(n)}, text)
	case n < 1<<12:
		l.item([]byte{0xe0 | byte(n>>8), byte(n)}, text)
	default:
		l.item(binary.LittleEndian.AppendUint32([]byte{0xf0}, uint32(n)), text)
	}
}

func (l *listpackWriter) end() []byte {
	l.byte(packedEnd)
	binary.LittleEndian.PutUint32(l.b, uint32(len(l.b)))
	binary.LittleEndian.PutUint16(l.b[4:], uint16(min(l.items, math.MaxUint16)))
	return l.b
}
