package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
)

// seal makes a payload from a type and a value.
func seal(body string) []byte { return (&Writer{b: []byte(body)}).Payload() }

// show returns the content of a payload as text.
func show(payload []byte) string {
	v, ok := Open(payload, 1<<20)
	if len(payload) > 0 && payload[0] == formStream4 {
		v, ok = OpenAnyVersion(payload, 1<<20)
	}
	if !ok {
		return "no payload"
	}
	return showValue(v)
}

func showValue(v *Value) string {
	var b strings.Builder
	fmt.Fprint(&b, v.Kind)
	var err error
	switch v.Kind {
	case keyspace.String:
		var text []byte
		text, err = v.Text()
		fmt.Fprintf(&b, " %s", text)
	case keyspace.Stream:
		var s *Stream
		s, err = v.Stream(func(id StreamID, fields [][]byte) { fmt.Fprintf(&b, " %d-%d%s", id.Ms, id.Seq, fields) })
		if err == nil {
			head, _, _ := strings.Cut(fmt.Sprintf(" %+v", *s), " IDMP:")
			b.WriteString(head + "}")
		}
		if err == nil && s.IDMP != nil {
			fmt.Fprint(&b, " ", *s.IDMP)
		}
	default:
		err = v.Items(func(item Item) {
			fmt.Fprintf(&b, " %s", item.Text)
			if item.Value != nil {
				fmt.Fprintf(&b, "=%s", item.Value)
			}
			if item.ExpireAt != 0 {
				fmt.Fprintf(&b, "@%d", item.ExpireAt)
			}
		})
	}
	if err != nil {
		return "error: " + err.Error()
	}
	return b.String()
}

