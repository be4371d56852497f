package schema

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/rdb"
	"redoubt/fsm/search/vector"
)

// WriteRDB adds definitions to an RDB file. They lose EPSILON, which has no effect here.
//
// It writes the oldest version that has their features. So as many servers as possible load the file, and the others
// refuse it and do not misread it. Without a definition it writes nothing, because only a server with search could load
// the file.
func WriteRDB(w *rdb.Writer, definitions []*Definition) {
	if len(definitions) > 0 {
		writeVersion(w, definitions, neededVersion(definitions))
	}
}

// SuitsDialect reports whether a server of a dialect can load the result of WriteRDB. Valkey has its own form.
func SuitsDialect(definitions []*Definition, d rdb.Dialect) bool {
	return len(definitions) == 0 || d == d.Plain() || d == rdb.Redis6 && neededVersion(definitions) == multiVersion
}

func neededVersion(definitions []*Definition) int {
	version := multiVersion
	for _, d := range definitions {
		for _, f := range d.Fields {
			switch t := f.Vector.Type; {
			case t == vector.Int8, t == vector.Uint8:
				return indexAllVersion
			case t == vector.Float16, t == vector.BFloat16, f.Has(IndexEmpty | IndexMissing), f.Type == Shape:
				version = shapeVersion
			}
		}
	}
	return version
}

// writeVersion takes a version from multiVersion to indexAllVersion.
func writeVersion(out *rdb.Writer, definitions []*Definition, version int) {
	out.Indexes(version, func(w *rdb.ModuleWriter) {
		w.Unsigned(uint64(len(definitions)))
		for _, d := range definitions {
			(&indexWriter{ModuleWriter: w, version: version}).index(d)
		}
	})
}

// indexWriter writes one index.
type indexWriter struct {
	*rdb.ModuleWriter
	version                    int
	sortableFields, textFields int // so far
}

func (w *indexWriter) index(d *Definition) {
	const noTimeoutMs = -1000
	w.name(d.Name)
	w.Unsigned(w.flags(d))
	w.integers(len(d.Fields))
	for _, f := range d.Fields {
		w.field(f)
	}
	w.rule(d)
	if d.HasOwnStopWords {
		w.list(d.StopWords, w.word)
	}
	if len(d.Synonyms) > 0 {
		w.synonyms(d.SynonymsByWord())
	}
	w.integers(noTimeoutMs)
	w.list(d.Aliases, w.name)
}

func (w *indexWriter) synonyms(words [][]Synonym) {
	w.integers(len(words))
	for _, groups := range words {
		w.name(groups[0].Word)
		w.integers(len(groups))
		for _, s := range groups {
			w.name(s.Group)
		}
	}
}

// name writes a string of C.
func (w *indexWriter) name(name string) { w.word(name + "\x00") }

func (w *indexWriter) word(word string) { w.Text([]byte(word)) }

func (w *indexWriter) integers(all ...int) {
	for _, n := range all {
		w.Unsigned(uint64(n))
	}
}

func (w *indexWriter) boolean(isTrue bool) { w.Unsigned(bitIf(isTrue, 1)) }

func (w *indexWriter) list(list []string, write func(string)) {
	w.integers(len(list))
	for _, text := range list {
		write(text)
	}
}

func (w *indexWriter) optional(isThere bool, name string) {
	w.boolean(isThere)
	if isThere {
		w.name(name)
	}
}

func bitIf(isSet bool, bit uint64) uint64 {
	if isSet {
		return bit
	}
	return 0
}

func (w *indexWriter) flags(d *Definition) uint64 {
	const maxNarrowTextFields = 32
	var inverted uint64
	for _, option := range optionBits {
		inverted |= bitIf(slices.Contains(d.Options, option.name), option.bits)
	}
	flags, textFields := defaultFlags^inverted, 0
	for _, f := range d.Fields {
		isTextOrTag := f.Type == Text || f.Type == Tag
		flags |= bitIf(f.Name != f.Identifier, hasRenamedField)
		flags |= bitIf(f.Type == Embedding, hasVector)
		flags |= bitIf(f.Type == Shape, hasShape)
		flags |= bitIf(f.Has(WithSuffixTrie), hasSuffixTrie)
		flags |= bitIf(isTextOrTag && !f.Has(IndexEmpty) && w.version >= indexAllVersion, skipsEmptyValues)
		if f.Type == Text {
			textFields++
		}
	}
	flags |= bitIf(textFields > maxNarrowTextFields && flags&storesFields != 0, isWide)
	return flags | bitIf(d.HasOwnStopWords, hasStopWords) | bitIf(len(d.Synonyms) > 0, hasSynonyms)
}

func (w *indexWriter) field(f *Field) {
	w.name(f.Name)
	w.optional(f.Identifier != f.Name, f.Identifier)
	w.Unsigned(1 << slices.Index(storedTypes[:], f.Type))
	var options uint64
	for _, b := range fieldBits {
		options |= bitIf(f.Has(b.flag), b.bit)
	}
	w.Unsigned(options)
	if f.Has(Sortable) {
		w.integers(w.sortableFields)
		w.sortableFields++
	} else {
		w.Unsigned(math.MaxUint64)
	}
	switch f.Type {
	case Text:
		w.integers(w.textFields)
		w.textFields++
		w.Double(f.Weight)
	case Tag:
		w.Unsigned(defaultTagFlags | bitIf(f.Has(CaseSensitive), tagIsCaseSensitive))
		w.word(cmp.Or(f.Separator, "\x00"))
	case Embedding:
		w.vector(&f.Vector, f.Path != nil && !f.Path.IsSingular())
	case Shape:
		w.boolean(!f.IsFlat)
	case Numeric, Geo:
	}
}

func (w *indexWriter) vector(v *Vector, isMulti bool) {
	const initialCapacity, blockSize, defaultThreshold = 1000, 1024, 0
	w.integers(v.BlobBytes())
	switch {
	case !v.IsHNSW:
		w.integers(flatAlgorithm)
	case w.version < tieredVersion:
		w.integers(hnswAlgorithm)
	default:
		w.integers(tieredAlgorithm, hnswAlgorithm, defaultThreshold)
	}
	w.oneOf(storedElements[:], v.Type.String())
	w.integers(v.Dimensions)
	w.oneOf(storedMetrics[:], v.Metric.String())
	w.boolean(isMulti)
	if v.IsHNSW {
		w.integers(initialCapacity, v.M, v.EFConstruction, v.EFRuntime)
	} else {
		w.integers(initialCapacity, blockSize)
	}
}

func (w *indexWriter) oneOf(names []string, name string) { w.integers(slices.Index(names, name)) }

func (w *indexWriter) rule(d *Definition) {
	w.name(d.KeyType())
	w.list(d.Prefixes, w.name)
	for _, text := range []string{
		d.FilterText, d.LanguageField.Identifier, d.ScoreField.Identifier, d.PayloadField.Identifier,
	} {
		w.optional(text != "", text)
	}
	w.Double(d.Score)
	w.oneOf(storedLanguages[:], d.Language.String())
	if w.version >= indexAllVersion {
		w.boolean(false)
	}
}
