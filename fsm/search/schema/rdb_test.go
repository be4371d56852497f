package schema

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
)

// payloadOf writes a file, and returns the payload of its indexes. It returns nil if there is none.
func payloadOf(t testing.TB, write func(*rdb.Writer)) []byte {
	t.Helper()
	var file bytes.Buffer
	w := rdb.NewFileWriter(rdb.Redis7, func(piece []byte) error {
		file.Write(piece)
		return nil
	})
	write(w)
	_ = w.End() // a Buffer never fails
	f, err := rdb.OpenFile(&file)
	if err == nil {
		_, err = f.Next()
	}
	if err != io.EOF {
		t.Fatal(err)
	}
	if f.ModuleData == nil {
		return nil
	}
	return f.ModuleData[0].Payload
}

// payloadOfParts takes words: integers, numbers with a point, and strings. A string of C ends with ~.
func payloadOfParts(t testing.TB, version int, parts string) []byte {
	t.Helper()
	write := func(w *rdb.ModuleWriter) {
		for part := range strings.FieldsSeq(parts) {
			n, notInteger := strconv.ParseInt(part, 0, 64)
			f, notNumber := strconv.ParseFloat(part, 64)
			switch {
			case notInteger == nil:
				w.Unsigned(uint64(n))
			case notNumber == nil:
				w.Double(f)
			default:
				w.Text([]byte(strings.ReplaceAll(part, "~", "\x00")))
			}
		}
	}
	return payloadOf(t, func(w *rdb.Writer) { w.Indexes(version, write) })
}

// definitionOf takes the arguments of FT.CREATE, and after a semicolon the aliases.
func definitionOf(t testing.TB, text string) (d *Definition) {
	t.Helper()
	args, aliases, _ := strings.Cut(text, ";")
	if err := Try(func(c Context) { d = Parse(c, bytes.Fields([]byte(args))) }); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	d.Aliases = strings.Fields(aliases)
	return d
}

func describe(d *Definition) string { return fmt.Sprintf("%q %q", d.Args(), d.Aliases) }

// describeRDB returns a line for each index.
func describeRDB(payload []byte) string {
	all, err := ReadRDB(payload)
	if err != nil {
		return err.Error()
	}
	var lines []string
	for _, s := range all {
		if s.Err != nil {
			lines = append(lines, s.Name+": "+s.Err.Error())
		} else {
			lines = append(lines, describe(s.Definition))
		}
	}
	return strings.Join(lines, "\n")
}

// The usual parts after the fields of an index. The later versions add INDEXALL.
const (
	oldEnd = " HASH~ 1 ~ 0 0 0 0 1.0 0 -1000 0"
	newEnd = " HASH~ 1 ~ 0 0 0 0 1.0 0 0 -1000 0"

	oneVector = "1 i~ 0x8053 1 v~ 0 16 0 -1 "
	flat      = "i SCHEMA v VECTOR FLAT 6 TYPE FLOAT64 DIM 3 DISTANCE_METRIC IP"
	hnsw      = "i SCHEMA v VECTOR HNSW 12 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE M 8 EF_CONSTRUCTION 99 EF_RUNTIME 7"
)

var hnswWithEpsilon = strings.Replace(hnsw, "12", "14 EPSILON 0.5", 1)

