package document

import (
	"bytes"
	"cmp"
)

type operator uint8

const (
	exists operator = iota
	not
	and
	or
	equal
	less
	lessOrEqual
	greater
	greaterOrEqual
	matches
)

// condition is the expression of a filter.
type condition struct {
	operator    operator
	parts       []*condition // of not, and, or
	left, right operand
	pattern     *pattern // of matches, if right is a literal
}

// operand is a literal, or a path that begins with $ or @.
type operand struct {
	literal    []byte // compact text
	segments   []segment
	isRelative bool
}

// any reports whether a test is true for one of the values of the operand.
func (o *operand) any(root, current Node, test func(Node) bool) bool {
	start := root
	switch {
	case o.literal != nil:
		return test(Compact(root.counter, o.literal))
	case o.isRelative:
		start = current
	}
	return !walk(o.segments, &root, start, func(n Node) bool { return !test(n) })
}

func (c *condition) holds(root, current Node) bool {
	root.counter.Count(2)
	switch c.operator {
	case exists:
		return string(c.left.literal) != "false" && c.left.any(root, current, func(Node) bool { return true })
	case not:
		return !c.parts[0].holds(root, current)
	case and, or:
		decisive := c.operator == or
		for _, part := range c.parts {
			if part.holds(root, current) == decisive {
				return decisive
			}
		}
		return !decisive
	case equal, less, lessOrEqual, greater, greaterOrEqual, matches: // they follow
	}
	return c.left.any(root, current, func(a Node) bool {
		return c.right.any(root, current, func(b Node) bool { return c.relates(a, b) })
	})
}

func (c *condition) relates(a, b Node) bool {
	a.counter.Count(1)
	if c.operator == matches {
		return a.Type() == String && b.Type() == String && c.isMatch(a, b)
	}
	if c.operator == equal && a.IsContainer() {
		return a.Equal(b)
	}
	order, isComparable := compare(a, b)
	switch {
	case !isComparable:
		return false
	case order < 0:
		return c.operator == less || c.operator == lessOrEqual
	case order > 0:
		return c.operator == greater || c.operator == greaterOrEqual
	}
	return c.operator != less && c.operator != greater
}

// isMatch takes a bad pattern in a document for one that matches nothing.
func (c *condition) isMatch(text, expression Node) bool {
	p := c.pattern
	if p == nil {
		p, _ = compilePattern(text.counter, expression.Text())
	}
	return p != nil && p.isIn(text.counter, text.Text())
}

// compare orders two numbers, or two other scalars of the same type.
func compare(a, b Node) (order int, isComparable bool) {
	switch {
	case a.IsNumeric() && b.IsNumeric():
		i, isIntA := a.Int()
		j, isIntB := b.Int()
		if isIntA && isIntB {
			return cmp.Compare(i, j), true
		}
		return cmp.Compare(a.Float(), b.Float()), true
	case a.Type() != b.Type() || a.IsContainer():
		return 0, false
	case a.Type() == String:
		return bytes.Compare(a.Text(), b.Text()), true
	}
	return bytes.Compare(a.value(), b.value()), true // false comes before true
}
