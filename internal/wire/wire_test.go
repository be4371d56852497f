package wire

import (
	"bytes"
	"encoding/binary"
	"testing"
)

// Input that ends after any byte fails, and the fields from there on are zero.
func TestCutAfterEveryByte(t *testing.T) {
	whole := AppendSized(binary.AppendVarint(binary.AppendUvarint([]byte{7}, 300), -300), "text")
	for n := range len(whole) + 1 {
		d := Decoder{Rest: whole[:n]}
		b, u, v, text := d.Byte(), d.Uvarint(), d.Varint(), d.Sized()
		switch {
		case len(d.Rest) > 0 || d.Failed != (n < len(whole)):
			t.Errorf("%d of %d bytes: %+v", n, len(whole), d)
		case d.Failed && text != nil:
			t.Errorf("%d bytes: the text is %q, want none", n, text)
		case !d.Failed && (b != 7 || u != 300 || v != -300 || string(text) != "text"):
			t.Errorf("got %d, %d, %d, %q", b, u, v, text)
		}
	}
}

func TestNothingIsReadAfterAnError(t *testing.T) {
	for name, input := range map[string][]byte{
		"a number of more than 64 bits": bytes.Repeat([]byte{0xff}, 20),
		"a length beyond the end":       {9, 1, 1},
	} {
		d := Decoder{Rest: input}
		if d.Sized() != nil || d.Byte() != 0 || d.Uvarint() != 0 || !d.Failed {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestAppendToAFieldKeepsTheNext(t *testing.T) {
	d := Decoder{Rest: AppendSized(AppendSized(AppendSized(nil, "a"), ""), "b")}
	first, empty := append(d.Sized(), "xyz"...), d.Sized()
	if last := d.Sized(); empty == nil || len(empty) > 0 || string(last) != "b" {
		t.Errorf("after %q come %#v and %q, want no bytes and b", first, empty, last)
	}
}
