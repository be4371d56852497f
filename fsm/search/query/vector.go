package query

import (
	"fmt"
	"math"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// vectorRange reads VECTOR_RANGE radius $vector.
func (p *parser) vectorRange(f *schema.Field) *Node {
	p.read()
	radius := p.number()
	if radius < 0 {
		p.Refuse(fmt.Sprintf("%squery: negative radius (%.6g) given in a range query", errVector, radius))
	}
	name := p.next.text
	n := p.vector(f)
	n.Max = radius
	return p.labelled(n, "Vectors that are within %.6g distance radius from `$%s`", radius, name)
}

const errVector = "Error parsing vector similarity "

// vector reads the parameter with a vector.
func (p *parser) vector(f *schema.Field) *Node {
	n := p.inField(p.node(VectorRange), f)
	n.Text, n.Max = p.value(p.expect(paramToken)), math.Inf(1)
	if want := f.Vector.BlobBytes(); len(n.Text) != want && !p.explains {
		p.Refuse(fmt.Sprintf("%squery: query vector blob size (%d) does not match index's expected size (%d).",
			errVector, len(n.Text), want))
	}
	return n
}

// nearest reads the KNN clause after its arrow.
func (p *parser) nearest(hasFilter bool) {
	p.expect('[')
	if !p.next.isKeyword("KNN") {
		p.failAt(p.next.at, "Syntax error: Expecting Vector Similarity command")
	}
	p.read()
	count := p.expect(numberToken, paramToken)
	k, ok := resp.ParseInt(p.value(count))
	if !ok || k < 0 {
		p.failNumber(count, p.value(count))
	}
	f := p.field(p.expect(fieldToken), schema.Embedding)
	name := p.next.text
	n := p.labelled(p.vector(f), "K=%d nearest vectors to `$%s`", k, name)
	usualName, givenName := "__"+f.Name+"_score", []byte(nil)
	for !p.take(']') {
		if o := (option{p.expect(wordToken).text, p.value(p.literal())}); o.is("AS") && givenName == nil {
			givenName = o.value
		} else {
			p.addVectorOption(n, o)
		}
	}
	if givenName != nil && string(givenName) != usualName {
		p.yieldDistance(n, givenName)
	}
	if p.next.kind == arrowToken {
		p.attributes(n)
	}
	if n.DistanceName == "" {
		p.yieldDistance(n, []byte(usualName))
	}
	if hasFilter {
		p.applyVectorOptions(n, filteredSearch)
	} else {
		p.applyVectorOptions(n, nearestSearch)
	}
	p.query.Nearest, p.query.K = n, int(k)
}

func (p *parser) yieldDistance(n *Node, value []byte) {
	p.Count(len(p.query.Distances) + len(p.definition.Fields)/8)
	name := string(value)
	switch {
	case n.DistanceName != "":
		p.Refuse("Distance field was specified twice for vector query: " +
			schema.Quoted(n.DistanceName) + " and " + schema.Quoted(name))
	case p.definition.FieldNamed(name) != nil:
		p.Refuse("Property `" + schema.Quoted(name) + "` already exists in schema")
	case slices.ContainsFunc(p.query.Distances, func(other *Node) bool { return other.DistanceName == name }):
		p.Refuse("Property `" + schema.Quoted(name) + "` specified more than once")
	}
	n.DistanceName = name
	p.query.Distances = append(p.query.Distances, n)
}

// searchKind says which options a search for vectors may have.
type searchKind uint8

const (
	rangeSearch searchKind = iota
	nearestSearch
	filteredSearch // KNN with a filter
)

func (o option) isOfVectors() bool {
	return slices.ContainsFunc([]string{"ef_runtime", "epsilon", "hybrid_policy", "batch_size"}, o.is)
}

func (p *parser) refuseOption(reason string) { p.Refuse(errVector + "parameters: " + reason) }

func (p *parser) addVectorOption(n *Node, o option) {
	switch {
	case !o.isOfVectors():
		p.refuseOption("Invalid option")
	case slices.ContainsFunc(n.options, func(other option) bool { return other.is(string(o.name)) }):
		p.refuseOption("Parameter was specified twice")
	}
	n.options = append(n.options, o)
}

// applyVectorOptions checks HYBRID_POLICY and BATCH_SIZE too, although a filter is always applied during the scan.
func (p *parser) applyVectorOptions(n *Node, k searchKind) {
	isAdHoc, batchSize := false, 0
	for _, o := range n.options {
		switch isOfHNSW := o.is("ef_runtime") || o.is("epsilon"); {
		case isOfHNSW && !n.Fields[0].Vector.IsHNSW, o.is("ef_runtime") && k == rangeSearch:
			p.refuseOption("Invalid option")
		case o.is("ef_runtime"):
			n.EFRuntime = p.positive(o)
		case o.is("epsilon") && k != rangeSearch:
			p.refuseOption("range query attributes were sent for a non-range query")
		case o.is("epsilon"):
			var ok bool
			if n.Epsilon, ok = schema.ParseNumber(p, o.value); !ok || n.Epsilon <= 0 || math.IsInf(n.Epsilon, 0) {
				p.refuseOption(errOptionValue)
			}
		case k != filteredSearch:
			p.refuseOption("hybrid query attributes were sent for a non-hybrid query")
		case o.is("batch_size"):
			batchSize = p.positive(o)
		case command.OptionIs(o.value, "adhoc_bf"):
			isAdHoc = true
		case !command.OptionIs(o.value, "batches"):
			p.refuseOption("invalid hybrid policy was given")
		}
	}
	switch {
	case isAdHoc && batchSize > 0:
		p.refuseOption("'batch size' is irrelevant for the selected policy")
	case isAdHoc && n.EFRuntime > 0:
		p.refuseOption("'EF_RUNTIME' is irrelevant for the selected policy")
	}
}

const errOptionValue = "Invalid value was given"

func (p *parser) positive(o option) int {
	n, ok := resp.ParseInt(o.value)
	if !ok || n <= 0 {
		p.refuseOption(errOptionValue)
	}
	return int(min(n, math.MaxInt32))
}
