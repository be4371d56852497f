package lua

// loop charges for the instructions that a backward jump repeats; d is negative.
func (m *Machine) loop(d int) {
	m.instructions += int64(d)
	if m.instructions < 0 {
		m.refill()
	}
}

// jump returns the distance d of a jump. It charges for a backward jump.
func (m *Machine) jump(d int) int {
	if d < 0 {
		m.loop(d)
	}
	return d
}

// call calls the value at a position of the stack with count arguments, for want results; -1
// means all. A Lua function gets a frame and runs later. A function written in Go is complete
// when call returns.
func (m *Machine) call(co *thread, at, count, want int) int {
	if count < 0 {
		count = co.top - at - 1
	}
	f := co.stack[at].AsFunction()
	if f == nil {
		f = m.callable(co, at, count)
		count++
	}
	if f.proto != nil {
		m.enter(co, f, at, count, want)
		return 0
	}
	n := m.callNative(co, f, at, count)
	if n != yielded {
		co.settle(m, at, n, want)
	}
	return n
}

// settle adjusts the number of results to the number that the caller wants.
func (co *thread) settle(m *Machine, at, n, want int) {
	if want < 0 {
		co.top = at + n
		return
	}
	co.top = 0
	m.chargeMoves(max(0, want-n))
	for ; n < want; n++ {
		co.stack[at+n] = Nil
	}
}

const (
	callCharge  = 4   // the cost of a call, without its instructions
	errorCharge = 200 // the cost of a caught error
	powerCharge = 50  // the cost of the operator ^

	// What these take in addition, see SurchargeLazily.
	missedCallCharge  = 8
	missedErrorCharge = 100
	missedParseCharge = 12
	addressCharge     = 40 // tostring of a table or function
)

// enter creates the frame of a call. The arguments follow the function on the stack.
func (m *Machine) enter(co *thread, f *Function, at, count, want int) {
	if len(co.frames) >= maxFrames {
		m.fail("stack overflow")
	}
	if n := len(co.frames); n > 0 && m.surcharges {
		m.payEarly(&co.frames[n-1])
	}
	p := f.proto
	base := at + 1
	if base+count+registers > len(co.stack) {
		co.grow(m, base+count)
	}
	co.dirty = max(co.dirty, base+count+p.registers)
	m.chargeMoves(max(0, p.parameters-count))
	extra := 0
	if p.isVararg {
		base, extra = co.moveParameters(p, base, count)
	} else {
		for ; count < p.parameters; count++ {
			co.stack[base+count] = Nil
		}
	}
	if len(co.frames) == cap(co.frames) {
		co.growFrames(m)
	}
	co.frames = append(co.frames, frame{f: f, base: int32(base), at: int32(at), want: int32(want), extra: int32(extra)})
	co.top = 0
	if p.hasArg {
		m.makeArg(co, base, extra)
	}
	m.loop(-callCharge)
}

// payEarly charges for the instructions of a caller so far. A function pays when it returns, and in a deep recursion
// none returns for a long time.
func (m *Machine) payEarly(fr *frame) {
	m.instructions -= int64(fr.unpaid())
	fr.paid = fr.pc
}

// unpaid is negative if the function has jumped back since payEarly. The jump has paid for that.
func (fr *frame) unpaid() int { return int(fr.pc - fr.paid) }

// moveParameters moves the named parameters after the extra arguments.
func (co *thread) moveParameters(p *proto, base, count int) (newBase, extra int) {
	args, r := co.stack[base:base+count], co.stack[base+count:]
	for i := range p.parameters {
		r[i] = Nil
		if i < count {
			r[i], args[i] = args[i], Nil
		}
	}
	r[p.parameters] = Nil // the variable arg
	return base + count, max(0, count-p.parameters)
}

