package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
)

// border is the length of a text whose item is at a border, and the two ends of that item.
type border struct {
	textBytes   int
	short, long string
}

func borders() []border {
	all := []border{
		{16378, "\x7f\xff", "\x00\xff\xff"},
		{2097146, "\x7f\xff\xff", "\x00\xff\xff\xff"},
		{268435450, "\x7f\xff\xff\xff", "\x00\xff\xff\xff\xff"},
	}
	if testing.Short() {
		return all[:2]
	}
	return all
}

func longItem(text, backlen string) string {
	return string(binary.LittleEndian.AppendUint32([]byte{0xf0}, uint32(len(text)))) + text + backlen
}

// packed returns a listpack as a string of a value.
func packed(items ...string) string {
	all := strings.Join(items, "") + "\xff"
	head := binary.LittleEndian.AppendUint32(nil, uint32(listpackHeadBytes+len(all)))
	head = binary.LittleEndian.AppendUint16(head, uint16(len(items)))
	var w Writer
	w.number(uint64(len(head) + len(all)))
	return string(w.b) + string(head) + all
}

// valuesWith returns each form that has listpacks. A long item is among others.
func valuesWith(long string) map[string]string {
	const a, zero, one, two, four = "\x81a\x02", "\x00\x01", "\x01\x01", "\x02\x01", "\x04\x01"
	block := packed(one, zero, one, a, zero, two, zero, zero, long, four)
	stream := "\x01\x10" + string(appendID(nil, StreamID{1, 1})) + block + "\x01\x01\x01"
	const counts, noGroups, noRepetitions = "\x01\x01\x00\x00\x01", "\x00", "\x40\x64\x40\x64\x00\x00\x00"
	return map[string]string{
		"hash":                "\x10" + packed(long, a, a, one),
		"sorted set":          "\x11" + packed(long, one, a, two),
		"list":                "\x12\x03\x01\x01e\x02" + packed(a) + "\x02" + packed(a, long, one),
		"set":                 "\x14" + packed(long, a),
		"hash with expiries":  "\x19\x04\x00\x00\x00\x00\x00\x00\x00" + packed(a, long, four),
		"stream of Redis 5":   "\x0f" + stream + noGroups,
		"stream of Redis 7.0": "\x13" + stream + counts + noGroups,
		"stream of Redis 7.2": "\x15" + stream + counts + noGroups,
		"stream of Redis 8.6": "\x1a" + stream + counts + noGroups + noRepetitions,
		"stream of Redis 8.8": "\x1b" + stream + counts + noGroups + noRepetitions,
	}
}

// longestItem reads a whole value.
func longestItem(v *Value) (longest int, err error) {
	if v.Kind != keyspace.Stream {
		err = v.Items(func(item Item) { longest = max(longest, len(item.Text), len(item.Value)) })
		return longest, err
	}
	_, err = v.Stream(func(_ StreamID, fields [][]byte) { longest = max(longest, len(fields[1])) })
	return longest, err
}

func asRestoreReads(payload []byte) (longest int, err error) {
	v, _ := OpenAnyVersion(payload, math.MaxInt32)
	return longestItem(v)
}

func TestPayloadsChangeTheirBacklens(t *testing.T) {
	slow.Test(t)
	for _, b := range borders()[:2] {
		text := strings.Repeat("x", b.textBytes)
		shortValues := valuesWith(longItem(text, b.short))
		for name, body := range valuesWith(longItem(text, b.long)) {
			payloads := map[Backlen][]byte{LongBacklen: seal(body), ShortBacklen: seal(shortValues[name])}
			name = fmt.Sprint(name, " with ", b.textBytes)
			for from, payload := range payloads {
				if got := BacklenOf(payload); got != from {
					t.Errorf("%s: BacklenOf is %d, want %d", name, got, from)
				}
				for to, want := range payloads {
					if !bytes.Equal(WithBacklen(payload, to, 0), want) {
						t.Errorf("%s: form %d does not become form %d", name, from, to)
					}
				}
				if n, err := asRestoreReads(payload); n != b.textBytes || err != nil {
					t.Errorf("%s: form %d has an item of %d bytes, %v", name, from, n, err)
				}
			}
		}
	}
}

func TestFilesHaveEitherBacklen(t *testing.T) {
	slow.Test(t)
	for _, b := range borders() {
		text := strings.Repeat("x", b.textBytes)
		for form, end := range map[Backlen]string{ShortBacklen: b.short, LongBacklen: b.long} {
			for name, body := range valuesWith(longItem(text, end)) {
				f, _ := OpenFile(bytes.NewReader(sealFile(body[:1] + "\x01k" + body[1:] + "\x00\x01a\x01b")))
				e, err := f.Next()
				if err != nil {
					t.Fatal(err)
				}
				n, err := longestItem(e.Value)
				if err == nil && !e.Long() {
					n, err = asRestoreReads(e.Payload)
				}
				if n != b.textBytes || err != nil || e.Value.Backlen() != form {
					t.Errorf("%s in form %d: an item of %d bytes, want %d; form %d, %v",
						name, form, n, b.textBytes, e.Value.Backlen(), err)
				}
				if e, err := f.Next(); err != nil || show(e.Payload) != "string b" {
					t.Errorf("%s in form %d: the next key is lost: %v", name, form, err)
				}
			}
		}
	}
}

