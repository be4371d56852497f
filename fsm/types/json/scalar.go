package json

import (
	"math"
	"math/big"
	"strconv"

	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
	"redoubt/fsm/script/number"
)

func toggle(c datatype.Call) {
	path := pathAt(c, 2)
	u := newUpdate(c, path, is(document.Boolean), func(e *document.Editor, n document.Node) document.Node {
		opposite := document.Compact(c, strconv.AppendBool(nil, !n.Bool()))
		e.Replace(n, opposite)
		return opposite
	})
	u.finish(errNoPath+" or not a bool", func(n document.Node) {
		switch {
		case path.IsLegacy():
			c.Bulk(n.JSON())
		case n.Bool():
			c.Int(1)
		default:
			c.Int(0)
		}
	})
}

func strLen(c datatype.Call) {
	q := query{of: document.String, errNoKey: errNoKey, errNoPath: errNoPath, errType: errWrongType + "string"}
	q.run(c, func(n document.Node) { c.Int(int64(len(n.Text()))) })
}

func strAppend(c datatype.Call) {
	pathText, suffixText := []byte("."), c.Args()[2]
	if len(c.Args()) > 3 {
		pathText, suffixText = c.Args()[2], c.Args()[3]
	}
	path, suffix := parsePath(c, pathText), parseValue(c, suffixText)
	u := newUpdate(c, path, is(document.String), func(e *document.Editor, n document.Node) int64 {
		c.RefuseIf(suffix.Type() != document.String, errWrongType+"string")
		prefix := n.JSON()
		joined := concat(c, prefix[:len(prefix)-1], suffix.JSON()[1:])
		e.Replace(n, joined)
		return int64(len(joined.Text()))
	})
	u.finish(errNoPath+" or not a string", c.Int)
}

// operation is an arithmetic operation. For two integers, its result is exact or nil.
type operation struct {
	ofIntegers func(a, b *big.Int) *big.Int
	ofFloats   func(a, b float64) float64
	steps      int
}

func numIncrBy(c datatype.Call) {
	calculate(c, operation{new(big.Int).Add, func(a, b float64) float64 { return a + b }, 5})
}

func numMultBy(c datatype.Call) {
	calculate(c, operation{new(big.Int).Mul, func(a, b float64) float64 { return a * b }, 5})
}

func numPowBy(c datatype.Call) { calculate(c, operation{power, number.Pow, 50}) }

// power computes no result that is far too large.
func power(base, exponent *big.Int) *big.Int {
	const maxExponent = 63
	if exponent.Sign() < 0 || base.BitLen() > 1 && exponent.Int64() > maxExponent {
		return nil
	}
	return new(big.Int).Exp(base, exponent, nil)
}

func (o operation) apply(c datatype.Call, a, b document.Node) document.Node {
	c.Count(o.steps)
	i, isIntA := a.Int()
	j, isIntB := b.Int()
	if isIntA && isIntB {
		result := o.ofIntegers(big.NewInt(i), big.NewInt(j))
		c.RefuseIf(result == nil || !result.IsInt64(), "ERR numeric overflow")
		return document.Compact(c, strconv.AppendInt(nil, result.Int64(), 10))
	}
	result := o.ofFloats(a.Float(), b.Float())
	c.RefuseIf(math.IsNaN(result) || math.IsInf(result, 0), "ERR result is not a number")
	return document.Compact(c, document.AppendFloat(nil, result))
}

func calculate(c datatype.Call, o operation) {
	path, operand := pathAt(c, 2), parseValue(c, c.Args()[3])
	u := newUpdate(c, path, document.Node.IsNumeric, func(e *document.Editor, n document.Node) document.Node {
		c.RefuseIf(!operand.IsNumeric(), "bad input number")
		result := o.apply(c, n, operand)
		e.Replace(n, result)
		return result
	})
	switch {
	case c.IsRESP3():
		u.replyAll(func(n document.Node) { replyScalar(c, n) })
	case path.IsLegacy():
		c.Bulk(u.last(errNoPath + " or does not contains a number").JSON())
	default:
		replyNumbers(c, u.results)
	}
	u.Apply()
}

// replyNumbers replies an array as JSON text.
func replyNumbers(c datatype.Call, numbers []*document.Node) {
	p := printer{c: c}
	p.begin("[")
	for _, n := range numbers {
		p.beginChild()
		if n == nil {
			p.sign("null")
		} else {
			p.print(*n)
		}
	}
	p.end("]")
	p.flush()
}
