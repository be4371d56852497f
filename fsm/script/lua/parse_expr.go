package lua

import "math/bits"

// expression reads an expression.
func (c *compiler) expression() expr { return c.operation(0) }

// operation reads an expression whose operators have a higher precedence than limit.
func (c *compiler) operation(limit int) expr {
	c.enter()
	var left expr
	if op := c.token; op == tokenNot || op == '-' || op == '#' {
		c.next()
		left = c.operation(unaryPriority)
		c.prefix(op, &left)
	} else {
		left = c.simple()
	}
	for {
		op := c.token
		b, is := binaries[op]
		if !is || b.left <= limit {
			break
		}
		c.next()
		c.infix(op, &left)
		right := c.operation(b.right)
		c.operate(op, &left, &right)
	}
	c.leave()
	return left
}

func (c *compiler) simple() expr {
	var e expr
	switch c.token {
	case tokenNumber:
		e = newExpr(exprNumber, 0)
		e.number = c.number
	case tokenString:
		e = newExpr(exprString, c.stringConstant(c.text))
	case tokenNil:
		e = newExpr(exprNil, 0)
	case tokenTrue:
		e = newExpr(exprTrue, 0)
	case tokenFalse:
		e = newExpr(exprFalse, 0)
	case tokenDots:
		if !c.p.isVararg {
			c.failHere("cannot use '...' outside a vararg function")
		}
		c.p.hasArg = false
		e = newExpr(exprVararg, c.emit(opVararg, 0, 1, 0, 0))
	case '{':
		return c.table()
	case tokenFunction:
		c.next()
		return c.body(false, c.line)
	default:
		return c.suffixed()
	}
	c.next()
	return e
}

// suffixed reads a variable, a call, or an access to a field.
func (c *compiler) suffixed() expr {
	var e expr
	line := c.line
	switch c.token {
	case '(':
		c.next()
		e = c.expression()
		c.expectClosing(')', '(', line)
		c.read(&e)
	case tokenName:
		e = c.find(c.name())
	default:
		c.failHere("unexpected symbol")
	}
	for {
		switch c.token {
		case '.':
			c.field(&e)
		case '[':
			table := c.toAnyRegister(&e)
			c.next()
			key := c.expression()
			c.toValue(&key)
			c.expect(']')
			c.index(&e, table, &key)
		case ':':
			c.next()
			name := c.stringConstant(c.name())
			c.self(&e, name)
			c.arguments(&e)
		case '(', tokenString, '{':
			c.toNextRegister(&e)
			c.arguments(&e)
		default:
			return e
		}
	}
}

// field reads .name
func (c *compiler) field(e *expr) {
	table := c.toAnyRegister(e)
	c.next()
	*e = newExpr(exprField, table)
	e.key = c.stringConstant(c.name())
}

func (c *compiler) index(e *expr, table int, key *expr) {
	if key.kind == exprString && !key.hasJumps() {
		*e = newExpr(exprField, table)
		e.key = key.info
		return
	}
	k := c.toAnyRegister(key)
	*e = newExpr(exprIndex, table)
	e.key = k
}

func (c *compiler) self(e *expr, name int) {
	object := c.toAnyRegister(e)
	c.releaseExpr(e)
	at := c.free
	c.reserve(2)
	c.emit(opSelf, at, object, 0, name)
	*e = newExpr(exprRegister, at)
}

// arguments reads the arguments of a call, and generates the call.
func (c *compiler) arguments(e *expr) {
	line := c.line
	var last expr
	switch c.token {
	case '(':
		if line != c.lastLine {
			c.failHere("ambiguous syntax (function call x new statement)")
		}
		c.next()
		if c.token != ')' {
			_, last = c.list()
			if last.kind == exprCall || last.kind == exprVararg {
				c.results(&last, -1)
			}
		}
		c.expectClosing(')', '(', line)
	case '{':
		last = c.table()
	case tokenString:
		last = newExpr(exprString, c.stringConstant(c.text))
		c.next()
	default:
		c.failHere("function arguments expected")
	}
	at, count := e.info, 0
	if last.kind != exprCall && last.kind != exprVararg {
		if last.kind != exprVoid {
			c.toNextRegister(&last)
		}
		count = c.free - at
	}
	*e = newExpr(exprCall, c.emit(opCall, at, count, 2, 0))
	c.setLine(line)
	c.free = at + 1
}

