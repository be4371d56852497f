package lua

import (
	"fmt"
	"strings"
)

const (
	maxLocals    = 200
	maxCaptures  = 60
	maxRegisters = 250
	maxNesting   = 200 // of blocks, expressions and functions in the source
	maxConstants = 1 << 18
	maxCode      = 1 << 26

	constantIndexBytes = 64 // in compiler.strings or compiler.others
)

// compiler generates the code of one function while the parser reads it. It also allocates
// registers, like a stack: the variables have the first registers, in the order of their
// declaration. Temporary values follow them.
type compiler struct {
	*lexer
	p           *proto
	outer       *compiler
	block       *block
	locals      []activeLocal // the variables that are in scope now, by their register
	captured    []symbol      // the variables of p.captures
	pending     int           // the newest of p.locals, which is not visible yet
	free        int           // the first free register
	destination int           // the last possible destination of a jump: the code before it must not change
	strings     map[string]int
	others      map[Value]int
	nesting     *int
	// symbols has the visible variables of this function and the enclosing ones, which share it. A search through
	// these functions would make the time of a compilation quadratic, and the store counts only the length of the text.
	symbols      map[string]symbol
	globalCharge int // the sum of outerCharge for this function and the enclosing ones
}

// symbol is a local variable. The zero value means a global.
type symbol struct {
	owner    *compiler
	register int
}

type activeLocal struct {
	index    int    // in proto.locals
	shadowed symbol // what its name meant before
}

// block is a part of a function that has its own variables.
type block struct {
	outer    *block
	breaks   int // the jumps that leave the loop
	locals   int // the number of variables that are visible outside
	isLoop   bool
	captured bool // a function inside uses one of its variables
}

// noJump ends a list of jumps. While the destination of the jumps is unknown, the field d of each
// jump links to the next jump of its list.
const noJump = -1

func (c *compiler) emit(op operation, a, b, k, d int) int {
	p := c.p
	if len(p.code) == maxCode {
		c.fail("function too long", 0)
	}
	p.code = appendCounted(c, p.code, encode(op, a, b, k, d), 8)
	p.lines = appendCounted(c, p.lines, int32(c.lastLine), 4)
	return len(p.code) - 1
}

// take counts memory that the compiler is about to allocate. Compile has paid for usual code in advance.
func (c *compiler) take(bytes int) {
	paidBytes := min(bytes, c.paidBytes)
	c.paidBytes -= paidBytes
	if bytes > paidBytes {
		c.m.allocSurcharged(bytes - paidBytes)
	}
}

// appendCounted is append for a list that grows with the source. itemBytes is the same on all platforms.
func appendCounted[T any](c *compiler, list []T, item T, itemBytes int) []T {
	if len(list) == cap(list) {
		capacity := len(list) + len(list)/2 + 4
		c.take(capacity * itemBytes)
		list = append(make([]T, 0, capacity), list...)
	}
	return append(list, item)
}

func (c *compiler) setLine(line int) { c.p.lines[len(c.p.lines)-1] = int32(line) }

// here marks the next instruction as a possible destination of jumps.
func (c *compiler) here() int {
	c.destination = len(c.p.code)
	return c.destination
}

func (c *compiler) jump() int { return c.emit(opJump, 0, 0, 0, noJump) }

// lead sets the destination of a jump or of the end of a loop.
func (c *compiler) lead(at, to int) { c.p.code[at] = c.p.code[at].withD(to - at - 1) }

// add puts a single jump in front of a list.
func (c *compiler) add(list *int, at int) {
	if at != noJump {
		c.p.code[at] = c.p.code[at].withD(*list)
		*list = at
	}
}

// join appends the second list of jumps to the first.
func (c *compiler) join(first *int, second int) {
	if second == noJump {
		return
	}
	if *first == noJump {
		*first = second
		return
	}
	last := *first
	for next := c.p.code[last].d(); next != noJump; next = c.p.code[last].d() {
		last = next
	}
	c.p.code[last] = c.p.code[last].withD(second)
}

