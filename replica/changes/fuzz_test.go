package changes

import (
	"bytes"
	"testing"
)

// Reading a frame with any content ends. The changes that it returns can be written and read again.
func FuzzFrame(f *testing.F) {
	for i := range uint64(4) {
		frame := newFrame(nil)
		for _, c := range changesOf(i) {
			frame = appendChange(frame, &c)
		}
		f.Add(frame[headerBytes:])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if _, err := openFrame(body); err == nil {
			t.Fatal("a frame without a checksum was accepted")
		}
		frame := append(newFrame(nil), body...)
		sealFrame(frame, header{after: 1, to: 2, writtenMs: 3})
		if h, err := openFrame(frame); err != nil || h != (header{1, 2, 3}) {
			t.Fatal(h, err)
		}
		read, err := readChanges(frame[headerBytes:], Position{}, Filter{}, func(int) bool { return true })
		if _, divideErr := divide(frame); divideErr != err {
			t.Fatalf("divide: %v, readChanges: %v", divideErr, err)
		}
		if err != nil {
			return
		}
		again := newFrame(nil)
		for i := range read {
			again = appendChange(again, &read[i])
		}
		reread, err := readChanges(again[headerBytes:], Position{}, Filter{}, func(int) bool { return true })
		if err != nil || len(reread) != len(read) {
			t.Fatalf("%d changes became %d: %v", len(read), len(reread), err)
		}
		for i := range read {
			if text(read[i]) != text(reread[i]) || !bytes.Equal(read[i].Key, reread[i].Key) {
				t.Fatalf("%s became %s", text(read[i]), text(reread[i]))
			}
		}
	})
}
