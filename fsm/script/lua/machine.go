package lua

// Machine runs programs. It belongs to one goroutine.
type Machine struct {
	globals    *Table
	stringMeta *Table
	next       *Function // the function that pairs returns
	ipairsStep *Function // the function that ipairs returns

	main    *thread
	running *thread
	depth   int  // the number of functions written in Go that are calling back into the machine
	inGo    bool // a function written in Go is running
	calls   [maxGoDepth + 1]Call

	instructions int64 // that may be executed until the next poll
	reserve      int64 // the rest of the limit
	waived       int64 // instructions that the run did not have to pay
	poll         func()
	makeRoom     func(bytes int)
	surcharges   bool
	memory       memory
	lastID       uint64
	touched      bool
	spares       *Spares
	scratch      [1024]byte
}

// maxGoDepth bounds the recursion in Go. The causes are functions that call back, such as pcall
// and table.sort, metamethods, and coroutines that resume others.
const maxGoDepth = 199

// Limits are the limits of one run. The package documentation says what is counted.
type Limits struct {
	Instructions int64
	MemoryBytes  int64
	// Surcharges makes both limits cover all work and memory, such as the values of Call.Keep. It is false for code that
	// is stored already: that may be older than a charge, and must still load.
	Surcharges bool
	// AllocatedBytes limits the sum of all allocations, also of garbage. 0: no limit. Phase Load needs it, because
	// nothing closes its gaps in the heap.
	AllocatedBytes int64
	// ReplyBytes is the longest buffer of replies that the caller can deliver. It bounds only the spare capacity.
	ReplyBytes int64
	// Poll is called several times in a millisecond, and may panic. It may be nil.
	Poll func()
	// MakeRoom gets the length of new memory before it is allocated. With each Poll it gets 0, and should then look
	// for memory that nobody has announced. Like Poll, it may panic or be nil.
	MakeRoom func(bytes int)
	// Spares may be nil. Otherwise call End after the run, before another one gets them.
	Spares *Spares
}

// Phase is the phase in which an object is created. tostring shows the numbers of objects.
// These numbers depend on the phase, not on earlier runs of the machine.
type Phase uint8

// The phases.
const (
	Setup Phase = iota // libraries are added
	Load               // a program creates functions that are called later
	Run
)

// New returns a machine in phase Setup, without limits. Its globals are the basic
// functions and the table coroutine.
func New() *Machine {
	m := &Machine{main: &thread{}}
	m.Start(Setup, Limits{Instructions: 1 << 62, MemoryBytes: 1 << 62})
	m.globals = m.NewTable(0, 64)
	m.addBasics()
	m.addCoroutines()
	return m
}

// Start begins a run with new limits. Call it before each Compile or Machine.Call that belongs
// to a new run.
func (m *Machine) Start(phase Phase, limits Limits) {
	m.instructions = min(limits.Instructions, pollInstructions)
	m.reserve, m.poll, m.surcharges = limits.Instructions-m.instructions, limits.Poll, limits.Surcharges
	m.makeRoom, m.spares, m.waived = limits.MakeRoom, limits.Spares, 0
	if m.spares == nil {
		m.spares = new(Spares)
	}
	m.memory = memory{limit: limits.MemoryBytes, trigger: limits.MemoryBytes, mark: m.memory.mark}
	m.memory.maxAllocated = limits.AllocatedBytes
	m.lastID = uint64(phase) << 32
	m.touched = false
	m.depth, m.inGo, m.running = 0, false, m.main
	m.main.reset()
}

// Globals returns the table of global variables.
func (m *Machine) Globals() *Table { return m.globals }

// SetStringMetatable sets the metatable of strings. Its __index is the table string, so that
// s:upper() works.
func (m *Machine) SetStringMetatable(meta *Table) { m.stringMeta = meta }

// Scratch returns an empty buffer in which a function written in Go can build a text. All calls
// return the same buffer. So the function must not call back into the machine while it uses the
// buffer.
func (m *Machine) Scratch() []byte { return m.scratch[:0] }

// InstructionsLeft returns how many instructions the run may still execute.
func (m *Machine) InstructionsLeft() int64 { return max(0, m.instructions+m.reserve) }

// pollInstructions is the distance between two polls. For so many instructions, a function can read 512 KB. It may
// copy these bytes without an announcement. So the host must check its heap that often.
const pollInstructions = 1 << 15

// refill is called when m.instructions is negative. It ends the run if the limit is passed.
func (m *Machine) refill() {
	left := m.instructions + m.reserve
	if left < 0 {
		panic(ErrInstructions)
	}
	m.instructions = min(left, pollInstructions)
	m.reserve = left - m.instructions
	if m.poll != nil {
		m.poll()
	}
	m.askFor(0)
}

// Charge subtracts n instructions from the limit. Functions written in Go charge for work that
// grows with their arguments: about 1 for each 16 bytes, or for each value. The charge must
// depend only on the arguments. Charge ends the run if the limit is passed.
func (m *Machine) Charge(n int) {
	m.instructions -= int64(n)
	if m.instructions < 0 {
		m.refill()
	}
}

// Surcharge is Charge for work that does not count when a stored library is loaded again. Such a
// library may be older than the charge, and must still load. It has an effect only with Limits.Surcharges.
func (m *Machine) Surcharge(n int) {
	if m.surcharges {
		m.Charge(n)
	} else {
		m.waived += int64(n)
	}
}

// SurchargeLazily is Surcharge, but only the next Charge notices the limit.
func (m *Machine) SurchargeLazily(n int) {
	if m.surcharges {
		m.instructions -= int64(n)
	} else {
		m.waived += int64(n)
	}
}

// chargeMoves charges for values that are copied or cleared.
func (m *Machine) chargeMoves(values int) { m.SurchargeLazily(values / 4) }

// chargeCollision charges for a step through the keys of one hash. With Limits.Surcharges it notices the limit at once,
// because code without a loop may have a million lookups.
func (m *Machine) chargeCollision() {
	m.instructions--
	m.Surcharge(0)
}

// ChargeScan charges for a pass through a text. It has an effect only with Limits.Surcharges.
func (m *Machine) ChargeScan(bytes int) { m.Surcharge(bytes / bytesPerInstruction) }

// WaivedInstructions returns what the run would have paid in addition with Limits.Surcharges.
func (m *Machine) WaivedInstructions() int64 { return m.waived }

// bytesPerInstruction is the number of bytes that a function processes for the cost of one
// instruction.
const bytesPerInstruction = 16
