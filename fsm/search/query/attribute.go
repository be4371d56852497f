package query

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// option is an attribute, or an option of KNN.
type option struct{ name, value []byte }

func (o option) is(name string) bool { return command.OptionIs(o.name, name) }

// attributes reads =>{$name: value; …}. n may be nil.
func (p *parser) attributes(n *Node) {
	p.expect(arrowToken)
	p.expect('{')
	for !p.take('}') {
		name := p.expect(paramToken).text
		p.expect(':')
		o := option{name, p.value(p.literal())}
		if n != nil {
			p.attribute(n, o)
		}
		if p.next.kind != '}' {
			p.expect(';')
		}
	}
}

func (p *parser) attribute(n *Node, o option) {
	isValid := len(o.value) > 0
	switch {
	case !isValid:
	case o.is("weight"):
		n.Weight, isValid = schema.ParseNumber(p, o.value)
		isValid = isValid && 0 <= n.Weight && n.Weight <= math.MaxFloat32
	case o.is("slop"):
		slop, ok := resp.ParseInt(o.value)
		isValid = ok && slop >= AnySlop
		if !n.isExact {
			n.Slop = int(min(slop, math.MaxInt32))
		}
	case o.is("inorder"):
		n.IsInOrder, isValid = o.boolean()
		n.IsInOrder = n.IsInOrder || n.isExact
	case o.is("phonetic"):
		var isPhonetic bool
		isPhonetic, isValid = o.boolean()
		if isPhonetic {
			p.Refuse(schema.Unsupported("PHONETIC"))
		}
	case n.Op == VectorRange && o.is("yield_distance_as"):
		p.yieldDistance(n, o.value)
	case n.Op == VectorRange && o.is("shard_k_ratio"): // there is one shard
		if ratio, ok := schema.ParseNumber(p, o.value); !ok || ratio <= 0 || ratio > 1 {
			p.Refuse("Invalid shard k ratio value '" + schema.Quoted(o.value) + "'")
		}
	case n.Op == VectorRange && o.isOfVectors():
		p.addVectorOption(n, o)
	default:
		p.Refuse("Invalid attribute " + schema.Quoted(o.name))
	}
	if !isValid {
		p.Refuse("Invalid value (" + schema.Quoted(o.value) + ") for `" + schema.Quoted(o.name) + "`")
	}
}

func (o option) boolean() (isTrue, isValid bool) {
	isTrue = command.OptionIs(o.value, "true") || string(o.value) == "1"
	return isTrue, isTrue || command.OptionIs(o.value, "false") || string(o.value) == "0"
}
