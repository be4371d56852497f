package vectorset

import (
	"math"
	"slices"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// cutTarget reads the vector of VSIM.
func (s set) cutTarget(c datatype.Call, args [][]byte) (_ point, rest [][]byte) {
	if command.OptionIs(args[0], "ELE") {
		id, found := s.find(args[1])
		c.RefuseIf(!found, "ERR element not found in set")
		p, _ := s.point(id)
		return s.encode(s.decode(p)), args[2:] // as in Redis; it changes the last digits of the scores
	}
	v, rest := cutVector(c, args)
	if len(v) != s.dimensions && s.inputDimensions > 0 {
		v = s.projectOrRefuse(c, v)
	} else if len(v) != s.dimensions {
		s.refuseDimensions(c, len(v))
	}
	return s.encode(v), rest
}

// setOption takes an option of VSIM that has a value.
func (q *query) setOption(c datatype.Call, option, arg []byte) {
	const maxQuotedBytes = 1000
	switch {
	case command.OptionIs(option, "COUNT"):
		q.most = integerIn(c, arg, 1, math.MaxInt, "ERR invalid COUNT")
	case command.OptionIs(option, "EPSILON"):
		epsilon := c.Float(arg, "ERR invalid EPSILON")
		c.RefuseIf(epsilon <= 0, "ERR invalid EPSILON")
		q.epsilon = float32(epsilon)
	case command.OptionIs(option, "EF"):
		q.ef = parseEF(c, arg)
	case command.OptionIs(option, "FILTER-EF"):
		integerIn(c, arg, 1, math.MaxInt, "ERR invalid FILTER-EF")
	case command.OptionIs(option, "FILTER"):
		var near []byte
		q.filter, near = parseFilter(c, arg)
		if q.filter == nil {
			text := "ERR syntax error in FILTER expression near: " + string(near[:min(len(near), maxQuotedBytes)])
			c.Refuse(strings.NewReplacer("\r", " ", "\n", " ").Replace(strings.TrimRight(text, "\r\n")))
		}
	default:
		c.Refuse(errSimSyntax)
	}
}

const errSimSyntax = "ERR syntax error in VSIM command"

func sim(c datatype.Call) {
	s := read(c)
	if !s.Exists() {
		c.Array(0)
		return
	}
	target, rest := s.cutTarget(c, c.Args()[2:])
	q := query{target: target, most: 10, ef: defaultEF, epsilon: 2}
	var withScores, withAttributes bool
	for ; len(rest) > 0; rest = rest[1:] {
		switch option := rest[0]; {
		case command.OptionIs(option, "WITHSCORES"):
			withScores = true
		case command.OptionIs(option, "WITHATTRIBS"):
			withAttributes = true
		case command.OptionIs(option, "TRUTH"):
			q.isExact = true
		case command.OptionIs(option, "NOTHREAD"):
		default:
			c.RefuseIf(len(rest) == 1, errSimSyntax)
			rest = rest[1:]
			q.setOption(c, option, rest[0])
		}
	}
	hits, hasBoth := s.nearest(q), withScores && withAttributes
	switch {
	case hasBoth && !c.IsRESP3():
		c.Array(3 * len(hits))
	case withScores || withAttributes:
		c.Map(len(hits))
	default:
		c.Array(len(hits))
	}
	for _, h := range hits {
		_, element := s.point(h.id)
		c.Bulk(element)
		if hasBoth && c.IsRESP3() {
			c.Array(2)
		}
		if withScores {
			c.Double(h.score())
		}
		if withAttributes {
			s.replyAttributes(c, h.id)
		}
	}
}

// links replies one layer with as many of the nearest elements as the lowest layer of Redis has links.
func links(c datatype.Call) {
	args := c.Args()
	withScores := len(args) > 3
	refuseArity(c, len(args) > 4 || withScores && !command.OptionIs(args[3], "WITHSCORES"))
	s := read(c)
	id, found := s.find(args[2])
	if !found {
		c.Null()
		return
	}
	p, _ := s.point(id)
	hits := s.nearest(query{target: p, most: 2*s.m + 1, ef: defaultEF, epsilon: 2})
	hits = slices.DeleteFunc(hits, func(h hit) bool { return h.id == id })
	hits = hits[:min(len(hits), 2*s.m)]
	c.Array(1)
	if withScores {
		c.Map(len(hits))
	} else {
		c.Array(len(hits))
	}
	for _, h := range hits {
		_, element := s.point(h.id)
		c.Bulk(element)
		if withScores {
			c.Double(float64(float32(h.score())))
		}
	}
}
