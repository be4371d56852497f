package schema

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/rdb"
)

// The versions of the form, each with what it has added.
const (
	oldestVersion   = 17 // RediSearch 2.0
	pathVersion     = 18 // a field has an identifier beside its name
	blobVersion     = 20 // the length of a vector
	multiVersion    = 21 // several vectors in one document; RediSearch 2.6
	tieredVersion   = 22 // HNSW lies behind a buffer
	shapeVersion    = 23 // the coordinates of GEOSHAPE; RediSearch 2.8 and 2.10
	indexAllVersion = 24 // INDEXALL; Redis 8.0
	svsVersion      = 25 // SVS-VAMANA and EPSILON. Capacities are gone
	rerankVersion   = 27
)

// The flags of an index.
const (
	storesOffsets     = 0x1
	storesFields      = 0x2
	hasStopWords      = 0x8
	storesFrequencies = 0x10
	storesByteOffsets = 0x40
	isWide            = 0x80
	hasSynonyms       = 0x100
	isTemporary       = 0x200
	hasRenamedField   = 0x4000
	hasVector         = 0x8000
	hasSuffixTrie     = 0x10000
	hasShape          = 0x40000
	skipsEmptyValues  = 0x80000

	defaultFlags = storesOffsets | storesFields | storesFrequencies | storesByteOffsets
)

// optionBits has the flags of an index that an option inverts. NOOFFSETS includes NOHL, so it comes first.
var optionBits = [...]struct {
	name string
	bits uint64
}{
	{"NOOFFSETS", storesOffsets | storesByteOffsets}, {"NOHL", storesByteOffsets}, {"NOFIELDS", storesFields},
	{"NOFREQS", storesFrequencies}, {"MAXTEXTFIELDS", isWide},
}

// fieldBits has the flags of a field. CaseSensitive is a flag of a tag instead.
var fieldBits = [...]struct {
	flag Flags
	bit  uint64
}{
	{Sortable, 0x1}, {NoStem, 0x2}, {NoIndex, 0x4}, {Unnormalized, 0x20}, {WithSuffixTrie, 0x40},
	{IndexEmpty, 0x100}, {IndexMissing, 0x200},
}

const (
	fieldIsPhonetic    = 0x8
	tagIsCaseSensitive = 0x1
	defaultTagFlags    = 0x6
	flatCoordinates    = 0
)

// The algorithms for vectors.
const (
	flatAlgorithm = iota
	hnswAlgorithm
	tieredAlgorithm
	svsAlgorithm
)

// Redis stores the position in one of these lists. For the type of a field, it sets the bit with that position.
var (
	storedTypes     = [...]Type{Text, Numeric, Geo, Tag, Embedding, Shape}
	storedElements  = [...]string{"FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16", "INT8", "UINT8"}
	storedMetrics   = [...]string{"L2", "IP", "COSINE"}
	storedLanguages = [...]string{
		"english", "arabic", "basque", "catalan", "chinese", "danish", "dutch", "finnish", "french", "german", "greek",
		"hindi", "hungarian", "italian", "indonesian", "irish", "lithuanian", "nepali", "norwegian", "portuguese",
		"romanian", "russian", "spanish", "swedish", "tamil", "turkish", "armenian", "serbian", "yiddish", "tagalog",
		"malay",
	}
)

// Stored is an index of an RDB file.
type Stored struct {
	Name string
	// Definition is nil if redoubt cannot have this index. Then Err says why.
	Definition *Definition
	Err        error
}

// ReadRDB reads rdb.ModuleData.Payload, which is untrusted. After an error, nothing is known about any index.
func ReadRDB(payload []byte) (all []Stored, err error) {
	v, ok := rdb.OpenAnyVersion(payload, 0)
	if !ok || v.Module != rdb.IndexesType {
		return nil, errors.New("these are no definitions of indexes")
	}
	var errVersion error
	err = v.ReadModule(func(r *rdb.ModuleReader) {
		if r.Version < oldestVersion || r.Version > rerankVersion {
			errVersion = fmt.Errorf("their form has the unknown version %d", r.Version)
		}
		r.Require(errVersion == nil)
		for range r.Unsigned() {
			all = append(all, (&indexReader{ModuleReader: r}).index())
		}
	})
	if err != nil {
		return nil, cmp.Or(errVersion, err)
	}
	return all, nil
}

// indexReader translates one index into the arguments of FT.CREATE, so that Parse checks them.
type indexReader struct {
	*rdb.ModuleReader
	options, fields []string
	synonyms        []Synonym
	lacking         []string // the features that redoubt leaves out
}

func (r *indexReader) index() Stored {
	name, flags := r.name(), r.Unsigned()
	for range r.Unsigned() {
		r.field()
	}
	r.rule()
	r.flaggedParts(flags)
	r.Unsigned() // the life of a temporary index
	aliases := r.list(r.name)
	if r.lacking != nil {
		return Stored{Name: name, Err: errors.New(Unsupported(strings.Join(r.lacking, ", ")))}
	}
	var args [][]byte
	for _, arg := range slices.Concat([]string{name}, r.options, []string{"SCHEMA"}, r.fields) {
		args = append(args, []byte(arg))
	}
	s := Stored{Name: name}
	s.Err = Try(func(c Context) {
		s.Definition = Parse(c, args).WithSynonyms(r.synonyms)
		s.Definition.Aliases = aliases
	})
	return s
}

