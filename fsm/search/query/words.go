package query

import (
	"bytes"
	"slices"

	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// This file has the parts of a query that find words.

func (p *parser) textOperand() *Node {
	switch {
	case p.next.kind == '%':
		return p.fuzzy()
	case p.take('"'):
		return p.phraseOfTokens()
	case p.isDialect1 && p.next.isOneOf(wordToken, numberToken):
		return p.wordList()
	}
	switch t := p.expect(wordToken, numberToken, paramToken, quotedToken, affixToken, wildcardToken); t.kind {
	case quotedToken:
		return p.phrase(t.text)
	case affixToken:
		return p.affix(p.value(t), t.isPrefix, t.isSuffix)
	case wildcardToken:
		return p.wildcard(p.value(t))
	default:
		return p.word(t)
	}
}

// wordList reads words that are one operand in dialect 1. A stop word ends them, and so does a number after two words.
func (p *parser) wordList() *Node {
	words := []*Node{p.word(p.read())}
	for words[0] != nil && (p.isPlainWord(p.next) || len(words) == 1 && p.next.kind == numberToken) {
		words = append(words, p.word(p.read()))
	}
	return p.group(And, words)
}

func (p *parser) isPlainWord(t token) bool { return t.kind == wordToken && !p.isStopWord(t) }

// isStopWord is false for a parameter. As in Redis, that finds nothing if its value is one.
func (p *parser) isStopWord(t token) bool {
	return t.kind == wordToken && !p.KeepsStopWords && p.definition.ListsStopWord(text.AppendLower(nil, t.text))
}

// word takes a word, a number or a parameter outside of a phrase.
func (p *parser) word(t token) *Node {
	if p.isStopWord(t) {
		return nil
	}
	escaped := p.value(t)
	isNumber := t.kind == numberToken && !p.isDialect1
	if t.isParam {
		_, isNumber = schema.ParseNumber(p, escaped)
	}
	hasStems := func(f *schema.Field) bool { return !f.Has(schema.NoStem) }
	expands := !p.IsVerbatim && !isNumber && (!p.isInField || slices.ContainsFunc(p.textFields, hasStems))
	n := p.cut(escaped, cutting{findsForms: expands})
	if n == nil && t.isParam {
		return p.nothing()
	}
	if !expands || n == nil || p.explains {
		return n
	}
	choices := []*Node{n}
	p.Allocate(3 * len(escaped))
	_, synonyms := p.SynonymsOf(text.AppendLower(nil, unescaped(escaped)))
	for _, synonym := range synonyms {
		p.Allocate(2 * len(synonym))
		choices = append(choices, p.cut([]byte(synonym), cutting{isPhrase: true}))
	}
	return p.group(Or, choices)
}

func (p *parser) inText(op Op, word []byte) *Node {
	n := p.node(op)
	n.Fields, n.Text = p.textFields, text.AppendLower(nil, word)
	return n
}

func (p *parser) term(word []byte, findsForms bool) *Node {
	const stemSteps = 20
	n := p.inText(Term, word)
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

// cutting says what the words of a text mean.
type cutting struct {
	isPhrase           bool // also words with a separator between them must follow each other
	findsForms         bool
	isPrefix, isSuffix bool // of the last word and of the first one
}

// cut takes what Redis has as one word. The rule of the index may see several in it.
func (p *parser) cut(escaped []byte, how cutting) *Node {
	if p.definition.WordRule.CutsBeyondASCII(escaped) {
		return p.pieces(escaped, how)
	}
	return p.piece(unescaped(escaped), how)
}

func (p *parser) piece(word []byte, how cutting) *Node {
	if !how.isPrefix && !how.isSuffix {
		return p.term(word, how.findsForms)
	}
	return p.withStars(p.inText(Term, word), how.isPrefix, how.isSuffix)
}

// pieces cuts a text as the index does. Pieces that touch each other are a phrase.
func (p *parser) pieces(escaped []byte, how cutting) *Node {
	rule := p.definition.WordRule
	var phrases, touching []*Node
	var before text.Span
	endsWithOverlap := false
	endPhrase := func() {
		if endsWithOverlap { // the last pair has that character already
			touching = touching[:len(touching)-1]
		}
		phrases, touching, endsWithOverlap = append(phrases, p.exact(touching)), nil, false
	}
	for span, word := range rule.Spans(escaped) {
		if span.From > before.To && !how.isPhrase {
			endPhrase()
		}
		one := cutting{false, how.findsForms, how.isPrefix && span.To == len(escaped), how.isSuffix && span.From == 0}
		switch rule.PairedCharacters(word) {
		case 1: // in the document, another one may follow
			one = cutting{isPrefix: true}
		case 2:
			one = cutting{}
		}
		if one.isPrefix || one.isSuffix || p.KeepsStopWords || !p.definition.IsStopWord(word) {
			touching, endsWithOverlap = append(touching, p.piece(word, one)), span.To == before.To
		}
		before = span
	}
	endPhrase()
	return p.group(And, phrases)
}

// exact finds words that follow each other.
func (p *parser) exact(words []*Node) *Node {
	if len(words) < 2 {
		return p.group(And, words)
	}
	n := p.node(And, words...)
	n.Slop, n.IsInOrder, n.isExact = 0, true, true
	return n
}

// phrase takes a text in quotes. As in Redis, a $ is a part of a word here.
func (p *parser) phrase(escaped []byte) *Node {
	if len(escaped) == 0 {
		return p.term(nil, false)
	}
	source := make([]byte, 0, len(escaped))
	for at := 0; at < len(escaped); at++ {
		if isEscapeAt(escaped, at) {
			source, at = append(source, '\\'), at+1
		} else if escaped[at] == '$' {
			source = append(source, '\\')
		}
		source = append(source, escaped[at])
	}
	n := p.pieces(source, cutting{isPhrase: true})
	switch {
	case n == nil:
		return p.nothing()
	case p.explains && !n.isExact && !p.isDialect1:
		n = p.node(And, n)
		n.isExact, n.Slop = true, 0
	}
	return n
}

// phraseOfTokens reads the rest of a phrase of dialect 1, which has only words and numbers.
func (p *parser) phraseOfTokens() *Node {
	var source []byte
	for words := 0; words == 0 || !p.take('"'); words++ {
		if words < 2 && p.isStopWord(p.next) { // clients know this error of Redis, and explain it
			p.fail()
		}
		source = append(append(source, ' '), p.expect(wordToken, numberToken).text...)
	}
	return p.phrase(source)
}

func (p *parser) affix(escaped []byte, isPrefix, isSuffix bool) *Node {
	if n := p.cut(escaped, cutting{isPrefix: isPrefix, isSuffix: isSuffix}); n != nil {
		return n
	}
	return p.nothing()
}

// withStars lets a Term find its text at the beginning of a term, at its end, or within it.
func (p *parser) withStars(n *Node, isPrefix, isSuffix bool) *Node {
	switch {
	case len(n.Text) == 0:
		return p.nothing()
	case !isSuffix:
		n.Op = Prefix
		return p.labelled(n, "PREFIX{%s*}", n.Text)
	}
	pattern := []byte{'*'}
	for _, b := range n.Text {
		if b == '*' || b == '?' || b == '\\' {
			pattern = append(pattern, '\\')
		}
		pattern = append(pattern, b)
	}
	p.labelled(n, "SUFFIX{*%s}", n.Text)
	if isPrefix {
		pattern = append(pattern, '*')
		p.labelled(n, "INFIX{*%s*}", n.Text)
	}
	n.Op, n.Text = Wildcard, pattern
	return n
}

// errPairs names what an index of pairs cannot decide, because it does not know where a word ends.
const errPairs = " with Chinese, Japanese or Korean characters"

func (p *parser) wildcard(pattern []byte) *Node {
	if p.definition.WordRule.PairedCharacters(pattern) == 0 {
		return p.labelled(p.inText(Wildcard, pattern), "WILDCARD{%s}", pattern)
	}
	literal := bytes.Trim(pattern, "*")
	if bytes.ContainsAny(literal, `*?\`) {
		p.Refuse(schema.Unsupported("wildcards within a word" + errPairs))
	}
	return p.affix(literal, pattern[len(pattern)-1] == '*', pattern[0] == '*')
}

func (p *parser) fuzzy() *Node {
	const maxEdits = 3
	edits := 0
	for edits < maxEdits && p.take('%') {
		edits++
	}
	n := p.inText(Fuzzy, unescaped(p.value(p.literal())))
	n.Edits = edits
	for range edits {
		p.expect('%')
	}
	if p.definition.WordRule.PairedCharacters(n.Text) > 0 {
		p.Refuse(schema.Unsupported("fuzzy words" + errPairs))
	}
	return p.labelled(n, "FUZZY{%s}", n.Text)
}
