package lua

// chunk reads statements up to the end of a block.
func (c *compiler) chunk() {
	c.enter()
	for last := false; !last && !c.atEnd(); {
		last = c.statement()
		c.accept(';')
		c.free = len(c.locals)
	}
	c.leave()
}

func (c *compiler) atEnd() bool {
	switch c.token {
	case tokenElse, tokenElseif, tokenEnd, tokenEOF, tokenUntil:
		return true
	}
	return false
}

func (c *compiler) inner() {
	c.open(false)
	c.chunk()
	c.close()
}

// statement reads one statement. It reports whether this statement must be the last one of its
// block.
func (c *compiler) statement() bool {
	line := c.line
	switch c.token {
	case tokenIf:
		c.ifs(line)
	case tokenWhile:
		c.while(line)
	case tokenDo:
		c.next()
		c.inner()
		c.expectClosing(tokenEnd, tokenDo, line)
	case tokenFor:
		c.loop(line)
	case tokenRepeat:
		c.repeat(line)
	case tokenFunction:
		c.functionStatement(line)
	case tokenLocal:
		c.next()
		if c.accept(tokenFunction) {
			c.localFunction()
		} else {
			c.localVariables()
		}
	case tokenReturn:
		c.returns()
		return true
	case tokenBreak:
		c.next()
		c.breaks()
		return true
	default:
		c.callOrAssignment()
	}
	return false
}

func (c *compiler) condition() int {
	e := c.expression()
	if e.kind == exprNil {
		e.kind = exprFalse
	}
	c.jumpUnless(&e)
	return e.ifFalse
}

func (c *compiler) ifs(line int) {
	end := noJump
	for {
		c.next() // if or elseif
		otherwise := c.condition()
		c.expect(tokenThen)
		c.inner()
		if c.token == tokenElseif || c.token == tokenElse {
			c.add(&end, c.jump())
		}
		c.leadHere(otherwise)
		if c.token != tokenElseif {
			break
		}
	}
	if c.accept(tokenElse) {
		c.inner()
	}
	c.expectClosing(tokenEnd, tokenIf, line)
	c.leadHere(end)
}

func (c *compiler) while(line int) {
	c.next()
	start := c.here()
	end := c.condition()
	c.open(true)
	c.expect(tokenDo)
	c.inner()
	c.lead(c.jump(), start)
	c.expectClosing(tokenEnd, tokenWhile, line)
	c.close()
	c.leadHere(end)
}

func (c *compiler) repeat(line int) {
	start := c.here()
	c.open(true)
	c.open(false)
	c.next()
	c.chunk()
	c.expectClosing(tokenUntil, tokenRepeat, line)
	again := c.condition() // the condition can use the variables of the block
	if c.block.captured {
		c.breaks()
		c.leadHere(again)
		c.close()
		again = c.jump()
	} else {
		c.close()
	}
	c.leadAll(again, start)
	c.close()
}

func (c *compiler) breaks() {
	captured := false
	b := c.block
	for ; b != nil && !b.isLoop; b = b.outer {
		captured = captured || b.captured
	}
	if b == nil {
		c.failHere("no loop to break")
	}
	if captured {
		c.emit(opClose, b.locals, 0, 0, 0)
	}
	c.add(&b.breaks, c.jump())
}

func (c *compiler) loop(line int) {
	c.open(true)
	c.next()
	name := c.name()
	switch c.token {
	case '=':
		c.numeric(name, line)
	case ',', tokenIn:
		c.generic(name)
	default:
		c.failHere("'=' or 'in' expected")
	}
	c.expectClosing(tokenEnd, tokenFor, line)
	c.close()
}