// name reads a string of C.
func (r *indexReader) name() string { return strings.TrimSuffix(r.word(), "\x00") }

func (r *indexReader) word() string { return string(r.Text()) }

func (r *indexReader) integer() string { return strconv.FormatUint(r.Unsigned(), 10) }

func (r *indexReader) list(read func() string) (list []string) {
	for range r.Unsigned() {
		list = append(list, read())
	}
	return list
}

// oneOf reads a position in a list. A newer Redis may have more names, and Parse refuses their numbers.
func (r *indexReader) oneOf(names []string) string {
	n := r.Unsigned()
	if n >= uint64(len(names)) {
		return strconv.FormatUint(n, 10)
	}
	return names[n]
}

func (r *indexReader) skip(integers int) {
	for range integers {
		r.Unsigned()
	}
}

func (r *indexReader) lack(feature string) {
	if !slices.Contains(r.lacking, feature) {
		r.lacking = append(r.lacking, feature)
	}
}

func (r *indexReader) addToField(args ...string) { r.fields = append(r.fields, args...) }

func (r *indexReader) field() {
	name := r.name()
	identifier := name
	if r.Version >= pathVersion && r.Unsigned() == 1 {
		identifier = r.name()
	}
	fieldType, options := r.fieldType(), r.Unsigned()
	r.Unsigned() // its position among the sortable fields
	r.addToField(identifier, "AS", name, string(fieldType))
	switch fieldType {
	case Text:
		r.Unsigned() // its position among the fields with text
		r.addToField("WEIGHT", FormatNumber(r.Double()))
	case Tag:
		r.tag()
	case Embedding:
		r.vector()
	case Shape:
		f := Field{IsFlat: r.Version < shapeVersion || r.Unsigned() == flatCoordinates}
		r.addToField(f.Coordinates())
	case Numeric, Geo:
	}
	if options&fieldIsPhonetic != 0 {
		r.lack("PHONETIC")
	}
	var flags Flags
	for _, f := range fieldBits {
		if options&f.bit != 0 {
			flags |= f.flag
		}
	}
	r.addToField((flags & flagsOf(fieldType)).Names()...)
}

func (r *indexReader) fieldType() Type {
	bit := r.Unsigned()
	for i, t := range storedTypes {
		if bit == 1<<i {
			return t
		}
	}
	r.Require(false)
	return ""
}

func (r *indexReader) tag() {
	flags, separator := r.Unsigned(), r.word()
	if separator != "\x00" {
		r.addToField("SEPARATOR", separator)
	}
	if flags&tagIsCaseSensitive != 0 {
		r.addToField(CaseSensitive.Names()...)
	}
}

func (r *indexReader) vector() {
	if r.Version >= blobVersion {
		r.Unsigned()
	}
	algorithm := r.Unsigned()
	if algorithm == tieredAlgorithm {
		algorithm = r.Unsigned()
		r.Unsigned() // a threshold of the buffer
	}
	args := []string{"TYPE", r.oneOf(storedElements[:]), "DIM", r.integer()}
	args = append(args, "DISTANCE_METRIC", r.oneOf(storedMetrics[:]))
	if r.Version >= multiVersion {
		r.Unsigned()
	}
	if r.Version < svsVersion {
		r.Unsigned() // INITIAL_CAP
	}
	switch algorithm {
	case flatAlgorithm:
		if r.Version < svsVersion {
			r.Unsigned() // BLOCK_SIZE
		}
		r.fields = appendList(r.fields, "FLAT", args)
	case hnswAlgorithm:
		r.fields = appendList(r.fields, "HNSW", append(args, r.hnswOptions()...))
	case svsAlgorithm:
		const svsIntegers = 5
		r.skip(svsIntegers)
		r.Double()
		r.lack("SVS-VAMANA")
	default:
		r.Require(false)
	}
}

func (r *indexReader) hnswOptions() []string {
	args := []string{"M", r.integer(), "EF_CONSTRUCTION", r.integer(), "EF_RUNTIME", r.integer()}
	if r.Version >= svsVersion {
		args = append(args, "EPSILON", FormatNumber(r.Double()))
	}
	if r.Version >= rerankVersion {
		r.Unsigned()
	}
	return args
}

// rule reads which documents the index covers.
func (r *indexReader) rule() {
	r.options = []string{"ON", r.name()}
	r.options = appendList(r.options, "PREFIX", r.list(r.name))
	for _, option := range []string{"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"} {
		if r.Unsigned() != 0 {
			r.options = append(r.options, option, r.name())
		}
	}
	r.options = append(r.options, "SCORE", FormatNumber(r.Double()), "LANGUAGE", r.oneOf(storedLanguages[:]))
	if r.Version >= indexAllVersion {
		r.Unsigned()
	}
}

// flaggedParts reads what the flags of the index announce.
func (r *indexReader) flaggedParts(flags uint64) {
	inverted := flags ^ defaultFlags
	for _, option := range optionBits {
		if inverted&option.bits == option.bits {
			r.options, inverted = append(r.options, option.name), inverted&^option.bits
		}
	}
	if flags&hasStopWords != 0 {
		r.options = appendList(r.options, "STOPWORDS", r.list(r.word))
	}
	if flags&hasSynonyms != 0 {
		for range r.Unsigned() {
			word := r.name()
			for _, group := range r.list(r.name) {
				r.synonyms = append(r.synonyms, Synonym{word, group})
			}
		}
	}
	if flags&isTemporary != 0 {
		r.lack("TEMPORARY")
	}
}
