package keyspace

import (
	"cmp"
	"slices"
)

// Usually a snapshot says which values are garbage, but none can be taken within an entry. A script that changes a cold
// value a million times would fill any disk, and again at each start. So the Space finds the garbage of the current
// entry itself, by mark and sweep.
//
// Invariant: between two commands, and between two steps of an undo, only the databases and the journal need what the
// entry has appended. No snapshot names it, and a clone holds its own Values.
//
// A single command can also write the same leaves again and again. A mark cannot find the addresses in its variables.
// So the Space lists what the command spills. If the command changes such a leaf again, the spilled version is garbage.
// The exception is a frozen leaf, because a clone may have its address too.

// appended describes what the current entry has written to Values.
type appended struct {
	offsets      offsetsSince
	bytes        int64 // without those that a sweep has freed
	unsweptBytes int64
	command      commandValues
}

// commandValues has all that was appended since some moment of the current command, and may still be needed.
type commandValues struct {
	from         uint64 // the first offset
	values       []commandValue
	garbageCount int   // of the values in the list
	garbageBytes int64 // since the last sweep, also of values that have left the list
}

type commandValue struct {
	Address
	made      uint64 // generation
	isGarbage bool
}

// offsetsSince stands for all offsets that Values has returned since some moment. It is the first of them, or 0.
type offsetsSince uint64

func (o offsetsSince) contains(a Address) bool { return o != 0 && a.Offset >= uint64(o) }

// append is Values.Append for changes and spills.
func (s *Space) append(b []byte) (Address, bool) {
	a, ok := s.disk.values.Append(b)
	if ok {
		e, j := &s.disk.appended, &s.journal
		e.offsets = cmp.Or(e.offsets, offsetsSince(a.Offset))
		if j.epoch != savesAll {
			j.offsets = cmp.Or(j.offsets, offsetsSince(a.Offset))
		}
		e.bytes += int64(a.Length)
		e.unsweptBytes += int64(a.Length)
		s.noteAppended(a)
	}
	return a, ok
}

// noteAppended adds an address to the list of the command. Outside of a command it empties the list, because a sweep
// would free each address that the list lacks.
func (s *Space) noteAppended(a Address) {
	c := &s.disk.appended.command
	if !s.journal.isOpen || s.journal.epoch == savesAll {
		c.reset()
		return
	}
	c.from = cmp.Or(c.from, a.Offset)
	c.values = append(c.values, commandValue{Address: a, made: s.current})
}

func (c *commandValues) reset() { *c = commandValues{values: c.values[:0]} }

// noteThawed is called when a tree has replaced a cold leaf.
func (g *generations) noteThawed(a Address) {
	c := &g.disk.appended.command
	byOffset := func(v commandValue, offset uint64) int { return cmp.Compare(v.Offset, offset) }
	i, isListed := slices.BinarySearchFunc(c.values, a.Offset, byOffset)
	if !isListed || g.frozen(c.values[i].made) {
		return
	}
	c.values[i].isGarbage = true
	c.garbageCount++
	c.garbageBytes += int64(a.Length)
	if c.garbageCount > len(c.values)/2 { // on a large disk, no sweep would come before the list fills the memory
		c.dropGarbage()
	}
}

func (c *commandValues) dropGarbage() {
	c.values = slices.DeleteFunc(c.values, func(v commandValue) bool { return v.isGarbage })
	c.garbageCount = 0
}

// sweepCommand frees the leaves that noteThawed has found, if Values needs the room.
func (d *disk) sweepCommand() {
	c := &d.appended.command
	if c.garbageBytes == 0 || !d.space.journal.isOpen || !d.values.NeedsSweep(c.garbageBytes) {
		return
	}
	c.dropGarbage()
	c.garbageBytes = 0
	d.sweep(c.from, func(visit func(Address)) {
		for _, v := range c.values {
			visit(v.Address)
		}
	})
}

// BeginEntry protects all present values from later sweeps. It must come between an image and the next Sweep or
// RollBack. No savepoint may be open, but an Undo may.
func (s *Space) BeginEntry() {
	s.disk.appended = appended{}
}

// WrittenBytes returns by how much the current entry has made Values grow.
func (s *Space) WrittenBytes() int64 { return s.disk.appended.bytes }

// Sweep frees the garbage of the current entry, if Values needs the room. The caller must not use a Record or Items
// afterwards that it has got before.
func (s *Space) Sweep() {
	s.denseMemory.release()
	if s.disk.appended.unsweptBytes > 0 {
		s.sweepIfNeeded()
	}
}

func (s *Space) sweepIfNeeded() {
	e := &s.disk.appended
	e.command.reset()
	if s.disk.values.NeedsSweep(e.unsweptBytes) {
		e.unsweptBytes = 0
		s.disk.sweep(uint64(e.offsets), s.mark)
	}
}

func (d *disk) sweep(from uint64, mark func(visit func(Address))) {
	d.forecast, d.missing = forecast{}, nil // they may name garbage
	freedBytes, err := d.values.Sweep(from, mark)
	if err != nil {
		d.fail(err)
	}
	d.appended.bytes -= freedBytes
}

// mark visits the addresses of the current entry that are still needed. It may visit one more than once.
func (s *Space) mark(visit func(Address)) {
	m, j := marker{disk: s.disk, visit: visit, ofJournal: map[any]bool{}}, &s.journal
	for i := range j.keys {
		old := &j.keys[i]
		m.savedRecord(&old.record)
		m.tree(old.flushed)
		m.run(old.run)
	}
	for i := range j.values {
		old := &j.values[i]
		m.savedRecord(&old.record)
		m.savedRecord(&Record{Items: old.items})
		m.run(old.run)
	}
	for _, value := range j.refs {
		m.savedValue(value)
	}
	for _, clone := range j.clones {
		m.databases(clone.databases)
	}
	m.databases(s.databases)
}

// marker is one run of Space.mark.
type marker struct {
	disk      *disk
	visit     func(Address)
	ofJournal map[any]bool // large values that it has passed; the journal names them for each change
}

func (m *marker) address(a Address) {
	if m.disk.appended.offsets.contains(a) {
		m.visit(a)
	}
}

func (m *marker) run(r *run) {
	if r != nil {
		r.eachAddress(m.disk, m.visit)
	}
}

func (m *marker) savedRecord(r *Record) {
	if r.isStub {
		m.address(stub(r.Short).address())
	}
	m.savedValue(r.largeValue())
}

func (m *marker) savedValue(value any) {
	m.value(value)
	m.ofJournal[value] = true
}

// value takes a result of Record.largeValue.
func (m *marker) value(value any) {
	if m.ofJournal[value] {
		return
	}
	var r Record
	r.setLargeValue(value)
	if it := r.Items; it != nil {
		m.tree(&it.tree)
		m.tree(it.members)
	}
	if t := r.Long; t != nil {
		for i := range t.blocks {
			m.address(t.address(i))
		}
	}
}

func (m *marker) databases(all []tree) {
	for db := range all {
		m.tree(&all[db])
	}
}

func (m *marker) tree(t *tree) {
	if t != nil {
		m.child(&t.root)
	}
}

func (m *marker) child(c *child) {
	if c.node != nil {
		for i := range c.node.children {
			m.child(&c.node.children[i])
		}
		return
	}
	for i := range c.page.count() {
		if b := c.page.record(i); isStub(b) || c.isCold() {
			m.address(stubOf(b).address())
		}
	}
	for _, big := range c.larges() {
		r := Record{Long: big.blob, Items: big.items}
		m.value(r.largeValue())
	}
}
