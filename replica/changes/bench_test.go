package changes

import (
	"log/slog"
	"testing"

	"redoubt/fsm"
)

// BenchmarkFeed measures SET commands with values of 64 bytes, 500 per call of Reached.
func BenchmarkFeed(b *testing.B) {
	f := New(Config{Dir: b.TempDir() + "/changes", Retention: Retention{Bytes: 1 << 30}, Log: slog.New(slog.DiscardHandler)})
	if err := f.Open(0, 0); err != nil {
		b.Fatal(err)
	}
	go f.Run()
	key, value := []byte("key:000012345678"), make([]byte, 64)
	c := fsm.Change{TimeMs: 1.8e12, Event: "set", Key: key, Command: [][]byte{[]byte("SET"), key, value}}
	b.ReportAllocs()
	for i := range b.N {
		c.Index, c.Number = uint64(i/50+1), i%50
		f.Changed(&c)
		if i%500 == 499 {
			f.Reached(c.Index)
		}
	}
	f.Reached(c.Index)
	f.Close()
}
