package lua

import "unsafe"

// counter is one count of the memory that a run still uses.
type counter struct {
	m          *Machine
	mark       uint32 // of the objects that this count has reached
	unvisited  worklist
	references map[unsafe.Pointer]int32 // how often the count has reached each long string and each piece of code
}

// spanBytes is the unit in which Go's allocator takes memory for small objects.
const spanBytes = 8 << 10

// referenceBytes is what an entry of counter.references allocates, with the garbage of a growing map.
const referenceBytes = 80

// reachable returns the size in bytes of all values that the run can still use.
func (m *Machine) reachable() int64 {
	u := &m.memory
	u.mark++
	c := counter{m: m, mark: u.mark, unvisited: worklist{m: m}}
	c.references = map[unsafe.Pointer]int32{}
	if m.inGo {
		m.running.top = max(m.running.top, m.calls[m.depth].top)
	}
	bytes, visited := c.visitRoots(), 0
	for !c.unvisited.isEmpty() {
		n, b := c.visitParts(c.unvisited.pop())
		visited += n
		bytes += b
	}
	m.instructions -= int64(visited) / 8
	return bytes
}

func (c *counter) visitRoots() (bytes int64) {
	m := c.m
	bytes = c.visit(m.globals.Value()) + c.visit(m.main.value()) + c.visit(m.running.value())
	if c.m.surcharges {
		bytes += int64(len(m.memory.kept))*keptBytes + c.visitAll(m.memory.kept)
		for i := range m.depth {
			bytes += c.visitAll(m.calls[i].passed[:])
		}
	}
	if m.stringMeta != nil {
		bytes += c.visit(m.stringMeta.Value())
	}
	return bytes
}

// isFirstReference counts a reference to a long string or to code. Unlike objects, these have no field for a mark.
func (c *counter) isFirstReference(p unsafe.Pointer) bool {
	earlier := c.references[p]
	if earlier == 0 {
		c.m.askFor(referenceBytes)
	}
	c.references[p] = earlier + 1
	return earlier == 0
}

// visit returns the size of v itself when a count reaches v for the first time.
func (c *counter) visit(v Value) int64 {
	switch v.Kind() {
	case KindString:
		n := int64(v.bits & lengthMask)
		if n >= longString && !c.isFirstReference(v.p) {
			return 0
		}
		return n + stringBytes
	case KindTable, KindFunction, KindThread:
		o := (*object)(v.p)
		if o.mark != c.mark {
			o.mark = c.mark
			c.unvisited.push(v)
		}
	}
	return 0
}

// visitProto returns the size of code that a script has loaded, when a count reaches it for the
// first time.
func (c *counter) visitProto(p *proto) int64 {
	if !c.isFirstReference(unsafe.Pointer(p)) {
		return 0
	}
	bytes := protoBytes + int64(len(p.code))*12 + int64(len(p.constants))*20 + int64(len(p.locals))*localBytes
	bytes += c.visit(String(p.source)) + c.visitAll(p.constants)
	if c.m.surcharges {
		bytes += int64(len(p.captures))*24 + c.visit(String(p.text))
		bytes += 2 * spanBytes // it may be all that keeps these spans
	}
	for _, inner := range p.functions {
		bytes += c.visitProto(inner)
	}
	return bytes
}

func (c *counter) visitAll(values []Value) (bytes int64) {
	for _, v := range values {
		bytes += c.visit(v)
	}
	return bytes
}

func (c *counter) visitUpvalue(up *upvalue) (bytes int64) {
	if up.mark == c.mark {
		return 0
	}
	up.mark = c.mark
	if up.owner != nil && c.m.surcharges { // the pointer keeps the whole stack
		c.visit(up.owner.value())
	}
	return upvalueBytes + c.visit(*up.at)
}

// visitParts returns how many values v references, and the size of v and of its strings.
func (c *counter) visitParts(v Value) (visited int, bytes int64) {
	switch v.Kind() {
	case KindTable:
		t := v.table()
		bytes = tableBytes + int64(cap(t.array))*valueBytes + int64(len(t.nodes))*nodeBytes + c.visitAll(t.array)
		for i := range t.used {
			bytes += c.visit(t.nodes[i].key) + c.visit(t.nodes[i].value)
		}
		if t.meta != nil {
			bytes += c.visit(t.meta.Value())
		}
		return 1 + len(t.array) + int(t.used), bytes
	case KindFunction:
		f := v.function()
		bytes = functionBytes + int64(len(f.held))*valueBytes + c.visitAll(f.held)
		if f.proto != nil && f.proto.loaded {
			bytes += c.visitProto(f.proto)
		}
		if c.m.surcharges {
			bytes += int64(len(f.captured)) * 8
		}
		for _, up := range f.captured {
			bytes += c.visitUpvalue(up)
		}
		return 1 + len(f.held) + len(f.captured), bytes
	}
	co := v.thread()
	alive := co.stack[:co.reach()]
	clear(co.stack[len(alive):]) // the count does not see these values, so Go's collector must not keep them
	clear(co.frames[len(co.frames):cap(co.frames)])
	if c.m.surcharges {
		bytes = int64(cap(co.frames)) * frameBytes
		for up := co.open; up != nil; up = up.next { // also if its functions are garbage
			bytes += c.visitUpvalue(up)
		}
	}
	return 1 + len(alive), bytes + threadBytes + int64(len(co.stack))*valueBytes + c.visitAll(alive)
}
