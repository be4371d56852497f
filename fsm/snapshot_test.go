package fsm

import (
	"bytes"
	"testing"
)

func TestAHeadSnapshotIsNeverTakenForAnEmptyState(t *testing.T) {
	s := New(Config{Databases: 2})
	var file []byte
	for head, last := s.HeadSnapshot(), false; !last; {
		file, last, _ = head.Next(file, 100)
	}
	restored, err := RestoreWithoutKeys(bytes.NewReader(file), s.config)
	if err != nil || restored.Level() != s.Level() || !bytes.Equal(headWithWaiters(restored), headWithWaiters(s)) {
		t.Errorf("its head differs: %v", err)
	}
	if _, err := RestoreThin(bytes.NewReader(file), s.config); err == nil {
		t.Error("it is loaded as a state")
	}
}
