package json

import (
	"strconv"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
)

// printer builds JSON text for a reply.
type printer struct {
	c                      datatype.Call
	indent, newline, space []byte

	text    []byte
	depth   int
	isEmpty bool // the current container has no child yet
}

func (p *printer) isCompact() bool { return len(p.indent)+len(p.newline)+len(p.space) == 0 }

func (p *printer) write(text []byte) { p.text = document.Append(p.c, p.text, text) }
func (p *printer) sign(text string)  { p.text = document.Append(p.c, p.text, text) }

func (p *printer) begin(bracket string) {
	p.sign(bracket)
	p.depth++
	p.isEmpty = true
}

func (p *printer) end(bracket string) {
	p.depth--
	if !p.isEmpty {
		p.breakLine()
	}
	p.sign(bracket)
	p.isEmpty = false
}

func (p *printer) beginChild() {
	if !p.isEmpty {
		p.sign(",")
	}
	p.isEmpty = false
	p.breakLine()
}

func (p *printer) beginMember(name []byte) {
	p.beginChild()
	p.text = document.AppendString(p.c, p.text, name)
	p.sign(":")
	p.write(p.space)
}

func (p *printer) breakLine() {
	const indentsPerStep = 16
	p.c.Count(1 + p.depth/indentsPerStep)
	p.write(p.newline)
	for range p.depth {
		p.write(p.indent)
	}
}

func (p *printer) print(n document.Node) {
	switch {
	case p.isCompact() || !n.IsContainer():
		p.text = datatype.Grow(p.c, p.text, n.Size(), 1)
		for chunk := range n.Chunks() {
			p.write(chunk)
		}
	case n.Type() == document.Array:
		p.begin("[")
		for element := range n.Children() {
			p.beginChild()
			p.print(element)
		}
		p.end("]")
	default:
		p.begin("{")
		for member := range n.Children() {
			p.beginMember(member.Name())
			p.print(member)
		}
		p.end("}")
	}
}

// flush replies the text, and begins a new one.
func (p *printer) flush() {
	p.c.Bulk(p.text)
	p.text = p.text[:0]
}

func (p *printer) replyText(n document.Node) {
	if p.isCompact() {
		p.c.Bulk(n.JSON())
		return
	}
	p.print(n)
	p.flush()
}

// replyFormat is the option FORMAT of RESP3.
type replyFormat uint8

const (
	asText      replyFormat = iota
	asScalars               // EXPAND1: strings and containers stay JSON text
	asStructure             // EXPAND
)

// parseFormat reads the word after FORMAT. Each command has its own word for asText.
func parseFormat(c datatype.Call, word []byte, ofText string) replyFormat {
	c.RefuseIf(!c.IsRESP3(), "ERR FORMAT argument is not supported on RESP2")
	switch {
	case command.OptionIs(word, "EXPAND"):
		return asStructure
	case command.OptionIs(word, "EXPAND1"):
		return asScalars
	}
	c.RefuseIf(!command.OptionIs(word, ofText), "ERR wrong reply format")
	return asText
}

func (p *printer) replyAs(format replyFormat, n document.Node) {
	switch t := n.Type(); {
	case format == asText, format == asScalars && (t == document.String || n.IsContainer()):
		p.replyText(n)
	case t == document.Array:
		p.c.Array(n.Len())
		for element := range n.Children() {
			p.replyAs(format, element)
		}
	case t == document.Object:
		p.c.Map(n.Len())
		for member := range n.Children() {
			p.c.Bulk(member.Name())
			p.replyAs(format, member)
		}
	default:
		replyScalar(p.c, n)
	}
}

// replyNested replies in the form of JSON.RESP: a container is an array that begins with its bracket.
func replyNested(c datatype.Call, n document.Node) {
	switch n.Type() {
	case document.Array:
		c.Array(1 + n.Len())
		c.Simple("[")
		for element := range n.Children() {
			replyNested(c, element)
		}
	case document.Object:
		c.Array(1 + 2*n.Len())
		c.Simple("{")
		for member := range n.Children() {
			c.Bulk(member.Name())
			replyNested(c, member)
		}
	case document.Boolean:
		c.Simple(strconv.FormatBool(n.Bool()))
	default:
		replyScalar(c, n)
	}
}

func replyScalar(c datatype.Call, n document.Node) {
	switch i, isInt := n.Int(); {
	case isInt:
		c.Int(i)
	case n.IsNumeric():
		c.Double(n.Float())
	case n.Type() == document.String:
		c.Bulk(n.Text())
	case n.Type() == document.Boolean:
		c.Bool(n.Bool())
	default:
		c.Null()
	}
}