// list reads a list of expressions. It puts all but the last into registers.
func (c *compiler) list() (int, expr) {
	n, e := 1, c.expression()
	for c.accept(',') {
		c.toNextRegister(&e)
		e = c.expression()
		n++
	}
	return n, e
}

// itemsAtOnce is how many elements are collected in registers before one instruction adds them
// to the table.
const itemsAtOnce = 50

// table reads a table constructor.
func (c *compiler) table() expr {
	line := c.line
	at := c.emit(opNewTable, 0, 0, 0, 0)
	e := newExpr(exprAnywhere, at)
	c.toNextRegister(&e)
	items, keys, waiting := 0, 0, 0
	var item expr // the last element, not yet in a register
	c.expect('{')
	for c.token != '}' {
		if item.kind != exprVoid {
			c.toNextRegister(&item)
			item.kind = exprVoid
			if waiting == itemsAtOnce {
				c.emit(opSetList, e.info, waiting, 0, items-waiting+1)
				c.free, waiting = e.info+1, 0
			}
		}
		if c.token == '[' || c.token == tokenName && c.peek() == '=' {
			keys++
			c.keyed(e.info)
		} else {
			item = c.expression()
			items++
			waiting++
		}
		if !c.accept(',') && !c.accept(';') {
			break
		}
	}
	c.expectClosing('}', '{', line)
	c.lastItems(&e, &item, items, waiting)
	sized := bits.Len(uint(max(0, 2*keys-1))) // the exponent of the power of two that has room for the keys, plus one
	c.p.code[at] = c.p.code[at].withB(sized).withD(items)
	return e
}

func (c *compiler) lastItems(table, item *expr, items, waiting int) {
	switch {
	case waiting == 0:
		return
	case item.kind == exprCall || item.kind == exprVararg:
		c.results(item, -1)
		c.emit(opSetList, table.info, 0, 0, items-waiting+1)
	default:
		if item.kind != exprVoid {
			c.toNextRegister(item)
		}
		c.emit(opSetList, table.info, waiting, 0, items-waiting+1)
	}
	c.free = table.info + 1
}

// keyed reads name = value or [key] = value.
func (c *compiler) keyed(table int) {
	free := c.free
	var key, place expr
	if c.token == tokenName {
		key = newExpr(exprString, c.stringConstant(c.name()))
	} else {
		c.next()
		key = c.expression()
		c.toValue(&key)
		c.expect(']')
	}
	c.index(&place, table, &key)
	c.expect('=')
	value := c.expression()
	c.store(&place, &value)
	c.free = free
}

// body reads a function, starting with its parameters.
func (c *compiler) body(isMethod bool, line int) expr {
	f := c.function(line)
	f.expect('(')
	if isMethod {
		f.declare("self")
	}
	f.parameters()
	f.expect(')')
	f.chunk()
	f.expectClosing(tokenEnd, tokenFunction, line)
	f.finish()
	c.p.functions = append(c.p.functions, f.p)
	return newExpr(exprAnywhere, c.emit(opClosure, 0, 0, 0, len(c.p.functions)-1))
}

func (c *compiler) parameters() {
	for c.token != ')' {
		if c.accept(tokenDots) {
			c.p.isVararg, c.p.hasArg = true, true
			c.p.parameters = -1 // arg is a variable, and not a parameter
			c.declare("arg")
			break
		}
		if c.token != tokenName {
			c.failHere("<name> or '...' expected")
		}
		c.declare(c.name())
		if !c.accept(',') {
			break
		}
		if c.token == ')' {
			c.failHere("<name> or '...' expected")
		}
	}
	c.activate()
	c.p.parameters += len(c.locals)
	c.reserve(len(c.locals))
}
