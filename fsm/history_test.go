package fsm

import (
	"bytes"
	"testing"
)

func TestHistory(t *testing.T) {
	begun := func(cluster string, seed uint64) *Store {
		s := newest(Config{ClusterID: cluster})
		if got := s.History(); got != "" {
			t.Fatalf("an empty state has the history %q", got)
		}
		s.Apply(1, entryOf(1000, seed), nil)
		return s
	}
	s := begun("a", 1)
	id := s.History()
	if want := "53fc547e495f4f4f"; id != want { // clients and backups store it
		t.Errorf("got %s, want %s", id, want)
	}
	if begun("a", 2).History() == id || begun("b", 1).History() == id {
		t.Error("another cluster has the same history")
	}
	s.Apply(2, entryOf(2000, 7, commandIn(0, "FLUSHALL")), nil)
	var file []byte
	for snapshot, last := s.Snapshot(), false; !last; {
		file, last, _ = snapshot.Next(file, 1<<20)
	}
	loaded, err := Restore(bytes.NewReader(file), Config{ClusterID: "a"})
	if err != nil || loaded.History() != id || s.View().History() != id {
		t.Errorf("a later state has another history: %v", err)
	}
}
