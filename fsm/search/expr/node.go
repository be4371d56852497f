package expr

// node is a part of an expression. Its value is never Missing.
type node interface {
	evaluate(c Counter, properties []Value) (Value, error)
}

type constant struct{ value Value }

func (n *constant) evaluate(Counter, []Value) (Value, error) { return n.value, nil }

type property struct {
	name     string
	position int
}

func (n *property) evaluate(_ Counter, properties []Value) (Value, error) {
	if properties[n.position].Kind == Missing {
		return Value{}, missingValueError(n.name)
	}
	return properties[n.position], nil
}

type negation struct{ operand node }

func (n *negation) evaluate(c Counter, properties []Value) (Value, error) {
	c.Count(1)
	v, err := n.operand.evaluate(c, properties)
	if err != nil {
		return Value{}, err
	}
	return booleanOf(!v.IsTrue()), nil
}

// chain applies operators from left to right.
type chain struct {
	first node
	links []link
}

type link struct {
	operator *operator
	right    node
}

func (n *chain) evaluate(c Counter, properties []Value) (Value, error) {
	left, err := n.first.evaluate(c, properties)
	for i := 0; i < len(n.links) && err == nil; i++ {
		left, err = n.links[i].apply(c, left, properties)
	}
	return left, err
}

func (l link) apply(c Counter, left Value, properties []Value) (Value, error) {
	c.Count(1)
	if l.operator.isDecidedBy(left) {
		return booleanOf(left.IsTrue()), nil
	}
	right, err := l.right.evaluate(c, properties)
	if err != nil {
		return Value{}, err
	}
	return l.operator.apply(c, left, right)
}

// existence is the function exists. Its argument may be a missing property. As in Redis, Null exists.
type existence struct{ operand node }

func (n *existence) evaluate(c Counter, properties []Value) (Value, error) {
	c.Count(1)
	if p, ok := n.operand.(*property); ok {
		return booleanOf(properties[p.position].Kind != Missing), nil
	}
	_, err := n.operand.evaluate(c, properties)
	return booleanOf(true), err
}

// choice is the function case. It evaluates only one of its branches.
type choice struct{ condition, ifTrue, ifFalse node }

func (n *choice) evaluate(c Counter, properties []Value) (Value, error) {
	c.Count(1)
	condition, err := n.condition.evaluate(c, properties)
	switch {
	case err != nil:
		return Value{}, err
	case condition.IsTrue():
		return n.ifTrue.evaluate(c, properties)
	}
	return n.ifFalse.evaluate(c, properties)
}

// call is any other function.
type call struct {
	name     string
	function *function
	args     []node
}

func (n *call) evaluate(c Counter, properties []Value) (Value, error) {
	c.Count(1 + len(n.args))
	args := make([]Value, len(n.args)) // short-lived, and smaller than what Parse has counted
	for i, arg := range n.args {
		v, err := arg.evaluate(c, properties)
		if err != nil {
			return Value{}, err
		}
		if want := n.function.kindOf(i); want != anyKind && want != v.Kind {
			return Value{}, kindError(n.name, i, v.Kind, want)
		}
		args[i] = v
	}
	return n.function.apply(c, args)
}
