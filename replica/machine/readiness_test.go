package machine

import (
	"slices"
	"strings"
	"testing"

	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// timedFollower is n1 with the leader n2. Each field switches one part off.
type timedFollower struct {
	*Machine
	diskHangs, applierHangs, linkIsSlow, mute bool

	term, commit uint64 // of the leader
	written      uint64
	reported     uint64 // Unready of the newest reply to a heartbeat
}

func newTimedFollower() *timedFollower {
	f := &timedFollower{Machine: machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}}), term: 1}
	f.limits.SampleEveryMs, f.limits.TimeoutMs = SampleEveryMs, 2000
	return f
}

// run lets time pass. The leader commits one entry in each tick.
func (f *timedFollower) run(ms int) {
	for range ms / 10 {
		f.UpMicros += 10_000
		f.commit++
		f.Tick()
		hear(f.Machine, "n2", f.term, raft.Message{Type: raft.MsgHeartbeat})
		for last := f.Core.Status().LastIndex; last < f.commit && !f.linkIsSlow; last++ {
			hear(f.Machine, "n2", f.term, raft.Message{Type: raft.MsgAppend, LogIndex: last, LogTerm: min(last, 1), Commit: f.commit,
				Entries: []raft.Entry{{Index: last + 1, Term: 1, Type: raft.EntryNoOp}}})
		}
		fx := f.Flush()
		for _, msg := range fx.Sends {
			if msg.Type == raft.MsgHeartbeatReply {
				f.reported = msg.Unready
			}
			if msg.Type == raft.MsgReadIndex && !f.mute {
				hear(f.Machine, "n2", f.term, raft.Message{Type: raft.MsgReadIndexReply, ID: msg.ID, Nonce: msg.Nonce, Index: f.commit})
			}
		}
		for _, w := range fx.Writes {
			f.written = w.Seq
		}
		if !f.diskHangs {
			f.Wrote(f.written)
		}
		if !f.applierHangs {
			f.AppliedTo(applier.Applied{Index: f.handed})
		}
	}
}

func TestNodeThatDoesNotAnswerIsNotReady(t *testing.T) {
	f := newTimedFollower()
	for _, test := range []struct {
		fault         *bool
		problem, text string
	}{
		{&f.diskHangs, ProblemDiskStalled, "the disk of this node"},
		{&f.linkIsSlow, ProblemBehind, "does not get the data of the leader n2"},
		{&f.mute, ProblemBehind, "does not get the data of the leader n2"},
		{&f.applierHangs, ProblemBehind, "does not execute"},
	} {
		f.run(1500)
		if !f.Ready() || len(f.problems) > 0 || f.reported != 0 {
			t.Fatalf("before %q: ready %v, %v, reported %d", test.text, f.Ready(), f.problems, f.reported)
		}
		*test.fault = true
		f.run(900)
		if !f.Ready() {
			t.Errorf("%s: not ready after a short delay", test.text)
		}
		f.run(1200)
		if ps := f.problems; f.Ready() || len(ps) != 1 || ps[0].Name != test.problem || !strings.Contains(ps[0].Text, test.text) || f.reported == 0 {
			t.Errorf("%s: ready %v, %v, reported %d", test.text, f.Ready(), ps, f.reported)
		}
		read := batchOf("GET k")
		f.Submit(read)
		f.run(2100)
		if reply := string(read.Reply); !f.applierHangs && (!strings.HasPrefix(reply, "-CLUSTERDOWN ") || !strings.Contains(reply, test.text)) {
			t.Errorf("%s: GET replied %q", test.text, reply)
		}
		*test.fault = false
	}
}

func TestNodeWithoutDataIsNeverReady(t *testing.T) {
	f := newTimedFollower()
	f.linkIsSlow = true
	for range 300 {
		f.run(10)
		if f.Ready() {
			t.Fatalf("ready after %d ms without an entry", f.upMs())
		}
	}
	f.linkIsSlow = false
	f.run(100)
	if !f.Ready() {
		t.Errorf("not ready with all entries: %v", f.problems)
	}
}

func TestNewCommitIndexAloneNeedsNoDisk(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 1, raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{{Index: 1, Term: 1, Type: raft.EntryNoOp}}})
	rest(m)
	hear(m, "n2", 1, raft.Message{Type: raft.MsgHeartbeat, Commit: 1, LogTerm: 1})
	if fx := m.Flush(); len(fx.Writes) != 1 || fx.Writes[0].MustSync || len(fx.Apply) != 1 {
		t.Fatalf("writes %+v and %d items to apply, want one write without a sync, and the entry", fx.Writes, len(fx.Apply))
	}
	m.UpMicros += 60_000_000
	hear(m, "n2", 1, raft.Message{Type: raft.MsgHeartbeat, Commit: 1, LogTerm: 1})
	if fx := m.Flush(); len(m.problems) > 0 || len(fx.Sends) == 0 {
		t.Errorf("a minute later, without Wrote: problems %v and %d messages, want only the reply", m.problems, len(fx.Sends))
	}
}

func TestDiskThatHangsForLong(t *testing.T) {
	f := newTimedFollower()
	f.run(100)
	f.diskHangs = true
	f.run(2100)
	write := batchOf("SET k 1")
	f.Submit(write)
	if !strings.HasPrefix(string(write.Reply), "-CLUSTERDOWN Not ready: the disk") {
		t.Errorf("SET replied %q, want a certain refusal", write.Reply)
	}
	f.term++ // from now on all messages wait for the disk
	f.run(20 * maxHeld)
	if len(f.held) > maxHeld {
		t.Errorf("%d messages wait for the disk", len(f.held))
	}
}

func TestMembersLearnWhoIsReady(t *testing.T) {
	leader := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, leader)
	_, term := leader.Core.Leader()
	want := func(ready ...bool) {
		t.Helper()
		f := newTimedFollower()
		f.run(10)
		deliver(f.Machine, "n2", 1, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, Unready: leader.unreadyFor(raft.MsgHeartbeat)})
		if got := []bool{f.MemberReady("n2"), f.MemberReady("n3")}; !slices.Equal(got, ready) {
			t.Errorf("n2 and n3 are ready: %v, want %v", got, ready)
		}
	}
	want(true, true)
	deliver(leader, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Unready: unreadyOther})
	want(false, true)
	for range 150 { // n2 replies, and n3 is silent
		leader.UpMicros += 10_000
		tick(leader)
	}
	want(true, false)
}

func TestJoiningMemberThatIsBehindGetsNoVote(t *testing.T) {
	config := members(2)
	config.Members[1].Role = raft.Joining
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
	for _, unready := range []uint64{unreadyBehind, 0} {
		for range 50 {
			m.Tick()
			rest(m)
			s := m.Core.Status()
			deliver(m, "n2", s.Term, peer.Message{Message: raft.Message{Type: raft.MsgAppendReply, Index: s.LastIndex}, Unready: unready})
		}
		if n2, _ := m.Core.Member("n2"); (n2.Role == raft.Voter) != (unready == 0) {
			t.Errorf("n2 reports %d and is %v", unready, n2.Role)
		}
	}
}
