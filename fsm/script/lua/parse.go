package lua

import (
	"math"
	"slices"
	"strconv"
)

// Compile translates source text to a program. Messages show the name; a name that begins with
// @ or = is shown without this character. The text of an error is Lua's message. Compiling
// charges the machine's limits.
func (m *Machine) Compile(name, source string) (p *Program, err error) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case syntaxError:
			err = &Error{Value: String(string(e)), Source: name, Line: -1}
		case *OverLimit:
			err = e
		default:
			panic(e)
		}
	}()
	if len(source) > math.MaxInt32/8 {
		panic(errMemory)
	}
	m.Charge(compileCharge + len(source)*compileByteCharge)
	m.Alloc(len(source) * compiledBytes)
	return &Program{main: m.compile(name, source)}, nil
}

const (
	compiledBytes     = 16  // for one byte of source; code that needs more counts that, see compiler.take
	compileCharge     = 500 // in addition to the length of the source
	compileByteCharge = 10  // instructions per byte of source; compiling takes up to twice as long
)

func (m *Machine) compile(name, source string) *proto {
	l := &lexer{m: m, source: source, name: shortSource(name), line: 1, lastLine: 1}
	l.paidBytes = len(source) * (compiledBytes - 1) // strings may need a copy of the source
	nesting := m.depth                              // the parser and calls share this limit, as in Lua
	c := (&compiler{lexer: l, nesting: &nesting, symbols: map[string]symbol{}, p: &proto{source: name}}).function(0)
	c.p.isVararg = true
	c.next()
	c.chunk()
	c.check(tokenEOF)
	c.finish()
	return c.p
}

// function returns a compiler for a function that is declared inside this one.
func (c *compiler) function(line int) *compiler {
	c.m.Alloc(4 * protoBytes)
	inner := &compiler{lexer: c.lexer, nesting: c.nesting, symbols: c.symbols, outer: c, pending: -1,
		strings: map[string]int{}, others: map[Value]int{}}
	inner.p = &proto{source: c.p.source, line: line, registers: 2, loaded: c.m.inGo}
	if c.m.surcharges {
		inner.p.text = c.source
	}
	inner.block = &block{breaks: noJump}
	inner.globalCharge = c.globalCharge + inner.outerCharge()
	if line == 0 {
		inner.outer = nil
	}
	return inner
}

// finish ends the function.
func (c *compiler) finish() {
	c.emit(opReturn, 0, 1, 0, 0)
	c.forget(0)
	c.p.skipJumps()
}

func (c *compiler) enter() {
	*c.nesting++
	if *c.nesting > maxNesting {
		c.fail("chunk has too many syntax levels", 0)
	}
}

func (c *compiler) leave() { *c.nesting-- }

func (c *compiler) accept(t token) bool {
	if c.token != t {
		return false
	}
	c.next()
	return true
}

func (c *compiler) check(t token) {
	if c.token != t {
		c.failHere("'" + t.String() + "' expected")
	}
}

func (c *compiler) expect(t token) {
	c.check(t)
	c.next()
}

// expectClosing requires the token that closes a construct. The construct was opened at a line.
func (c *compiler) expectClosing(t, opened token, line int) {
	if c.accept(t) {
		return
	}
	if line == c.line {
		c.check(t)
	}
	c.failHere("'" + t.String() + "' expected (to close '" + opened.String() + "' at line " + strconv.Itoa(line) + ")")
}

func (c *compiler) name() string {
	c.check(tokenName)
	name := c.text
	c.next()
	return name
}

// declare adds a variable. It becomes visible when activate is called.
func (c *compiler) declare(name string) {
	if c.pending < 0 {
		c.pending = len(c.p.locals)
	}
	c.limit(len(c.locals)+len(c.p.locals)-c.pending+1, maxLocals, "local variables")
	c.p.locals = appendCounted(c, c.p.locals, local{name: name}, localBytes)
}

// activate makes the declared variables visible. They have the next registers.
func (c *compiler) activate() {
	for i := c.pending; i >= 0 && i < len(c.p.locals); i++ {
		v := &c.p.locals[i]
		v.register, v.start = len(c.locals), len(c.p.code)
		c.locals = append(c.locals, activeLocal{index: i, shadowed: c.symbols[v.name]})
		c.symbols[v.name] = symbol{owner: c, register: v.register}
	}
	c.pending = -1
}

// forget ends the scope of all variables except the first n.
func (c *compiler) forget(n int) {
	for _, active := range slices.Backward(c.locals[n:]) {
		v := &c.p.locals[active.index]
		v.end = len(c.p.code)
		if active.shadowed.owner == nil {
			delete(c.symbols, v.name)
		} else {
			c.symbols[v.name] = active.shadowed
		}
	}
	c.locals = c.locals[:n]
}

func (c *compiler) open(isLoop bool) {
	c.block = &block{outer: c.block, breaks: noJump, locals: len(c.locals), isLoop: isLoop}
}

func (c *compiler) close() {
	b := c.block
	c.block = b.outer
	c.forget(b.locals)
	if b.captured {
		c.emit(opClose, b.locals, 0, 0, 0)
	}
	c.free = len(c.locals)
	c.leadHere(b.breaks)
}

// find returns the variable that a name means here.
func (c *compiler) find(name string) expr {
	switch s := c.symbols[name]; s.owner {
	case nil:
		c.m.Charge(c.globalCharge)
		return newExpr(exprGlobal, c.stringConstant(name))
	case c:
		return newExpr(exprLocal, s.register)
	default:
		return newExpr(exprUp, c.capture(name, s))
	}
}

// outerCharge is the price for a name that is looked up in the enclosing function. Logs depend on it.
func (c *compiler) outerCharge() int { return len(c.outer.locals) / 8 }

// capture returns the index of the capture for a variable of an enclosing function.
func (c *compiler) capture(name string, s symbol) int {
	if i := slices.Index(c.captured, s); i >= 0 {
		return i
	}
	c.m.Charge(c.outerCharge())
	up := capture{name: name, register: s.owner == c.outer, index: uint8(s.register)}
	if up.register {
		b := c.outer.block
		for b.locals > s.register {
			b = b.outer
		}
		b.captured = true
	} else {
		up.index = uint8(c.outer.capture(name, s))
	}
	c.limit(len(c.captured)+1, maxCaptures, "upvalues")
	c.p.captures, c.captured = append(c.p.captures, up), append(c.captured, s)
	return len(c.captured) - 1
}
