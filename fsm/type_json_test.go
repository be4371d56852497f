package fsm

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

func sendJSON(s *Store, words ...string) string { return applyAlone(s, commandIn(0, words...)) }

// itemsOfKey returns 0 for a document that is one text.
func itemsOfKey(s *Store, key string) int {
	c := &call{store: &s.executor}
	if r := c.lookup([]byte(key)); r.Items != nil {
		return r.Items.Len()
	}
	return 0
}

// chat returns a document of about so many bytes. Each of its messages has 200.
func chat(bytes int) string {
	message := `{"n":1,"text":"` + strings.Repeat("x", 182) + `"}`
	return `{"title":"a","messages":[` + strings.Repeat(message+",", bytes/200-1) + message + `]}`
}

func TestAWriteOpensOnlyLongContainersAroundIt(t *testing.T) {
	const ofRoot = 2 + 2*2
	for _, test := range []struct {
		bytes int
		line  string
		items int
	}{
		{16_000, "JSON.SET k $.messages[0].n 2", 0},
		{20_000, "JSON.SET k $.title 2", ofRoot},
		{20_000, "JSON.SET k $.messages[0].n 2", ofRoot + 100},
		{20_000, "JSON.ARRPOP k $.messages", ofRoot + 99},
		{20_000, "JSON.SET k $.messages " + chat(20_000), ofRoot},
		{20_000, "JSON.SET k $ " + chat(20_000), 0},
	} {
		s := newest(Config{})
		sendJSON(s, "JSON.SET", "k", "$", chat(test.bytes))
		sendJSON(s, strings.Fields(test.line)...)
		if items := itemsOfKey(s, "k"); items != test.items {
			t.Errorf("%.40s in %d bytes leaves %d items, want %d", test.line, test.bytes, items, test.items)
		}
	}
}

func TestASmallWriteToALongDocumentTakesFewSteps(t *testing.T) {
	for _, line := range []string{
		"JSON.SET k $.messages[3].n 2", "JSON.ARRAPPEND k $.messages 1", "JSON.ARRINSERT k $.messages 1 1",
		"JSON.ARRINSERT k $.messages -1 1", "JSON.ARRPOP k $.messages 0", "JSON.ARRTRIM k $.messages 1 -2",
		`JSON.MERGE k $ {"new":1}`,
	} {
		s := newest(Config{})
		sendJSON(s, "JSON.SET", "k", "$", chat(1<<20))
		sendJSON(s, "JSON.SET", "k", "$.messages[0].n", "0")
		if k := measure(s, commandIn(0, strings.Fields(line)...)); k.isError || k.steps > 500 {
			t.Errorf("%s takes %d steps", line, k.steps)
		}
	}
}

func TestDeletionsInJSONShrinkTheDataOfAFullNode(t *testing.T) {
	for line, roomBytes := range map[string]int64{
		"JSON.DEL k $.messages[0].n": -1000, "JSON.FORGET k $.title": -1000, "JSON.CLEAR k $.messages[0]": -1000,
		"JSON.ARRPOP k $.messages": -1000, "JSON.ARRTRIM k $.messages 1 -1": -1000, "JSON.DEL k $.messages[0]": 1000,
	} {
		s := newest(Config{})
		sendJSON(s, "JSON.SET", "k", "$", chat(200_000))
		s.settings[maxMemory] = uint64(s.MemoryBytes() + roomBytes)
		before := s.space.Bytes()
		if reply := sendJSON(s, strings.Fields(line)...); reply[0] == '-' || s.space.Bytes() >= before {
			t.Errorf("%s replies %.50q, and %d bytes become %d", line, reply, before, s.space.Bytes())
		}
	}
}

// countedReads counts how often a cold value is read.
type countedReads struct {
	keyspace.MemoryValues
	reads int
}

func (v *countedReads) Cached(a Address) []byte {
	v.reads++
	return v.MemoryValues.Cached(a)
}

func TestAWriteOfAWholeDocumentReadsNoColdValue(t *testing.T) {
	for line, needsValue := range map[string]bool{
		"JSON.SET k $ 1": false, "JSON.SET k . 1 XX": false, "JSON.MSET k $ 1 l $ 1": false, "JSON.DEL k": false,
		"JSON.SET k $.title 1": true, "JSON.MSET l $ 1 k $.title 1": true, "JSON.MERGE k $ {}": true,
	} {
		values := &countedReads{}
		s := newest(Config{Values: values, Budget: Budget{PoolBytes: 1, SpillsAll: true}})
		sendJSON(s, "JSON.SET", "k", "$", chat(5000))
		for s.Spill() {
		}
		values.reads = 0
		c := commandIn(0, strings.Fields(line)...)
		reply := applyAlone(s, c)
		if reply[0] == '-' || c.needsValue() != needsValue || values.reads > 0 != needsValue {
			t.Errorf("%s replies %q after %d reads; prefetch: %t", line, reply, values.reads, c.needsValue())
		}
	}
}

