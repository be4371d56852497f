package wal

import (
	"os"
	"testing"
)

// After a crash the data are whole: in their old place, or in the subdirectory when the next start has finished.
func TestSetAsideEndsAtEveryOperation(t *testing.T) {
	for nth, isDone := 1, false; !isDone; nth++ {
		dir := dataDir(fastDir(t))
		if err := createWithState(dir, 9); err != nil {
			t.Fatal(err)
		}
		l, _ := mustOpen(t, dir, small)
		mustClose(t, l)
		if err := os.WriteFile(dir.path(snapshotsName, "of the user"), nil, filePerm); err != nil {
			t.Fatal(err)
		}
		isDone = dyingAt(dir, nth).SetAside("kept") == nil
		if err := dir.FinishSetAside(); err != nil {
			t.Fatalf("after operation %d: %v", nth, err)
		}
		_, exists, err := dir.LoadIdentity()
		if _, _, statErr := dir.FS.Stat(dir.path(snapshotsName, "of the user")); err != nil || statErr != nil || isDone && exists {
			t.Fatalf("after operation %d: %v, %v; the identity exists: %t", nth, err, statErr, exists)
		}
		if !exists {
			dir.Path = dir.path("kept")
		}
		l, rec := mustOpen(t, dir, small)
		mustClose(t, l)
		if rec.Snapshot.Index != 9 {
			t.Errorf("after operation %d: the state has index %d", nth, rec.Snapshot.Index)
		}
	}
}
