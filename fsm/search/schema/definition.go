package schema

import (
	"slices"
	"strconv"

	"redoubt/fsm/document"
	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/text"
	"redoubt/fsm/search/vector"
)

// Definition describes an index. It never changes, so views can share it.
type Definition struct {
	Name     string
	Aliases  []string
	IsJSON   bool     // otherwise it covers hashes
	Prefixes []string // of the keys; at least one, which may be empty

	FilterText  string
	Filter      *expr.Expression // nil: all documents with a prefix are covered
	filterBytes int              // the memory of Filter

	WordRule text.Rule // FT.CREATE chooses it by the command level
	Language text.Language
	Score    float64
	// A document may name its own language and score, and may have a payload. The zero Source means that it cannot.
	LanguageField, ScoreField, PayloadField Source

	StopWords       []string // sorted, and in lower case
	HasOwnStopWords bool
	// Options only save memory in Redis, such as NOFREQS. FT.INFO shows them.
	Options []string
	// SkipsScan means that the keys which exist already stay out until their next change. It is not stored.
	SkipsScan bool

	Fields []*Field
	// Synonyms are sorted by word and group. Only a definition on its way to or from a file has them. An index stores
	// them apart, so that an update costs no more when there are many.
	Synonyms []Synonym
}

// ExtendedLevel is the command level from which a definition may have text.UnicodeRule, Chinese, shapes and synonyms.
const ExtendedLevel = 7

// HasExtendedArgs reports whether a node below ExtendedLevel cannot read Args.
func (d *Definition) HasExtendedArgs() bool {
	return d.Language == text.Chinese || slices.ContainsFunc(d.Fields, func(f *Field) bool { return f.Type == Shape })
}

// Source says where a document has a value.
type Source struct {
	Identifier string         // a field of a hash, or a JSON path
	Path       *document.Path // nil for a hash
	pathBytes  int            // the memory of Path
}

// Field is one attribute of an index.
type Field struct {
	Source
	Name   string // in queries
	Number int    // the position in Definition.Fields
	Type   Type
	Flags  Flags

	Weight    float64 // of Text
	Separator string  // of Tag: one byte, or empty
	IsFlat    bool    // of Shape: it has x and y, and not a longitude and a latitude
	Vector    Vector
}

// Type is the type of a field.
type Type string

// The types, as FT.CREATE names them.
const (
	Text      Type = "TEXT"
	Tag       Type = "TAG"
	Numeric   Type = "NUMERIC"
	Geo       Type = "GEO"
	Embedding Type = "VECTOR"
	Shape     Type = "GEOSHAPE"
)

// Flags are the options of a field that have no value.
type Flags uint8

// The flags, in the order of FT.INFO.
const (
	CaseSensitive Flags = 1 << iota
	Sortable
	Unnormalized // the sort order respects case
	NoStem
	NoIndex
	WithSuffixTrie // it has no effect, because any field can be searched by suffix
	IndexEmpty
	IndexMissing
)

var flagNames = [...]string{
	"CASESENSITIVE", "SORTABLE", "UNF", "NOSTEM", "NOINDEX", "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING",
}

