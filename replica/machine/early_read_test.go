package machine

import (
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// read submits a read as its connection does, so again if it returns.
func (n *alone) read(line string) *batch.Batch {
	b := batchOf(line)
	n.Submit(b)
	n.rest()
	if b.Answered() && b.IsReturned() && b.Next() {
		b.Prepare()
		n.Submit(b)
		n.rest()
	}
	return b
}

// The disk takes an entry with the time once a second, or never. Only reads that depend on the time notice that.
func TestAFullDiskShowsNothingThatHasExpired(t *testing.T) {
	for line, want := range map[string]string{
		"GET due": "$-1\r\n", "MGET plain due": "*2\r\n$1\r\nv\r\n$-1\r\n", "HLEN fields": ":1\r\n",
		"KEYS d*": "*0\r\n", "PTTL due": ":-2\r\n", "EVAL_RO return(redis.call('exists','due')) 0": ":0\r\n",
	} {
		for _, freeMB := range []int64{20, 6, 3} {
			n := newAlone(t)
			n.limits.TimeoutMs = 5000
			n.want("MSET plain v due v", "+OK\r\n")
			n.want("HSET fields a 1 b 2", ":2\r\n")
			n.want("HPEXPIRE fields 100 FIELDS 1 a", "*1\r\n:1\r\n")
			n.want("PEXPIRE due 100", ":1\r\n")
			n.Disk(reportOf(freeMB<<20, 128<<20))
			n.snapshot.wanted = false
			n.pass(101)
			b, before := n.read(line), n.applied
			n.want("GET plain", "$1\r\nv\r\n")
			for range fullDiskTickMs / 10 {
				n.pass(10)
			}
			if entries := n.applied - before; entries > 1 {
				t.Errorf("%s with %d MB: the leader adds %d entries", line, freeMB, entries)
			}
			if freeMB == 3 && !b.Answered() {
				n.Disk(reportOf(1<<30, 128<<20))
				n.pass(10)
			}
			if string(b.Reply) != want {
				t.Errorf("%s with %d MB replies %q, want %q", line, freeMB, b.Reply, want)
			}
		}
	}
}

func TestAFollowerOfAFullLeaderGetsNoOldTime(t *testing.T) {
	n := newExecuting(t)
	n.submit("SET due v PX 100")
	n.rest()
	n.Disk(reportOf(20<<20, 128<<20))
	n.snapshot.wanted = false
	n.pass(110)
	_, term := n.Core.Leader()
	before := n.applied
	for id, marks := range map[uint64]peer.Message{1: {}, 2: {Marks: peer.IsEarlyRead}} {
		marks.Message = raft.Message{Type: raft.MsgReadIndex, ID: id}
		deliver(n.Machine, "n2", term, marks)
	}
	n.sends = nil
	n.pass(fullDiskTickMs)
	indexes := map[uint64]uint64{}
	for _, msg := range n.sends {
		if msg.Type == raft.MsgReadIndexReply {
			indexes[msg.ID] = msg.Index
		}
		if msg.Type == raft.MsgHeartbeat && msg.Marks&peer.HasLateEntry == 0 {
			t.Fatal("the leader does not tell its followers to read early")
		}
	}
	if indexes[1] != before+1 || indexes[2] != before {
		t.Errorf("after index %d, a read waits for %d, and an early one for %d", before, indexes[1], indexes[2])
	}
}

// The read would get the committed record, which has expired by the clock.
func TestAnEarlyReadOfAKeyInAnOpenRoundWaits(t *testing.T) {
	store := newStore()
	for index, line := range []string{"SET k v PX 100", "DEL k"} {
		entry := entryOf(line)
		fsm.Stamp(entry, 1000, 1)
		store.BeginRound(uint64(index+1), fsm.RoundOptions{})
		store.Apply(uint64(index+1), entry, nil)
		if effects := store.EndRound(); index == 0 {
			store.Commit(1, effects, nil)
		}
	}
	for line, want := range map[string]bool{"GET k": true, "GET other": false} {
		if got := store.MayMeetExpiry(batchOf(line).Commands, 2000); got != want {
			t.Errorf("%s may meet an expiry: %t", line, got)
		}
	}
}
