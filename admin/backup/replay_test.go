package backup

import (
	"errors"
	"testing"

	"redoubt/raft"
	"redoubt/replica/applier"
)

func TestRestoreWithAWrongHashInTheLog(t *testing.T) {
	c, place := newCluster(1), &memory{files: map[string][]byte{}}
	run := newRun(c, place)
	c.write()
	backUp(t, run)
	for c.newest() < 256 {
		c.write()
	}
	c.append(raft.EntryCommand, []byte("\xc0\x00\x01\x00\x00\x00\x00\x00\x00any hash"))
	c.write()
	backUp(t, run)
	b := reopened(t, place)
	if _, err := b.At(t.Context(), Until{}); !errors.Is(err, applier.ErrDiverged) {
		t.Errorf("the restore returns %v, want ErrDiverged", err)
	}
	b.IgnoreHashes = true
	if r, err := b.At(t.Context(), Until{}); err != nil || r.Store().Hash() != c.applier.Store().Hash() {
		t.Errorf("the restore that ignores hashes does not give the newest state: %v", err)
	}
}
