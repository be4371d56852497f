package machine

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// longSender is the follower n1 with its state. The test plays its leaders.
type longSender struct {
	*Machine
	t              *testing.T
	applier        *applier.Applier
	ofLeader       *fsm.Store
	leader         raft.NodeID
	term           uint64
	last, lastTerm uint64 // of the log
	log            []raft.Entry
	sent           [][]byte // forwarded entries that the leader has not handled
}

// longSet has four pieces with bytes, and the last one.
var longSet = "APPEND k " + strings.Repeat("v", 60)

const longSetPieces = 5

func newLongSender(t *testing.T) *longSender {
	s := &longSender{t: t, leader: "n2", term: 6, ofLeader: newStore()}
	s.Machine = machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	s.limits.LongEntryBytes, s.limits.PieceBytes = 60, 30
	s.applier = applier.New(newStore(), raft.SnapshotMeta{}, 1, applier.Hooks{Applied: s.AppliedTo, Answered: func(*batch.Batch) {}})
	s.commit(fsm.AppendEntry(nil, nil))
	return s
}

// rest carries out all effects.
func (s *longSender) rest() {
	for busy := true; busy; {
		fx := s.Flush()
		busy = len(fx.Writes)+len(fx.Copy)+len(fx.Apply) > 0
		for _, msg := range forwardsOf(fx.Sends) {
			s.sent = append(s.sent, msg.Replica.Data...)
		}
		for _, w := range fx.Writes {
			s.Wrote(w.Seq)
		}
		for _, c := range fx.Copy {
			c.Run()
			s.Copied(c)
		}
		if err := s.applier.Round(fx.Apply); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *longSender) submit(line string) *batch.Batch {
	b := batchOf(line)
	s.Submit(b)
	s.rest()
	return b
}

func (s *longSender) commit(data []byte) {
	e := effectsOf(s.ofLeader, s.last+1, slices.Clone(data))
	e.Term = s.term
	s.log = append(s.log, e)
	s.replicate(e)
}

func (s *longSender) replicate(e raft.Entry) {
	hear(s.Machine, s.leader, s.term, raft.Message{Type: raft.MsgAppend, LogIndex: s.last, LogTerm: s.lastTerm, Entries: []raft.Entry{e}, Commit: e.Index})
	s.last, s.lastTerm = e.Index, e.Term
	s.rest()
}

// take returns the oldest forwarded entry.
func (s *longSender) take() (entry []byte) {
	s.t.Helper()
	if len(s.sent) == 0 {
		s.t.Fatal("nothing was forwarded")
	}
	entry, s.sent = s.sent[0], s.sent[1:]
	return entry
}

func (s *longSender) commitSent(n int) {
	s.t.Helper()
	for range n {
		s.commit(s.take())
	}
}

func (s *longSender) pass(ms int64) {
	s.UpMicros += 1000 * ms
	s.expire()
	s.rest()
}

func (s *longSender) wantReply(b *batch.Batch, prefix string) {
	s.t.Helper()
	if !b.Answered() || !strings.HasPrefix(string(b.Reply), prefix) {
		s.t.Errorf("the reply is %q, want %q", b.Reply, prefix)
	}
}

func (s *longSender) wantLength(n int) {
	s.t.Helper()
	if got := s.applier.Store().ReadBatch(batchOf("STRLEN k").Commands, 1, nil); string(got) != fmt.Sprintf(":%d\r\n", n) {
		s.t.Errorf("the value has %q bytes, want %d", got, n)
	}
}

// changeLeader elects a member that has the log, but no pieces.
func (s *longSender) changeLeader() {
	s.sent, s.term, s.ofLeader = nil, s.term+1, newStore()
	s.leader = map[raft.NodeID]raft.NodeID{"n2": "n3", "n3": "n2"}[s.leader]
	for _, e := range s.log {
		if err := s.ofLeader.Play(e.Index, e.Data, nil); err != nil {
			s.t.Fatal(err)
		}
	}
}

// submitReturned does what the connection does with a batch that comes back unexecuted.
func (s *longSender) submitReturned(b *batch.Batch) {
	if b.HasAnswer() && b.IsReturned() && b.Answered() && b.Next() {
		b.Prepare()
		s.Submit(b)
		s.rest()
	}
}

// finishWithNewLeader expects that the write is executed exactly once.
func (s *longSender) finishWithNewLeader(b *batch.Batch) {
	s.t.Helper()
	for s.submitReturned(b); !b.HasAnswer(); s.submitReturned(b) {
		s.commitSent(1)
	}
	s.wantReply(b, ":60")
	s.wantLength(60)
}

// sendsAgain goes on after the leader has lost the pieces before the last left ones.
func (s *longSender) sendsAgain(b *batch.Batch, left int) {
	s.t.Helper()
	if left < longSetPieces {
		s.commitSent(1)
	}
	if left == 1 { // the node no longer has the whole entry
		s.wantReply(b, "-"+resp.ErrPiecesDropped)
		s.wantLength(0)
		return
	}
	s.commitSent(longSetPieces)
	s.wantReply(b, ":60")
	s.wantLength(60)
}

func TestLongWriteIsInterruptedAtEachPiece(t *testing.T) {
	for name, interrupt := range map[string]func(s *longSender, b *batch.Batch, left int, unknown string){
		"a new leader lacks the pieces": func(s *longSender, b *batch.Batch, _ int, _ string) {
			s.changeLeader()
			s.commit(fsm.AppendEntry(nil, nil))
			s.finishWithNewLeader(b)
		},
		"a new leader commits the piece of the former one": func(s *longSender, b *batch.Batch, _ int, _ string) {
			e := effectsOf(s.ofLeader, s.last+1, slices.Clone(s.take()))
			e.Term, s.log = s.term, append(s.log, e)
			s.changeLeader()
			s.replicate(e)
			s.commit(fsm.AppendEntry(nil, nil))
			s.finishWithNewLeader(b)
		},
		"the piece is committed after the timeout": func(s *longSender, b *batch.Batch, left int, unknown string) {
			s.pass(s.limits.TimeoutMs)
			s.wantReply(b, unknown)
			next := s.submit(longSet)
			s.commitSent(1 + longSetPieces)
			if left == 1 {
				s.wantReply(next, ":120")
			} else {
				s.wantReply(next, ":60")
			}
		},
		"the node stops": func(s *longSender, b *batch.Batch, _ int, unknown string) {
			s.take()
			s.Stop()
			s.wantReply(b, unknown)
		},
		"the disks are full": func(s *longSender, b *batch.Batch, _ int, _ string) {
			o, _ := fsm.EntryOrigin(s.take())
			deliver(s.Machine, "n2", 0, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForwardReply, ID: o.Seq, Boot: 1, Reject: true, Result: refusedDiskFull}})
			s.rest()
			s.wantReply(b, "-MISCONF")
		},
		"the state has dropped the bytes": func(s *longSender, b *batch.Batch, left int, _ string) {
			tick := fsm.AppendEntry(nil, nil)
			fsm.Stamp(tick, 3_600_000, 1)
			s.commit(tick)
			s.sendsAgain(b, left)
		},
	} {
		for done := range longSetPieces {
			t.Run(fmt.Sprint(name, " after ", done), func(t *testing.T) {
				s, unknown := newLongSender(t), "-CLUSTERDOWN"
				b := s.submit(longSet)
				s.commitSent(done)
				s.wantLength(0)
				if done == longSetPieces-1 {
					unknown = "-UNCERTAIN"
				}
				interrupt(s, b, longSetPieces-done, unknown)
				if len(s.sent) > 0 {
					t.Errorf("%d more entries were sent", len(s.sent))
				}
			})
		}
	}
}

