package query

import (
	"math"
	"slices"
	"strings"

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
	depth      int
}

// Parse parses a query for an index. The result may refer to source and to the parameters.
func Parse(c schema.Context, d *schema.Definition, source []byte, o *Options) *Query {
	const bytesPerStep, copies = 4, 4
	c.Count(len(source) / bytesPerStep)
	c.Allocate(copies * len(source))
	p := &parser{scanner: scanner{Context: c, text: source}, Options: o, definition: d, query: &Query{}}
	p.textFields = searchable(d.Fields)
	if o.InFields != nil {
		p.textFields = searchable(o.InFields)
	}
	var root *Node
	if p.peek() != 0 {
		root = p.expression()
	}
	if p.Dialect > 1 && p.take("=>") {
		p.nearest()
	}
	if p.peek() != 0 {
		p.fail()
	}
	if root == nil {
		root = p.nothing()
	}
	if root.Op == And && root.Slop == AnySlop {
		root.Slop, root.IsInOrder = o.Slop, root.IsInOrder || o.IsInOrder
	}
	p.query.Root = root
	return p.query
}

func searchable(fields []*schema.Field) []*schema.Field {
	return slices.DeleteFunc(slices.Clone(fields), func(f *schema.Field) bool { return f.Type != schema.Text })
}

func (p *parser) node(op Op, children ...*Node) *Node {
	const nodeSteps, nodeBytes = 3, 300
	p.Count(nodeSteps)
	p.Allocate(nodeBytes)
	return &Node{Op: op, Children: children, Weight: 1, Slop: AnySlop}
}

func (p *parser) nothing() *Node { return p.node(Or) }

// group joins nodes. It leaves out those that are nil.
func (p *parser) group(op Op, nodes []*Node) *Node {
	nodes = slices.DeleteFunc(nodes, func(n *Node) bool { return n == nil })
	switch len(nodes) {
	case 0:
		return nil
	case 1:
		return nodes[0]
	}
	return p.node(op, nodes...)
}

func (p *parser) expression() *Node {
	if p.Dialect == 1 {
		return p.intersection(p.unionOfOperands, "")
	}
	return p.union(func() *Node { return p.intersection(p.operand, "") })
}

func (p *parser) unionOfOperands() *Node { return p.union(p.operand) }

func (p *parser) union(part func() *Node) *Node {
	parts := []*Node{part()}
	for p.take("|") {
		parts = append(parts, part())
	}
	return p.group(Or, parts)
}

// intersection also ends before one of some signs.
func (p *parser) intersection(part func() *Node, ends string) *Node {
	parts := []*Node{part()}
	for strings.IndexByte("\x00)|="+ends, p.peek()) < 0 {
		parts = append(parts, part())
	}
	return p.group(And, parts)
}

func (p *parser) operand() *Node {
	p.depth++
	if p.depth > maxDepth {
		p.Refuse("Parser stack overflow. Try moving nested parentheses more to the left")
	}
	n := p.plainOperand()
	for p.takeAttributes() {
		p.attributes(n)
	}
	p.depth--
	return n
}

func (p *parser) plainOperand() *Node {
	switch next := p.peek(); {
	case next == '-' && p.numberEnd() == p.at:
		return p.prefixed(Not, `-~"`)
	case next == '~':
		return p.prefixed(Optional, "~")
	case p.take("("):
		n := p.expression()
		p.expect(")")
		return n
	case p.take("@"):
		return p.fieldOperand()
	case p.Dialect > 1 && p.has("ismissing("):
		return p.missing()
	case p.take(`"`):
		return p.phrase()
	case next == '%':
		return p.fuzzy()
	case p.Dialect > 1 && p.take("w'"):
		return p.inText(Wildcard, p.wildcard())
	case p.Dialect == 1 && p.isAtPlainWord():
		return p.wordList()
	}
	return p.pattern()
}

// prefixed reads an operator with one operand. In dialect 1, that operand goes on until one of some signs.
func (p *parser) prefixed(op Op, endsInDialect1 string) *Node {
	p.at++
	var child *Node
	if p.Dialect == 1 {
		child = p.intersection(p.unionOfOperands, endsInDialect1)
	} else {
		child = p.operand()
	}
	if child == nil {
		return nil
	}
	return p.node(op, child)
}

// Words.

func (p *parser) isAtPlainWord() bool {
	p.peek()
	if !p.isWordAt(p.at) && p.numberEnd() == p.at {
		return false
	}
	ahead := p.scanner
	ahead.word()
	return !ahead.has("*")
}

func (p *parser) wordList() *Node {
	var words []*Node
	for p.isAtPlainWord() {
		words = append(words, p.term(p.word(), !p.IsVerbatim))
	}
	return p.group(And, words)
}

// wordOrParam reads a word, or returns the value of a parameter.
func (p *parser) wordOrParam() []byte {
	if p.Dialect > 1 && p.takeAdjacent("$") {
		return p.param(p.name())
	}
	return p.word()
}

func (p *parser) param(name []byte) []byte {
	const bytesPerStep, copies = 16, 4
	value, ok := p.Params[string(name)]
	if !ok {
		p.Refuse("No such parameter `" + schema.Quoted(name) + "`")
	}
	p.Count(len(value) / bytesPerStep)
	p.Allocate(copies * len(value))
	return value
}

