package lua

import (
	"math"
	"slices"

	"redoubt/fsm/script/number"
	"redoubt/internal/bigbytes"
)

// finish executes an instruction that run does not handle itself: one with metamethods,
// conversions, errors, or much work. It writes to the stack, not to run's local variables.
func (m *Machine) finish(co *thread, i instruction) {
	fr := &co.frames[len(co.frames)-1]
	base, p, f := int(fr.base), fr.f.proto, fr.f
	a, b, c := base+int(i.a()), base+int(i.b()), base+int(i.c())
	switch op := i.op(); op {
	case opGetGlobal:
		m.setAt(co, a, m.index(m.globals.Value(), p.constants[i.d()], -1))
	case opSetGlobal:
		m.setIndex(m.globals.Value(), p.constants[i.d()], co.stack[a], -1)
	case opGetField:
		m.setAt(co, a, m.index(co.stack[b], p.constants[i.d()], b))
	case opSelf:
		object := co.stack[b]
		if m.surcharges { // __index may overwrite the variable
			co.stack[a+1] = object
		}
		method := m.index(object, p.constants[i.d()], b)
		co.stack[a+1], co.stack[a] = object, method
	case opSetField:
		m.setIndex(co.stack[a], p.constants[i.d()], co.stack[b], a)
	case opIndex:
		m.setAt(co, a, m.index(co.stack[b], co.stack[c], b))
	case opSetIndex:
		m.setIndex(co.stack[a], co.stack[b], co.stack[c], a)
	case opSetUp:
		m.touched = true
		*f.captured[i.b()].at = co.stack[a]
	case opAdd, opSub, opMul, opDiv, opMod, opPow:
		m.setAt(co, a, m.arithmetic(op, co.stack[b], co.stack[c], b, c))
	case opAddK, opSubK, opMulK, opDivK, opModK, opPowK:
		m.setAt(co, a, m.arithmetic(op-opAddK+opAdd, co.stack[b], p.constants[i.d()], b, -1))
	case opNeg:
		m.setAt(co, a, m.negative(co.stack[b], b))
	case opLen:
		m.setAt(co, a, m.length(co.stack[b], b))
	case opConcat:
		m.setAt(co, a, m.concat(co, b, c))
	case opEqual, opLess, opLessEqual, opLessK, opLessEqualK, opMoreK, opMoreEqualK:
		if m.compare(co, i, a, b) == (i.c() != 0) {
			co.frames[len(co.frames)-1].pc += int32(i.d())
			m.loop(min(0, i.d()))
		}
	case opClose:
		co.close(a)
	case opForPrep:
		m.prepareLoop(co.stack[a : a+3])
		fr.pc += int32(i.d())
	case opSetList:
		n := int(i.b())
		if n == 0 {
			n = co.top - a - 1
			co.top = 0
		}
		m.Charge(n)
		co.stack[a].table().setList(i.d(), co.stack[a+1:a+1+n])
	case opVararg:
		m.varargs(co, fr, a, int(i.b())-1)
	default:
		panic("an instruction that does not exist")
	}
}

// setAt is a function, so that the stack is looked up after the value was computed. The
// computation can replace the stack.
func (m *Machine) setAt(co *thread, at int, v Value) { co.stack[at] = v }

func (m *Machine) closure(co *thread, fr *frame, p *proto) *Function {
	m.Alloc(functionBytes + 8*len(p.captures))
	f := &m.spares.functions.make(1)[0]
	f.object, f.proto, f.captured = m.newObject(), p, m.spares.captures.make(len(p.captures))
	for i, up := range p.captures {
		if up.register {
			f.captured[i] = co.share(m, int(fr.base)+int(up.index))
		} else {
			f.captured[i] = fr.f.captured[up.index]
		}
	}
	return f
}

func (m *Machine) varargs(co *thread, fr *frame, a, want int) {
	extra, from := int(fr.extra), int(fr.base)-int(fr.extra)
	if want < 0 {
		want = extra
		co.grow(m, a+want)
		co.top = a + want
		m.Charge(want)
	} else {
		m.chargeMoves(want)
	}
	for j := range want {
		v := Nil
		if j < extra {
			v = co.stack[from+j]
		}
		co.stack[a+j] = v
	}
}

