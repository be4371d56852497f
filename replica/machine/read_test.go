package machine

import (
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
)

// Before a crash, a node may have shown any entry of its log. After the restart it serves local
// reads only when these entries are committed, or when it knows that they never were.
func TestLocalReadsWaitAfterACrash(t *testing.T) {
	entry := func(index, term uint64) raft.Entry {
		return raft.Entry{Index: index, Term: term, Type: raft.EntryCommand, Data: fsm.AppendEntry(nil, nil)}
	}
	beat := func(term, commit uint64) raft.Message {
		return raft.Message{Type: raft.MsgHeartbeat, Term: term, Commit: commit, LogTerm: term}
	}
	for _, tt := range []struct {
		name   string
		commit uint64 // as on disk
		hears  []raft.Message
		served bool
	}{
		{"all is known as committed", 13, nil, true},
		{"nobody is heard", 12, nil, false},
		{"not all is committed", 11, []raft.Message{beat(2, 12)}, false},
		{"all is committed", 11, []raft.Message{beat(2, 13)}, true},
		{"the end was replaced", 11, []raft.Message{{Type: raft.MsgAppend, Term: 3, LogIndex: 11, LogTerm: 2, Commit: 12, Entries: []raft.Entry{entry(12, 3)}}}, true},
		{"the end is replaced", 11, []raft.Message{{Type: raft.MsgAppend, Term: 3, LogIndex: 11, LogTerm: 2, Commit: 11, Entries: []raft.Entry{entry(12, 3)}}}, false},
		{"a snapshot comes in", 11, []raft.Message{{Type: raft.MsgSnapshot, Term: 3, Snapshot: &raft.SnapshotMeta{Index: 20, Term: 3, Config: members(3)}}}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			disk := raft.State{
				HardState: raft.HardState{Term: 2, Commit: tt.commit},
				Snapshot:  raft.SnapshotMeta{Index: 10, Term: 2, Config: members(3)},
				Entries:   []raft.Entry{entry(11, 2), entry(12, 2), entry(13, 2)},
			}
			m := machineOf(disk)
			m.reads.former.index, m.reads.former.term = disk.Last()
			b := batchOf("GET a")
			b.Reads = batch.ReadsLocal
			m.Submit(b)
			served, applied := false, uint64(10)
			look := func() {
				for _, item := range rest(m).Apply {
					switch it := item.(type) {
					case applier.InstallSnapshot:
						applied = it.Meta.Index
					case *applier.ApplyEntry:
						applied = max(applied, it.Entry.Index)
					case applier.LocalRead:
						served = true
					}
				}
			}
			look()
			for _, msg := range tt.hears {
				hear(m, "n2", msg.Term, msg)
				look()
			}
			if served != tt.served {
				t.Errorf("with entries up to %d it is served: %v, want %v", applied, served, tt.served)
			}
			m.UpMicros += 1_000_000
			m.expire()
			if expired := strings.HasPrefix(string(b.Reply), "-CLUSTERDOWN "); expired == tt.served {
				t.Errorf("when its time is up it is answered %q", b.Reply)
			}
		})
	}
}