var forms = []struct {
	version     int
	parts, want string
	isWritten   bool // WriteRDB gives exactly these parts
}{
	{17, "1 i~ 0x53 2 t~ 1 3 0 0 2.5 g~ 8 0 -1 7 | HASH~ 2 a~ b~ 0 1 l~ 0 1 p~ 0.5 9 -1 2 x~ y~",
		"i PREFIX 2 a b LANGUAGE_FIELD l PAYLOAD_FIELD p SCORE 0.5 LANGUAGE german " +
			"SCHEMA t TEXT WEIGHT 2.5 NOSTEM SORTABLE g TAG SEPARATOR | CASESENSITIVE; x y", false},
	{18, "1 i~ 0x53 1 n~ 1 $.n~ 2 4 -1 JSON~ 1 ~ 0 0 0 0 1.0 0 -1000 0", "i ON JSON SCHEMA $.n AS n NUMERIC NOINDEX", false},
	{19, oneVector + "0 1 3 1 1000 1024" + oldEnd, flat, false},
	{20, oneVector + "8 1 0 2 2 1000 8 99 7" + oldEnd, hnsw, false},
	{21, oneVector + "24 0 1 3 1 0 1000 1024" + oldEnd, flat, true},
	{21, oneVector + "8 1 0 2 2 0 1000 8 99 7" + oldEnd, hnsw, true},
	{22, oneVector + "8 2 1 0 0 2 2 0 1000 8 99 7" + oldEnd, hnsw, false},
	{24, oneVector + "8 2 1 0 0 2 2 0 1000 8 99 7" + newEnd, hnsw, false},
	{25, oneVector + "24 0 1 3 1 0" + newEnd, flat, false},
	{26, oneVector + "8 2 1 0 0 2 2 0 8 99 7 0.5" + newEnd, hnswWithEpsilon, false},
	{27, oneVector + "8 2 1 0 0 2 2 0 8 99 7 0.5 1" + newEnd, hnswWithEpsilon, false},

	{21, "1 i~ 0x1409a 3 a~ 0 1 0x40 -1 0 1.0 g~ 0 4 1 0 b~ 1 c~ 1 0x21 1 1 1.0 " +
		"HASH~ 1 ~ 1 @a>1~ 0 1 s~ 0 1.0 13 2 no yes -1000 0",
		"i FILTER @a>1 SCORE_FIELD s LANGUAGE italian NOOFFSETS MAXTEXTFIELDS STOPWORDS 2 yes no " +
			"SCHEMA a TEXT WITHSUFFIXTRIE g GEO SORTABLE c AS b TEXT SORTABLE UNF", true},
	{23, "1 i~ 0xc001 2 t~ 1 $.t~ 8 0x300 -1 6 ~ v~ 1 $.v[*]~ 16 0 -1 4 0 3 2 0 1 1000 1024 " +
		"JSON~ 1 ~ 0 0 0 0 1.0 0 -1000 0",
		"i ON JSON NOHL NOFIELDS NOFREQS SCHEMA $.t AS t TAG INDEXEMPTY INDEXMISSING " +
			"$.v[*] AS v VECTOR FLAT 6 TYPE FLOAT16 DIM 2 DISTANCE_METRIC L2", true},
	{22, "1 i~ 0x40053 1 s~ 0 32 0 -1" + oldEnd, "i SCHEMA s GEOSHAPE FLAT", false},
	{23, "1 i~ 0x40053 2 s~ 0 32 0 -1 1 f~ 0 32 0x200 -1 0" + oldEnd,
		"i SCHEMA s GEOSHAPE f GEOSHAPE FLAT INDEXMISSING", true},
	{21, "1 i~ 0x53 1 n~ 0 2 0 -1 HASH~ 1 ~ 0 0 0 0 1.0 4 -1000 0", "i LANGUAGE chinese SCHEMA n NUMERIC", true},
	{24, "1 i~ 0x88053 2 t~ 0 8 0 -1 6 , v~ 0 16 0 -1 2 2 1 0 5 2 0 0 1000 16 200 10" + newEnd,
		"i SCHEMA t TAG v VECTOR HNSW 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2", true},
}

func TestFormsOfEachVersion(t *testing.T) {
	for _, form := range forms {
		d, payload := definitionOf(t, form.want), payloadOfParts(t, form.version, form.parts)
		if got := describeRDB(payload); got != describe(d) {
			t.Errorf("version %d:\ngot  %s\nwant %s", form.version, got, describe(d))
		}
		written := payloadOf(t, func(w *rdb.Writer) { WriteRDB(w, []*Definition{d}) })
		if form.isWritten && !bytes.Equal(written, payload) {
			t.Errorf("%s:\nwritten %q\nwant    %q", form.want, written, payload)
		}
	}
}

func TestSynonymsInTheFormOfRedis(t *testing.T) {
	payload := payloadOfParts(t, 21,
		"1 i~ 0x15b 1 n~ 0 2 0 -1 HASH~ 1 ~ 0 0 0 0 1.0 0 1 stop 2 boy~ 2 g~ h~ skipinitialscan~ 2 f~ g~ -1000 1 alias~")
	all, err := ReadRDB(payload)
	if err != nil || all[0].Err != nil {
		t.Fatal(err, all)
	}
	d := all[0].Definition
	const want = "[[i f SKIPINITIALSCAN skipinitialscan] [i g boy skipinitialscan] [i h boy]]"
	if got := fmt.Sprint(d.SynonymArgs()); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if written := payloadOf(t, func(w *rdb.Writer) { WriteRDB(w, []*Definition{d}) }); !bytes.Equal(written, payload) {
		t.Errorf("written %q\nwant    %q", written, payload)
	}
}