// Its execution may be what ends the leaders. The commands before it must not hide that.
func TestLongWriteIsRefusedAfterTwoLeadersWereLostWithItsLastPiece(t *testing.T) {
	s, b := newLongSender(t), batchOf("INCR n", longSet)
	s.Submit(b)
	s.rest()
	for range maxLostLeaders {
		s.submitReturned(b)
		for p, _ := fsm.EntryPiece(s.sent[0]); !p.IsLast(); p, _ = fsm.EntryPiece(s.sent[0]) {
			s.commitSent(1)
		}
		s.changeLeader()
		s.commit(fsm.AppendEntry(nil, nil))
	}
	s.wantReply(b, "-"+resp.ErrLeadersLost)
	s.wantLength(0)
}

// Long writes take turns, each piece has the full timeout, and a short write waits for one piece at most.
func TestLongWritesShareTheLog(t *testing.T) {
	s := newLongSender(t)
	first, second, short := s.submit(longSet), s.submit(longSet), s.submit("INCR n")
	s.commitSent(2)
	s.wantReply(short, ":1")
	for range 2*longSetPieces - 1 {
		s.pass(s.limits.TimeoutMs/2 - 1)
		if len(s.sent) != 1 {
			t.Fatalf("%d pieces are on their way", len(s.sent))
		}
		s.commitSent(1)
	}
	s.wantReply(first, ":60")
	s.wantReply(second, ":120")
}