// leadAll sets the destination of all jumps of a list.
func (c *compiler) leadAll(list, to int) { c.leadTests(list, to, noRegister, to) }

func (c *compiler) leadHere(list int) {
	if list != noJump {
		c.leadAll(list, c.here())
	}
}

// leadTests sets the destinations of a list of jumps. Jumps that also copy a value go to withValue,
// with the value in the register. The others go to without.
func (c *compiler) leadTests(list, withValue, register, without int) {
	for list != noJump {
		next := c.p.code[list].d()
		if c.bringsValue(list, register) {
			c.lead(list, withValue)
		} else {
			c.lead(list, without)
		}
		list = next
	}
}

// noRegister as the destination of a test means that the value is not needed.
const noRegister = 255

// bringsValue sets the register to which a test copies its value. It returns false if the jump
// is not such a test.
func (c *compiler) bringsValue(at, register int) bool {
	i := c.p.code[at]
	if i.op() != opTestSet {
		return false
	}
	if register != noRegister && register != int(i.b()) {
		c.p.code[at] = i.withA(register)
	} else {
		c.p.code[at] = encode(opTest, int(i.b()), 0, int(i.c()), i.d())
	}
	return true
}

func (c *compiler) reserve(n int) {
	c.free += n
	if c.free > c.p.registers {
		if c.free >= maxRegisters {
			c.fail("function or expression too complex", c.token)
		}
		c.p.registers = c.free
	}
}

// release frees a register that holds no variable. It must be the last one that is in use.
func (c *compiler) release(register int) {
	if register >= len(c.locals) && register < maxRegisters {
		c.free--
		if c.free != register {
			panic(fmt.Sprintf("register %d is released before %d", register, c.free))
		}
	}
}

func (c *compiler) limit(n, limit int, what string) {
	if n <= limit {
		return
	}
	where := "main function"
	if c.p.line > 0 {
		where = fmt.Sprintf("function at line %d", c.p.line)
	}
	c.fail(fmt.Sprintf("%s has more than %d %s", where, limit, what), 0)
}

func (c *compiler) addConstant(v Value, hash uint32) int {
	c.limit(len(c.p.constants)+1, maxConstants, "constants")
	c.take(constantIndexBytes)
	c.p.constants = appendCounted(c, c.p.constants, v, 16)
	c.p.hashes = appendCounted(c, c.p.hashes, hash, 4)
	return len(c.p.constants) - 1
}

func (c *compiler) stringConstant(s string) int {
	k, known := c.strings[s]
	if !known {
		v, hash := String(strings.Clone(s)), hashString(s) // a part of the source would keep the whole source in memory
		if global := c.m.globals.findString(v, hash); global != nil {
			v = global.key // a lookup need not compare the bytes then
		}
		k = c.addConstant(v, hash)
		c.strings[v.str()] = k
	}
	return k
}

// constant returns the constant for a number, nil, false or true. 0 and -0 share the constant
// that came first, as in Lua 5.1.
func (c *compiler) constant(v Value) int {
	key := v
	if RawEqual(v, Number(0)) {
		key = Number(0)
	}
	k, known := c.others[key]
	if !known {
		k = c.addConstant(v, 0)
		c.others[key] = k
	}
	return k
}

// skipJumps shortens chains: a jump whose destination is another jump gets the destination of that jump.
func (p *proto) skipJumps() {
	for at, i := range p.code {
		if !i.jumps() || i.op() == opForPrep || i.op() == opIterated || i.op() == opForLoop {
			continue
		}
		to := at + 1 + i.d()
		for hops := 0; hops < 8 && p.code[to].op() == opJump && p.code[to].d() >= 0 && to > at; hops++ {
			to += 1 + p.code[to].d()
		}
		p.code[at] = i.withD(to - at - 1)
	}
}
