package lua

import "fmt"

// memory enforces the memory limit of a run. New memory is only added up at first. When the sum
// is large, the machine counts the memory that is still reachable. This depends only on the
// program, not on the time at which Go's collector runs.
type memory struct {
	limit   int64
	fresh   int64 // allocated since the last count
	trigger int64 // the value of fresh at which the next count starts
	pinned  int64 // allocated by running functions written in Go, which may still use all of it
	mark    uint32

	kept []Value // the host holds them until the run ends

	unannounced             int   // bytes that Limits.MakeRoom has not got yet
	allocated, maxAllocated int64 // the sum of all allocations, also of garbage, and its limit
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
// ends the run if the memory in use would pass the limit.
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

// allocSurcharged is Alloc for memory that counts only with Limits.Surcharges.
func (m *Machine) allocSurcharged(n int) {
	if m.surcharges {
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
		m.allocSurcharged(copies * len(text))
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
	if u.allocated > maxSparedBytes {
		m.spares.abandon()
	}
	if u.maxAllocated > 0 && u.allocated > u.maxAllocated {
		panic(errMemory)
	}
	m.askFor(n)
}

// askFor passes a request to Limits.MakeRoom. No limit counts it.
func (m *Machine) askFor(bytes int) {
	if m.makeRoom != nil {
		m.makeRoom(bytes)
	}
}

// Keep says that the host holds these values until the run ends.
func (c *Call) Keep(values ...Value) {
	m := c.m
	m.allocSurcharged(len(values) * keptBytes)
	if m.surcharges {
		m.memory.kept = append(m.memory.kept, values...)
	}
}

// announcedBytes is the least sum of allocations for Limits.MakeRoom.
const announcedBytes = 4 << 10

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
	alive := m.reachable() + n + u.pinned
	if alive > u.limit {
		panic(errMemory)
	}
	u.fresh = 0
	u.trigger = max(u.limit-alive, u.limit/4)
}

// NeedsReplacement reports whether memory.mark may overflow soon. A count would then skip objects,
// and the result of a run would depend on the age of the machine. Use a new Machine for the next run.
func (m *Machine) NeedsReplacement() bool { return m.memory.mark >= 1<<31 }
