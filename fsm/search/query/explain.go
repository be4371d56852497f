package query

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/search/schema"
)

// Explain returns the tree of a query in the text form of Redis. Each line ends with a line feed.
func Explain(c schema.Context, d *schema.Definition, source []byte, o *Options) []byte {
	e := explainer{parser: newParser(c, d, source, o)}
	e.explains = true
	e.parse()
	switch q := e.query; {
	case q.Nearest == nil:
		e.write(q.Root, 0, "")
	case q.Root.Op == All:
		e.write(q.Nearest, 0, "")
	default:
		e.line(0, "VECTOR {")
		e.write(q.Root, 1, "")
		e.line(0, "} => {", vectorText(q.Nearest), "}", attributesText(q.Nearest))
	}
	return e.out
}

// labelled gives a node its text for Explain.
func (p *parser) labelled(n *Node, format string, args ...any) *Node {
	if p.explains {
		n.label = fmt.Sprintf(format, args...)
		p.Allocate(len(n.label))
	}
	return n
}

// decimal is %f of C.
func decimal(f float64) string {
	if math.IsInf(f, 0) {
		return strings.TrimPrefix(strings.ToLower(fmt.Sprint(f)), "+")
	}
	return fmt.Sprintf("%f", f)
}

type explainer struct {
	*parser
	out []byte
}

func (e *explainer) line(depth int, parts ...string) {
	const bytesPerStep, copies = 32, 4
	line := strings.Repeat("  ", depth) + strings.Join(parts, "") + "\n"
	e.Count(2 + len(line)/bytesPerStep)
	e.Allocate(copies * len(line))
	e.out = append(e.out, line...)
}

// write takes the text that names the fields of the nodes above.
func (e *explainer) write(n *Node, depth int, scope string) {
	if n.scope != nil {
		scope = scopeText(n.scope)
	}
	var head string
	switch {
	case n.Op == Term:
		e.writeTerm(n, depth, scope)
		return
	case n.Op == All:
		head = "<WILDCARD>"
	case n.Op == VectorRange:
		head = "VECTOR {" + vectorText(n) + "}"
	case len(n.Children) == 0:
		head = cmp.Or(n.label, "<empty>")
	case n.Op == Not:
		head = "NOT{"
	case n.Op == Optional:
		head = "OPTIONAL{"
	case n.Op == Or:
		head = cmp.Or(n.label, "UNION") + " {"
	case n.isExact:
		head = "EXACT {"
	default:
		head = "INTERSECT {"
	}
	if len(n.Children) == 0 {
		e.line(depth, scope, head, attributesText(n))
		return
	}
	e.line(depth, scope, head)
	for _, child := range n.Children {
		e.write(child, depth+1, scope)
	}
	e.line(depth, "}", attributesText(n))
}

// writeTerm shows the groups of synonyms and the stem as Redis has them in its index.
func (e *explainer) writeTerm(n *Node, depth int, scope string) {
	word := cmp.Or(n.label, string(n.Text), `""`)
	if n.Weight != 1 {
		word += fmt.Sprintf(" => {$weight: %.6g;}", n.Weight)
	}
	if n.Stem == nil {
		e.line(depth, scope, word)
		return
	}
	e.line(depth, scope, "UNION {")
	e.line(depth+1, scope, word)
	groups, _ := e.SynonymsOf(n.Text)
	for _, group := range groups {
		e.line(depth+1, scope, "~", group, "(expanded)")
	}
	e.line(depth+1, scope, "+", string(n.Stem), "(expanded)")
	if !bytes.Equal(n.Stem, n.Text) {
		e.line(depth+1, scope, string(n.Stem), "(expanded)")
	}
	e.line(depth, "}")
}

func scopeText(fields []*schema.Field) string {
	var names []string
	byNumber := func(a, b *schema.Field) int { return a.Number - b.Number }
	for _, f := range slices.SortedFunc(slices.Values(fields), byNumber) {
		names = append(names, f.Name)
	}
	return "@" + cmp.Or(strings.Join(names, "|"), "NULL") + ":"
}

func vectorText(n *Node) string {
	text := n.label + " in vector index associated with field @" + n.Fields[0].Name
	for _, o := range n.options {
		text += fmt.Sprintf(", %s = %s", o.name, o.value)
	}
	if n.DistanceName != "" {
		text += ", yields distance as `" + n.DistanceName + "`"
	}
	return text
}

func attributesText(n *Node) (text string) {
	if n.Weight != 1 {
		text += fmt.Sprintf(" $weight: %.6g;", n.Weight)
	}
	if n.Slop != AnySlop && !n.isExact {
		text += fmt.Sprintf(" $slop: %d;", n.Slop)
	}
	if (n.Slop != AnySlop || n.IsInOrder) && !n.isExact {
		text += fmt.Sprintf(" $inorder: %t;", n.IsInOrder)
	}
	if text == "" {
		return ""
	}
	return " => {" + text + " }"
}
