package lua

// binaryOperator is an operator with its code and its precedence to the left and to the right.
type binaryOperator struct {
	op          operation
	left, right int
}

const unaryPriority = 8

// These two operators do not always evaluate both sides. They reuse the numbers of other
// operations.
const (
	opAnd = opCall
	opOr  = opTailCall
)

var binaries = map[token]binaryOperator{
	'+': {opAdd, 6, 6}, '-': {opSub, 6, 6}, '*': {opMul, 7, 7}, '/': {opDiv, 7, 7}, '%': {opMod, 7, 7},
	'^': {opPow, 10, 9}, tokenConcat: {opConcat, 5, 4},
	tokenNotEqual: {opEqual, 3, 3}, tokenEqual: {opEqual, 3, 3},
	'<': {opLess, 3, 3}, tokenLessEqual: {opLessEqual, 3, 3},
	'>': {opLess, 3, 3}, tokenGreaterEqual: {opLessEqual, 3, 3},
	tokenAnd: {opAnd, 2, 2}, tokenOr: {opOr, 1, 1},
}

// prefix generates the code of not, - and #.
func (c *compiler) prefix(op token, e *expr) {
	switch {
	case op == tokenNot:
		c.not(e)
		return
	case op == '-' && e.isNumeral():
		e.number = -e.number
		return
	}
	r := c.toAnyRegister(e)
	c.releaseExpr(e)
	if op == '-' {
		e.set(exprAnywhere, c.emit(opNeg, 0, r, 0, 0))
	} else {
		e.set(exprAnywhere, c.emit(opLen, 0, r, 0, 0))
	}
}

func (c *compiler) not(e *expr) {
	c.read(e)
	switch e.kind {
	case exprNil, exprFalse:
		e.kind = exprTrue
	case exprString, exprNumber, exprTrue:
		e.kind = exprFalse
	case exprJump:
		c.negate(e.info)
	default:
		if e.kind != exprRegister {
			c.reserve(1)
			c.load(e, c.free-1)
		}
		c.releaseExpr(e)
		e.set(exprAnywhere, c.emit(opNot, 0, e.info, 0, 0))
	}
	e.ifTrue, e.ifFalse = e.ifFalse, e.ifTrue
	c.dropValues(e.ifTrue)
	c.dropValues(e.ifFalse)
}

// dropValues changes the jumps of a list so that they do not copy a value: the operator not has
// changed it.
func (c *compiler) dropValues(list int) {
	for ; list != noJump; list = c.p.code[list].d() {
		c.bringsValue(list, noRegister)
	}
}

// infix is called after the left side was read, and before the right side.
func (c *compiler) infix(op token, e *expr) {
	switch op {
	case tokenAnd:
		c.jumpUnless(e)
	case tokenOr:
		c.jumpIf(e)
	case tokenConcat:
		c.toNextRegister(e)
	default:
		if !e.isNumeral() {
			c.toAnyRegister(e)
		}
	}
}

// operate is called after the right side was read. It stores the result in left.
func (c *compiler) operate(op token, left, right *expr) {
	switch op {
	case tokenAnd:
		c.read(right)
		c.join(&right.ifFalse, left.ifFalse)
		*left = *right
	case tokenOr:
		c.read(right)
		c.join(&right.ifTrue, left.ifTrue)
		*left = *right
	case tokenConcat:
		c.concat(left, right)
	case '+', '-', '*', '/', '%', '^':
		c.arithmetic(binaries[op].op, left, right)
	default:
		c.compare(op, left, right)
	}
}

// concat combines a .. (b .. c) into one instruction.
func (c *compiler) concat(left, right *expr) {
	c.toValue(right)
	if right.kind == exprAnywhere {
		if i := c.p.code[right.info]; i.op() == opConcat {
			c.release(left.info)
			c.p.code[right.info] = i.withB(left.info)
			left.set(exprAnywhere, right.info)
			return
		}
	}
	c.toNextRegister(right)
	c.release(right.info)
	c.release(left.info)
	left.set(exprAnywhere, c.emit(opConcat, 0, left.info, right.info, 0))
}

func (c *compiler) arithmetic(op operation, left, right *expr) {
	if left.isNumeral() && right.isNumeral() {
		if f, ok := fold(op, left.number, right.number); ok {
			left.number = f
			return
		}
	}
	if right.isNumeral() {
		l := c.toAnyRegister(left)
		c.releaseExpr(left)
		left.set(exprAnywhere, c.emit(op-opAdd+opAddK, 0, l, 0, c.constant(Number(right.number))))
		return
	}
	l, r := c.bothInRegisters(left, right)
	left.set(exprAnywhere, c.emit(op, 0, l, r, 0))
}

// bothInRegisters puts both values into registers, and releases these registers.
func (c *compiler) bothInRegisters(left, right *expr) (int, int) {
	r := c.toAnyRegister(right)
	l := c.toAnyRegister(left) // it is there already, unless it is a constant
	c.release(max(l, r))
	if l != r {
		c.release(min(l, r))
	}
	return l, r
}

func (c *compiler) compare(op token, left, right *expr) {
	code, truth := binaries[op].op, 1
	if op == tokenNotEqual {
		truth = 0
	}
	mirrored := op == '>' || op == tokenGreaterEqual
	if code == opEqual && c.smallConstant(left) >= 0 {
		*left, *right = *right, *left // the order of evaluation makes no difference here
	}
	if k := c.smallConstant(right); k >= 0 && (code == opEqual || right.kind == exprNumber) {
		l := c.toAnyRegister(left)
		c.releaseExpr(left)
		code += opEqualK - opEqual
		if mirrored {
			code += opMoreK - opLessK
		}
		left.set(exprJump, c.emit(code, l, k, truth, noJump))
		return
	}
	l, r := c.bothInRegisters(left, right)
	if mirrored {
		l, r = r, l
	}
	left.set(exprJump, c.emit(code, l, r, truth, noJump))
}

// smallConstant returns the index of a constant if it fits into the operand b, otherwise -1.
func (c *compiler) smallConstant(e *expr) int {
	k := -1
	if e.hasJumps() {
		return k
	}
	switch e.kind {
	case exprNil:
		k = c.constant(Nil)
	case exprTrue:
		k = c.constant(True)
	case exprFalse:
		k = c.constant(False)
	case exprString:
		if len(c.p.constants[e.info].str()) < longString { // comparing longer strings costs instructions
			k = e.info
		}
	case exprNumber:
		k = c.constant(Number(e.number))
	}
	if k > 255 {
		return -1
	}
	return k
}
