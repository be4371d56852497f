package lua

// Call calls a function from Go code outside of all scripts. The results are valid until the
// next call. The error is an *Error or an *OverLimit.
func (m *Machine) Call(f Value, args ...Value) ([]Value, error) {
	co := m.main
	var n int
	err := m.Protect(func() { n = m.callAt(co, 0, f, args) })
	return co.stack[:n], err
}

// Protected is like Call, but an error that a script may catch ends only f, and Protected
// returns it.
func (c *Call) Protected(f Value, args ...Value) ([]Value, *Error) {
	at := c.top
	var n int
	err := c.m.Protect(func() { n = c.m.callFrom(c, f, args) })
	if e, ok := err.(*Error); ok {
		return nil, e
	}
	if err != nil {
		panic(err)
	}
	return c.co.stack[at : at+n], nil
}

// Protect runs f. If f fails, Protect restores the state of the machine and returns an *Error or
// an *OverLimit. Go code needs it to create values outside of all scripts.
func (m *Machine) Protect(f func()) (err error) {
	co, depth, inGo, pinned := m.running, m.depth, m.inGo, m.memory.pinned
	frames, top := len(co.frames), co.top
	defer func() {
		switch e := recover().(type) {
		case nil:
			return
		case *Error:
			err = e
		case *OverLimit:
			err = e
		default:
			panic(e)
		}
		clear(m.calls[depth+1 : m.depth+1])
		m.calls[depth].passed = [2]Value{}
		m.running, m.depth, m.inGo, m.memory.pinned = co, depth, inGo, pinned
		m.unwind(co, frames)
		co.top = top
		m.instructions -= errorCharge
		m.SurchargeLazily(missedErrorCharge)
	}()
	f()
	return nil
}

// callFrom calls f from the function written in Go that c belongs to. The results start at
// c.top. It returns their number.
func (m *Machine) callFrom(c *Call, f Value, args []Value) int {
	co, pinned := c.co, m.memory.pinned
	if len(co.frames) == cap(co.frames) && m.surcharges { // the capacity from append depends on the version of Go
		co.growFrames(m)
	}
	co.frames = append(co.frames, frame{f: c.function, base: int32(c.top), at: int32(c.base - 1)})
	m.inGo = false
	n := m.callAt(co, c.top, f, args)
	m.inGo = true
	m.memory.pinned = pinned
	co.frames = co.frames[:len(co.frames)-1]
	co.top = c.top + n
	return n
}

// callAt puts f and its arguments on the stack, and calls f recursively in Go.
func (m *Machine) callAt(co *thread, at int, f Value, args []Value) int {
	if m.depth == maxGoDepth {
		m.fail("C stack overflow")
	}
	co.grow(m, at+1+len(args))
	co.stack[at] = f
	copy(co.stack[at+1:], args)
	co.top = at + 1 + len(args)
	passed := &m.calls[m.depth].passed
	for i := range min(len(args), len(passed)) {
		passed[i] = args[i]
	}
	m.depth++
	n := m.invoke(co, at, len(args))
	m.depth--
	*passed = [2]Value{}
	co.top = 0
	return n
}

// invoke calls the value at a position of the stack recursively in Go. The results replace the
// value and its arguments. It returns their number.
func (m *Machine) invoke(co *thread, at, count int) int {
	f := co.stack[at].AsFunction()
	if f == nil {
		f = m.callable(co, at, count)
		count++
	}
	if f.proto == nil {
		return m.callNative(co, f, at, count)
	}
	m.enter(co, f, at, count, -1)
	co.frames[len(co.frames)-1].entered = true
	return m.run(co)
}

// callNative calls a function written in Go. The results replace the function and its arguments
// on the stack. It returns their number.
func (m *Machine) callNative(co *thread, f *Function, at, count int) int {
	c := &m.calls[m.depth]
	pinned := m.memory.pinned
	c.m, c.co, c.function = m, co, f
	c.base, c.count, c.top = at+1, count, at+1+count
	if c.top+minPushes > len(co.stack) {
		co.grow(m, c.top)
	}
	m.instructions -= callCharge
	m.SurchargeLazily(missedCallCharge)
	m.chargeMoves(count)
	m.inGo = true
	f.native(c)
	c.co, c.function = nil, nil // no count of the memory would find them here
	m.inGo = false
	m.memory.pinned = pinned
	if c.top == yielded {
		return yielded
	}
	return copy(co.stack[at:], co.stack[c.base+count:c.top])
}
