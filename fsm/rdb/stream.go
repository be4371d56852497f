package rdb

import (
	"encoding/binary"
	"slices"
)

// StreamID is the ID of a stream entry.
type StreamID struct{ Ms, Seq uint64 }

// Stream is a stream without its entries.
type Stream struct {
	Entries       uint64
	Last, Deleted StreamID // the highest ID ever used, and the highest deleted one
	Added         uint64   // number of entries ever added
	Groups        []Group
	SaysRead      bool  // false: Group.Read is unknown, because the payload is from Redis before 7.0
	IDMP          *IDMP // nil: the stream has not used it
}

// Group is a consumer group.
type Group struct {
	Name      []byte
	Last      StreamID // last delivered entry
	Read      int64    // number of entries up to Last, or UnknownRead
	Consumers []Consumer
	Pending   []Pending // ordered by ID
}

// UnknownRead is the value of Group.Read if Redis does not know it.
const UnknownRead = -1

// Consumer is a member of a group.
type Consumer struct {
	Name   []byte
	SeenMs int64 // Unix time of its last command
	// ActiveMs is the Unix time at which it last got a pending entry, or NeverActive. It equals
	// SeenMs if the payload is from Redis before 7.2.
	ActiveMs int64
}

// HoldsReleased reports whether the consumer only stands for the entries that XNACK has taken from theirs. So all
// forms of a stream can have these entries. Their Pending.DeliveredMs is small, and ascends in the order of release.
func (c Consumer) HoldsReleased() bool { return len(c.Name) == 0 && c.SeenMs == 0 }

// NeverActive is the value of Consumer.ActiveMs if the consumer has never got a pending entry.
const NeverActive = -1

// Pending is an entry that was delivered but not acknowledged.
type Pending struct {
	ID          StreamID
	Consumer    int // index in Group.Consumers
	DeliveredMs int64
	Deliveries  uint64
}

// Flags of an entry.
const (
	entryDeleted    = 1
	entrySameFields = 2 // the same field names as the first entry of the block
)

// Stream calls visit for all entries and returns the rest of the stream. fields alternates between
// names and values. The slices may share memory with the payload.
func (v *Value) Stream(visit func(id StreamID, fields [][]byte)) (*Stream, error) {
	r := v.in
	r.heldGroupBytes = 0
	var items [][]byte
	for n := r.number(); n > 0 && r.err == nil; n-- {
		items = r.streamBlock(r.text(), r.text(), items, visit)
	}
	s := &Stream{Entries: r.number(), Last: r.id()}
	s.Added = s.Entries
	if v.form != formStream {
		r.id() // the first ID, which is also in the entries
		s.Deleted, s.Added, s.SaysRead = r.id(), r.number(), true
	}
	const leastGroupBytes = 5 // in a payload
	groups := r.number()
	s.Groups = reserve[Group](r, groups, leastGroupBytes, groupBytes)
	for ; groups > 0 && r.err == nil; groups-- {
		s.Groups = append(s.Groups, v.group())
	}
	if isNewStream(v.form) {
		s.IDMP = r.idmp()
	}
	return s, v.end()
}

func (r *reader) id() StreamID { return StreamID{r.number(), r.number()} }

func (r *reader) plainID() StreamID {
	if b := r.take(16); b != nil {
		return readID(b)
	}
	return StreamID{}
}