func (c *compiler) numeric(name string, line int) {
	base := c.free
	c.declare("(for index)")
	c.declare("(for limit)")
	c.declare("(for step)")
	c.next()
	c.single()
	c.expect(',')
	c.single()
	if c.accept(',') {
		c.single()
	} else {
		c.emit(opConst, c.free, 0, 0, c.constant(Number(1)))
		c.reserve(1)
	}
	c.activate()
	c.expect(tokenDo)
	prepare := c.emit(opForPrep, base, 0, 0, noJump)
	c.loopBody(name)
	c.lead(prepare, c.here())
	c.lead(c.emit(opForLoop, base, 0, 0, noJump), prepare+1)
	c.setLine(line)
}

func (c *compiler) single() {
	e := c.expression()
	c.toNextRegister(&e)
}

func (c *compiler) generic(name string) {
	base := c.free
	c.declare("(for generator)")
	c.declare("(for state)")
	c.declare("(for control)")
	c.declare("(for position)")
	names := []string{name}
	for c.accept(',') {
		names = appendCounted(c, names, c.name(), stringBytes)
	}
	c.expect(tokenIn)
	line := c.line
	n, e := c.list()
	c.adjust(3, n, &e)
	c.loadNil(c.free, 1)
	c.reserve(1 + 3) // opIterate calls the iterator in the registers after them
	c.free -= 3
	c.activate()
	c.expect(tokenDo)
	prepare := c.jump()
	c.loopBody(names...)
	c.lead(prepare, c.here())
	c.emit(opIterate, base, 0, len(names), 0)
	c.setLine(line)
	c.lead(c.emit(opIterated, base, 0, 0, noJump), prepare+1)
	c.setLine(line)
}

func (c *compiler) loopBody(names ...string) {
	c.open(false)
	for _, name := range names {
		c.declare(name)
	}
	c.activate()
	c.reserve(len(names))
	c.inner()
	c.close()
}

// adjust makes n expressions produce the wanted number of values. e is the last of the
// expressions.
func (c *compiler) adjust(wanted, n int, e *expr) {
	extra := wanted - n
	if e.kind == exprCall || e.kind == exprVararg {
		extra = max(0, extra+1)
		c.results(e, extra)
		if extra > 1 {
			c.reserve(extra - 1)
		}
		return
	}
	if e.kind != exprVoid {
		c.toNextRegister(e)
	}
	if extra > 0 {
		c.reserve(extra)
		c.loadNil(c.free-extra, extra)
	}
}

func (c *compiler) functionStatement(line int) {
	c.next()
	place := c.find(c.name())
	for c.token == '.' {
		c.field(&place)
	}
	isMethod := c.token == ':'
	if isMethod {
		c.field(&place)
	}
	f := c.body(isMethod, line)
	c.store(&place, &f)
	c.setLine(line)
}

func (c *compiler) localFunction() {
	c.declare(c.name())
	c.activate()
	c.reserve(1)
	f := c.body(false, c.line)
	c.toRegister(&f, len(c.locals)-1)
	c.p.locals[c.locals[len(c.locals)-1].index].start = len(c.p.code)
}

func (c *compiler) localVariables() {
	names := 0
	for first := true; first || c.accept(','); first = false {
		c.declare(c.name())
		names++
	}
	n, e := 0, expr{}
	if c.accept('=') {
		n, e = c.list()
	}
	c.adjust(names, n, &e)
	c.activate()
}

func (c *compiler) returns() {
	c.next()
	if c.atEnd() || c.token == ';' {
		c.emit(opReturn, 0, 1, 0, 0)
		return
	}
	n, e := c.list()
	switch {
	case e.kind == exprCall || e.kind == exprVararg:
		c.results(&e, -1)
		if i := c.p.code[e.info]; e.kind == exprCall && n == 1 {
			c.p.code[e.info] = encode(opTailCall, int(i.a()), int(i.b()), 0, 0)
		}
		c.emit(opReturn, len(c.locals), 0, 0, 0)
	case n == 1:
		c.emit(opReturn, c.toAnyRegister(&e), 2, 0, 0)
	default:
		c.toNextRegister(&e)
		c.emit(opReturn, len(c.locals), n+1, 0, 0)
	}
}