func TestAnIndexThatRedoubtCannotHaveLeavesTheNextOneIntact(t *testing.T) {
	const plain = " j~ 0x53 1 n~ 0 2 0 -1"
	for _, test := range []struct {
		version     int
		parts, want string
	}{
		{21, "0x453 2 a~ 0 1 8 -1 0 1.0 b~ 0 1 8 -1 1 1.0" + oldEnd, "PHONETIC"},
		{23, "0x653 1 a~ 0 1 8 -1 0 1.0" + oldEnd, "PHONETIC, TEMPORARY"},
		{23, "0x53 1 n~ 0 2 0 -1 HASH~ 1 ~ 0 0 0 0 1.0 10 -1000 0", "the language greek"},
		{23, "0x53 1 n~ 0 2 0 -1 HASH~ 1 ~ 0 0 0 0 1.0 99 -1000 0", "the language 99"},
		{27, "0x8053 1 v~ 0 16 0 -1 8 2 3 0 0 2 0 0 0 32 200 0 10 0.01" + newEnd, "SVS-VAMANA"},
	} {
		end := oldEnd
		if test.version >= indexAllVersion {
			end = newEnd
		}
		got := describeRDB(payloadOfParts(t, test.version, "2 i~ "+test.parts+plain+end))
		if want := "i: " + Unsupported(test.want) + "\n" + describe(definitionOf(t, "j SCHEMA n NUMERIC")); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestBadForms(t *testing.T) {
	const damaged = "the value of a module is damaged"
	for _, test := range []struct {
		version     int
		parts, want string
	}{
		{28, "1 i~", "their form has the unknown version 28"},
		{21, fmt.Sprint(math.MaxInt64, " i~ 0x53 1 n~ 0 2 0 -1", oldEnd), damaged},
		{21, "1 i~ 0x53 1 n~ 0 3 0 -1" + oldEnd, damaged},
		{21, "1 i~ 0x53 1 n~ 0 2 0 -1" + oldEnd + " 0", damaged},
		{21, "1 i~ 0x53 0" + oldEnd, "i: Fields arguments are missing"},
	} {
		if got := describeRDB(payloadOfParts(t, test.version, test.parts)); got != test.want {
			t.Errorf("%s: got %s, want %s", test.parts, got, test.want)
		}
	}
}

func TestNoIndexLeavesNoTraceInAFile(t *testing.T) {
	w := rdb.NewFileWriter(rdb.Redis7, nil)
	before := w.Len()
	WriteRDB(w, nil)
	if w.Len() != before {
		t.Error("a Redis without search could not load the file")
	}
}

func TestDialects(t *testing.T) {
	old, newer := definitionOf(t, flat), definitionOf(t, "i SCHEMA t TAG INDEXMISSING")
	for _, test := range []struct {
		definitions []*Definition
		dialect     rdb.Dialect
		want        bool
	}{
		{nil, rdb.Valkey91, true},
		{[]*Definition{old}, rdb.Valkey91, false},
		{[]*Definition{old}, rdb.Redis6, true},
		{[]*Definition{old, newer}, rdb.Redis6, false},
		{[]*Definition{old, newer}, rdb.Redis7, true},
		{[]*Definition{old, newer}, rdb.Redis88, true},
	} {
		if got := SuitsDialect(test.definitions, test.dialect); got != test.want {
			t.Errorf("%d indexes and %q: got %v", len(test.definitions), test.dialect, got)
		}
	}
}

// FuzzReadRDB also checks that what was read survives an export, except for the options without an effect.
func FuzzReadRDB(f *testing.F) {
	for _, form := range forms {
		f.Add(uint8(form.version), form.parts)
	}
	f.Fuzz(func(t *testing.T, version uint8, parts string) {
		all, _ := ReadRDB(payloadOfParts(t, int(version), parts))
		for _, s := range all {
			if s.Err != nil {
				continue
			}
			again, err := ReadRDB(payloadOf(t, func(w *rdb.Writer) { WriteRDB(w, []*Definition{s.Definition}) }))
			if err != nil || again[0].Err != nil {
				t.Fatalf("%s cannot be read again: %v %v", describe(s.Definition), err, again)
			}
			a, b := s.Definition, again[0].Definition
			b.Options = a.Options
			for i := range b.Fields {
				b.Fields[i].Vector.Epsilon = a.Fields[i].Vector.Epsilon
			}
			if describe(a) != describe(b) {
				t.Errorf("got  %s\nwant %s", describe(b), describe(a))
			}
		}
	})
}