func TestEventsOfJSON(t *testing.T) {
	s, feed := newest(Config{}), &heard{}
	s.Listen(feed)
	for _, test := range []struct{ line, want string }{
		{`JSON.MSET k $ {"a":[],"b":1} l $ 1`,
			`json.mset k: json.mset k $ {"a":[],"b":1}; json.mset l: json.mset l $ 1`},
		{"JSON.MSET k $.x.y 1 l $ 2", "json.mset l: json.mset l $ 2"},
		{"JSON.ARRPOP k $.a", ""},
		{"JSON.DEL k $.none", ""},
		{"JSON.FORGET k $.a", "json.del k: JSON.FORGET k $.a"},
		{"JSON.DEL k $.b", "json.del k: DEL k"},
		{"JSON.FORGET l", "json.del l: DEL l"},
	} {
		feed.changes = nil
		sendJSON(s, strings.Fields(test.line)...)
		var got []string
		for _, c := range feed.changes {
			got = append(got, fmt.Sprintf("%s %s: %s", c.Event, c.Key, bytes.Join(c.Command, []byte(" "))))
		}
		if strings.Join(got, "; ") != test.want {
			t.Errorf("%s gives %q, want %s", test.line, got, test.want)
		}
	}
}

// jsonPayload returns a DUMP with parts of the types int, float64 and string.
func jsonPayload(version int, parts ...any) string {
	var w rdb.Writer
	w.Module("ReJSON-RL", version, math.MaxInt, func(w *rdb.ModuleWriter) {
		for _, part := range parts {
			switch part := part.(type) {
			case int:
				w.Unsigned(uint64(part))
			case float64:
				w.Double(part)
			case string:
				w.Text([]byte(part))
			}
		}
	})
	return string(w.Payload())
}

// jsonDumps have the text of their document. It is empty if the payload is wrong.
var jsonDumps = []struct{ payload, want string }{
	{jsonPayload(0, 32, 2, 128, "a", 64, 4, 1, 16, "1", 8, -2, 4, 1.0, 128, "b", 2, "\n"),
		`{"a":[null,true,-2,1.0],"b":"\n"}`},
	{jsonPayload(0, 16, ""), ""},
	{jsonPayload(0, 64, 1<<60, 1), ""},
	{jsonPayload(0, slices.Repeat([]any{64, 1}, 1000)...), ""},
	{jsonPayload(1, "1"), ""},
	{jsonPayload(2, "[ 1 ]", 0), "[1]"},
	{jsonPayload(2, "[1]", 1, "index", "field"), "[1]"},
	{jsonPayload(3, `{"a":1,"a":2.50}`), `{"a":2.5}`},
	{jsonPayload(3, "[\x00\x00\x00\x00\x00\x00\x00\x00\x01"), ""},
	{jsonPayload(4, "\xa2\x61b\x83\xf4\xf5\xf6\x61a\x82\x19\x03\xe8\x38\x63"),
		`{"b":[false,true,null],"a":[1000,-100]}`},
	{jsonPayload(4, "\x84\xf9\x3e\x00\xf9\x80\x01\xfa\x47\xc3\x50\x00\xfb\x3f\xf1\x99\x99\x99\x99\x99\x9a"),
		"[1.5,-5.960464477539063e-8,100000.0,1.1]"},
	{jsonPayload(4, "\x83\xd8\x40\x42\x01\xff\xd8\x48\x41\xff\xd8\x4d\x44\x00\x80\x01\x01"),
		"[[1,255],[-1],[-32768,257]]"},
	{jsonPayload(4, "\x83\xd8\x54\x42\x00\xc0\xd8\x55\x44\xcd\xcc\xcc\x3d\xda\x00\x01\x00\x00\x42\xc0\x3f"),
		"[[-2.0],[0.1],[1.5]]"},
	{jsonPayload(4, "\xd8\x55\x44\x00\x00\x80\x7f"), ""}, // infinity
	{jsonPayload(4, "\xd8\x55\x43abc"), ""},
	{jsonPayload(4, "\xc1\x40"), ""},
	{jsonPayload(4, "\xa1\x01\x01"), ""},
	{jsonPayload(4, "\x61\xff"), ""},
	{jsonPayload(4, "\x01\x01"), ""},
	{jsonPayload(4, "\x9b\xff\xff\xff\xff\xff\xff\xff\xff\x01"), ""},
	{jsonPayload(4, strings.Repeat("\x81", 1000)+"\x01"), ""},
}

