package lua

// Table is a Lua table. Iteration returns first the array part, then the other keys in the
// order of their insertion. So the order is the same on every node.
type Table struct {
	object
	array   []Value // the values of 1, 2, 3…; may hold nils, as in Lua
	nodes   []node  // the other keys in the order they came; the length is a power of two
	meta    *Table
	m       *Machine
	used    int32  // how many nodes have a key; its value may have become nil
	absent  events // metamethods that this table, as a metatable, does not have for certain
	numeric bool   // nodes holds a number
}

const (
	tableBytes = 112
	valueBytes = 16
	// maxLength bounds a table's array part.
	maxLength = 1 << 27
)

// Len is the operator #.
func (t *Table) Len() int {
	n := len(t.array)
	if n == 0 || !t.array[n-1].IsNil() {
		return n
	}
	lo, hi := 0, n // t[lo] is not nil or lo is 0; t[hi] is nil
	for hi-lo > 1 {
		if mid := (lo + hi) / 2; t.array[mid-1].IsNil() {
			hi = mid
		} else {
			lo = mid
		}
	}
	return lo
}

// Get returns the value of the key, or nil. It ignores metamethods.
func (t *Table) Get(key Value) Value {
	if key.isNumber() {
		return t.getNumber(key.float())
	}
	if key.isString() {
		return t.getString(key, t.hashString(key))
	}
	if n := t.find(key, hashObject(key)); n != nil {
		return n.value
	}
	return Nil
}

// GetInt returns t[i].
func (t *Table) GetInt(i int) Value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	return t.getNumber(float64(i))
}

// GetString returns t[name].
func (t *Table) GetString(name string) Value { return t.Get(String(name)) }

func (t *Table) getNumber(f float64) Value {
	if i := int(f); float64(i) == f && uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	if !t.numeric {
		return Nil
	}
	if n := t.find(Number(f), hashNumber(f)); n != nil {
		return n.value
	}
	return Nil
}

// Set is t[key] = value without metamethods. It ends the script with an error when key
// is nil or NaN, or the table is readonly.
func (t *Table) Set(key, value Value) {
	if t.guard != 0 {
		t.m.guarded(t.guard)
	}
	t.absent = 0
	var hash uint32
	switch {
	case key.isNumber():
		f := key.float()
		if i := int(f); float64(i) == f && uint(i-1) <= uint(len(t.array)) {
			t.setIndex(i, value)
			return
		}
		if f != f {
			t.m.fail("table index is NaN")
		}
		hash = hashNumber(f)
	case key.isString():
		hash = t.hashString(key)
	case key.IsNil():
		t.m.fail("table index is nil")
	default:
		hash = hashObject(key)
	}
	t.setHashed(key, hash, value)
}

// SetInt is t[i] = value, without metamethods.
func (t *Table) SetInt(i int, value Value) { t.Set(Number(float64(i)), value) }

// SetString is t[name] = value, without metamethods. The table keeps name without a copy.
func (t *Table) SetString(name string, value Value) { t.Set(String(name), value) }

// setIndex sets t[i]. i must be at most one more than the length of the array part.
func (t *Table) setIndex(i int, value Value) {
	if i <= len(t.array) {
		t.array[i-1] = value
		return
	}
	if value.IsNil() {
		if t.numeric {
			t.setHashed(Number(float64(i)), hashNumber(float64(i)), value)
		}
		return
	}
	if len(t.array) == cap(t.array) {
		if t.isSparse() {
			t.thin()
			t.Set(Number(float64(i)), value)
			return
		}
		t.growArray(max(4, 2*len(t.array)))
	}
	t.array = append(t.array, value)
	if t.numeric {
		t.adopt()
	}
}

// isSparse reports whether most of a long array part is nil. This happens with a queue whose
// first elements were removed.
func (t *Table) isSparse() bool {
	if len(t.array) < 64 {
		return false
	}
	used := 0
	for _, v := range t.array {
		if !v.IsNil() {
			used++
		}
	}
	return used < len(t.array)/2
}

// thin moves all elements after the first nil to the other keys.
func (t *Table) thin() {
	first := 0
	for !t.array[first].IsNil() {
		first++
	}
	rest := t.array[first:]
	t.array = t.array[:first:first]
	for i, v := range rest {
		if f := float64(first + i + 1); !v.IsNil() {
			t.setHashed(Number(f), hashNumber(f), v)
		}
	}
	// The capacity counts as memory, and the capacity that append chooses depends on the version of Go.
	kept := make([]Value, first)
	copy(kept, t.array)
	t.array = kept
}

