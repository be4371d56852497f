package lua

import (
	"strings"
	"unsafe"
)

// Go's allocator has a class of spans for each size, and moves no object. A script that keeps one string of each span,
// in one size after the other, would hold many times its limit. So whenever a run has allocated its limit once more, it
// copies what it still uses. The copies fill a few spans, and the others become free.
//
// Tables, functions and coroutines themselves cannot move, but they have only a few sizes.
//
// Invariant: counts depend on which strings share their bytes. So all nodes copy at the same moments, and nothing
// changes that a later run can see.

const (
	spanBytes = 8 << 10
	// maxMovedBytes is the largest object that shares its span with others.
	maxMovedBytes = 32 << 10
)

// defrag is one pass through the objects that a count has reached.
type defrag struct {
	m       *Machine
	objects worklist
	// references says how many references to each long string the pass must still replace.
	references map[unsafe.Pointer]int32
	copies     map[Value]Value
}

// dueDefrag is called before each count. It returns nil if no pass is due.
func (m *Machine) dueDefrag() *defrag {
	u := &m.memory
	u.unmoved += u.fresh
	if !m.surcharges || u.phase != Run || u.unmoved < u.limit { // later runs would see what a Load has copied
		return nil
	}
	u.unmoved = 0
	return &defrag{m: m, objects: worklist{m: m}, copies: map[Value]Value{}}
}

func (d *defrag) run() {
	for !d.objects.isEmpty() {
		switch v := d.objects.pop(); {
		case !d.mayChange((*object)(v.p).guard):
		case v.Kind() == KindTable:
			d.table(v.table())
		case v.Kind() == KindFunction:
			d.function(v.function())
		default:
			d.values(v.thread().stack)
		}
	}
}

// mayChange is false for an object that later runs use. After a write to one of these, the host drops them all.
func (d *defrag) mayChange(g guard) bool { return g == 0 || d.m.touched }

func (d *defrag) table(t *Table) {
	t.array = moved(d.m, t.array, valueBytes)
	t.nodes = moved(d.m, t.nodes, nodeBytes)
	d.values(t.array)
	for i := range t.used {
		d.value(&t.nodes[i].key)
		d.value(&t.nodes[i].value)
	}
}

func (d *defrag) function(f *Function) {
	f.captured = moved(d.m, f.captured, 8)
	d.values(f.held)
	for _, up := range f.captured {
		if up.owner == nil && up.mark == d.m.memory.mark && d.mayChange(up.guard) {
			up.mark-- // several functions may have it
			d.value(up.at)
		}
	}
}

// moved returns a copy of a short slice. The copy has the same capacity, because the memory limit counts that.
func moved[T any](m *Machine, old []T, itemBytes int) []T {
	bytes := cap(old) * itemBytes
	if bytes == 0 || bytes > maxMovedBytes {
		return old
	}
	m.Announce(bytes)
	return append(make([]T, 0, cap(old)), old...)
}

func (d *defrag) values(all []Value) {
	for i := range all {
		d.value(&all[i])
	}
}

func (d *defrag) value(v *Value) {
	old := *v
	text, _ := old.AsString()
	if text == "" || len(text) > maxMovedBytes {
		return
	}
	copied, isKnown := d.copies[old]
	if !isKnown {
		d.m.Announce(len(text))
		copied = String(strings.Clone(text))
	}
	*v = copied
	switch {
	case len(text) < longString: // each reference counts as a copy anyway
	case d.references[old.p] > 1:
		if !isKnown {
			d.m.askFor(2 * referenceBytes)
		}
		d.references[old.p]--
		d.copies[old] = copied
	default:
		delete(d.references, old.p)
		delete(d.copies, old)
	}
}
