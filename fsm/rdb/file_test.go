package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
)

// sealFile adds the header and the end to the content of a file.
func sealFile(body string) []byte {
	b := []byte("REDIS0011" + body + "\xff")
	return binary.LittleEndian.AppendUint64(b, checksum(b))
}

// showFile returns the content of a file as text, with the error that ends it, if any.
func showFile(r io.Reader) string {
	f, err := OpenFile(r)
	if err != nil {
		return "error: " + err.Error()
	}
	var b strings.Builder
	for {
		e, err := f.Next()
		if err == io.EOF {
			return strings.TrimSpace(b.String())
		}
		if err != nil {
			return b.String() + "error: " + err.Error()
		}
		switch {
		case e.Library != nil:
			fmt.Fprintf(&b, "library %s; ", e.Library)
			continue
		case e.Script != nil:
			fmt.Fprintf(&b, "script %s; ", e.Script)
			continue
		}
		fmt.Fprintf(&b, "%d/%s", e.DB, e.Key)
		if e.ExpireAt != 0 {
			fmt.Fprintf(&b, "@%d", e.ExpireAt)
		}
		switch {
		case e.Value != nil && e.Value.Module != "":
			fmt.Fprintf(&b, " of module %s; ", e.Value.Module)
		case e.Long():
			fmt.Fprintf(&b, " %s; ", showValue(e.Value))
		default:
			fmt.Fprintf(&b, " %s; ", show(e.Payload))
		}
	}
}

func TestFile(t *testing.T) {
	const a = "\x00\x01a\x01b" // the string b at the key a
	const candidate = "error: the file has hashes of a release candidate of Redis 7.4: load it with Redis 7.4 or newer, and SAVE"
	good := string(sealFile(a))
	for _, test := range []struct{ name, file, want string }{
		{"empty", string(sealFile("")), ""},
		{"databases", string(sealFile(a + "\xfe\x05\xfb\x01\x00" + a)), "0/a string b; 5/a string b;"},
		{"expiry", string(sealFile("\xfc\x01\x01\x00\x00\x00\x00\x00\x00" + a + "\xfd\x02\x00\x00\x00" + a + a)), "0/a@257 string b; 0/a@2000 string b; 0/a string b;"},
		{"eviction", string(sealFile("\xf8\x05" + a + "\xf9\xff" + a)), "0/a string b; 0/a string b;"},
		{"auxiliary fields", string(sealFile("\xfa\x09redis-ver\x057.0.0" + a)), "0/a string b;"},
		{"slots", string(sealFile("\xf4\x01\x02\x03" + a)), "0/a string b;"},
		{"functions and scripts", string(sealFile("\xf5\x04code\xfa\x03lua\x06return")), "library code; script return;"},
		{"module", string(sealFile("\x07\x01m\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x01\x05\x02\x05\x03....\x04........\x05\x03abc\x00" + a)), "0/m of module ReJSON-RL; 0/a string b;"},
		{"data of modules outside their values", string(sealFile("\xf7\x01\x02\x02\x05\x03abc\x00" + a)), "0/a string b;"},
		{"old module", string(sealFile("\x06\x01m\x01")), "error: the file has values of modules of a release candidate of Redis 4.0"},
		{"Valkey", "VALKEY080\x16\x01h\x02\x01a\x01b\xff\xff\xff\xff\xff\xff\xff\xff\x01c\x01d\x05\x00\x00\x00\x00\x00\x00\x00\xff\x00\x00\x00\x00\x00\x00\x00\x00", "0/h hash a=b c=d@5;"},
		{"hash of a release candidate", string(sealFile("\x16\x01h\x00")), candidate},
		{"short hash of a release candidate", string(sealFile("\x17\x01h\x00")), candidate},
		{"this type in Valkey", "VALKEY080\x17\x01h\x00", "error: byte 9: unknown type 23. Is the file from a newer Redis?"},
		{"first compact hash of Redis 8.10", string(sealFile("\x1d\x01h\x00")), "error: byte 9: unknown type 29. Is the file from a newer Redis?"},
		{"last compact hash of Redis 8.10", string(sealFile("\x20\x01h\x00")), "error: byte 9: unknown type 32. Is the file from a newer Redis?"},
		{"old file without a checksum", "REDIS0003" + a + "\xff", "0/a string b;"},
		{"without a checksum", "REDIS0009" + a + "\xff\x00\x00\x00\x00\x00\x00\x00\x00", "0/a string b;"},
		{"wrong checksum", strings.Replace(good, "b", "c", 1), "0/a string c; error: the checksum is wrong: the file is damaged"},
		{"cut", good[:len(good)-12], "error: after 11 bytes: unexpected EOF"},
		{"cut in the checksum", good[:len(good)-1], "0/a string b; error: after 22 bytes: unexpected EOF"},
		{"append-only file", good + "*1\r\n", "0/a string b; error: commands follow after byte 23: this is an append-only file"},
		{"commands as long as the mark of SYNC", good + "#" + strings.Repeat("0", 39), "0/a string b; error: commands follow after byte 23: this is an append-only file"},
		{"mark of SYNC", good + strings.Repeat("0", 40), "0/a string b;"},
		{"other bytes", good + "x", "0/a string b; error: the file has more data after its end at byte 23"},
		{"not an RDB file", "*1\r\n$4\r\nPING\r\n", `error: not an RDB file: it begins with "*1\r\n$4\r\nP"`},
		{"nothing", "", "error: after 0 bytes: unexpected EOF"},
	} {
		for _, r := range []io.Reader{strings.NewReader(test.file), iotest.OneByteReader(strings.NewReader(test.file))} {
			if got := showFile(r); got != test.want {
				t.Errorf("%s: got %q, want %q", test.name, got, test.want)
			}
		}
	}
}