// TestForms reads each form in which Redis has ever stored a type.
func TestForms(t *testing.T) {
	const (
		ziplist  = "\x16\x00\x00\x00\x13\x00\x00\x00\x04\x00" + "\x00\x01a" + "\x03\xf3" + "\x02\xfe\x80" + "\x03\x01b\xff"
		listpack = "\x2f\x00\x00\x00\x0a\x00" + "\x81a\x02" + "\x05\x01" + "\xdf\xff\x02" + "\xf1\x00\x80\x03" + "\xf2\x00\x00\x80\x04" +
			"\xf3\x00\x00\x00\x80\x05" + "\xe0\x02bc\x04" + "\xf0\x01\x00\x00\x00d\x06" + "\x80\x01" + "\x81e\x02" + "\xff"
		pairs = "\x0e\x00\x00\x00\x04\x00" + "\x81a\x02" + "\x01\x01" + "\x05\x01\xff"
	)
	text := func(s string) string { return string(rune(len(s))) + s }
	for _, test := range []struct{ name, body, want string }{
		{"text", "\x00\x03abc", "string abc"},
		{"long length", "\x00\x40\x03abc", "string abc"},
		{"longer length", "\x00\x80\x00\x00\x00\x03abc", "string abc"},
		{"longest length", "\x00\x81\x00\x00\x00\x00\x00\x00\x00\x03abc", "string abc"},
		{"8 bits", "\x00\xc0\xff", "string -1"},
		{"16 bits", "\x00\xc1\x00\x80", "string -32768"},
		{"32 bits", "\x00\xc2\xff\xff\xff\x7f", "string 2147483647"},
		{"compressed string", "\x00\xc3\x07\x16\x01ab\xe0\x0b\x01\x00", "error: a compressed string is damaged"},
		{"compressed string", "\x00\xc3\x06\x16\x01ab\xe0\x0b\x01", "string " + strings.Repeat("ab", 11)},
		{"list", "\x01\x02\x01a\xc0\x05", "list a 5"},
		{"list in a ziplist", "\x0a" + text(ziplist), "list a 2 -128 b"},
		{"list in ziplists", "\x0e\x02" + text(ziplist) + text(ziplist), "list a 2 -128 b a 2 -128 b"},
		{"list in listpacks", "\x12\x02\x01\x04long\x02" + text(listpack), "list long a 5 -1 -32768 -8388608 -2147483648 bc d  e"},
		{"set", "\x02\x02\x01a\x01b", "set a b"},
		{"set of integers", "\x0b" + text("\x02\x00\x00\x00\x02\x00\x00\x00\xff\xff\x07\x00"), "set -1 7"},
		{"set in a listpack", "\x14" + text(listpack), "set a 5 -1 -32768 -8388608 -2147483648 bc d  e"},
		{"sorted set with texts as scores", "\x03\x03\x01a\x032.5\x01b\xfe\x01c\xff", "zset a=2.5 b=inf c=-inf"},
		{"sorted set", "\x05\x01\x01a\x00\x00\x00\x00\x00\x00\x04\x40", "zset a=2.5"},
		{"sorted set in a ziplist", "\x0c" + text(ziplist), "zset a=2 -128=b"},
		{"sorted set in a listpack", "\x11" + text(listpack), "zset a=5 -1=-32768 -8388608=-2147483648 bc=d =e"},
		{"hash", "\x04\x01\x01a\x01b", "hash a=b"},
		{"hash in a zipmap", "\x09" + text("\x02\x03foo\x03\x01bar-\x01a\x00\x00\xff"), "hash foo=bar a="},
		{"hash in a ziplist", "\x0d" + text(ziplist), "hash a=2 -128=b"},
		{"hash in a listpack", "\x10" + text(listpack), "hash a=5 -1=-32768 -8388608=-2147483648 bc=d =e"},
		{"hash with an expiry", "\x18" + "\x00\x01\x00\x00\x00\x00\x00\x00" + "\x03" + "\x00\x01a\x01b" + "\x01\x01c\x01d" + "\x05\x01e\x01f", "hash a=b c=d@256 e=f@260"},
		{"hash with an expiry in a listpack", "\x19" + "\x05\x00\x00\x00\x00\x00\x00\x00" + text(pairs), "hash a=1@5"},
		{"odd number of items", "\x10" + text(pairs), "error: the last item is not complete"},
		{"data after the end", "\x00\x01ab", "error: 1 bytes after the end of the value"},
		{"too short", "\x02\x02\x01a", "error: the payload ends too early"},
		{"too much to unpack", "\x00\xc3\x03\x80\x7f\xff\xff\xff\x00aa", "error: a string of 3 bytes would decompress to 2147483647"},
		{"unknown type", "\x63\x01a", "error: unknown type 99"},
	} {
		if got := show(seal(test.body)); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
		inFile := string(sealFile(test.body[:1] + "\x01k" + test.body[1:])) // in a file the key follows the type
		if got := showFile(strings.NewReader(inFile)); !strings.HasPrefix(test.want, "error") && got != "0/k "+test.want+";" {
			t.Errorf("%s, in a file: got %q, want %q", test.name, got, test.want)
		}
	}
}

// The version and the checksum must be right.
func TestOpen(t *testing.T) {
	good := seal("\x00\x01a")
	newer := binary.LittleEndian.AppendUint16([]byte("\x00\x01a"), newestVersion+1)
	newer = binary.LittleEndian.AppendUint64(newer, checksum(newer))
	for _, bad := range [][]byte{nil, []byte("x"), good[2:], good[:len(good)-1], append([]byte("\x01"), good...), newer} {
		if got := show(bad); got != "no payload" {
			t.Errorf("%q: %s", bad, got)
		}
	}
	if got := show(good); got != "string a" {
		t.Error(got)
	}
	if got := checksum([]byte("123456789")); got != 0xe9c6d914c4b8d9ca {
		t.Errorf("the checksum of 123456789 is %x", got)
	}
}

