package lua

import "math"

type exprKind uint8

const (
	exprVoid     exprKind = iota
	exprNil               // these five are constants
	exprTrue              //
	exprFalse             //
	exprString            // info is the constant
	exprNumber            // number is the value
	exprLocal             // info is the register of the variable
	exprUp                // info is the number of the captured variable
	exprGlobal            // info is the constant with the name
	exprField             // info is the register of the table, key the constant
	exprIndex             // info is the register of the table, key that of the key
	exprJump              // info is the jump that is taken if the expression is true
	exprAnywhere          // info is the instruction whose result can go to any register
	exprRegister          // info is the register with the value
	exprCall              // info is the instruction
	exprVararg            // info is the instruction
)

// expr is an expression whose code may not be complete.
type expr struct {
	kind      exprKind
	info, key int
	number    float64
	ifTrue    int // jumps that leave the expression if it is true
	ifFalse   int
}

func newExpr(kind exprKind, info int) expr {
	return expr{kind: kind, info: info, ifTrue: noJump, ifFalse: noJump}
}

func (e *expr) set(kind exprKind, info int) { e.kind, e.info = kind, info }

func (e *expr) hasJumps() bool  { return e.ifTrue != e.ifFalse }
func (e *expr) isNumeral() bool { return e.kind == exprNumber && !e.hasJumps() }

// oneResult reduces a call or ... to its first value.
func (c *compiler) oneResult(e *expr) {
	code := c.p.code
	switch e.kind {
	case exprCall:
		e.set(exprRegister, int(code[e.info].a()))
	case exprVararg:
		code[e.info] = code[e.info].withB(2)
		e.kind = exprAnywhere
	}
}

// results sets how many values a call or ... returns; -1 means all.
func (c *compiler) results(e *expr, n int) {
	i := &c.p.code[e.info]
	switch e.kind {
	case exprCall:
		*i = i.withC(n + 1)
	case exprVararg:
		*i = i.withB(n + 1).withA(c.free)
		c.reserve(1)
	}
}

// read generates the code that reads a variable.
func (c *compiler) read(e *expr) {
	switch e.kind {
	case exprLocal:
		e.kind = exprRegister
	case exprUp:
		e.set(exprAnywhere, c.emit(opGetUp, 0, e.info, 0, 0))
	case exprGlobal:
		e.set(exprAnywhere, c.emit(opGetGlobal, 0, 0, 0, e.info))
	case exprField:
		c.release(e.info)
		e.set(exprAnywhere, c.emit(opGetField, 0, e.info, 0, e.key))
	case exprIndex:
		c.release(e.key)
		c.release(e.info)
		e.set(exprAnywhere, c.emit(opIndex, 0, e.info, e.key, 0))
	case exprCall, exprVararg:
		c.oneResult(e)
	}
}