// makeArg sets the variable arg to a table of the extra arguments, as in Lua 5.0.
func (m *Machine) makeArg(co *thread, base, extra int) {
	t := m.NewTable(extra, 1)
	for i := range extra {
		t.SetInt(i+1, co.stack[base-extra+i])
	}
	t.SetString("n", Number(float64(extra)))
	co.stack[base+co.frames[len(co.frames)-1].f.proto.parameters] = t.Value()
}

// leave executes opReturn. If Go code called the function, done is true, and the results are at
// the position of the function.
func (m *Machine) leave(co *thread, i instruction) (n int, done bool) {
	fr := &co.frames[len(co.frames)-1]
	from := int(fr.base) + int(i.a())
	n = int(i.b()) - 1
	if n < 0 {
		n = co.top - from
	}
	if co.open != nil {
		co.close(int(fr.base))
	}
	at, want := int(fr.at), int(fr.want)
	for j := range n {
		co.stack[at+j] = co.stack[from+j]
	}
	m.loop(-fr.unpaid() - n)
	co.frames = co.frames[:len(co.frames)-1]
	if fr.entered {
		return n, true
	}
	co.settle(m, at, n, want)
	return 0, false
}

// tailCall executes opTailCall: the called function replaces the frame of its caller.
func (m *Machine) tailCall(co *thread, i instruction) int {
	fr := &co.frames[len(co.frames)-1]
	at := int(fr.base) + int(i.a())
	count := int(i.b()) - 1
	if count < 0 {
		count = co.top - at - 1
	}
	f := co.stack[at].AsFunction()
	if f == nil {
		f = m.callable(co, at, count)
		count++
	}
	if f.proto == nil {
		return m.call(co, at, count, -1)
	}
	if co.open != nil {
		co.close(int(fr.base))
	}
	old := *fr
	copy(co.stack[old.at:], co.stack[at:at+1+count])
	m.loop(-old.unpaid())
	co.frames = co.frames[:len(co.frames)-1]
	m.enter(co, f, int(old.at), count, int(old.want))
	fr = &co.frames[len(co.frames)-1]
	fr.replaced, fr.entered = old.replaced+1, old.entered
	return 0
}

// callable handles the call of a value that is not a function. Its metamethod __call replaces
// it on the stack, and gets the value as the first argument.
func (m *Machine) callable(co *thread, at, count int) *Function {
	v := co.stack[at]
	f := m.metamethod(v, eventCall).AsFunction()
	if f == nil {
		m.failType("call", v, at)
	}
	co.grow(m, at+count+2)
	copy(co.stack[at+1:at+count+2], co.stack[at:])
	co.stack[at] = f.Value()
	return f
}

// upvalue is a variable that several functions share. It is on the stack while the function
// that declared it runs.
type upvalue struct {
	at     *Value
	owner  *thread // whose stack has the variable; nil after close
	closed Value
	index  int // on the stack
	next   *upvalue
	mark   uint32
	guard  guard
}

// share returns the shared variable for a position of the stack.
func (co *thread) share(m *Machine, index int) *upvalue {
	link, passed := &co.open, 0
	for ; *link != nil && (*link).index > index; passed++ {
		link = &(*link).next
	}
	m.chargeMoves(passed)
	if *link == nil || (*link).index < index {
		m.Alloc(upvalueBytes)
		up := &m.spares.upvalues.make(1)[0]
		up.at, up.owner, up.index, up.next = &co.stack[index], co, index, *link
		*link = up
	}
	return *link
}

// close moves the shared variables from a position of the stack on to the heap.
func (co *thread) close(from int) {
	for up := co.open; up != nil && up.index >= from; up = co.open {
		co.open = up.next
		up.closed, up.next = *up.at, nil
		up.at, up.owner = &up.closed, nil
	}
}

// unwind removes all frames but the first n, after an error.
func (m *Machine) unwind(co *thread, n int) {
	if len(co.frames) > n {
		for _, fr := range co.frames[n:] {
			m.instructions -= int64(fr.unpaid())
		}
		co.close(int(co.frames[n].at))
		co.frames = co.frames[:n]
	}
}