// TestRoundTrip writes random values of all types and reads them again.
func TestRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := func(name string) []byte {
			length := rapid.SampledFrom([]int{0, 1, 63, 64, 127, 128, 4095, 4096, 16384}).Draw(t, name)
			return bytes.Repeat([]byte{byte(rapid.IntRange('a', 'z').Draw(t, name))}, length)
		}
		kind := rapid.SampledFrom([]keyspace.Kind{keyspace.List, keyspace.Set, keyspace.SortedSet, keyspace.Hash}).Draw(t, "kind")
		var w Writer
		n := rapid.IntRange(0, 200).Draw(t, "items")
		w.Collection(kind, n)
		want := kind.String()
		for range n {
			item := text("item")
			w.Text(item)
			want += " " + string(item)
			switch kind {
			case keyspace.Hash:
				value := text("value")
				w.Text(value)
				want += "=" + string(value)
			case keyspace.SortedSet:
				score := rapid.SampledFrom([]float64{0, 1, -2.5, 1e300, math.Inf(-1)}).Draw(t, "score")
				w.Score(score)
				want += fmt.Sprintf("=%v", score)
			}
		}
		if got := show(w.Payload()); got != want {
			t.Fatalf("got %.300q, want %.300q", got, want)
		}
	})
}

type entry struct {
	id     StreamID
	fields [][]byte
}

func someStream(entries int) (*Stream, iter.Seq2[StreamID, [][]byte]) {
	s := &Stream{
		Entries: uint64(entries), Last: StreamID{1 << 50, 7}, Deleted: StreamID{3, 1}, Added: 900, SaysRead: true,
		Groups: []Group{
			{Name: []byte("empty"), Read: UnknownRead},
			{
				Name: []byte("g"), Last: StreamID{5, 0}, Read: 3,
				Consumers: []Consumer{{[]byte("c1"), 1_700_000_000_000, 1_700_000_000_000}, {[]byte("c2"), 0, NeverActive}},
				Pending:   []Pending{{StreamID{4, 0}, 1, 1_700_000_000_001, 1}, {StreamID{4, 1}, 0, 5, 1 << 40}},
			},
		},
	}
	return s, func(yield func(StreamID, [][]byte) bool) {
		for i := range entries {
			e := someEntry(i)
			if !yield(e.id, e.fields) {
				return
			}
		}
	}
}

func someEntry(i int) entry {
	e := entry{id: StreamID{uint64(i/3) << 20, uint64(i % 3)}, fields: [][]byte{[]byte("name"), fmt.Append(nil, i)}}
	if i%7 == 0 {
		e.fields = append(e.fields, []byte("more"), nil)
	}
	if i%50 == 49 {
		e.fields = append(e.fields, fmt.Appendf(nil, "%*d", longTextBytes, i), fmt.Appendf(nil, "%5000d", i))
	}
	return e
}

// TestStream reads streams of several blocks, and streams of older and newer Redis versions, which
// have fewer or more fields.
func TestStream(t *testing.T) {
	for _, entries := range []int{0, 1, 99, 100, 101, 350} {
		var w Writer
		want, each := someStream(entries)
		w.Stream(want, each)
		v, _ := Open(w.Payload(), 1<<20)
		n := 0
		got, err := v.Stream(func(id StreamID, fields [][]byte) {
			if want := someEntry(n); want.id != id || fmt.Sprintf("%q", want.fields) != fmt.Sprintf("%q", fields) {
				t.Fatalf("entry %d is %v %q, want %v %q", n, id, fields, want.id, want.fields)
			}
			n++
		})
		if err != nil || n != entries || !reflect.DeepEqual(got, want) {
			t.Errorf("%d of %d entries, %v\ngot  %+v\nwant %+v", n, entries, err, got, want)
		}
	}
	const head = "\x00\x00\x05\x01" // no entries, last id 5-1
	for _, test := range []struct{ body, want string }{
		{"\x0f" + head + "\x01\x01g\x04\x00\x00\x01\x01c" + "\x01\x00\x00\x00\x00\x00\x00\x00" + "\x00",
			"stream {Entries:0 Last:{Ms:5 Seq:1} Deleted:{Ms:0 Seq:0} Added:0 Groups:[{Name:[103] Last:{Ms:4 Seq:0} Read:-1 Consumers:[{Name:[99] SeenMs:1 ActiveMs:1}] Pending:[]}] SaysRead:false}"},
		{"\x15" + head + "\x00\x00\x03\x00\x09" + "\x01\x01g\x04\x00\x02\x00\x01\x01c" + "\x01\x00\x00\x00\x00\x00\x00\x00" + "\x02\x00\x00\x00\x00\x00\x00\x00" + "\x00",
			"stream {Entries:0 Last:{Ms:5 Seq:1} Deleted:{Ms:3 Seq:0} Added:9 Groups:[{Name:[103] Last:{Ms:4 Seq:0} Read:2 Consumers:[{Name:[99] SeenMs:1 ActiveMs:2}] Pending:[]}] SaysRead:true}"},
	} {
		if got := show(seal(test.body)); got != test.want {
			t.Errorf("got  %s\nwant %s", got, test.want)
		}
	}
}