// Names lists the flags as FT.CREATE and FT.INFO name them.
func (f Flags) Names() (names []string) {
	for i, name := range flagNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Has reports whether the field has one of the flags.
func (f *Field) Has(flags Flags) bool { return f.Flags&flags != 0 }

// SortsInLowerCase reports whether the order of SORTBY ignores case.
func (f *Field) SortsInLowerCase() bool { return f.Flags&(Sortable|Unnormalized) == Sortable }

// Coordinates returns FLAT or SPHERICAL.
func (f *Field) Coordinates() string {
	if f.IsFlat {
		return "FLAT"
	}
	return "SPHERICAL"
}

// Vector describes a field of the type Embedding.
type Vector struct {
	vector.Space
	// HNSW asks for an approximate index. M and EFConstruction describe a graph, so only FT.INFO uses them.
	IsHNSW                       bool
	M, EFConstruction, EFRuntime int
	Epsilon                      float64
}

// Algorithm returns FLAT or HNSW.
func (v *Vector) Algorithm() string {
	if v.IsHNSW {
		return "HNSW"
	}
	return "FLAT"
}

// KeyType returns HASH or JSON.
func (d *Definition) KeyType() string {
	if d.IsJSON {
		return "JSON"
	}
	return "HASH"
}

// FieldNamed returns nil if there is no such field.
func (d *Definition) FieldNamed(name string) *Field {
	for _, f := range d.Fields {
		if f.Name == name {
			return f
		}
	}
	return nil
}

// Covers reports whether a key has one of the prefixes.
func (d *Definition) Covers(key []byte) bool {
	return slices.ContainsFunc(d.Prefixes, func(prefix string) bool {
		return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
	})
}

// IsStopWord reports whether a word in lower case is left out of the index. A pair of characters never is, because it
// may belong to other words.
func (d *Definition) IsStopWord(word []byte) bool {
	return d.ListsStopWord(word) && d.WordRule.PairedCharacters(word) == 0
}

// ListsStopWord reports whether StopWords has a word.
func (d *Definition) ListsStopWord(word []byte) bool {
	_, found := slices.BinarySearchFunc(d.StopWords, word, func(stopWord string, word []byte) int {
		switch {
		case stopWord < string(word): // a comparison makes no copy
			return -1
		case stopWord > string(word):
			return 1
		}
		return 0
	})
	return found
}

// MemoryBytes estimates the memory of the definition.
func (d *Definition) MemoryBytes() int {
	const definitionBytes = 512
	bytes := definitionBytes + d.ArgumentBytes() + d.filterBytes
	bytes += d.LanguageField.pathBytes + d.ScoreField.pathBytes + d.PayloadField.pathBytes
	for _, f := range d.Fields {
		bytes += f.pathBytes
	}
	return bytes
}

// ArgumentBytes estimates the memory of Args and of the aliases.
func (d *Definition) ArgumentBytes() (bytes int) {
	const argumentBytes = 48
	for _, arg := range slices.Concat(d.Args(), d.Aliases) {
		bytes += argumentBytes + len(arg)
	}
	return bytes
}

// Args returns the arguments of an FT.CREATE for the definition, from the name on. They lack the aliases, the
// synonyms and the rule of words.
func (d *Definition) Args() []string {
	args := []string{d.Name, "ON", d.KeyType()}
	args = appendList(args, "PREFIX", d.Prefixes)
	args = append(args, "LANGUAGE", d.Language.String(), "SCORE", FormatNumber(d.Score))
	for _, option := range [][2]string{
		{"FILTER", d.FilterText}, {"LANGUAGE_FIELD", d.LanguageField.Identifier},
		{"SCORE_FIELD", d.ScoreField.Identifier}, {"PAYLOAD_FIELD", d.PayloadField.Identifier},
	} {
		if option[1] != "" {
			args = append(args, option[:]...)
		}
	}
	args = append(args, d.Options...)
	if d.HasOwnStopWords {
		args = appendList(args, "STOPWORDS", d.StopWords)
	}
	args = append(args, "SCHEMA")
	for _, f := range d.Fields {
		args = f.appendArgs(args)
	}
	return args
}

func appendList(args []string, option string, list []string) []string {
	return append(append(args, option, strconv.Itoa(len(list))), list...)
}

// appendArgs puts the flags of the type first, because Redis accepts no other order.
func (f *Field) appendArgs(args []string) []string {
	const ofAllTypes = Sortable | Unnormalized | NoIndex
	args = append(args, f.Identifier, "AS", f.Name, string(f.Type))
	switch {
	case f.Type == Text:
		args = append(args, "WEIGHT", FormatNumber(f.Weight))
	case f.Type == Tag && f.Separator != "":
		args = append(args, "SEPARATOR", f.Separator)
	case f.Type == Shape:
		args = append(args, f.Coordinates())
	case f.Type == Embedding:
		args = appendList(args, f.Vector.Algorithm(), f.Vector.args())
	}
	args = append(args, (f.Flags &^ ofAllTypes).Names()...)
	return append(args, (f.Flags & ofAllTypes).Names()...)
}

func (v *Vector) args() []string {
	args := []string{"TYPE", v.Type.String(), "DIM", strconv.Itoa(v.Dimensions), "DISTANCE_METRIC", v.Metric.String()}
	if !v.IsHNSW {
		return args
	}
	return append(args, "M", strconv.Itoa(v.M), "EF_CONSTRUCTION", strconv.Itoa(v.EFConstruction),
		"EF_RUNTIME", strconv.Itoa(v.EFRuntime), "EPSILON", FormatNumber(v.Epsilon))
}

// FormatNumber returns the shortest text that ParseNumber reads as f.
func FormatNumber(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }
