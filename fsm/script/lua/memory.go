package lua

import (
	"fmt"
	"unsafe"
)

// memory enforces the memory limit of a run. New memory is only added up at first. When the sum
// is large, the machine counts the memory that is still reachable. This depends only on the
// program, not on the time at which Go's collector runs.
type memory struct {
	limit   int64
	fresh   int64 // allocated since the last count
	trigger int64 // the value of fresh at which the next count starts
	pinned  int64 // allocated by running functions written in Go, which may still use all of it
	mark    uint32
	queue   []Value
	strings map[unsafe.Pointer]int32 // the number of references to each

	phase   Phase
	unmoved int64 // allocated since the last defrag

	countsAll bool    // see Limits
	kept      []Value // see Call.Keep

	unannounced             int   // see Limits.MakeRoom
	allocated, maxAllocated int64 // see Limits.AllocatedBytes
}

const (
	stringBytes = 16
	protoBytes  = 256
	localBytes  = 40
	keptBytes   = 64 // what the host needs to keep a value
	// A longString is counted only once, however many references there are. A shorter string is
	// counted for each reference: remembering all of them would be slow.
	longString = 64
)

// Alloc must be called before n bytes are allocated for something that a script can keep. It
// ends the run if the memory in use would pass the limit. It may move the content of any table, see defrag.go.
func (m *Machine) Alloc(n int) {
	u := &m.memory
	u.fresh += int64(n)
	m.instructions -= int64(n) / bytesPerInstruction
	if m.inGo {
		u.pinned += int64(n)
	}
	if u.fresh > u.trigger {
		m.countMemory(int64(n))
	}
	m.Announce(n)
}

// allocMissed is Alloc for memory that counts only with Limits.CountsAll.
func (m *Machine) allocMissed(n int) {
	if m.memory.countsAll {
		m.Alloc(n)
	} else {
		m.Announce(n)
	}
}

// Copied returns a text that is usually short, such as a number or a part of an error. It counts the copies that the
// caller is about to make.
func (m *Machine) Copied(text string) string {
	const copies = 6
	if len(text) > longTextBytes {
		m.allocMissed(copies * len(text))
	}
	return text
}

// longTextBytes is the length from which a temporary copy of a text needs room.
const longTextBytes = 64 << 10

// Announced returns a text, and asks for the room of so many temporary copies. Unlike Copied, it changes no count.
func (m *Machine) Announced(text string, copies int) string {
	if len(text) > longTextBytes {
		m.Announce(copies * len(text))
	}
	return text
}

// Sprintf formats the text of an error.
func (m *Machine) Sprintf(format string, args ...any) string {
	for _, arg := range args {
		if text, ok := arg.(string); ok {
			m.Copied(text)
		}
	}
	return fmt.Sprintf(format, args...)
}

// Announce asks for the memory of n bytes. They count only for Limits.AllocatedBytes.
func (m *Machine) Announce(n int) {
	u := &m.memory
	u.unannounced += n
	if u.unannounced < announcedBytes {
		return
	}
	n, u.unannounced = u.unannounced, 0
	u.allocated += int64(n)
	if u.maxAllocated > 0 && u.allocated > u.maxAllocated {
		panic(errMemory)
	}
	if m.makeRoom != nil {
		m.makeRoom(n)
	}
}

// Keep says that the host holds these values until the run ends.
func (c *Call) Keep(values ...Value) {
	m := c.m
	m.allocMissed(len(values) * keptBytes)
	if m.memory.countsAll {
		m.memory.kept = append(m.memory.kept, values...)
	}
}

// announcedBytes is the least sum of allocations for Limits.MakeRoom.
const announcedBytes = 4 << 10

// MemoryBytes estimates the memory that the run uses, including recent garbage.
func (m *Machine) MemoryBytes() int64 { return m.memory.limit - m.memory.trigger + m.memory.fresh }

// LowerMemoryLimit makes the limit of the run at most so many bytes. Like Alloc, it may end the run.
func (m *Machine) LowerMemoryLimit(bytes int64) {
	if u := &m.memory; bytes < u.limit {
		u.trigger -= u.limit - bytes
		u.limit = bytes
		m.Alloc(0)
	}
}

// countMemory counts the memory in use. It fails if this memory and n more bytes pass the
// limit.
func (m *Machine) countMemory(n int64) {
	u := &m.memory
	if m.inGo {
		n = 0 // pinned already contains it
	}
	if n+u.pinned > u.limit {
		panic(errMemory)
	}
	due := m.dueDefrag()
	alive := m.reachable(due) + n + u.pinned
	if alive > u.limit {
		panic(errMemory)
	}
	u.fresh = 0
	u.trigger = max(u.limit-alive, u.limit/4)
	if due != nil {
		due.run()
	}
}