// Invalid bytes cause an error. Time and memory are in proportion to their length.
type countingMeter struct{ bytes uint64 }

func (m *countingMeter) Keep(bytes int)   { m.bytes += uint64(bytes) }
func (m *countingMeter) Borrow(bytes int) { m.bytes += uint64(bytes) }

// Each block and each entry needs its lists again. Their garbage fills the heap too.
func TestWideEntriesAskForAllTheirLists(t *testing.T) {
	slow.Test(t)
	const entries = 500
	var w Writer
	w.Stream(&Stream{Entries: entries}, func(yield func(StreamID, [][]byte) bool) {
		fields := make([][]byte, 4000)
		for i := uint64(0); i < entries && yield(StreamID{Ms: i}, fields); i++ {
		}
	})
	v, _ := Open(w.Payload(), 1<<30)
	var meter countingMeter
	var before, after runtime.MemStats
	v.SetMeter(&meter)
	runtime.ReadMemStats(&before)
	_, err := v.Stream(func(StreamID, [][]byte) {})
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > meter.bytes*5/4 {
		t.Errorf("%d MB are allocated, and %d MB asked for: %v", allocated>>20, meter.bytes>>20, err)
	}
}

func FuzzValue(f *testing.F) {
	f.Add([]byte("\x00\xc3\x06\x16\x01ab\xe0\x0b\x01"))
	f.Add([]byte("\x0a\x17\x17\x00\x00\x00\x13\x00\x00\x00\x04\x00\x00\x01a\x03\xf3\x02\xfe\x80\x03\x01b\xff"))
	f.Add([]byte("\x09\x10\x02\x03foo\x03\x01bar-\x01a\x00\x00\xff"))
	var w Writer
	s, entries := someStream(120)
	w.Stream(s, entries)
	f.Add(bytes.Clone(w.b))
	f.Fuzz(func(t *testing.T, body []byte) {
		if len(body) > 0 {
			show(seal(string(body)))
		}
	})
}

func TestNumbersAreReadAsByStrconvWithoutALongCopy(t *testing.T) {
	slow.Test(t)
	for _, head := range []string{"", "+", "-", "1", "x", "0", "-1"} {
		for _, zeros := range []int{0, 1, 18, 19, 20, 21, 1 << 20} {
			for _, tail := range []string{"", "7", "-7", "9223372036854775807", "9223372036854775808", strings.Repeat("x", 1<<20)} {
				text := head + strings.Repeat("0", zeros) + tail
				want, err := strconv.ParseInt(text, 10, 64)
				if n, ok := parseInt([]byte(text)); ok != (err == nil) || ok && n != want {
					t.Errorf("%q, %d zeros, %.20q: %d, %t", head, zeros, tail, n, ok)
				}
			}
		}
	}
	long := bytes.Repeat([]byte("x"), 1<<20)
	if allocations := testing.AllocsPerRun(1, func() { parseInt(long) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}