func readID(b []byte) StreamID {
	return StreamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// streamBlock reads a listpack of entries. It begins with the number of entries, the number of
// deleted entries, and the field names of the first entry. The IDs of the entries are relative to
// that of the block. items is empty, and is returned as memory for the next block.
func (r *reader) streamBlock(name, block []byte, items [][]byte, visit func(id StreamID, fields [][]byte)) [][]byte {
	r.listpack(block, func(item []byte) {
		if len(items) == r.mostItems {
			r.count(itemBytes)
			r.mostItems++
		}
		if r.limits.ItemBytes > 0 && int64(len(items))*itemBytes > r.limits.ItemBytes {
			r.fail("an entry of a stream has more than %d fields: %w", len(items)/2, ErrNoMemory)
			return
		}
		if len(items) == cap(items) {
			items = append(r.newList(len(items)+max(len(items)/2, 16)), items...)
		}
		items = append(items, item)
	})
	in := blockReader{reader: r, items: items}
	if len(name) != 16 {
		in.isBad = true
	} else {
		first := readID(name)
		n := in.number() + in.number()
		names := in.take(in.number())
		in.number() // a zero
		for ; n > 0 && !in.isBad; n-- {
			in.entry(first, names, visit)
		}
	}
	if in.isBad || len(in.items) > 0 {
		r.fail("a block of entries is damaged")
	}
	clear(items) // they would keep the block
	return items[:0]
}

// newList returns an empty list for n items of a block. It asks for the memory of a long one.
func (r *reader) newList(n int) [][]byte {
	const sliceBytes, longBytes = 24, 64 << 10
	if r.meter != nil && n*sliceBytes > longBytes {
		r.meter.Borrow(n * sliceBytes)
	}
	return make([][]byte, 0, n)
}

// blockReader reads items from a block of entries.
type blockReader struct {
	reader *reader
	items  [][]byte
	isBad  bool
}

func (in *blockReader) take(n int64) [][]byte {
	if n < 0 || n > int64(len(in.items)) {
		in.isBad, in.items = true, nil
		return nil
	}
	items := in.items[:n]
	in.items = in.items[n:]
	return items
}

func (in *blockReader) number() int64 {
	item := in.take(1)
	if item == nil {
		return 0
	}
	n, ok := parseInt(item[0])
	in.isBad = in.isBad || !ok
	return n
}

func (in *blockReader) entry(first StreamID, names [][]byte, visit func(id StreamID, fields [][]byte)) {
	flags := in.number()
	id := StreamID{first.Ms + uint64(in.number()), first.Seq + uint64(in.number())}
	var fields [][]byte
	if flags&entrySameFields != 0 {
		values := in.take(int64(len(names)))
		fields = in.reader.newList(2 * len(values))
		for i, value := range values {
			fields = append(fields, names[i], value)
		}
	} else {
		items := in.take(2 * in.number())
		fields = append(in.reader.newList(len(items)), items...)
	}
	in.number() // number of items, for reading backwards
	if !in.isBad && flags&entryDeleted == 0 {
		visit(id, fields)
	}
}

// maxReservedPending bounds the memory that a damaged number takes, if the limits are high.
const maxReservedPending = 2 << 20

// reserve counts a list of n things in a payload, and returns it empty. A list that grows would need twice the memory.
// A damaged n takes no more than the rest of the payload can fill. In a file, it returns nil.
func reserve[T any](r *reader, n uint64, leastEncodedBytes, bytesEach int) []T {
	n = min(n, uint64(len(r.b)/leastEncodedBytes))
	if n == 0 || r.window != nil {
		return nil
	}
	r.count(int(n) * bytesEach)
	return make([]T, 0, n)
}

func (v *Value) group() Group {
	r := v.in
	g := Group{Name: r.name(groupBytes), Last: r.id(), Read: UnknownRead}
	if v.form != formStream {
		g.Read = int64(r.number())
	}
	pending := r.number()
	const leastPendingBytes = 16 + 8 + 1 // in a payload
	g.Pending = reserve[Pending](r, pending, leastPendingBytes, pendingBytes)
	if r.holdForGroups(pending, pendingBytes) && r.limits.GroupBytes > 0 && pending > 0 {
		g.Pending = make([]Pending, 0, min(pending, maxReservedPending))
	}
	for n := pending; n > 0 && r.err == nil; n-- {
		p := Pending{ID: r.plainID(), Consumer: -1, DeliveredMs: int64(r.uint64()), Deliveries: r.number()}
		if last := len(g.Pending) - 1; last >= 0 && CompareIDs(g.Pending[last].ID, p.ID) >= 0 {
			r.fail("pending entries are out of order")
		}
		g.Pending = append(g.Pending, p)
	}
	for n := r.number(); n > 0 && r.err == nil; n-- {
		r.count(consumerBytes)
		c := Consumer{Name: r.name(consumerBytes), SeenMs: int64(r.uint64())}
		c.ActiveMs = c.SeenMs
		if v.form >= formStream3 {
			c.ActiveMs = int64(r.uint64())
		}
		g.Consumers = append(g.Consumers, c)
		r.pendingOf(&g, len(g.Consumers)-1, false)
	}
	// Redis shows an entry without a consumer as one of the consumer "".
	if v.form == formStream5 {
		i := slices.IndexFunc(g.Consumers, func(c Consumer) bool { return len(c.Name) == 0 })
		if i >= 0 {
			r.pendingOf(&g, i, true)
		} else if r.pendingOf(&g, len(g.Consumers), true) {
			g.Consumers = append(g.Consumers, Consumer{})
		}
	}
	if slices.ContainsFunc(g.Pending, func(p Pending) bool { return p.Consumer < 0 }) {
		r.fail("a pending entry has no consumer")
	}
	return g
}

// pendingOf reads the IDs of the pending entries of a consumer, and reports whether there are any.
func (r *reader) pendingOf(g *Group, consumer int, areReleased bool) (hasAny bool) {
	for place, n := uint64(0), r.number(); place < n && r.err == nil; place++ {
		i, found := slices.BinarySearchFunc(g.Pending, r.plainID(), func(p Pending, id StreamID) int {
			return CompareIDs(p.ID, id)
		})
		if !found || g.Pending[i].Consumer >= 0 {
			r.fail("a consumer has an entry that is not pending, or another consumer's")
			break
		}
		g.Pending[i].Consumer, hasAny = consumer, true
		if areReleased {
			g.Pending[i].DeliveredMs = int64(place)
		}
	}
	return hasAny
}
