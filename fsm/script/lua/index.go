package lua

// maxChain is the maximum number of tables that one lookup through __index or __newindex
// visits.
const maxChain = 100

// field returns t[key] for a key whose hash is known. ok is false if the lookup needs a
// metamethod that is a function, or if it is an error.
func (m *Machine) field(t, key Value, hash uint32) (v Value, ok bool) {
	for range maxChain {
		meta := m.stringMeta
		if t.isTable() {
			v = t.table().getString(key, hash)
			meta = t.table().meta
			if !v.IsNil() || meta == nil {
				return v, true
			}
		} else if !t.isString() {
			return Nil, false
		}
		next := meta.event(eventIndex)
		if !next.isTable() {
			return Nil, next.IsNil() && t.isTable()
		}
		t = next
		m.instructions--
	}
	return Nil, false
}

// index returns t[key], with metamethods. If at is not negative, t is in the register at.
func (m *Machine) index(t, key Value, at int) Value {
	for range maxChain {
		m.instructions--
		var h Value
		if t.isTable() {
			v := t.table().Get(key)
			if !v.IsNil() {
				return v
			}
			h = t.table().meta.event(eventIndex)
			if h.IsNil() {
				return v
			}
		} else {
			h = m.metamethod(t, eventIndex)
			if h.IsNil() {
				m.failType("index", t, at)
			}
		}
		if h.Kind() == KindFunction {
			return m.callMeta(h, t, key)
		}
		t, at = h, -1
	}
	m.fail("loop in gettable")
	return Nil
}

// setIndex is t[key] = v with metamethods.
func (m *Machine) setIndex(t, key, v Value, at int) {
	for range maxChain {
		m.instructions--
		var h Value
		if t.isTable() {
			t := t.table()
			if t.guard&readonly != 0 {
				m.guarded(t.guard)
			}
			if t.meta != nil && t.Get(key).IsNil() {
				h = t.meta.event(eventNewIndex)
			}
			if h.IsNil() {
				t.Set(key, v)
				return
			}
		} else {
			h = m.metamethod(t, eventNewIndex)
			if h.IsNil() {
				m.failType("index", t, at)
			}
		}
		if h.Kind() == KindFunction {
			m.callMeta(h, t, key, v)
			return
		}
		t, at = h, -1
	}
	m.fail("loop in settable")
}

// callMeta calls a metamethod during an instruction, and returns its first result.
func (m *Machine) callMeta(h Value, args ...Value) Value {
	co := m.running
	at := co.reach()
	if m.inGo {
		at = m.calls[m.depth].top
	}
	inGo, pinned := m.inGo, m.memory.pinned
	m.inGo = false
	n := m.callAt(co, at, h, args)
	m.inGo, m.memory.pinned = inGo, pinned
	if n == 0 {
		return Nil
	}
	return co.stack[at]
}

// compare executes all comparisons except those of two numbers.
func (m *Machine) compare(co *thread, i instruction, a, b int) bool {
	x, constants := co.stack[a], co.frames[len(co.frames)-1].f.proto.constants
	switch i.op() {
	case opEqual:
		return m.equal(x, co.stack[b])
	case opLess:
		return m.less(x, co.stack[b])
	case opLessEqual:
		return m.lessEqual(x, co.stack[b])
	case opLessK:
		return m.less(x, constants[i.b()])
	case opLessEqualK:
		return m.lessEqual(x, constants[i.b()])
	case opMoreK:
		return m.less(constants[i.b()], x)
	}
	return m.lessEqual(constants[i.b()], x)
}

// equal is the operator ==.
func (m *Machine) equal(a, b Value) bool {
	if a.isString() && a.bits == b.bits {
		m.Charge(len(a.str()) / bytesPerInstruction)
	}
	if RawEqual(a, b) {
		return true
	}
	if !a.isTable() || !b.isTable() {
		return false
	}
	h := m.sharedEvent(a, b, eventEqual)
	return !h.IsNil() && m.callMeta(h, a, b).Truth()
}

// sharedEvent returns the metamethod for e if both values have the same one.
func (m *Machine) sharedEvent(a, b Value, e event) Value {
	h := m.metamethod(a, e)
	if h.isString() {
		m.ChargeScan(len(h.str()))
	}
	if h.IsNil() || m.metatable(a) != m.metatable(b) && !RawEqual(h, m.metamethod(b, e)) {
		return Nil
	}
	return h
}

// less is the operator < for all values except two numbers.
func (m *Machine) less(a, b Value) bool {
	if a.isString() && b.isString() {
		m.Charge(min(len(a.str()), len(b.str())) / bytesPerInstruction)
		return a.str() < b.str()
	}
	if a.Kind() == b.Kind() {
		if h := m.sharedEvent(a, b, eventLess); !h.IsNil() {
			return m.callMeta(h, a, b).Truth()
		}
	}
	m.failOrder(a, b)
	return false
}

// lessEqual is the operator <= for all values except two numbers.
func (m *Machine) lessEqual(a, b Value) bool {
	if a.isString() && b.isString() {
		m.Charge(min(len(a.str()), len(b.str())) / bytesPerInstruction)
		return a.str() <= b.str()
	}
	if a.Kind() == b.Kind() {
		if h := m.sharedEvent(a, b, eventLessEqual); !h.IsNil() {
			return m.callMeta(h, a, b).Truth()
		}
		if h := m.sharedEvent(b, a, eventLess); !h.IsNil() {
			return !m.callMeta(h, b, a).Truth()
		}
	}
	m.failOrder(a, b)
	return false
}

func (m *Machine) failOrder(a, b Value) {
	if a.Kind() == b.Kind() {
		m.fail("attempt to compare two %s values", a.Kind())
	}
	m.fail("attempt to compare %s with %s", a.Kind(), b.Kind())
}