// A value that is too long for a payload can be read from the file, or skipped.
func TestLongValues(t *testing.T) {
	slow.Test(t)
	const items = 300_000
	var file bytes.Buffer
	w := NewFileWriter(Redis7, func(piece []byte) error { file.Write(piece); return nil })
	w.Info("redis-ver", "7.2.4")
	w.Library([]byte("code"))
	w.Database(3, 2, 1)
	w.Key([]byte("list"), 0)
	w.Collection(keyspace.List, items)
	for i := range items {
		w.Text(fmt.Appendf(nil, "item %d", i))
	}
	long := bytes.Repeat([]byte("0123456789"), 1<<20)
	w.Key([]byte("text"), 5)
	w.String(len(long), slices.Values([][]byte{long[:7], long[7:]}))
	if err := w.End(); err != nil {
		t.Fatal(err)
	}

	for _, reads := range []bool{true, false} {
		f, err := OpenFile(bytes.NewReader(file.Bytes()))
		if err != nil {
			t.Fatal(err)
		}
		if e, err := f.Next(); err != nil || string(e.Library) != "code" || f.Info["redis-ver"] != "7.2.4" {
			t.Fatalf("got %+v, %v", e, err)
		}
		e, err := f.Next()
		if err != nil || !e.Long() || string(e.Key) != "list" || e.DB != 3 {
			t.Fatalf("got %+v, %v", e, err)
		}
		if reads {
			n := 0
			err := e.Value.Items(func(item Item) {
				if string(item.Text) != fmt.Sprintf("item %d", n) {
					t.Fatalf("item %d is %q", n, item.Text)
				}
				n++
			})
			if err != nil || n != items {
				t.Fatalf("%d items, %v", n, err)
			}
		}
		if e, err = f.Next(); err != nil || string(e.Key) != "text" || e.ExpireAt != 5 {
			t.Fatalf("got %+v, %v", e, err)
		}
		if text, err := e.Value.Text(); err != nil || !bytes.Equal(text, long) {
			t.Fatalf("got %d bytes, %v", len(text), err)
		}
		if _, err := f.Next(); err != io.EOF {
			t.Fatal(err)
		}
	}
}

// Invalid bytes cause an error. Time and memory are in proportion to their length.
func FuzzFile(f *testing.F) {
	f.Add([]byte("\xfe\x05\xfb\x01\x00\xfc\x01\x01\x00\x00\x00\x00\x00\x00\x00\x01a\x01b\x12\x01l\x01\x01\x04long"))
	f.Add([]byte("\x07\x01m\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x01\x05\x02\x05\x03....\x04........\x05\x03abc\x00"))
	f.Add([]byte("\xfa\x03lua\x06return\xf5\x04code\x00\x01a\xc3\x06\x16\x01ab\xe0\x0b\x01"))
	f.Add([]byte("\xf3\x01\x09\x83\x10\x00\x02\x05\x00\x00\x01a\x01b\xfa\x01f\x01v"))
	f.Add([]byte("\x00\x01a\x80\x7f\xff\xff\xffabc"))
	f.Fuzz(func(_ *testing.T, body []byte) { showFile(bytes.NewReader(sealFile(string(body)))) })
}