func TestTooLargeTransactionIsRefused(t *testing.T) {
	s, b := newLongSender(t), batchOf("SET k v")
	b.Entry = make([]byte, fsm.MaxLongEntryBytes+1) // nothing touches this memory
	s.Submit(b)
	s.wantReply(b, "-"+resp.ErrEntryTooLarge)
}

// A cut-over ends when no write is pending. So a long write must count between its pieces, too.
func TestLongWriteIsPendingUntilItsAnswer(t *testing.T) {
	s := newLongSender(t)
	b := batchOf(longSet)
	s.Submit(b)
	for range longSetPieces {
		if s.pendingWrites() == 0 { // the first time, no piece is proposed yet
			t.Fatal("no write is pending")
		}
		s.rest()
		s.commitSent(1)
	}
	s.wantReply(b, ":60")
	if s.pendingWrites() != 0 {
		t.Errorf("%d writes are pending after the answer", s.pendingWrites())
	}
}

func TestLongWriteOfAClosedConnectionEnds(t *testing.T) {
	for pieces := range longSetPieces - 1 {
		s, isClosed := newLongSender(t), false
		b := batchOf(longSet)
		b.IsAbandoned = func() bool { return isClosed }
		s.Submit(b)
		s.rest()
		s.commitSent(pieces)
		isClosed = true
		s.commitSent(1)
		s.wantReply(b, "-"+resp.ErrPiecesDropped)
		s.wantLength(0)
	}
}

// refusedLongWrite returns a follower whose leader n2 has refused a long write, and the entry that n2 got.
func refusedLongWrite(t *testing.T, b *batch.Batch) (m *Machine, first []byte) {
	m = machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
	m.Submit(b)
	forwards := forwardsOf(rest(m).Sends)
	wantForward(t, forwards, "n2", 6, 1)
	deliver(m, "n2", 0, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForwardReply, ID: 1, Boot: 1, Reject: true}})
	m.Tick()
	return m, forwards[0].Replica.Data[0]
}

// Heartbeats wait for the turn, so the turn must not copy the entry.
func TestLongEntryIsCopiedOutsideTheTurnBeforeItIsProposedAgain(t *testing.T) {
	const size = 8 << 20
	b := batchOf("SET k " + strings.Repeat("v", size))
	m, first := refusedLongWrite(t, b)
	sent := slices.Clone(first)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	copies := m.Flush().Copy
	if fx := m.Flush(); len(copies) != 1 || len(fx.Copy) > 0 || len(forwardsOf(fx.Sends)) > 0 {
		t.Fatalf("it asks for %d and %d copies, want one and no proposal before it is made", len(copies), len(fx.Copy))
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > size/8 {
		t.Errorf("the turns allocated %d bytes", n)
	}

	copies[0].Run()
	m.Copied(copies[0])
	forwards := forwardsOf(rest(m).Sends)
	wantForward(t, forwards, "n2", 6, 2)
	if !bytes.Equal(first, sent) {
		t.Error("the second attempt has changed the bytes of the first")
	}
	origin, _ := fsm.EntryOrigin(b.Entry)
	fsm.SetOrigin(sent, origin)
	if !bytes.Equal(forwards[0].Replica.Data[0], sent) {
		t.Error("the attempts differ in more than their origin")
	}
}

// The client got its error while the entry was copied. Its next write must not get that copy.
func TestLateCopyDoesNotReplaceTheNextEntryOfItsBatch(t *testing.T) {
	b := batchOf("SET old " + strings.Repeat("v", 1<<20))
	m, _ := refusedLongWrite(t, b)
	late := m.Flush().Copy[0]
	m.Stop()
	if !b.Answered() {
		t.Fatal("the batch has no answer")
	}
	b.Reset()
	b.Commands = batchOf("SET new " + strings.Repeat("v", 1<<20)).Commands
	b.Prepare()
	m, _ = refusedLongWrite(t, b)
	late.Run()
	m.Copied(late)
	if fx := m.Flush(); len(fx.Copy) != 1 || len(forwardsOf(fx.Sends)) > 0 {
		t.Errorf("it asks for %d copies and sends %d proposals, want a new copy first", len(fx.Copy), len(forwardsOf(fx.Sends)))
	}
}