// prepareLoop converts the first value, the limit and the step of a numeric for.
func (m *Machine) prepareLoop(r []Value) {
	for i, what := range [...]string{"initial value", "limit", "step"} {
		f, ok := m.number(r[i])
		if !ok {
			m.fail("'for' %s must be a number", what)
		}
		r[i] = Number(f)
	}
	r[0] = Number(r[0].float() - r[2].float())
}

// modulo is a - floor(a/b)*b. The conversion to float64 forbids some processors to combine the
// last two operations, which would change the rounding.
func modulo(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }

// arith computes a op b. The result may be a NaN with any bits.
func arith(op operation, a, b float64) float64 {
	switch op {
	case opAdd:
		return a + b
	case opSub:
		return a - b
	case opMul:
		return a * b
	case opDiv:
		return a / b
	case opMod:
		return modulo(a, b)
	}
	return number.Pow(a, b)
}

// number is v.ToNumber with a charge for long strings.
func (m *Machine) number(v Value) (float64, bool) {
	if v.isString() {
		m.Charge(len(v.str()) / 4)
		m.Surcharge(number.ParseCost(v.str()))
		m.SurchargeLazily(missedParseCharge)
		m.Announced(v.str(), number.ParseCopies)
	}
	return v.ToNumber()
}

// arithmetic computes x op y. Error messages need atX and atY: the registers of the operands.
func (m *Machine) arithmetic(op operation, x, y Value, atX, atY int) Value {
	a, okA := m.number(x)
	b, okB := m.number(y)
	if !okA || !okB {
		return m.binary(eventAdd+event(op-opAdd), "perform arithmetic on", x, y, okA, atX, atY)
	}
	if op == opPow {
		m.instructions -= powerCharge
		m.SurchargeLazily(number.SeriesCost(a) + number.SeriesCost(b))
	}
	f := arith(op, a, b)
	switch {
	case f == f:
		return Number(f)
	case a != a:
		return Number(a)
	case b != b:
		return Number(b)
	}
	return Value{bits: lowestNumber} // the sign of this NaN differs between processors
}

// binary calls the metamethod of one of the operands. If there is none, it fails and names the
// invalid operand.
func (m *Machine) binary(e event, what string, x, y Value, okX bool, atX, atY int) Value {
	h := m.metamethod(x, e)
	if h.IsNil() {
		h = m.metamethod(y, e)
	}
	if !h.IsNil() {
		return m.callMeta(h, x, y)
	}
	if okX {
		x, atX = y, atY
	}
	m.failType(what, x, atX)
	return Nil
}

func (m *Machine) negative(x Value, at int) Value {
	f, ok := m.number(x)
	if !ok {
		return m.binary(eventNegate, "perform arithmetic on", x, x, false, at, at)
	}
	return Number(-f)
}

// length is the operator # for all values except tables.
func (m *Machine) length(x Value, at int) Value {
	if x.isString() {
		return Number(float64(len(x.str())))
	}
	return m.binary(eventLength, "get length of", x, Nil, false, at, at)
}

// concat joins the values between two positions of the stack, from right to left. Some need a metamethod.
func (m *Machine) concat(co *thread, from, to int) Value {
	for ; to > from; to-- {
		v := m.join(co.stack[to-1 : to+1])
		if left := co.stack[to-1]; v.IsNil() {
			v = m.binary(eventConcat, "concatenate", left, co.stack[to], isText(left), to-1, to)
		}
		co.stack[to-1] = v
	}
	return co.stack[from]
}

func isText(v Value) bool { return v.isString() || v.isNumber() }

// join returns one string that consists of strings and numbers, or nil if a part is neither.
func (m *Machine) join(parts []Value) Value {
	if slices.ContainsFunc(parts, func(v Value) bool { return !isText(v) }) {
		return Nil
	}
	bytes := 0
	for i, v := range parts {
		if v.isNumber() {
			s, _ := m.ToString(v)
			parts[i] = String(s)
		}
		bytes += len(parts[i].str())
	}
	m.Charge(bytes / bytesPerInstruction)
	m.Alloc(bytes + stringBytes)
	joined := m.spares.buffer(bytes)
	for _, v := range parts {
		joined = bigbytes.Append(joined, v.str())
	}
	return ownedString(joined)
}
