package vectorset

import (
	"bytes"

	"redoubt/fsm/datatype"
)

const (
	letters       = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	selectorChars = letters + digits + "_-"
	operatorChars = letters + "+-*%/!()<>=|&"
)

// spellings has the longer of two similar ones first.
var spellings = []struct {
	text     string
	operator operator
}{
	{"(", opOpen}, {")", opClose}, {"!=", opUnequal}, {"!", opNot}, {"not", opNot}, {"**", opPower}, {"*", opTimes},
	{"/", opDivide}, {"%", opModulo}, {"+", opPlus}, {"-", opMinus}, {">=", opAtLeast}, {">", opAbove},
	{"<=", opAtMost}, {"<", opBelow}, {"==", opEqual}, {"in", opIn}, {"and", opAnd}, {"&&", opAnd}, {"or", opOr},
	{"||", opOr},
}

func (op operator) precedence() int {
	switch op {
	case opNot:
		return 7
	case opPower:
		return 6
	case opTimes, opDivide, opModulo:
		return 5
	case opPlus, opMinus:
		return 4
	case opAnd:
		return 2
	case opOr:
		return 1
	case opOpen, opClose:
		return 0
	default:
		return 3
	}
}

// parser turns an expression into postfix order with Dijkstra's shunting yard. Like Redis it checks only that each
// operator has its operands, and not where they stand.
type parser struct {
	*filter
	rest        []byte
	waiting     []operator
	operands    int // that the program so far leaves on the stack
	isMalformed bool
}

// parseFilter returns nil and the text near the error if the expression is wrong. A zero byte ends it.
func parseFilter(c datatype.Counter, expression []byte) (_ *filter, near []byte) {
	c.Count(len(expression))
	expression, _, _ = bytes.Cut(expression, []byte{0})
	p := parser{filter: &filter{Counter: c}, rest: skipBlanks(expression)}
	for mayBeNegative := true; len(p.rest) > 0; p.rest = skipBlanks(p.rest) {
		token, ok := p.token(mayBeNegative)
		if !ok && len(p.rest) > 0 {
			return nil, p.rest
		} else if !ok {
			return nil, expression
		}
		p.add(token)
		mayBeNegative = token.kind == operatorKind && token.operator != opClose
	}
	p.release(opOr.precedence())
	if p.isMalformed || len(p.waiting) > 0 || p.operands != 1 {
		return nil, expression
	}
	return p.filter, nil
}

func (p *parser) add(token value) {
	switch op := token.operator; {
	case token.kind != operatorKind:
		p.program = p.with(p.program, token)
		p.operands++
		return
	case op == opClose:
		p.release(opOr.precedence())
		p.isMalformed = p.isMalformed || len(p.waiting) == 0
		p.waiting = p.waiting[:max(len(p.waiting)-1, 0)]
		return
	case op == opPower: // it binds to the right
		p.release(op.precedence() + 1)
	case op != opOpen:
		p.release(op.precedence())
	}
	p.waiting = append(datatype.Grow(p, p.waiting, 1, 1), token.operator)
}

// release moves the waiting operators with at least this precedence to the program.
func (p *parser) release(precedence int) {
	for top := len(p.waiting) - 1; top >= 0 && p.waiting[top].precedence() >= precedence; top-- {
		op := p.waiting[top]
		p.waiting, p.program = p.waiting[:top], p.with(p.program, value{kind: operatorKind, operator: op})
		if op != opNot {
			p.operands--
		}
		p.isMalformed = p.isMalformed || p.operands < 1
	}
}

// token reads one. After an error, the rest begins where Redis would have stopped.
func (p *parser) token(mayBeNegative bool) (v value, ok bool) {
	switch first, after := p.rest[0], p.rest[1:]; {
	case beginsWithAny(p.rest, digits+`"'`) || mayBeNegative && first == '-' && beginsWithAny(after, digits):
		return p.constant()
	case first == '.' && (len(after) == 0 || beginsWithAny(after, selectorChars)):
		v.kind = selectorKind
		v.text, p.rest = cutRun(after, selectorChars)
		return v, true
	case first == '[':
		return p.list()
	}
	for _, s := range spellings {
		if rest, found := bytes.CutPrefix(p.rest, []byte(s.text)); found {
			p.rest = rest
			return value{kind: operatorKind, operator: s.operator}, true
		}
	}
	var word []byte
	word, p.rest = cutRun(p.rest, operatorChars)
	return value{kind: nullKind}, string(word) == "null"
}

// constant reads a number or a string. A string keeps its backslashes.
func (p *parser) constant() (v value, ok bool) {
	switch {
	case beginsWithAny(p.rest, `"'`):
		v.kind = textKind
		v.text, p.rest, ok = cutQuoted(p.rest)
	case beginsWithAny(p.rest, digits+"-"):
		run, _ := cutRun(p.rest[1:], digits+".eE")
		v.number, ok = p.parseNumber(p.rest[:1+len(run)])
		p.rest = p.rest[min(1+len(run), maxNumberBytes):]
	}
	return v, ok
}

func (p *parser) list() (v value, ok bool) {
	v.kind, p.rest = listKind, skipBlanks(p.rest[1:])
	for hasMore := true; hasMore && !beginsWithAny(p.rest, "]"); p.rest, hasMore = cutSign(p.rest, ',') {
		element, ok := p.constant()
		if !ok {
			return v, false
		}
		v.list = p.with(v.list, element)
	}
	p.rest, ok = cutSign(p.rest, ']')
	return v, ok
}