func TestWrittenBacklens(t *testing.T) {
	for _, b := range borders() {
		text := bytes.Repeat([]byte("x"), b.textBytes)
		write := func(w *Writer) {
			w.Stream(&Stream{Entries: 1}, func(yield func(StreamID, [][]byte) bool) {
				yield(StreamID{1, 1}, [][]byte{[]byte("f"), text})
			})
		}
		for d, end := range map[Dialect]string{
			Redis6: b.long, Redis7: b.long, Redis88: b.short, Valkey90: b.long, Valkey91: b.short,
		} {
			var file bytes.Buffer
			w := NewFileWriter(d, func(piece []byte) error { file.Write(piece); return nil })
			write(w)
			if err := w.End(); err != nil || !bytes.Contains(file.Bytes(), []byte("xx"+end+"\x04\x01\xff")) {
				t.Errorf("dialect %q: an item of %d bytes does not end with %q, %v", d, b.textBytes, end, err)
			}
			f, _ := OpenFile(&file)
			if _, err := f.Next(); err != nil || f.Dialect() != d {
				t.Errorf("dialect %q is read as %q, %v", d, f.Dialect(), err)
			}
		}
		var dump Writer
		write(&dump)
		if !bytes.Contains(dump.Payload(), []byte("xx"+b.short+"\x04\x01\xff")) {
			t.Errorf("DUMP has changed for an item of %d bytes", b.textBytes)
		}
	}
}

func TestOnlyBordersHaveTwoBacklens(t *testing.T) {
	for length, want := range map[int]string{
		1: "\x01", 127: "\x7f", 128: "\x01\x80", 16382: "\x7f\xfe", 16384: "\x01\x80\x80",
		2097150: "\x7f\xff\xfe", 2097152: "\x01\x80\x80\x80",
		268435454: "\x7f\xff\xff\xfe", 268435456: "\x01\x80\x80\x80\x80",
	} {
		for _, form := range []Backlen{ShortBacklen, LongBacklen} {
			if got := string(appendBacklen(nil, length, form)); got != want {
				t.Errorf("%d in form %d: got %q, want %q", length, form, got, want)
			}
		}
	}
}

// compressedSet returns a set whose only member is at the first border, compressed as Redis would do it.
func compressedSet(backlen string) []byte {
	const copies, copyBytes = 62, 264
	plain := packed(longItem(strings.Repeat("x", 16378), backlen))[5:]
	head, tail := plain[:12], plain[12+copies*copyBytes:]
	lzf := string(rune(len(head)-1)) + head + strings.Repeat("\xe0\xff\x00", copies) + string(rune(len(tail)-1)) + tail
	w := Writer{b: []byte{formSetListpack, encodedText | textLZF}}
	w.number(uint64(len(lzf)))
	w.number(uint64(len(plain)))
	w.append([]byte(lzf))
	return w.Payload()
}

func TestCompressedListpackChangesOnlyWithinTheLimit(t *testing.T) {
	long, short := compressedSet("\x00\xff\xff"), compressedSet("\x7f\xff")
	if n, err := asRestoreReads(WithBacklen(long, ShortBacklen, 20_000)); n != 16378 || err != nil {
		t.Errorf("an item of %d bytes, %v", n, err)
	}
	damaged := append(bytes.Clone(long[:len(long)-1]), ^long[len(long)-1])
	for name, change := range map[string][2][]byte{
		"with too little memory": {long, WithBacklen(long, ShortBacklen, 10_000)},
		"in the right form":      {short, WithBacklen(short, ShortBacklen, 20_000)},
		"with a wrong checksum":  {damaged, WithBacklen(damaged, ShortBacklen, 20_000)},
	} {
		if !bytes.Equal(change[0], change[1]) {
			t.Errorf("a payload %s has changed", name)
		}
	}
}

// A change of the form keeps the contents, and any bytes are safe to convert.
func FuzzWithBacklen(f *testing.F) {
	f.Add(compressedSet("\x00\xff\xff"))
	for _, body := range valuesWith(longItem(strings.Repeat("x", 16378), "\x7f\xff")) {
		f.Add(seal(body))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		payload = seal(string(payload[:max(0, len(payload)-footBytes)]))
		for _, form := range []Backlen{ShortBacklen, LongBacklen} {
			want, got := show(payload), show(WithBacklen(payload, form, 1<<20))
			if !strings.HasPrefix(want, "error") && got != want {
				t.Errorf("form %d: got %.200q, want %.200q", form, got, want)
			}
		}
	})
}
