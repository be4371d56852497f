package syntax

import (
	"slices"
	"strings"
)

// Argument is a part of a command's syntax, as in the reply of COMMAND DOCS.
type Argument struct {
	Name     string
	Kind     string // Redis's type: integer, key, pure-token, oneof, block, ...
	Token    string // the literal word before it
	Optional bool
	Multiple bool       // may be repeated, including its token
	Parts    []Argument // of a oneof or a block
}

// Form describes a command for a generator of random commands.
type Form struct {
	Name      string // "set", "object|encoding"
	Group     string // Redis's command group: string, generic, ...
	Arity     int    // includes the name; negative: minimum
	Arguments []Argument
	// Samples has usual values by the name of an argument. They replace those of this package.
	Samples map[string][]string
	// Sweeping commands change keys that are not among their arguments: FLUSHALL.
	Sweeping bool
}

// Parse parses the syntax of a command. It panics if the syntax is invalid.
func Parse(s string) []Argument {
	for _, mark := range []string{"[", "]", "<", ">"} {
		s = strings.ReplaceAll(s, mark, " "+mark+" ")
	}
	p := syntaxParser{words: strings.Fields(s)}
	alternatives := p.alternatives()
	if len(p.words) > 0 || len(alternatives) > 1 {
		panic("syntax: cannot parse " + s)
	}
	return alternatives[0]
}

type syntaxParser struct{ words []string }

func (p *syntaxParser) peek() string {
	if len(p.words) == 0 {
		return ""
	}
	return p.words[0]
}

func (p *syntaxParser) next() string {
	word := p.peek()
	if word == "" {
		panic("syntax: unexpected end")
	}
	p.words = p.words[1:]
	return word
}

// alternatives parses sequences separated by |, up to a closing mark or the end.
func (p *syntaxParser) alternatives() [][]Argument {
	all := [][]Argument{p.sequence()}
	for p.peek() == "|" {
		p.next()
		all = append(all, p.sequence())
	}
	return all
}

func (p *syntaxParser) sequence() []Argument {
	var seq []Argument
	for !endsSequence(p.peek()) {
		a := p.element()
		if p.peek() == "..." {
			p.next()
			a.Multiple = true
		}
		seq = append(seq, a)
	}
	return seq
}

func (p *syntaxParser) element() Argument {
	switch word := p.next(); {
	case word == "[":
		a := joinAlternatives(p.alternatives())
		p.next()
		a.Optional = true
		return a
	case word == "<":
		a := joinAlternatives(p.alternatives())
		p.next()
		return a
	case isToken(word):
		return p.introduced(word)
	default:
		return plainArgument(word)
	}
}

// introduced parses the part after a literal word.
func (p *syntaxParser) introduced(token string) Argument {
	var seq []Argument
	if p.peek() == "<" {
		seq = append(seq, p.element())
	}
	for len(seq) == 0 || seq[0].Parts == nil {
		if word := p.peek(); isToken(word) || isMark(word) {
			break
		}
		seq = append(seq, plainArgument(p.next()))
	}
	if len(seq) == 0 {
		name := strings.ToLower(token)
		if sign := argumentNames[token]; sign != "" {
			name = sign
		}
		return Argument{Name: name, Kind: "pure-token", Token: token}
	}
	a := block(seq)
	if a.Multiple { // the literal word is written only once before them
		a = Argument{Name: a.Name, Kind: "block", Parts: seq}
	}
	a.Token = token
	return a
}

func isMark(word string) bool {
	return endsSequence(word) || word == "[" || word == "<" || word == "..."
}

func endsSequence(word string) bool {
	return word == "" || word == "|" || word == "]" || word == ">"
}

// argumentNames contains the names that Redis uses for literal signs, and for literal words
// whose name differs from the word.
var argumentNames = map[string]string{
	"=": "equal", "~": "approximately", "*": "auto-id", "$": "new-id", "CH": "change", "INCR": "increment",
}

func isToken(word string) bool {
	return argumentNames[word] != "" || word != "" && 'A' <= word[0] && word[0] <= 'Z'
}

var argumentKinds = []string{"integer", "double", "string", "key", "pattern", "unix-time"}

func plainArgument(word string) Argument {
	name, kind := splitKind(word)
	if kind == "" {
		kind = "string"
		if name == "key" {
			kind = "key"
		}
	}
	return Argument{Name: name, Kind: kind}
}

// splitKind separates the type from a word. Not every colon is followed by a type.
func splitKind(word string) (name, kind string) {
	if i := strings.LastIndexByte(word, ':'); i >= 0 && slices.Contains(argumentKinds, word[i+1:]) {
		return word[:i], word[i+1:]
	}
	return word, ""
}

func joinAlternatives(all [][]Argument) Argument {
	choices := make([]Argument, len(all))
	for i, seq := range all {
		choices[i] = block(seq)
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return Argument{Name: joinNames(choices), Kind: "oneof", Parts: choices}
}

func block(seq []Argument) Argument {
	if len(seq) == 1 {
		return seq[0]
	}
	return Argument{Name: joinNames(seq), Kind: "block", Parts: seq}
}

func joinNames(args []Argument) string {
	names := make([]string, len(args))
	for i, a := range args {
		names[i] = a.Name
	}
	return strings.Join(names, "_")
}

// Usage returns the syntax for human readers, without types.
func Usage(s string) string {
	words := strings.Fields(s)
	for i, word := range words {
		closing := len(word) - len(strings.TrimRight(word, "]>"))
		name, _ := splitKind(word[:len(word)-closing])
		words[i] = name + word[len(word)-closing:]
	}
	return strings.Join(words, " ")
}
