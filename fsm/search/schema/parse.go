package schema

import (
	"math"
	"slices"

	"redoubt/fsm/document"
	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/text"
	"redoubt/fsm/search/vector"
)

// MaxFields is the limit of Redis.
const MaxFields = 1024

// Parse reads the arguments of FT.CREATE, from the name on.
func Parse(c Context, args [][]byte) *Definition {
	a := &Args{c, args}
	d := &Definition{Name: a.String("the index"), Score: 1, StopWords: text.DefaultStopWords}
	for !a.Option("SCHEMA") {
		if !a.HasMore() {
			a.Refuse("No schema found")
		}
		d.parseOption(a)
	}
	if len(d.Prefixes) == 0 {
		d.Prefixes = []string{""}
	}
	for _, s := range []*Source{&d.LanguageField, &d.ScoreField, &d.PayloadField} {
		if s.Identifier != "" {
			*s = d.SourceOf(a, s.Identifier)
		}
	}
	d.parseFields(a)
	return d
}

// WithFields returns the definition with the fields of FT.ALTER.
func (d *Definition) WithFields(a *Args) *Definition {
	changed := *d
	changed.Fields = slices.Clone(d.Fields)
	changed.parseFields(a)
	return &changed
}

func (d *Definition) parseOption(a *Args) {
	a.RefuseUnsupported("TEMPORARY")
	switch {
	case a.Option("ON"):
		d.IsJSON = a.Option("JSON")
		if !d.IsJSON && !a.Option("HASH") {
			a.Refuse("Invalid rule type")
		}
	case a.Option("PREFIX"):
		d.Prefixes = texts(a, a.List("PREFIX"))
	case a.Option("FILTER"):
		d.parseFilter(a)
	case a.Option("LANGUAGE"):
		d.Language = ParseLanguage(a)
	case a.Option("LANGUAGE_FIELD"):
		d.LanguageField.Identifier = a.String("LANGUAGE_FIELD")
	case a.Option("SCORE"):
		d.Score = a.Float("SCORE", 0, 1)
	case a.Option("SCORE_FIELD"):
		d.ScoreField.Identifier = a.String("SCORE_FIELD")
	case a.Option("PAYLOAD_FIELD"):
		d.PayloadField.Identifier = a.String("PAYLOAD_FIELD")
	case a.Option("STOPWORDS"):
		d.parseStopWords(a)
	case a.Option("SKIPINITIALSCAN"):
		d.SkipsScan = true
	case a.Option("INDEXALL"): // each index has a list of all its documents
		a.Next("INDEXALL")
	case a.Option("ASYNC"): // Redis ignores it too
	default:
		option := a.OneOf("NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS", "MAXTEXTFIELDS")
		if option == "" {
			a.Refusef("Unknown argument `%s`", Quoted(a.Rest[0]))
		}
		if !slices.Contains(d.Options, option) {
			d.Options = append(d.Options, option)
		}
	}
}

func texts(c Context, args [][]byte) (list []string) {
	const headerBytes = 16
	for _, arg := range args {
		c.Allocate(2*headerBytes + len(arg))
		list = append(list, string(arg))
	}
	return list
}

func (d *Definition) parseFilter(a *Args) {
	var err error
	d.FilterText = a.String("FILTER")
	counted := &tally{Context: a}
	d.Filter, err = expr.Parse(counted, []byte(d.FilterText))
	d.filterBytes = counted.bytes
	if err != nil {
		a.Refuse(err.Error())
	}
}

func (d *Definition) parseStopWords(a *Args) {
	const sortSteps = 8
	d.StopWords, d.HasOwnStopWords = texts(a, a.List("STOPWORDS")), true
	for i, word := range d.StopWords {
		a.Count(sortSteps + len(word)/16)
		a.Allocate(3 * len(word))
		d.StopWords[i] = string(text.AppendLower(nil, []byte(word)))
	}
	slices.Sort(d.StopWords)
}

// ParseLanguage reads the argument of LANGUAGE.
func ParseLanguage(a *Args) text.Language {
	name := a.Next("LANGUAGE")
	language, ok := text.LanguageNamed(name)
	if !ok {
		a.Refuse(Unsupported("the language " + Quoted(name)))
	}
	return language
}

// SourceOf returns the Source with an identifier. It refuses a wrong path.
func (d *Definition) SourceOf(c Context, identifier string) Source {
	if !d.IsJSON {
		return Source{Identifier: identifier}
	}
	counted := &tally{Context: c}
	path, err := document.ParsePath(counted, []byte(identifier))
	if err != nil {
		c.Refuse("Invalid JSONPath '" + Quoted(identifier) + "' in index '" + Quoted(d.Name) + "'")
	}
	return Source{identifier, path, counted.bytes}
}

// tally sums what a parser allocates. A definition keeps that, and it may be thousands of times its text.
type tally struct {
	Context
	bytes int
}

func (t *tally) Allocate(bytes int) {
	t.bytes += bytes
	t.Context.Allocate(bytes)
}

func (d *Definition) parseFields(a *Args) {
	const fieldBytes = 256
	if !a.HasMore() {
		a.Refuse("Fields arguments are missing")
	}
	for a.HasMore() {
		if len(d.Fields) == MaxFields {
			a.Refusef("Schema is limited to %d fields", MaxFields)
		}
		a.Allocate(fieldBytes)
		d.Fields = append(d.Fields, d.parseField(a))
	}
}

