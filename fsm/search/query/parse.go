package query

import (
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// maxDepth bounds the stack of all functions that walk a query.
const maxDepth = 256

// parser returns a nil Node for a part that has only stop words.
type parser struct {
	scanner
	*Options
	definition *schema.Definition
	query      *Query
	textFields []*schema.Field // in which words are searched at the moment
	isInField  bool            // a field stands before these words
	depth      int
	unknown    *token // the first field of dialect 1 that the index lacks, unless it stands before words
	explains   bool   // nodes get labels, and words get no synonyms
}

// Parse parses a query for an index. The result may refer to source and to the parameters.
func Parse(c schema.Context, d *schema.Definition, source []byte, o *Options) *Query {
	p := newParser(c, d, source, o)
	p.parse()
	p.spreadSlop(p.query.Root)
	return p.query
}

func newParser(c schema.Context, d *schema.Definition, source []byte, o *Options) *parser {
	const bytesPerStep, copies = 2, 4
	c.Count(len(source) / bytesPerStep)
	c.Allocate(copies * len(source))
	p := &parser{Options: o, definition: d, query: &Query{}, textFields: searchable(d.Fields)}
	p.scanner = scanner{Context: c, text: source, isDialect1: o.Dialect == 1}
	if o.InFields != nil {
		p.textFields = searchable(o.InFields)
	}
	if o.Language == text.Chinese && d.WordRule == text.ASCIIRule {
		c.Refuse(schema.Unsupported("the language chinese in an index of 0.4.0 or before; create it again"))
	}
	p.read()
	return p
}

func searchable(fields []*schema.Field) []*schema.Field {
	return slices.DeleteFunc(slices.Clone(fields), func(f *schema.Field) bool { return f.Type != schema.Text })
}

func (p *parser) parse() {
	var root *Node
	switch {
	case p.next.kind == endToken:
	case p.take('*'):
		root = p.node(All)
	default:
		root = p.expression()
	}
	if !p.isDialect1 && p.take(arrowToken) {
		if root == nil {
			root = p.node(All)
		}
		p.nearest(root.Op != All)
	}
	p.expect(endToken)
	if root == nil {
		root = p.nothing()
	}
	// Redis leaves such a part out. So a misspelt filter would let everything pass.
	if p.unknown != nil && !root.isNothing() {
		p.failAt(p.unknown.at, "Unknown field")
	}
	p.query.Root = root
}

// spreadSlop applies SLOP and INORDER of the command to each intersection.
func (p *parser) spreadSlop(n *Node) {
	if n.Op == And && n.Slop == AnySlop {
		n.Slop = p.Slop
	}
	n.IsInOrder = n.IsInOrder || n.Op == And && p.IsInOrder
	for _, child := range n.Children {
		p.spreadSlop(child)
	}
}

func (p *parser) node(op Op, children ...*Node) *Node {
	const nodeSteps, nodeBytes = 3, 400
	p.Count(nodeSteps)
	p.Allocate(nodeBytes)
	return &Node{Op: op, Children: children, Weight: 1, Slop: AnySlop}
}

func (p *parser) nothing() *Node { return p.node(Or) }

func (n *Node) isNothing() bool { return n.Op == Or && len(n.Children) == 0 }

// group joins nodes, and leaves out those that are nil. As in Redis, one plain group of the same kind is dissolved,
// which matters for a slop. It must be the first node, or from dialect 2 on the second one.
func (p *parser) group(op Op, nodes []*Node) *Node {
	nodes = slices.DeleteFunc(nodes, func(n *Node) bool { return n == nil })
	switch len(nodes) {
	case 0:
		return nil
	case 1:
		return nodes[0]
	}
	i := slices.IndexFunc(nodes, func(n *Node) bool {
		return n.Op == op && n.Weight == 1 && n.Slop == AnySlop && !n.IsInOrder && n.scope == nil && n.label == ""
	})
	if i == 0 || i == 1 && !p.isDialect1 {
		const pointerBytes = 8
		p.Allocate(pointerBytes * len(nodes[i].Children))
		nodes = slices.Replace(nodes, i, i+1, nodes[i].Children...)
	}
	return p.node(op, nodes...)
}

func (p *parser) expression() *Node {
	if p.isDialect1 {
		return p.intersection(p.unionOfOperands)
	}
	return p.union(func() *Node { return p.intersection(p.operand) })
}

func (p *parser) unionOfOperands() *Node { return p.union(p.operand) }

func (p *parser) union(part func() *Node) *Node {
	parts := []*Node{part()}
	for p.take('|') {
		parts = append(parts, part())
	}
	return p.group(Or, parts)
}

// intersection also ends before some kinds of tokens.
func (p *parser) intersection(part func() *Node, ends ...kind) *Node {
	parts := []*Node{part()}
	for !p.next.isOneOf(endToken, ')', '|', arrowToken) && !p.next.isOneOf(ends...) {
		parts = append(parts, part())
	}
	return p.group(And, parts)
}

// withTail joins the operand of a field, - or ~ with what follows and binds more tightly in dialect 2.
func (p *parser) withTail(first *Node) *Node {
	parts := []*Node{first}
	for p.next.isOneOf(numberToken, affixToken, wildcardToken, paramToken, '%') {
		parts = append(parts, p.operand())
	}
	return p.group(And, parts)
}

func (p *parser) operand() *Node {
	n := p.plainOperand()
	for p.next.kind == arrowToken && p.afterNext().kind == '{' { // otherwise a KNN clause follows
		p.attributes(n)
	}
	if n != nil && n.Op == VectorRange {
		p.applyVectorOptions(n, rangeSearch)
	}
	return n
}

func (p *parser) plainOperand() *Node {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxDepth {
		p.Refuse("Parser stack overflow. Try moving nested parentheses more to the left")
	}
	switch t := p.next; {
	case p.take('-'):
		return p.negation(p.prefixed('-', '~', '"'))
	case p.take('~'):
		if child := p.prefixed('~'); child != nil {
			return p.node(Optional, child)
		}
		return nil
	case p.take('('):
		return p.parenthesized()
	case t.kind == fieldToken && (p.isDialect1 || !p.isInField):
		return p.fieldOperand()
	case !p.isDialect1 && !p.isInField && t.isKeyword("ismissing") && p.afterNext().kind == '(':
		return p.missing()
	}
	return p.textOperand()
}

func (t token) isKeyword(word string) bool {
	return t.kind == wordToken && command.OptionIs(t.text, word)
}

func (p *parser) parenthesized() (n *Node) {
	if !p.isInField && p.take('*') {
		n = p.node(All)
	} else {
		n = p.expression()
	}
	p.expect(')')
	return n
}

// prefixed reads the operand of - or ~. In dialect 1, it goes on until one of some kinds of tokens.
func (p *parser) prefixed(endsInDialect1 ...kind) *Node {
	if p.isDialect1 {
		return p.intersection(p.unionOfOperands, endsInDialect1...)
	}
	return p.withTail(p.operand())
}

func (p *parser) negation(child *Node) *Node {
	switch {
	case child == nil:
		return nil
	case child.Op == Not:
		return child.Children[0]
	}
	return p.node(Not, child)
}

// value returns the text of a token, or the value of the parameter that it names. Both may have escapes.
func (p *parser) value(t token) []byte {
	const bytesPerStep, copies = 16, 4
	if !t.isParam {
		return t.text
	}
	if p.isDialect1 {
		p.failAt(t.at, "Syntax error")
	}
	value, ok := p.Params[string(t.text)]
	if !ok {
		p.Refuse("No such parameter `" + schema.Quoted(t.text) + "`")
	}
	p.Count(len(value) / bytesPerStep)
	p.Allocate(copies * len(value))
	return value
}

// literal reads a token that stands for one value.
func (p *parser) literal() token { return p.expect(wordToken, numberToken, quotedToken, paramToken) }