// NeedsReplacement reports whether memory.mark may overflow soon. A count would then skip objects,
// and the result of a run would depend on the age of the machine. Use a new Machine for the next run.
func (m *Machine) NeedsReplacement() bool { return m.memory.mark >= 1<<31 }

// reachable returns the size in bytes of all values that the run can still use. It prepares d, unless that is nil.
func (m *Machine) reachable(d *defrag) int64 {
	u := &m.memory
	u.mark++
	u.strings = map[unsafe.Pointer]int32{}
	if m.inGo {
		m.running.top = max(m.running.top, m.calls[m.depth].top)
	}
	bytes := u.visit(m.globals.Value()) + u.visit(m.main.value()) + u.visit(m.running.value())
	if u.countsAll {
		bytes += int64(len(u.kept))*keptBytes + u.visitAll(u.kept)
		for i := range m.depth {
			bytes += u.visitAll(m.calls[i].passed[:])
		}
	}
	if m.stringMeta != nil {
		bytes += u.visit(m.stringMeta.Value())
	}
	visited := 0
	for len(u.queue) > 0 {
		v := u.queue[len(u.queue)-1]
		u.queue = u.queue[:len(u.queue)-1]
		n, b := u.visitParts(v)
		visited += n
		bytes += b
		if d != nil {
			d.objects, d.references = append(d.objects, v), u.strings
		}
	}
	u.strings, u.queue = nil, nil
	m.instructions -= int64(visited) / 8
	return bytes
}

// visit returns the size of v itself when a count reaches v for the first time.
func (u *memory) visit(v Value) int64 {
	switch v.Kind() {
	case KindString:
		n := int64(v.bits & lengthMask)
		if n >= longString {
			u.strings[v.p]++
			if u.strings[v.p] > 1 {
				return 0
			}
		}
		return n + stringBytes
	case KindTable, KindFunction, KindThread:
		o := (*object)(v.p)
		if o.mark != u.mark {
			o.mark = u.mark
			u.queue = append(u.queue, v)
		}
	}
	return 0
}

// visitProto returns the size of code that a script has loaded, when a count reaches it for the
// first time.
func (u *memory) visitProto(p *proto) int64 {
	if _, seen := u.strings[unsafe.Pointer(p)]; seen {
		return 0
	}
	u.strings[unsafe.Pointer(p)] = 1
	bytes := protoBytes + int64(len(p.code))*12 + int64(len(p.constants))*20 + int64(len(p.locals))*localBytes
	bytes += u.visit(String(p.source)) + u.visitAll(p.constants)
	if u.countsAll {
		bytes += int64(len(p.captures))*24 + u.visit(String(p.text))
		bytes += 2 * spanBytes // code does not move
	}
	for _, inner := range p.functions {
		bytes += u.visitProto(inner)
	}
	return bytes
}

func (u *memory) visitAll(values []Value) (bytes int64) {
	for _, v := range values {
		bytes += u.visit(v)
	}
	return bytes
}

func (u *memory) visitUpvalue(up *upvalue) (bytes int64) {
	if up.mark == u.mark {
		return 0
	}
	up.mark = u.mark
	if up.owner != nil && u.countsAll { // the pointer keeps the whole stack
		u.visit(up.owner.value())
	}
	return upvalueBytes + u.visit(*up.at)
}

// visitParts returns how many values v references, and the size of v and of its strings.
func (u *memory) visitParts(v Value) (visited int, bytes int64) {
	switch v.Kind() {
	case KindTable:
		t := v.table()
		bytes = tableBytes + int64(cap(t.array))*valueBytes + int64(len(t.nodes))*nodeBytes + u.visitAll(t.array)
		for i := range t.used {
			bytes += u.visit(t.nodes[i].key) + u.visit(t.nodes[i].value)
		}
		if t.meta != nil {
			bytes += u.visit(t.meta.Value())
		}
		return 1 + len(t.array) + int(t.used), bytes
	case KindFunction:
		f := v.function()
		bytes = functionBytes + int64(len(f.held))*valueBytes + u.visitAll(f.held)
		if f.proto != nil && f.proto.loaded {
			bytes += u.visitProto(f.proto)
		}
		if u.countsAll {
			bytes += int64(len(f.captured)) * 8
		}
		for _, up := range f.captured {
			bytes += u.visitUpvalue(up)
		}
		return 1 + len(f.held) + len(f.captured), bytes
	}
	co := v.thread()
	alive := co.stack[:co.reach()]
	clear(co.stack[len(alive):]) // the count does not see these values, so Go's collector must not keep them
	clear(co.frames[len(co.frames):cap(co.frames)])
	if u.countsAll {
		bytes = int64(cap(co.frames)) * frameBytes
		for up := co.open; up != nil; up = up.next { // also if its functions are garbage
			bytes += u.visitUpvalue(up)
		}
	}
	return 1 + len(alive), bytes + threadBytes + int64(len(co.stack))*valueBytes + u.visitAll(alive)
}
