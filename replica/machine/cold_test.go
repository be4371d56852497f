package machine

import (
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
)

// A follower confirms entries also while its applier loads a snapshot, or waits for the disk.
func TestEntriesForABusyApplierStayOnTheDisk(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.memory.hasColdValues = true
	data, queued := batchOf("SET k "+strings.Repeat("v", 100_000)).Entry, 0
	fsm.SetOrigin(data, fsm.Origin{Boot: 7, Seq: 1})
	for last := range uint64(300) {
		entries := []raft.Entry{{Index: last + 1, Term: 1, Type: raft.EntryCommand, Data: data}}
		hear(m, "n2", 1, raft.Message{Type: raft.MsgAppend, LogIndex: last, LogTerm: min(last, 1), Entries: entries, Commit: last})
		queued += len(rest(m).Apply)
	}
	if queued < 20 || queued > 40 {
		t.Errorf("the queue of the applier has %d entries of 100 KB", queued)
	}
}
