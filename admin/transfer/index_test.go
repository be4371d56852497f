package transfer

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/rdb"
	"redoubt/resp"
)

func storeOf(t *testing.T, commands string) *fsm.Store {
	t.Helper()
	store, err := loadVolume(t, volume("appendonly.aof", aof(commands)), withAppendOnly("yes"), usualCapacity)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func dumpOf(t *testing.T, commands string) string {
	t.Helper()
	file, err := io.ReadAll(FileOf(storeOf(t, commands)))
	if err != nil {
		t.Fatal(err)
	}
	return string(file)
}

// indexesOf lists the indexes of a store with their aliases, fields and documents, or returns the error.
func indexesOf(store *fsm.Store, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	var all []string
	for _, name := range texts(query(store, 0, "FT._LIST")) {
		info := query(store, 0, "FT.INFO", name)
		all = append(all, fmt.Sprintf("%s%v fields=%d documents=%d", name, texts(field(info, "aliases")),
			len(field(info, "attributes").Array), field(info, "num_docs").Int))
	}
	return strings.Join(all, " ")
}

const withIndex = `JSON.SET a $ '{"n":1}'; FT._CREATEIFNX i ON JSON SCHEMA $.n AS n NUMERIC; FT._ALIASADDIFNX x i`

func TestIndexesOfAVolume(t *testing.T) {
	const phonetic = "FT._CREATEIFNX p SCHEMA t TEXT PHONETIC dm:en"
	const found = "i[x] fields=1 documents=1"
	dump := dumpOf(t, withIndex)
	for _, test := range []struct{ name, file, want string }{
		{"Redis Stack", aof(withIndex + "; FT._ALTERIFNX i SCHEMA ADD $.t TAG"), "i[x] fields=2 documents=1"},
		{"Redis 8", aof(withIndex + "; _FT._CREATEIFNX j SCHEMA t TAG; _ft.aliasupdate x j; _FT._DROPINDEXIFX i _FORCEKEEPDOCS"),
			"j[x] fields=1 documents=0"},
		{"preamble", dump, found},
		{"commands after it", dump + aof("FT._ALIASDELIFX x; COPY a b"), "i[] fields=1 documents=2"},
		{"flush", dump + aof("FLUSHDB"), ""},
		{"left out", aof(phonetic), `error: the index "p" (FT._CREATEIFNX: ERR redoubt does not support PHONETIC)`},
	} {
		dir := volume("appendonly.aof", test.file)
		wantOutcome(t, test.name, indexesOf(loadVolume(t, dir, withAppendOnly("yes"), usualCapacity)), test.want)
	}

	var out results
	o := Options{World: stoppedClock{}, Output: &out, SkipModules: true}
	v := FindVolume(volume("appendonly.aof", aof(phonetic+"; "+withIndex)), withAppendOnly("yes"))
	wantOutcome(t, "skipped", indexesOf(v.Load(t.Context(), o, usualCapacity, nil)), found)
	if len(out.lines) != 1 || !strings.HasPrefix(out.lines[0], `left out: the index "p"`) {
		t.Errorf("the skipped index is not named: %q", out.lines)
	}
}

// results keeps the lines of the outcome.
type results struct {
	noOutput
	lines []string
}

func (r *results) Result(line string) { r.lines = append(r.lines, line) }

func TestAnIgnoredFileWithAnotherIndexIsNewer(t *testing.T) {
	for commands, want := range map[string]string{
		withIndex:                       "i[x] fields=1 documents=1",
		withIndex + "; FT.ALIASADD y i": "error: seems to have newer data",
	} {
		dir := volume("dump.rdb", dumpOf(t, withIndex), "appendonly.aof", aof(commands))
		dir["appendonly.aof"].ModTime = stoppedClock{}.Now().AddDate(0, 0, 1)
		wantOutcome(t, commands, indexesOf(loadVolume(t, dir, withAppendOnly("no"), usualCapacity)), want)
	}
}

func TestDifferencesOfIndexes(t *testing.T) {
	const fields = " SCHEMA t TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
	infoOf := func(args string) resp.Value { return query(storeOf(t, "FT.CREATE i"+args), 0, "FT.INFO", "i") }
	source := parseOutline(infoOf(fields))
	for args, want := range map[string]string{
		fields:                      "",
		" NOFREQS" + fields:         "",
		" ON JSON" + fields:         "another type of keys",
		" PREFIX 1 a" + fields:      "another list of prefixes",
		" LANGUAGE german" + fields: "another language",
		" FILTER 1" + fields:        "another filter",
		fields + " n NUMERIC":       "another list of fields",
		strings.Replace(fields, "TAG", "TAG CASESENSITIVE", 1): `another field "t"`,
		strings.Replace(fields, "DIM 2", "DIM 3", 1):           `another vector in the field "v"`,
	} {
		if got := source.difference(parseOutline(infoOf(args))); got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
	old := infoOf(fields)
	vector := &field(old, "attributes").Array[1]
	vector.Array = vector.Array[:6] // old versions show only the type
	if got := source.difference(parseOutline(old)); got != "" {
		t.Errorf("a part that one side does not show: %s", got)
	}
}

func TestCommandsOfAFeedSuitRedis(t *testing.T) {
	for command, want := range map[string]string{
		"ft._createifnx i": "FT.CREATE i", "FT._ALIASDELIFX x": "FT.ALIASDEL x", "FT.ALTER i": "FT.ALTER i",
	} {
		if got := withoutCondition(strings.Fields(command)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q", command, got)
		}
	}
}

func TestEqualDocumentsHaveEqualContents(t *testing.T) {
	const text, cbor = 3, 4
	digest := func(version int, form string) uint64 {
		var w rdb.Writer
		w.Module("ReJSON-RL", version, rdb.MaxPayloadBytes, func(w *rdb.ModuleWriter) { w.Text([]byte(form)) })
		c := contentOfPayload(w.Payload())
		if c.isDamaged {
			t.Fatalf("%q cannot be read", form)
		}
		return c.digest(0)
	}
	for _, test := range []struct {
		a       string
		version int
		b       string
		isEqual bool
	}{
		{`{"a":[1,"é"],"b":null}`, text, `{ "b": null, "a": [1.0, "\u00e9"] }`, true},
		{`0.12345678901234567`, text, `0.12345678901234569`, true},
		{`{"a":[1,0.1],"b":null}`, cbor, "\xa2\x61b\xf6\x61a\xd8\x55\x48\x00\x00\x80\x3f\xcd\xcc\xcc\x3d", true},
		{`0.123456`, text, `0.123457`, false},
		{`9007199254740993`, text, `9007199254740992`, false},
		{`1700000000123.0`, text, `1700000000124.0`, false},
		{`[1,2]`, text, `[2,1]`, false},
		{`[1,2]`, text, `[12]`, false},
		{`{"a":1,"b":2}`, text, `{"a":2,"b":1}`, false},
		{`"1"`, text, `1`, false},
		{`[]`, text, `{}`, false},
	} {
		if got := digest(text, test.a) == digest(test.version, test.b); got != test.isEqual {
			t.Errorf("%s and %q: equal is %v", test.a, test.b, got)
		}
	}
}
