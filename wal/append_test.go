package wal

import (
	"testing"

	"redoubt/raft"
)

// One call writes entries, and then replaces and commits them. A frame may end anywhere.
func TestReplacedEntriesAreNeverCommitted(t *testing.T) {
	for frameBytes := 1; frameBytes < 300; frameBytes += 10 {
		dir, o := dataDir(fastDir(t)), small
		o.FrameBytes = frameBytes
		if err := dir.CreateIdentity(testIdentity); err != nil {
			t.Fatal(err)
		}
		l, _, err := Open(dir, testIdentity, o)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Append([]raft.Write{
			{HardState: raft.HardState{Term: 1}, Entries: entries(1, 3, 1)},
			{HardState: raft.HardState{Term: 2, Commit: 3}, Entries: entries(2, 3, 2)},
		}); err != nil {
			t.Fatal(err)
		}
		crash(l)
		if l, _, err = Open(dir, testIdentity, o); err != nil {
			t.Fatalf("frames of %d bytes: %v", frameBytes, err)
		}
		crash(l)
	}
}
