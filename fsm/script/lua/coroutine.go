package lua

// status of a coroutine.
type status uint8

const (
	suspended status = iota
	running
	normal // it resumed another coroutine
	dead
)

var statusNames = [...]string{"suspended", "running", "normal", "dead"}

// yielded is the result of run when a coroutine yields, instead of a number of results.
const yielded = -1

func (m *Machine) addCoroutines() {
	t := m.NewTable(0, 8)
	t.SetString("create", m.NewFunction(coroutineCreate))
	t.SetString("resume", m.NewFunction(coroutineResume))
	t.SetString("running", m.NewFunction(coroutineRunning))
	t.SetString("status", m.NewFunction(coroutineStatus))
	t.SetString("wrap", m.NewFunction(coroutineWrap))
	t.SetString("yield", m.NewFunction(coroutineYield))
	m.globals.SetString("coroutine", t.Value())
}

func (c *Call) newCoroutine() Value {
	f := c.Arg(1)
	if f.AsFunction() == nil || f.function().proto == nil {
		c.BadArgument(1, "Lua function expected")
	}
	co := c.m.newThread()
	co.stack[0], co.top = f, 1
	return co.value()
}

func (c *Call) thread() *thread {
	v := c.Arg(1)
	if v.Kind() != KindThread {
		c.BadArgument(1, "coroutine expected")
	}
	return v.thread()
}

func coroutineCreate(c *Call) { c.Push(c.newCoroutine()) }
func coroutineWrap(c *Call)   { c.Push(c.m.NewFunction(wrapped, c.newCoroutine())) }
func coroutineStatus(c *Call) { c.Push(String(statusNames[c.thread().status])) }

func coroutineRunning(c *Call) {
	if c.co == c.m.main {
		c.Push(Nil)
	} else {
		c.Push(c.co.value())
	}
}

func coroutineResume(c *Call) {
	results, err := c.resume(c.thread(), c.args(2))
	if err != nil {
		c.Push(False)
		c.Push(err.Value)
		return
	}
	c.Push(True)
	c.PushAll(results)
}

func wrapped(c *Call) {
	results, err := c.resume(c.Held(0).thread(), c.args(1))
	if err != nil {
		if s, ok := err.Value.ToString(); ok {
			c.m.ChargeScan(len(s))
			place := c.m.place(1)
			c.m.allocSurcharged(len(place) + len(s))
			err.Value = String(place + s)
		}
		panic(err)
	}
	c.PushAll(results)
}

// resume runs a coroutine until it yields or ends. The results are on its stack.
func (c *Call) resume(co *thread, args []Value) ([]Value, *Error) {
	m := c.m
	if co.status != suspended {
		return nil, &Error{Value: m.NewText("cannot resume " + statusNames[co.status] + " coroutine"), Line: -1}
	}
	if co.guard != 0 {
		m.guarded(co.guard)
	}
	if m.depth == maxGoDepth {
		return nil, &Error{Value: String("C stack overflow"), Line: -1}
	}
	var n int
	err := m.Protect(func() {
		c.co.status, co.status = normal, running
		m.running, m.inGo = co, false
		m.depth++
		co.depth = m.depth
		n = m.proceed(co, args)
		m.depth--
		m.running, m.inGo = c.co, true
	})
	c.co.status = running
	if e, ok := err.(*Error); ok {
		co.status = dead
		m.unwind(co, 0)
		return nil, e
	}
	if err != nil {
		panic(err)
	}
	if n == yielded {
		co.status = suspended
		return co.stack[co.from:co.top], nil
	}
	co.status = dead
	return co.stack[:n], nil
}

// proceed passes the values to the function that begins, or to the call of yield that waits.
func (m *Machine) proceed(co *thread, args []Value) int {
	if len(co.frames) == 0 {
		co.grow(m, 1+len(args))
		copy(co.stack[1:], args)
		co.top = 1 + len(args)
		return m.invoke(co, 0, len(args))
	}
	fr := &co.frames[len(co.frames)-1]
	i := fr.f.proto.code[fr.pc-1]
	at, want := int(fr.base)+int(i.a()), int(i.c())-1
	switch i.op() {
	case opTailCall:
		want = -1
	case opIterate:
		at, want = at+4, int(i.c())
	}
	co.grow(m, at+len(args))
	copy(co.stack[at:], args)
	co.settle(m, at, len(args), want)
	return m.run(co)
}

func coroutineYield(c *Call) {
	if c.co == c.m.main || c.m.depth != c.co.depth {
		c.m.fail("attempt to yield across metamethod/C-call boundary")
	}
	for _, fr := range c.co.frames { // a function pays when it returns, and these may never return
		c.m.Surcharge(int(fr.pc))
	}
	c.co.from, c.co.top = c.base, c.base+c.count
	c.top = yielded
}
