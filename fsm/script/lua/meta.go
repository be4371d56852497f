package lua

// event identifies a metamethod.
type event uint8

// events is a set of metamethods.
type events uint32

const (
	eventIndex event = iota
	eventNewIndex
	eventEqual
	eventLess
	eventLessEqual
	eventAdd
	eventSubtract
	eventMultiply
	eventDivide
	eventModulo
	eventPower
	eventNegate
	eventLength
	eventConcat
	eventCall
	eventToString
	eventMetatable
)

var eventNames = [...]Value{
	String("__index"), String("__newindex"), String("__eq"), String("__lt"), String("__le"),
	String("__add"), String("__sub"), String("__mul"), String("__div"), String("__mod"), String("__pow"),
	String("__unm"), String("__len"), String("__concat"), String("__call"), String("__tostring"), String("__metatable"),
}

var eventHashes = func() (hashes [len(eventNames)]uint32) {
	for i, name := range eventNames {
		hashes[i] = hashString(name.str())
	}
	return hashes
}()

// event returns a metamethod of a metatable. The table remembers which metamethods are missing.
func (t *Table) event(e event) Value {
	if t == nil || t.absent&(1<<e) != 0 {
		return Nil
	}
	left := t.m.instructions + t.m.reserve // refill may move some from the reserve
	h := t.getString(eventNames[e], eventHashes[e])
	isFree := left == t.m.instructions+t.m.reserve
	if h.IsNil() && isFree { // if the search costs instructions, it must cost them each time
		t.absent |= 1 << e
	}
	return h
}

func (m *Machine) metatable(v Value) *Table {
	switch {
	case v.isTable():
		return v.table().meta
	case v.isString():
		return m.stringMeta
	}
	return nil
}

func (m *Machine) metamethod(v Value, e event) Value { return m.metatable(v).event(e) }
