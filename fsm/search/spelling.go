package search

import (
	"bytes"
	"cmp"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// spelling is one FT.SPELLCHECK.
type spelling struct {
	Call
	distance           int
	included, excluded []*index.Dictionary
	words              []*query.Node // of the query

	uses      map[string]*index.WordUse // of the words of the index that are near one of the query
	documents int
}

func spellCheck(c Call) {
	d := existing(c, "Unknown Index name")
	s := &spelling{Call: c, distance: 1}
	options := query.Options{Dialect: c.Defaults().Dialect, Language: d.Language, IsVerbatim: true, Slop: query.AnySlop}
	for a := argsFrom(c, 3); a.HasMore(); {
		s.parseOption(a, &options)
	}
	s.addWords(query.Parse(c, d, c.Args()[2], &options).Root)
	s.uses, s.documents = c.Indexes().Open(d).WordUses(func(word []byte) bool {
		return slices.ContainsFunc(s.words, func(n *query.Node) bool { return s.isNear(n, word) })
	})
	wrong := slices.DeleteFunc(s.words, s.isKnown)
	if c.IsRESP3() {
		c.Map(1)
		c.Simple("results")
		c.Map(len(wrong))
	} else {
		c.Array(len(wrong))
	}
	for _, n := range wrong {
		s.replyWord(n)
	}
}

func (s *spelling) parseOption(a *schema.Args, options *query.Options) {
	const maxDistance, highestDialect = 4, 4
	const errDistance = "bad distance given, distance must be a natural number between 1 to 4"
	switch {
	case a.Option("DIALECT"):
		options.Dialect = a.Int("DIALECT", 1, highestDialect)
	case a.Option("DISTANCE"):
		s.RefuseIf(!a.HasMore(), "DISTANCE arg is given but no DISTANCE comes after")
		distance := s.Integer(a.Next("DISTANCE"), errDistance)
		s.RefuseIf(distance < 1 || distance > maxDistance, errDistance)
		s.distance = int(distance)
	case a.Option("TERMS"):
		s.RefuseIf(len(a.Rest) < 2, "TERM arg is given but no TERM params comes after")
		list := &s.included
		if !a.Option("INCLUDE") {
			s.RefuseIf(!a.Option("EXCLUDE"), "bad format, exclude/include operation was not given")
			list = &s.excluded
		}
		name := a.Next("TERMS")
		d := s.Indexes().Dictionary(name)
		s.RefuseIf(d.Len() == 0, "Dict does not exist: "+schema.Quoted(name))
		*list = append(*list, d)
	default:
		a.Refusef("Unknown argument `%s`", schema.Quoted(a.Rest[0]))
	}
}

func (s *spelling) addWords(n *query.Node) {
	if n.Op == query.Term && len(n.Fields) > 0 && n.Fields[0].Type == schema.Text {
		s.words = append(s.words, n)
	}
	for _, child := range n.Children {
		s.addWords(child)
	}
}

func (s *spelling) isNear(n *query.Node, word []byte) bool {
	s.Count(1 + (len(n.Text)+len(word))/16)
	return text.IsWithinDistance(n.Text, word, s.distance)
}

// eachWord calls visit with each word of some dictionaries, and with its lower case.
func (s *spelling) eachWord(dictionaries []*index.Dictionary, visit func(word, lower []byte)) {
	var lower []byte
	for _, d := range dictionaries {
		for word := range d.Words() {
			s.Count(1 + len(word)/16)
			lower = text.AppendLower(lower[:0], word)
			visit(word, lower)
		}
	}
}

// isKnown counts a word in any field, as Redis does.
func (s *spelling) isKnown(n *query.Node) (isKnown bool) {
	if s.uses[string(n.Text)] != nil {
		return true
	}
	s.eachWord(s.excluded, func(_, lower []byte) { isKnown = isKnown || bytes.Equal(lower, n.Text) })
	return isKnown
}

// correction is a word with the number of documents that have it.
type correction struct {
	word      string
	documents int
}

// corrections leaves out the words that only other fields have.
func (s *spelling) corrections(n *query.Node) (list []correction) {
	const correctionSteps, correctionBytes = 10, 24
	add := func(word string, documents int) {
		s.Count(correctionSteps)
		s.Allocate(len(word))
		list = append(datatype.Grow(s, list, 1, correctionBytes), correction{word, documents})
	}
	isAsked := func(f *schema.Field) bool { return slices.Contains(n.Fields, f) }
	for word, u := range s.uses { // the list gets its order below
		if s.isNear(n, []byte(word)) && slices.ContainsFunc(u.Fields, isAsked) {
			add(word, u.Documents)
		}
	}
	s.eachWord(s.included, func(word, lower []byte) {
		if s.uses[string(lower)] == nil && s.isNear(n, lower) {
			add(string(word), 0)
		}
	})
	slices.SortFunc(list, func(a, b correction) int {
		return cmp.Or(b.documents-a.documents, cmp.Compare(a.word, b.word))
	})
	return slices.Compact(list)
}

// replyWord gives each correction the share of the documents that have it.
func (s *spelling) replyWord(n *query.Node) {
	list := s.corrections(n)
	if !s.IsRESP3() {
		s.Array(3)
		s.Simple("TERM")
	}
	s.Bulk(n.Text)
	s.Array(len(list))
	for _, c := range list {
		score := float64(c.documents) / float64(max(s.documents, 1))
		if s.IsRESP3() {
			replyTree(s, pairs{c.word, score})
		} else {
			replyTree(s, []any{score, c.word})
		}
	}
}