func (d *Definition) parseField(a *Args) *Field {
	f := &Field{Source: d.SourceOf(a, a.String("SCHEMA")), Number: len(d.Fields), Weight: 1}
	f.Name = f.Identifier
	if a.Option("AS") {
		f.Name = a.String("AS")
	}
	a.Count(len(d.Fields) * (1 + len(f.Name)/256) / 8)
	if d.FieldNamed(f.Name) != nil {
		a.Refuse("Duplicate field in schema - " + Quoted(f.Name))
	}
	if !a.HasMore() {
		a.Refusef("Field `%s` does not have a type", Quoted(f.Name))
	}
	f.Type = Type(a.OneOf(string(Text), string(Tag), string(Numeric), string(Geo), string(Embedding), string(Shape)))
	switch {
	case f.Type == "":
		a.Refusef("Invalid field type for field `%s`", Quoted(f.Name))
	case f.Type == Tag && !d.IsJSON:
		f.Separator = ","
	case f.Type == Shape && !beginsField(a.Rest):
		f.IsFlat = a.OneOf("FLAT", "SPHERICAL") == "FLAT"
	case f.Type == Embedding:
		f.Vector = parseVector(a)
	}
	for f.parseOption(a) {
	}
	if f.Has(Sortable) && (d.IsJSON || f.Type == Numeric || f.Has(CaseSensitive)) {
		f.Flags |= Unnormalized
	}
	return f
}

// flagsOf has the flags that a type allows.
func flagsOf(t Type) Flags {
	const ofAll = Sortable | Unnormalized | NoIndex | IndexMissing
	switch t {
	case Text:
		return ofAll | WithSuffixTrie | IndexEmpty | NoStem
	case Tag:
		return ofAll | WithSuffixTrie | IndexEmpty | CaseSensitive
	case Embedding:
		return IndexMissing
	default:
		return ofAll
	}
}

// parseOption returns false if the next argument is no option of the field.
func (f *Field) parseOption(a *Args) bool {
	switch {
	case beginsField(a.Rest):
		return false
	case f.Type == Text && a.Option("PHONETIC"):
		a.Refuse(Unsupported("PHONETIC"))
	case f.Type == Text && a.Option("WEIGHT"):
		f.Weight = a.Float("weight", 0, math.MaxFloat32)
		return true
	case f.Type == Tag && a.Option("SEPARATOR"):
		f.Separator = a.String("SEPARATOR")
		if len(f.Separator) != 1 {
			a.Refusef("Tag separator must be a single character. Got `%s`", Quoted(f.Separator))
		}
		return true
	}
	for i, name := range flagNames {
		flag := Flags(1) << i & flagsOf(f.Type)
		if flag != 0 && a.Option(name) {
			f.Flags |= flag
			return true
		}
	}
	return false
}

// beginsField reports whether args begin with an identifier, AS and a name. Definition.Args writes each field so. Such
// an identifier may be the name of an option.
func beginsField(args [][]byte) bool {
	return len(args) > 3 && string(args[1]) == "AS" && string(args[2]) != "AS"
}

// CheckArgs refuses a definition whose Args would be read as another one, as with a field named AS. Snapshots and other
// servers get only these arguments.
func (d *Definition) CheckArgs(c Context) {
	c.Allocate(d.MemoryBytes())
	args := d.Args()
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	if again := Parse(ambiguous{c}, words); !slices.Equal(again.Args(), args) {
		c.Refuse(errAmbiguous)
	}
}

const errAmbiguous = "ERR a field has the name of a keyword; give it another one with AS"

type ambiguous struct{ Context }

func (c ambiguous) Refuse(string) { c.Context.Refuse(errAmbiguous) }

func parseVector(a *Args) Vector {
	a.RefuseUnsupported("SVS-VAMANA")
	v := Vector{IsHNSW: a.Option("HNSW"), M: 16, EFConstruction: 200, EFRuntime: 10, Epsilon: 0.01}
	if !v.IsHNSW && !a.Option("FLAT") {
		a.Refuse("Bad arguments for vector similarity algorithm")
	}
	missing := []string{"TYPE", "DIM", "DISTANCE_METRIC"}
	for options := (&Args{a.Context, a.List("vector similarity number of parameters")}); options.HasMore(); {
		name := v.parseOption(options)
		missing = slices.DeleteFunc(missing, func(m string) bool { return m == name })
	}
	if len(missing) > 0 {
		a.Refusef("Missing mandatory parameter: cannot create %s index without specifying %s argument",
			v.Algorithm(), missing[0])
	}
	return v
}

// parseOption returns the name of the option.
func (v *Vector) parseOption(a *Args) string {
	name := a.OneOf("TYPE", "DIM", "DISTANCE_METRIC", "INITIAL_CAP", "BLOCK_SIZE")
	if name == "" && v.IsHNSW {
		name = a.OneOf("M", "EF_CONSTRUCTION", "EF_RUNTIME", "EPSILON")
	}
	of, isKnown := "vector similarity "+v.Algorithm()+" index "+name, true
	switch name {
	case "TYPE":
		v.Type, isKnown = vector.TypeNamed(a.Next(of))
	case "DIM":
		v.Dimensions = a.Int(of, 1, vector.MaxDimensions)
	case "DISTANCE_METRIC":
		v.Metric, isKnown = vector.MetricNamed(a.Next(of))
	case "INITIAL_CAP", "BLOCK_SIZE":
		a.Int(of, 0, math.MaxInt)
	case "M":
		v.M = a.Int(of, 1, math.MaxInt)
	case "EF_CONSTRUCTION":
		v.EFConstruction = a.Int(of, 1, math.MaxInt)
	case "EF_RUNTIME":
		v.EFRuntime = a.Int(of, 1, math.MaxInt)
	case "EPSILON":
		v.Epsilon = a.Float(of, 0, math.MaxFloat64)
	default:
		a.Refusef("Bad arguments for algorithm %s: %s", v.Algorithm(), Quoted(a.Rest[0]))
	}
	if !isKnown {
		a.Refusef("Bad arguments for %s: Unknown argument", of)
	}
	return name
}
