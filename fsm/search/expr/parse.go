package expr

// maxDepth bounds the stack of the parser and of an evaluation. A chain such as a || b || c adds only one level.
const maxDepth = 128

// Expression is a parsed expression. It never changes, so goroutines may share it.
type Expression struct {
	root       node
	properties []string
	ambiguity  error
}

// Parse parses an expression. The result does not refer to source.
func Parse(c Counter, source []byte) (*Expression, error) {
	c.Count(1 + len(source)/scannedPerStep)
	p := parser{counter: c, source: source, token: scan(source, 0), positions: map[string]int{}}
	root, err := p.expression(orPrecedence)
	if err != nil {
		return nil, err
	}
	if p.token.kind != endToken {
		return nil, p.syntaxError()
	}
	return &Expression{root, p.properties, p.ambiguity}, nil
}

// Ambiguity returns the error of Redis for a chain of comparisons such as 1 < @a < 5, or nil. A new expression must
// not have one. Parse accepts it, and compares from left to right, because the FILTER of a stored index may have it.
func (e *Expression) Ambiguity() error { return e.ambiguity }

// Properties returns the distinct names of the properties, without @, in the order of their appearance.
// The caller must not change the result.
func (e *Expression) Properties() []string { return e.properties }

// Evaluate returns the value of the expression, where properties[i] is the value of Properties()[i]. It is an error
// to use a Missing property, except as the argument of exists. The result may share memory with the properties
// and with the expression.
func (e *Expression) Evaluate(c Counter, properties []Value) (Value, error) {
	return e.root.evaluate(c, properties)
}

// parser parses by precedence climbing.
type parser struct {
	counter    Counter
	source     []byte
	token      token // the next one
	depth      int
	properties []string
	positions  map[string]int // in properties
	ambiguity  error
}

// take consumes the next token. No token adds more than one node.
func (p *parser) take() token {
	p.counter.Count(2)
	p.counter.Allocate(nodeBytes)
	taken := p.token
	p.token = scan(p.source, taken.offset+len(taken.text))
	return taken
}

func (p *parser) expect(sign string) error {
	if !p.token.is(sign) {
		return p.syntaxError()
	}
	p.take()
	return nil
}

func (p *parser) syntaxError() error {
	return errorf("Syntax error at offset %d near '%s'", p.token.offset, excerpt(p.token.text))
}

// expression parses operands and the operators between them that have at least the lowest precedence.
func (p *parser) expression(lowest precedence) (node, error) {
	if p.depth == maxDepth {
		return nil, errTooDeep
	}
	p.depth++
	defer func() { p.depth-- }()

	first, err := p.operand()
	if err != nil {
		return nil, err
	}
	var links []link
	for {
		op := operators[string(p.token.text)]
		if op == nil || op.precedence < lowest {
			break
		}
		followsComparison := len(links) > 0 && links[len(links)-1].operator.precedence == comparisonPrecedence
		if followsComparison && op.precedence == comparisonPrecedence && p.ambiguity == nil {
			p.ambiguity = p.syntaxError()
		}
		p.take()
		// The right side has only tighter operators. But none is tighter than ^, which so groups from the right.
		right, err := p.expression(min(op.precedence+1, powerPrecedence))
		if err != nil {
			return nil, err
		}
		links = append(links, link{op, right})
	}
	if len(links) == 0 {
		return first, nil
	}
	return &chain{first, links}, nil
}

func (p *parser) operand() (node, error) {
	switch t := p.token; {
	case t.kind == numberToken || t.is("-") || t.is("+"):
		return p.number()
	case t.kind == stringToken:
		p.take()
		return &constant{StringOf(unescape(p.counter, t.text[1:len(t.text)-1]))}, nil
	case t.kind == propertyToken:
		return p.property(), nil
	case t.kind == nameToken:
		return p.name()
	case t.is("!"):
		p.take()
		operand, err := p.expression(comparisonPrecedence)
		if inner, isNegation := operand.(*negation); isNegation { // as in Redis, !!5 is 5
			return inner.operand, err
		}
		return &negation{operand}, err
	case t.is("("):
		p.take()
		inner, err := p.expression(orPrecedence)
		if err != nil {
			return nil, err
		}
		return inner, p.expect(")")
	}
	return nil, p.syntaxError()
}

func (p *parser) number() (node, error) {
	isNegative := p.token.is("-")
	if p.token.kind == signToken {
		p.take()
	}
	f, ok := StringOf(p.token.text).countedFloat(p.counter)
	if !ok || p.token.kind != numberToken {
		return nil, p.syntaxError()
	}
	p.take()
	if isNegative {
		f = -f
	}
	return &constant{NumberOf(f)}, nil
}

func (p *parser) property() node {
	text := p.take().text[1:]
	p.counter.Allocate(nodeBytes + len(text))
	name := string(unescape(p.counter, text))
	position, isKnown := p.positions[name]
	if !isKnown {
		position = len(p.properties)
		p.positions[name] = position
		p.properties = append(p.properties, name)
	}
	return &property{name, position}
}

// name parses NULL or the call of a function.
func (p *parser) name() (node, error) {
	name := p.take()
	switch {
	case p.token.is("("):
		args, err := p.arguments()
		if err != nil {
			return nil, err
		}
		return newCall(name.text, args)
	case name.is("NULL"):
		return &constant{Value{Kind: Null}}, nil
	}
	return nil, errorf("Unknown symbol '%s'", excerpt(name.text))
}

// arguments parses a list in parentheses.
func (p *parser) arguments() (args []node, err error) {
	p.take()
	for !p.token.is(")") {
		if len(args) > 0 {
			if err := p.expect(","); err != nil {
				return nil, err
			}
		}
		arg, err := p.expression(orPrecedence)
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
	}
	p.take()
	return args, nil
}