func TestRDBFormsOfJSON(t *testing.T) {
	for _, test := range jsonDumps {
		s := newest(Config{})
		reply := sendJSON(s, "RESTORE", "k", "0", test.payload)
		got, _ := decodeReply([]byte(sendJSON(s, "JSON.GET", "k"))).(string)
		if got != test.want || got == "" && !strings.Contains(reply, resp.ErrBadDataFormat) {
			t.Errorf("%.100q: the reply is %q, and the document %s; want %s", test.payload, reply, got, test.want)
		}
	}
}

// An import compares the dumps of two servers by their Content.
func TestContentOfJSONIgnoresTheFormAndTheOrderOfMembers(t *testing.T) {
	contentOf := func(payload string) (text string) {
		v, _ := rdb.OpenAnyVersion([]byte(payload), math.MaxInt)
		err := v.ReadModule(func(r *rdb.ModuleReader) {
			registry.Named(v.Module).Content(r, func(b []byte) { text += string(b) })
		})
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	want := contentOf(jsonPayload(3, `{"a":[1,2],"b":{}}`))
	for payload, isEqual := range map[string]bool{
		jsonPayload(4, "\xa2\x61b\xa0\x61a\x82\x01\x02"): true,
		jsonPayload(3, `{"a":[2,1],"b":{}}`):             false,
		jsonPayload(3, `{"a":[12],"b":{}}`):              false,
		jsonPayload(3, `{"a":[1,2],"c":{}}`):             false,
	} {
		if got := contentOf(payload); (got == want) != isEqual {
			t.Errorf("%q has the content %s, and the other one %s", payload, got, want)
		}
	}
}

// FuzzRDBFormsOfJSON: RESTORE refuses a payload, or gives a document that JSON.SET would store in the same way.
func FuzzRDBFormsOfJSON(f *testing.F) {
	const footBytes = 10
	for _, test := range jsonDumps {
		f.Add(test.payload[:len(test.payload)-footBytes])
	}
	s := newest(Config{})
	f.Fuzz(func(t *testing.T, body string) {
		reply := sendJSON(s, "RESTORE", "k", "0", withVersion(body+strings.Repeat(" ", footBytes), 10), "REPLACE")
		if strings.Contains(reply, resp.ErrCommandFailed) {
			t.Fatal(reply)
		}
		if reply[0] == '-' || sendJSON(s, "TYPE", "k") != "+ReJSON-RL\r\n" {
			return
		}
		text := decodeReply([]byte(sendJSON(s, "JSON.GET", "k"))).(string)
		if sendJSON(s, "JSON.SET", "copy", "$", text) != "+OK\r\n" || payloadOfKey(s, "copy") != payloadOfKey(s, "k") {
			t.Fatalf("%q is not normalised", text)
		}
	})
}

// BenchmarkJSON has one entry for each run. A long document is opened before.
func BenchmarkJSON(b *testing.B) {
	for _, test := range []struct{ name, lines string }{
		{"update", "JSON.SET k $.messages[2].n 2"},
		{"append and pop", `JSON.ARRAPPEND k $.messages {"n":1},JSON.ARRPOP k $.messages`},
		{"read a part", "JSON.GET k $.messages[2].n"},
		{"read all", "JSON.GET k"},
		{"write all", "JSON.SET k $ CHAT"},
	} {
		for _, bytes := range []int{1 << 10, 1 << 20} {
			b.Run(fmt.Sprint(test.name, "/", bytes>>10, "KB"), func(b *testing.B) {
				s := newest(Config{})
				sendJSON(s, "JSON.SET", "k", "$", chat(bytes))
				sendJSON(s, "JSON.SET", "k", "$.messages[0].n", "0")
				var batch []Command
				for line := range strings.SplitSeq(test.lines, ",") {
					line = strings.Replace(line, "CHAT", chat(bytes), 1)
					batch = append(batch, commandIn(0, strings.Fields(line)...))
				}
				b.ReportAllocs()
				for b.Loop() {
					applyAlone(s, batch...)
				}
			})
		}
	}
}
