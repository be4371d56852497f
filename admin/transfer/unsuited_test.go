package transfer

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
)

func TestVectorSetsWithoutAGraphAreNamed(t *testing.T) {
	var file bytes.Buffer
	w := rdb.NewFileWriter("", func(piece []byte) error {
		_, err := file.Write(piece)
		return err
	})
	w.Database(0, 2, 0)
	for name, numbers := range map[string][]uint64{"bare": {1, 0}, "linked": {5, 1, 0, 0, 32, 0}} {
		w.Key([]byte(name), 0)
		w.Module("vectorset", 0, rdb.MaxPayloadBytes, func(w *rdb.ModuleWriter) {
			for _, n := range []uint64{1, 1, 16<<8 | 1, 0} {
				w.Unsigned(n)
			}
			w.Text([]byte("element"))
			w.Text([]byte{127})
			for _, n := range numbers {
				w.Unsigned(n)
			}
		})
	}
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	p := newProcess(context.Background(), Options{World: stoppedClock{}, Output: noOutput{}}, 0)
	s, err := p.checkSnapshot(io.NewSectionReader(bytes.NewReader(file.Bytes()), 0, int64(file.Len())), false)
	if err != nil {
		t.Fatal(err)
	}
	text, err := s.describeUnsuited()
	if err != nil || !strings.Contains(text, "bare") || strings.Contains(text, "linked") {
		t.Errorf("the text is %q, and the error %v", text, err)
	}
}