// resolved returns the value of a parameter, or else the text itself.
func (p *parser) resolved(value []byte) []byte {
	if p.Dialect > 1 && len(value) > 1 && value[0] == '$' {
		return p.param(value[1:])
	}
	return value
}

func (p *parser) inText(op Op, word []byte) *Node {
	n := p.node(op)
	n.Fields, n.Text = p.textFields, text.AppendLower(nil, word)
	return n
}

func (p *parser) term(word []byte, findsForms bool) *Node {
	const stemSteps = 20
	n := p.inText(Term, word)
	if !p.KeepsStopWords && p.definition.IsStopWord(n.Text) {
		return nil
	}
	if len(word) == 0 {
		p.checkEmpty(n.Fields)
	} else if findsForms {
		p.Count(stemSteps)
		n.Stem = p.Language.Stem(n.Text)
	}
	return n
}

func (p *parser) checkEmpty(fields []*schema.Field) {
	if !slices.ContainsFunc(fields, func(f *schema.Field) bool { return f.Has(schema.IndexEmpty) }) {
		p.Refuse("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	}
}

// pattern reads a word with or without stars at its ends, or a single star.
func (p *parser) pattern() *Node {
	isSuffix := p.take("*")
	if isSuffix && !p.isWordAt(p.at) && !p.has("$") {
		return p.node(All)
	}
	word := p.wordOrParam()
	isPrefix := p.takeAdjacent("*")
	if !isPrefix && !isSuffix {
		return p.term(word, !p.IsVerbatim)
	}
	return p.inText(affix(word, isPrefix, isSuffix))
}

// affix returns the Op and the Text that find a literal at the beginning of a term, at its end, or within it.
func affix(literal []byte, isPrefix, isSuffix bool) (Op, []byte) {
	if !isSuffix {
		return Prefix, literal
	}
	pattern := []byte{'*'}
	for _, b := range literal {
		if b == '*' || b == '?' || b == '\\' {
			pattern = append(pattern, '\\')
		}
		pattern = append(pattern, b)
	}
	if isPrefix {
		pattern = append(pattern, '*')
	}
	return Wildcard, pattern
}

// wildcard reads the rest of w'…'.
func (p *parser) wildcard() []byte { return p.resolved(p.quoted("'")) }

func (p *parser) fuzzy() *Node {
	const maxEdits = 3
	edits := 0
	for edits < maxEdits && p.take("%") {
		edits++
	}
	p.peek()
	n := p.inText(Fuzzy, p.wordOrParam())
	n.Edits = edits
	for range edits {
		p.expect("%")
	}
	return n
}

// phrase reads the rest of a text in double quotes.
func (p *parser) phrase() *Node {
	start := p.at
	content := p.quoted(`"`)
	if len(content) == 0 && p.Dialect > 1 {
		return p.term(nil, false)
	}
	var words []*Node
	for word := range text.Words(content) {
		n := p.term(word, false)
		if n == nil && p.Dialect == 1 && len(words) < 2 { // clients know this error of Redis, and explain it
			p.failAt(start, "Syntax error")
		}
		words = append(words, n)
	}
	n := p.group(And, words)
	if n != nil && n.Op == And {
		n.Slop, n.IsInOrder = 0, true
	}
	return n
}

// Attributes.

// takeAttributes reads the beginning of =>{…}. It leaves the arrow of a KNN clause.
func (p *parser) takeAttributes() bool {
	ahead := p.scanner
	isThere := ahead.take("=>") && ahead.take("{")
	if isThere {
		p.at = ahead.at
	}
	return isThere
}

func (p *parser) attributes(n *Node) {
	if n == nil {
		n = p.nothing()
	}
	for !p.take("}") {
		p.expect("$")
		name := p.name()
		p.expect(":")
		p.attribute(n, name, p.resolved(p.value()))
		p.take(";")
	}
}

func (p *parser) attribute(n *Node, name, value []byte) {
	a := &schema.Args{Context: p.Context, Rest: [][]byte{name, value}}
	switch {
	case a.Option("weight"):
		n.Weight = a.Float("$weight", 0, math.MaxFloat32)
	case a.Option("slop"):
		n.Slop = a.Int("$slop", AnySlop, math.MaxInt32)
	case a.Option("inorder"):
		n.IsInOrder = p.boolean(name, value)
	case a.Option("phonetic"):
		if p.boolean(name, value) {
			p.Refuse(schema.Unsupported("PHONETIC"))
		}
	case n.Op != VectorRange:
		p.Refuse("Invalid attribute " + schema.Quoted(name))
	case a.OneOf("yield_distance_as", "as") != "":
		p.yieldDistance(n, a.String("AS"))
	case a.OneOf("ef_runtime", "epsilon", "hybrid_policy", "batch_size", "shard_k_ratio") == "": // a search is exact
		p.Refuse("Error parsing vector similarity parameters: Invalid option " + schema.Quoted(name))
	}
}

func (p *parser) boolean(name, value []byte) bool {
	isTrue := command.OptionIs(value, "true") || string(value) == "1"
	if !isTrue && !command.OptionIs(value, "false") && string(value) != "0" {
		p.Refuse("Invalid value (" + schema.Quoted(value) + ") for `" + string(name) + "`")
	}
	return isTrue
}