// load generates the code that puts the value into a register. It does not handle the jumps of
// the expression.
func (c *compiler) load(e *expr, register int) {
	c.read(e)
	switch e.kind {
	case exprNil:
		c.loadNil(register, 1)
	case exprTrue, exprFalse:
		c.emit(opBool, register, b2i(e.kind == exprTrue), 0, 0)
	case exprString:
		c.emit(opConst, register, 0, 0, e.info)
	case exprNumber:
		c.emit(opConst, register, 0, 0, c.constant(Number(e.number)))
	case exprAnywhere:
		c.p.code[e.info] = c.p.code[e.info].withA(register)
	case exprRegister:
		if e.info != register {
			c.emit(opMove, register, e.info, 0, 0)
		}
	default:
		return
	}
	e.set(exprRegister, register)
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (c *compiler) loadNil(from, n int) {
	if last := len(c.p.code) - 1; last >= c.destination && last >= 0 {
		if i := c.p.code[last]; i.op() == opNil && int(i.a()) <= from && from <= int(i.b())+1 {
			c.p.code[last] = i.withB(max(int(i.b()), from+n-1))
			return
		}
	}
	c.emit(opNil, from, from+n-1, 0, 0)
}

// toRegister puts the value into a register. All jumps of the expression lead to the code after
// it.
func (c *compiler) toRegister(e *expr, register int) {
	c.load(e, register)
	if e.kind == exprJump {
		c.add(&e.ifTrue, e.info)
	}
	if e.hasJumps() {
		isFalse, isTrue := noJump, noJump
		if c.needsValue(e.ifTrue) || c.needsValue(e.ifFalse) {
			over := noJump
			if e.kind != exprJump {
				over = c.jump()
			}
			isFalse = c.here()
			c.emit(opBool, register, 0, 0, 1)
			isTrue = c.here()
			c.emit(opBool, register, 1, 0, 0)
			c.leadHere(over)
		}
		end := c.here()
		c.leadTests(e.ifFalse, end, register, isFalse)
		c.leadTests(e.ifTrue, end, register, isTrue)
	}
	*e = newExpr(exprRegister, register)
}

// needsValue reports whether the list contains a jump that does not copy the value itself.
func (c *compiler) needsValue(list int) bool {
	for ; list != noJump; list = c.p.code[list].d() {
		if c.p.code[list].op() != opTestSet {
			return true
		}
	}
	return false
}

func (c *compiler) toNextRegister(e *expr) {
	c.read(e)
	c.releaseExpr(e)
	c.reserve(1)
	c.toRegister(e, c.free-1)
}

// toAnyRegister puts the value into a register. If it is a variable, it stays where it is.
func (c *compiler) toAnyRegister(e *expr) int {
	c.read(e)
	if e.kind == exprRegister {
		if !e.hasJumps() {
			return e.info
		}
		if e.info >= len(c.locals) {
			c.toRegister(e, e.info)
			return e.info
		}
	}
	c.toNextRegister(e)
	return e.info
}

func (c *compiler) toValue(e *expr) {
	if e.hasJumps() {
		c.toAnyRegister(e)
	} else {
		c.read(e)
	}
}

func (c *compiler) releaseExpr(e *expr) {
	if e.kind == exprRegister {
		c.release(e.info)
	}
}

// store assigns the value to a variable.
func (c *compiler) store(place, value *expr) {
	if place.kind == exprLocal {
		c.releaseExpr(value)
		c.toRegister(value, place.info)
		return
	}
	r := c.toAnyRegister(value)
	switch place.kind {
	case exprUp:
		c.emit(opSetUp, r, place.info, 0, 0)
	case exprGlobal:
		c.emit(opSetGlobal, r, 0, 0, place.info)
	case exprField:
		c.emit(opSetField, place.info, r, 0, place.key)
	case exprIndex:
		c.emit(opSetIndex, place.info, place.key, r, 0)
	}
	c.releaseExpr(value)
}

// jumpUnless generates a jump that is taken if the expression is false. It collects all such
// jumps. If the expression is true, the next instruction follows.
func (c *compiler) jumpUnless(e *expr) {
	at := noJump
	c.read(e)
	switch e.kind {
	case exprString, exprNumber, exprTrue:
	case exprFalse:
		at = c.jump()
	case exprJump:
		c.negate(e.info)
		at = e.info
	default:
		at = c.test(e, false)
	}
	c.add(&e.ifFalse, at)
	c.leadHere(e.ifTrue)
	e.ifTrue = noJump
}

// jumpIf is the opposite of jumpUnless.
func (c *compiler) jumpIf(e *expr) {
	at := noJump
	c.read(e)
	switch e.kind {
	case exprNil, exprFalse:
	case exprTrue:
		at = c.jump()
	case exprJump:
		at = e.info
	default:
		at = c.test(e, true)
	}
	c.add(&e.ifTrue, at)
	c.leadHere(e.ifFalse)
	e.ifFalse = noJump
}

func (c *compiler) negate(at int) {
	c.p.code[at] = c.p.code[at].withC(1 - int(c.p.code[at].c()))
}

// test generates a jump that is taken if the truth of the expression equals truth.
func (c *compiler) test(e *expr, truth bool) int {
	if e.kind == exprAnywhere {
		if i := c.p.code[e.info]; i.op() == opNot && e.info == len(c.p.code)-1 {
			c.p.code, c.p.lines = c.p.code[:e.info], c.p.lines[:e.info]
			return c.emit(opTest, int(i.b()), 0, b2i(!truth), noJump)
		}
	}
	if e.kind != exprRegister {
		c.reserve(1)
		c.load(e, c.free-1)
	}
	c.releaseExpr(e)
	return c.emit(opTestSet, noRegister, e.info, b2i(truth), noJump)
}

// fold computes an operation between constants at compile time.
func fold(op operation, a, b float64) (float64, bool) {
	if (op == opDiv || op == opMod) && b == 0 {
		return 0, false
	}
	f := arith(op, a, b)
	return f, !math.IsNaN(f)
}
