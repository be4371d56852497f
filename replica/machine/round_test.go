package machine

import (
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// Writes that arrive during a round become the next round: one write to disk and one message for
// all of them.
func TestWritesGoInRounds(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	acknowledge := func() {
		hear(m, "n2", term, raft.Message{Type: raft.MsgAppendReply, Index: m.Core.LastIndex()})
	}
	acknowledge()
	rest(m)

	steps := []struct {
		name    string
		micros  int64 // time before this step
		event   func(written uint64)
		entries int // entries that the machine begins to write
	}{
		{name: "the first write begins a round", event: func(uint64) { m.Submit(batchOf("INCR a")) }, entries: 1},
		{name: "the next one waits for the disk", event: func(uint64) { m.Submit(batchOf("INCR b")) }},
		{name: "and one of a follower", event: func(uint64) {
			b := batchOf("INCR c", "INCR d")
			fsm.SetOrigin(b.Entry, fsm.Origin{Boot: 7, Seq: 1})
			deliver(m, "n3", term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{b.Entry}}})
		}},
		{name: "on this disk it is not committed", micros: 100, event: m.Wrote},
		{name: "now it is", micros: 100, event: func(uint64) { acknowledge() }, entries: 2},
		{name: "a follower that is far away", event: func(uint64) { m.Submit(batchOf("INCR e")) }},
		{name: "takes long", micros: 100, event: m.Wrote},
		{name: "to acknowledge", micros: 10_000, event: func(uint64) { acknowledge() }, entries: 1},
		{name: "so only the disk counts", event: func(uint64) { m.Submit(batchOf("INCR f")) }},
		{name: "from then on", micros: 100, event: m.Wrote, entries: 1},
	}
	written := uint64(0)
	for _, step := range steps {
		m.UpMicros += step.micros
		step.event(written)
		entries := 0
		for _, w := range slices.Concat(flush(m).Writes, flush(m).Writes, flush(m).Writes) {
			entries += len(w.Entries)
			written = w.Seq
		}
		if entries != step.entries {
			t.Fatalf("%s: %d entries are written, want %d", step.name, entries, step.entries)
		}
	}
}
