package lua

// thread is a coroutine, or the main program. Calls from Lua to Lua use frames on the heap.
// Only functions written in Go use Go's stack.
type thread struct {
	object
	stack  []Value
	frames []frame
	open   *upvalue // variables of running functions that closures share, the topmost first
	top    int      // the position after the values, if the next instruction takes all values; otherwise 0
	from   int      // the yielded values are between from and top
	dirty  int      // all values from this position on are nil
	status status
	depth  int // m.depth at the last resume: the coroutine can yield only at this depth
}

// frame is one call of a function. A function written in Go has a frame only while it calls
// back.
type frame struct {
	f        *Function
	base     int32 // the first register
	at       int32 // the position of the function; the results go there
	pc       int32 // the next instruction
	paid     int32 // the instructions before this pc are charged already
	want     int32 // the number of results that the caller wants; -1 means all
	extra    int32 // the number of extra arguments, which are before the first register
	replaced int32 // calls that ended in a tail call to this one
	entered  bool  // Go code waits for the end of this call
}

func (fr *frame) line() int { return int(fr.f.proto.lines[max(fr.pc-1, 0)]) }

const (
	registers    = 256 // that an instruction can address; every frame has room for all of them
	minPushes    = 32  // that a function written in Go can push before the stack grows
	initialStack = registers + 2*minPushes
	maxIdleStack = 2 * initialStack // enough for a script with as many variables as Lua allows
	maxStack     = 1 << 20
	firstFrames  = 8
	maxFrames    = 19999
	threadBytes  = 256
	frameBytes   = 48
)

func (m *Machine) newThread() *thread {
	m.Alloc(threadBytes + initialStack*valueBytes)
	co := &thread{object: m.newObject()}
	co.reset()
	return co
}

// reset restores the initial state of a thread. The stack may have grown in an earlier run, and
// this must not count in the next one.
func (co *thread) reset() {
	if cap(co.stack) <= maxIdleStack && cap(co.frames) == firstFrames {
		clear(co.stack[:min(co.dirty, len(co.stack))])
		clear(co.frames[:firstFrames])
		co.stack, co.frames = co.stack[:initialStack], co.frames[:0]
	} else {
		co.stack, co.frames = make([]Value, initialStack), make([]frame, 0, firstFrames)
	}
	co.open, co.top, co.dirty, co.status = nil, 0, 0, suspended
}

// grow makes room for n values, and for all registers after them.
func (co *thread) grow(m *Machine, n int) {
	co.dirty = max(co.dirty, n)
	if n+registers <= len(co.stack) {
		return
	}
	if n > maxStack {
		m.fail("stack overflow")
	}
	size := max(2*len(co.stack), n+registers)
	m.Alloc(size * valueBytes)
	if size <= cap(co.stack) {
		co.stack = co.stack[:size]
		return
	}
	stack := make([]Value, size)
	copy(stack, co.stack)
	for up := co.open; up != nil; up = up.next {
		up.at = &stack[up.index]
	}
	co.stack = stack
}

// reach returns the length of the stack that is in use.
func (co *thread) reach() int {
	n := co.top
	if len(co.frames) > 0 {
		fr := &co.frames[len(co.frames)-1]
		n = max(n, int(fr.base)+1)
		if fr.f.proto != nil {
			n = max(n, int(fr.base)+fr.f.proto.registers)
		}
	}
	return min(n, len(co.stack))
}

func (co *thread) growFrames(m *Machine) {
	size := 2 * len(co.frames)
	m.Alloc(size * frameBytes)
	frames := make([]frame, len(co.frames), size)
	copy(frames, co.frames)
	co.frames = frames
}