// growArray gives the array part room for n values.
func (t *Table) growArray(n int) {
	if n <= cap(t.array) {
		return
	}
	if n > maxLength {
		t.m.fail("table overflow")
	}
	t.m.Alloc(n * valueBytes)
	grown := t.m.spares.arrays.make(n)[:len(t.array)]
	copy(grown, t.array)
	t.array = grown
}

// setList sets the elements of a table constructor, starting at from. Nils count as elements
// for the operator #, as in Lua.
func (t *Table) setList(from int, values []Value) {
	if from == len(t.array)+1 {
		t.growArray(from - 1 + len(values))
		t.array = append(t.array, values...)
		if t.numeric {
			t.adopt()
		}
		return
	}
	for i, v := range values {
		t.SetInt(from+i, v)
	}
}

// adopt moves keys from nodes to the array part if they now continue it. A key that moves must
// not stay in nodes.
func (t *Table) adopt() {
	i := len(t.array)
	if old := t.find(Number(float64(i)), hashNumber(float64(i))); old != nil {
		old.value = Nil
	}
	for {
		i++
		at := t.findNumber(Number(float64(i)), hashNumber(float64(i)))
		if at == 0 || t.nodes[at-1].value.IsNil() {
			return
		}
		if len(t.array) == cap(t.array) {
			t.growArray(2 * len(t.array))
		}
		n := &t.nodes[at-1] // growArray may have moved it
		t.array = append(t.array, n.value)
		n.value = Nil
	}
}

// Next returns the key and value after the given key, as Lua's function next does. The first
// call gets Nil, and Nil as a result is the end. During the iteration, values may be set to
// nil.
func (t *Table) Next(key Value) (Value, Value) {
	at := 0
	if !key.IsNil() {
		at = t.position(key)
	}
	k, v, _ := t.After(at)
	return k, v
}

// position returns the number of entries up to and including the key.
func (t *Table) position(key Value) int {
	var hash uint32
	switch {
	case key.isNumber():
		f := key.float()
		if i := int(f); float64(i) == f && uint(i-1) < uint(len(t.array)) {
			return i
		}
		hash = hashNumber(f)
	case key.isString():
		hash = t.hashString(key)
	default:
		hash = hashObject(key)
	}
	at := t.findNumber(key, hash)
	if at == 0 {
		t.m.fail("invalid key to 'next'")
	}
	return len(t.array) + at
}

// After returns the first key and value after a position, and their position.
func (t *Table) After(from int) (Value, Value, int) {
	at := from
	for ; at < len(t.array); at++ {
		if v := t.array[at]; !v.IsNil() {
			t.chargeSkipped(at - from)
			return Number(float64(at + 1)), v, at + 1
		}
	}
	for i := at - len(t.array); i < int(t.used); i++ {
		if n := &t.nodes[i]; !n.value.IsNil() {
			t.chargeSkipped(len(t.array) + i - from)
			return n.key, n.value, len(t.array) + i + 1
		}
	}
	t.chargeSkipped(len(t.array) + int(t.used) - from)
	return Nil, Nil, 0
}

// chargeSkipped charges for skipped empty entries. A script may search for the first key
// repeatedly while it empties a table.
func (t *Table) chargeSkipped(places int) {
	if places > freeSteps {
		t.m.Charge(places / 4)
	}
}

// All iterates over the keys and values, in the order of Next. During the iteration, the table
// must not get new keys.
func (t *Table) All(yield func(key, value Value) bool) {
	for at := 0; ; {
		var k, v Value
		k, v, at = t.After(at)
		if k.IsNil() || !yield(k, v) {
			return
		}
	}
}

// Field returns the place of t[name], which must exist, for writes to a readonly table. It is valid until
// Machine.Touched, because the content of the table may move after that.
func (t *Table) Field(name string) *Value { return &t.findString(String(name), hashString(name)).value }

// Metatable returns the metatable, or nil.
func (t *Table) Metatable() *Table { return t.meta }

// SetMetatable sets the metatable; nil removes it. It fails like Set.
func (t *Table) SetMetatable(meta *Table) {
	if t.guard != 0 {
		t.m.guarded(t.guard)
	}
	t.meta = meta
}

// SetReadonly sets whether writes fail with "Attempt to modify a readonly table".
func (t *Table) SetReadonly(on bool) {
	t.guard &^= readonly
	if on {
		t.guard |= readonly
	}
}
