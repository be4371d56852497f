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

// shortBlockBytes ends a block early, because it is built in memory. Writer.Stream does that only in a file.
const shortBlockBytes = 256 << 10

// Stream writes a stream. entries must have s.Entries entries, ordered by ID. The fields of each
// alternate between names and values. Their bytes must not change before Stream returns.
//
// A payload has the form of Redis 7.2 if Consumer.ActiveMs needs that. A file loses these times.
// Stream.IDMP needs the form of Redis 8.6. A file has it if its dialect allows that.
func (w *Writer) Stream(s *Stream, entries iter.Seq2[StreamID, [][]byte]) {
	w.beginStream(s, entries, len(s.Groups), s.hasActiveTimes, w.file != nil)
	for i := range s.Groups {
		w.group(&s.Groups[i])
	}
	if w.NeedsIDMP() {
		w.idmp(s.IDMP)
	}
}

// BeginStream is Stream for a caller that writes the groups itself, with BeginGroup. hasActiveTimes reports whether
// the two times of any consumer differ. It reads the entries twice, and needs only the memory of a short block.
func (w *Writer) BeginStream(s *Stream, entries iter.Seq2[StreamID, [][]byte], groups int, hasActiveTimes func() bool) {
	w.beginStream(s, entries, groups, hasActiveTimes, true)
}

func (w *Writer) beginStream(
	s *Stream, entries iter.Seq2[StreamID, [][]byte], groups int, hasActiveTimes func() bool, hasShortBlocks bool,
) {
	w.streamForm = formStream2
	switch {
	case w.dialect == Redis6:
		w.streamForm = formStream
	case s.IDMP != nil && (w.file == nil || w.dialect.hasIDMP()):
		w.streamForm, w.version = formStream4, idmpVersion
	case !w.dropsActive && hasActiveTimes():
		w.streamForm, w.version = formStream3, activeTimeVersion
	}
	w.form(w.streamForm)
	first := w.blocks(s.Entries, entries, hasShortBlocks)
	w.number(s.Entries)
	w.id(s.Last)
	if w.streamForm != formStream {
		w.id(first)
		w.id(s.Deleted)
		w.number(s.Added)
	}
	w.number(uint64(groups))
}

// blocks writes n entries, and returns the ID of the first. For short blocks it goes through them twice.
func (w *Writer) blocks(n uint64, entries iter.Seq2[StreamID, [][]byte], areShort bool) (first StreamID) {
	count, maxBytes := (n+blockEntries-1)/blockEntries, math.MaxInt
	if areShort {
		count, maxBytes = 0, shortBlockBytes
		for range w.blocksOf(entries, maxBytes) {
			count++
		}
	}
	w.number(count)
	isFirst := true
	for block := range w.blocksOf(entries, maxBytes) {
		if isFirst {
			first, isFirst = block.first, false
		}
		w.Text(appendID(nil, block.first))
		block.writeTo(w)
		if w.Err() != nil {
			break
		}
	}
	return first
}

func (w *Writer) blocksOf(entries iter.Seq2[StreamID, [][]byte], maxBytes int) iter.Seq[*streamBlock] {
	return func(yield func(*streamBlock) bool) {
		var block streamBlock
		for id, fields := range entries {
			isFirst := block.items == 0
			block.Grow(EntryBytes(fields))
			if isFirst {
				block.backlen = w.backlen
				block.begin(id, fields)
			}
			block.entry(id, fields, isFirst || block.hasNames(fields))
			if block.b[countOffset] < blockEntries && block.size() < maxBytes {
				if isFirst { // not earlier, because a long entry has its own block if they are short
					block.keepNames(fields)
				}
				continue
			}
			if !yield(&block) {
				return
			}
			block = streamBlock{}
		}
		if len(block.b) > 0 {
			yield(&block)
		}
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

func (w *Writer) group(g *Group) {
	w.BeginGroup(g, len(g.Pending))
	owned := make([][]StreamID, len(g.Consumers))
	for _, p := range g.Pending {
		w.Pending(p)
		owned[p.Consumer] = append(owned[p.Consumer], p.ID)
	}
	w.BeginConsumers(len(g.Consumers))
	for i, consumer := range g.Consumers {
		w.BeginConsumer(consumer, len(owned[i]))
		for _, id := range owned[i] {
			w.Owned(id)
		}
	}
}

// BeginGroup writes a group without its lists. So many calls of Pending follow, and then BeginConsumers.
func (w *Writer) BeginGroup(g *Group, pending int) {
	w.Text(g.Name)
	w.id(g.Last)
	if w.streamForm != formStream {
		w.number(uint64(g.Read))
	}
	w.number(uint64(pending))
}

// Pending writes a pending entry without its consumer.
func (w *Writer) Pending(p Pending) {
	w.append(appendID(nil, p.ID))
	w.uint64(uint64(p.DeliveredMs))
	w.number(p.Deliveries)
}

// BeginConsumers says how many calls of BeginConsumer follow.
func (w *Writer) BeginConsumers(n int) { w.number(uint64(n)) }

// BeginConsumer writes a consumer. So many calls of Owned follow.
func (w *Writer) BeginConsumer(c Consumer, owned int) {
	w.Text(c.Name)
	w.uint64(uint64(c.SeenMs))
	if w.streamForm >= formStream3 {
		w.uint64(uint64(c.ActiveMs))
	}
	w.number(uint64(owned))
}

// Owned writes the ID of a pending entry of the consumer.
func (w *Writer) Owned(id StreamID) { w.append(appendID(nil, id)) }

// streamBlock builds a listpack of entries.
type streamBlock struct {
	listpackWriter
	first StreamID
	names [][]byte // of the fields of the first entry
}

// countOffset is where a block has the number of its entries. That fits into one byte.
const countOffset = listpackHeadBytes

func (b *streamBlock) begin(first StreamID, fields [][]byte) {
	b.first = first
	b.number(0) // the number of entries, at countOffset
	b.number(0) // number of deleted entries
	b.number(int64(len(fields) / 2))
	for i := 0; i < len(fields); i += 2 {
		b.text(fields[i])
	}
	b.number(0)
}

func (b *streamBlock) keepNames(fields [][]byte) {
	b.names = make([][]byte, len(fields)/2)
	for i := range b.names {
		b.names[i] = fields[2*i]
	}
}

// EntryBytes returns about the memory that a Writer allocates for an entry of a stream.
func EntryBytes(fields [][]byte) (bytes int) {
	for _, text := range fields {
		switch n := len(text); {
		case n < 1<<6:
			bytes += n + 2
		case n < longTextBytes:
			bytes += n + 4
		default:
			bytes += 10 // only its head and its end
		}
	}
	return bytes
}

func (b *streamBlock) entry(id StreamID, fields [][]byte, hasNames bool) {
	b.b[countOffset]++
	flags, before := int64(0), b.items
	if hasNames {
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
	items     int
	long      []longText
	longBytes int
}

// longText is not copied into a listpack. It belongs before the byte at an offset.
type longText struct {
	offset int
	text   []byte
}

const listpackHeadBytes, longTextBytes = 6, 256

func (l *listpackWriter) size() int { return len(l.b) + l.longBytes }

func (l *listpackWriter) item(head, content []byte) {
	if l.items == 0 {
		l.append(make([]byte, listpackHeadBytes))
	}
	l.append(head)
	if len(content) < longTextBytes {
		l.append(content)
	} else {
		l.long = append(l.long, longText{len(l.b), content})
		l.longBytes += len(content)
	}
	const maxBacklenBytes = 5
	l.append(appendBacklen(make([]byte, 0, maxBacklenBytes), len(head)+len(content), l.backlen))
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

// writeTo ends the listpack, and writes it as a string.
func (l *listpackWriter) writeTo(w *Writer) {
	l.byte(packedEnd)
	binary.LittleEndian.PutUint32(l.b, uint32(l.size()))
	binary.LittleEndian.PutUint16(l.b[4:], uint16(min(l.items, math.MaxUint16)))
	w.number(uint64(l.size()))
	from := 0
	for _, long := range l.long {
		w.append(l.b[from:long.offset])
		w.append(long.text)
		from = long.offset
	}
	w.append(l.b[from:])
}
