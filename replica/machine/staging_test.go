package machine

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// executing is the leader of three nodes with its applier. n2 confirms entries if it is asked to, and n3 is silent.
type executing struct {
	*Machine
	t       *testing.T
	applier *Applier

	items       []ApplyItem // for the applier
	isBusy      bool        // the applier takes no items
	confirms    bool
	log         []raft.Entry
	sends       []peer.Message
	snapshots   []SnapshotJob
	onExecution func() // is called at each poll
}

// newExecuting returns one that has just been elected, with entries of an earlier term in its log.
func newExecuting(t *testing.T, earlier ...[]byte) *executing {
	disk := raft.State{HardState: raft.HardState{Term: 1}, Snapshot: raft.SnapshotMeta{Config: members(3)}}
	for i, data := range earlier {
		disk.Entries = append(disk.Entries, raft.Entry{Index: uint64(i + 1), Term: 1, Type: raft.EntryCommand, Data: data})
	}
	n := &executing{Machine: machineOf(disk), t: t, onExecution: func() {}}
	n.levels.inForce, n.limits.HighestLevel = fsm.FirstLevel, fsm.HighestLevel
	n.applier = NewApplier(fsm.New(fsm.Config{Databases: 1}), raft.SnapshotMeta{}, 1, ApplierHooks{
		Applied: n.AppliedTo, Executed: n.Executed, Answered: func(*Batch) {},
		Start:  func(job SnapshotJob) { n.snapshots = append(n.snapshots, job) },
		Later:  func(item ApplyItem) { n.items = append(n.items, item) },
		Polled: func() { n.ApplierProgress++; n.onExecution() },
		NowMs:  n.upMs,
	})
	for !n.Leads() {
		n.Tick()
		n.rest()
	}
	return n
}

// atEffects returns a leader whose log is committed.
func atEffects(t *testing.T) *executing {
	n := newExecuting(t, fsm.LevelEntry(fsm.LevelEffects))
	n.confirms = true
	n.pass(200)
	return n
}

// turn takes turns until the machine is quiet.
func (n *executing) turn() {
	for isQuiet := false; !isQuiet; {
		fx := rest(n.Machine)
		isQuiet = len(fx.Writes)+len(fx.Sends) == 0
		n.items, n.sends = append(n.items, fx.Apply...), append(n.sends, fx.Sends...)
		for _, w := range fx.Writes {
			n.log = append(n.log, w.Entries...)
		}
		for _, msg := range fx.Sends {
			reply := emptyNode(msg.Message)
			if msg.Type == raft.MsgAppend {
				reply.Index, reply.Reject = msg.LogIndex+uint64(len(msg.Entries)), false
			}
			if msg.To == "n2" && reply.Type != 0 && (n.confirms || msg.Type != raft.MsgAppend) {
				n.Receive(peer.Message{Message: reply})
			}
		}
	}
}

func (n *executing) rest() {
	n.t.Helper()
	for n.turn(); len(n.items) > 0 && !n.isBusy; n.turn() {
		items := n.items
		n.items, n.applier.UpMs, n.isBusy = nil, n.upMs(), true
		if err := n.applier.Round(items); err != nil {
			n.t.Fatal(err)
		}
		n.isBusy = false
	}
}

func (n *executing) pass(ms int64) {
	const tickMs = 10
	for range ms / tickMs {
		n.UpMicros, n.NowMs = n.UpMicros+1000*tickMs, n.NowMs+tickMs
		n.Tick()
		n.rest()
	}
}

func (n *executing) submit(line string) *Batch {
	b := batchOf(line)
	n.Submit(b)
	return b
}

func (n *executing) wantReply(b *Batch, want string) {
	n.t.Helper()
	if !b.Answered() || string(b.Reply) != want {
		n.t.Errorf("the reply is %q, want %q", b.Reply, want)
	}
}

// pollingScript polls often.
const pollingScript = "EVAL for--[[]]i=1,(3e6)do--[[]]end;return(7) 0"

func TestANewLeaderAppendsNoCommandsBehindARiseThatItHasNotApplied(t *testing.T) {
	for _, level := range []uint64{fsm.LevelEffects - 1, fsm.LevelEffects} {
		n := newExecuting(t, fsm.LevelEntry(level))
		n.levels.inForce = fsm.LevelEffects - 1 // as from a snapshot
		b := n.submit("INCR n")
		n.pass(50)
		n.confirms = true
		n.pass(200)
		n.wantReply(b, ":1\r\n")
		hasCommands := slices.ContainsFunc(n.log, func(e raft.Entry) bool { return fsm.IsCommands(e.Data) })
		if hasCommands != (level < fsm.LevelEffects) {
			t.Errorf("at level %d, the log has commands: %t", level, hasCommands)
		}
	}
}

func TestAfterTheRiseNoMemberGetsCommands(t *testing.T) {
	n := newExecuting(t, fsm.LevelEntry(fsm.LevelEffects-1), entryOf("INCR n"), fsm.LevelEntry(fsm.LevelEffects))
	n.confirms = true
	n.pass(200)
	if len(n.snapshots) != 1 || n.snapshots[0].View.Level() != fsm.LevelEffects {
		t.Fatalf("%d snapshots have begun", len(n.snapshots))
	}
	_, term := n.Core.Leader()
	askForAll := func() {
		n.sends = nil
		hear(n.Machine, "n3", term, raft.Message{Type: raft.MsgAppendReply, Reject: true, LogIndex: 3})
		n.pass(100)
	}
	askForAll()
	for _, msg := range n.sends {
		if slices.ContainsFunc(msg.Entries, func(e raft.Entry) bool { return fsm.IsCommands(e.Data) }) {
			t.Fatalf("%s gets commands", msg.To)
		}
	}
	n.SnapshotDone(n.snapshots[0].Run, n.snapshots[0].Meta, true)
	for range 5 {
		hear(n.Machine, "n3", term, raft.Message{Type: raft.MsgHeartbeatReply})
		askForAll()
	}
	if n.snapshot.sending["n3"] == 0 {
		t.Error("n3 gets no snapshot")
	}
}

func TestALongExecutionCostsNoTimeoutAndNoLeadership(t *testing.T) {
	n := atEffects(t)
	before, script := n.submit("INCR n"), n.submit(pollingScript)
	var behind *Batch
	n.onExecution = func() {
		if n.upMs() > 600 && behind == nil {
			behind = n.submit("INCR n")
		}
		n.noteApplied("n2", n.handed)
		n.pass(200)
	}
	n.sends = nil
	n.rest()
	if n.upMs() < 2*stuckMs {
		t.Fatalf("the script took only %d ms", n.upMs())
	}
	n.wantReply(before, ":1\r\n")
	n.wantReply(script, ":7\r\n")
	n.wantReply(behind, ":2\r\n")
	if slices.ContainsFunc(n.sends, func(msg peer.Message) bool { return msg.Type == raft.MsgTimeoutNow }) {
		t.Error("the leader has handed over")
	}
	if !slices.ContainsFunc(n.sends, func(msg peer.Message) bool { return msg.Marks&peer.IsExecuting != 0 }) {
		t.Error("no heartbeat says that the leader works")
	}
}

func TestAFollowerWaitsWhileItsLeaderExecutes(t *testing.T) {
	for _, marks := range []uint64{0, peer.IsExecuting} {
		m, b := behindFollower(), batchOf("INCR n")
		m.Submit(b)
		for range 100 {
			deliver(m, "n2", 2, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, Marks: marks})
			m.UpMicros += 50_000
			m.Tick()
			rest(m)
		}
		if b.Answered() != (marks == 0) {
			t.Errorf("with the marks %d, the reply is %q", marks, b.Reply)
		}
	}
}

// The leader would hold a usual request until its script has ended.
func TestAFollowerReadsWhatDoesNotExpireWhileItsLeaderExecutes(t *testing.T) {
	store := newStore()
	fill := fsm.AppendEntry(nil, batchOf("SET plain 1", "SET late 1 PX 90000", "SET due 1 PX 10",
		"HSET fields a 1", "HPEXPIRE fields 10 FIELDS 1 a").Commands)
	fsm.Stamp(fill, 900, 1)
	store.Apply(1, fill, nil)
	applier := NewApplier(store, raft.SnapshotMeta{}, 1, ApplierHooks{})
	for line, isEarly := range map[string]bool{
		"GET plain": true, "MGET late missing": true, "MGET plain due": false, "HLEN fields": false, "DBSIZE": false,
	} {
		m, b := behindFollower(), batchOf(line)
		answer := func() (isEarly bool) {
			deliver(m, "n2", 2, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, Marks: peer.HasLateEntry})
			for _, msg := range rest(m).Sends {
				if msg.Type == raft.MsgReadIndex && msg.Marks&peer.IsEarlyRead != 0 {
					isEarly = true
					hear(m, "n2", 2, raft.Message{Type: raft.MsgReadIndexReply, ID: msg.ID, Nonce: msg.Nonce, Index: m.handed})
				}
			}
			if err := applier.Round(rest(m).Apply); err != nil {
				t.Fatal(err)
			}
			return isEarly
		}
		m.Submit(b)
		rest(m) // its first request is a usual one
		if !answer() || !b.Answered() || b.IsReturned() == isEarly {
			t.Fatalf("%s: the reply is %q", line, b.Reply)
		}
		if b.Next() {
			b.Prepare()
			m.Submit(b)
			if answer() {
				t.Errorf("%s does not wait for the time", line)
			}
		}
	}
}

func TestAWriteIsSentToTwoLeadersAtMost(t *testing.T) {
	m, b := behindFollower(), batchOf("INCR n")
	m.levels.inForce = fsm.LevelEffects
	m.Submit(b)
	forwards := len(forwardsOf(rest(m).Sends))
	for term := uint64(3); term < 7; term++ {
		last := m.Core.LastIndex()
		hear(m, "n3", term, raft.Message{
			Type: raft.MsgAppend, LogIndex: last, LogTerm: m.handedTerm, Commit: last + 1,
			Entries: []raft.Entry{{Index: last + 1, Term: term, Type: raft.EntryNoOp}},
		})
		forwards += len(forwardsOf(rest(m).Sends))
	}
	if forwards != maxLostLeaders || string(b.Reply) != "-"+resp.ErrLeadersLost+"\r\n" {
		t.Errorf("after %d attempts the reply is %q", forwards, b.Reply)
	}
}

func TestWritesBehindALongExecutionReturnToTheirClients(t *testing.T) {
	n := atEffects(t)
	script, behind := n.submit(pollingScript), n.submit(pollingScript)
	n.onExecution = func() { n.pass(100) }
	n.rest()
	n.wantReply(script, ":7\r\n")
	if !behind.Answered() || !behind.IsReturned() {
		t.Errorf("the second script has %q", behind.Reply)
	}
}

// The follower that the commit needs may itself wait for that snapshot.
func TestASnapshotDoesNotWaitForEverForOpenRounds(t *testing.T) {
	n := atEffects(t)
	n.limits.TimeoutMs = 10 * stuckMs
	first := n.submit("INCR n")
	n.rest()
	n.wantReply(first, ":1\r\n")
	n.confirms = false
	open := n.submit("INCR n")
	n.rest()
	n.RequestSnapshot()
	next := n.submit("INCR n")
	n.pass(2 * stuckMs)
	if len(n.snapshots) != 1 || open.HasAnswer() {
		t.Fatalf("%d snapshots have begun, and the open write has %q", len(n.snapshots), open.Reply)
	}
	if got := n.snapshots[0].View.ReadBatch(batchOf("GET n").Commands, 1, nil); string(got) != "$1\r\n1\r\n" {
		t.Errorf("the snapshot has %q", got)
	}
	n.confirms = true
	n.pass(3000)
	n.wantReply(open, ":2\r\n")
	if !next.Answered() || !next.IsReturned() {
		t.Errorf("the write that has waited so long has %q", next.Reply)
	}
}

func TestEffectsThatTheDiskDoesNotTakeAreUndone(t *testing.T) {
	n := atEffects(t)
	n.submit("SET k " + strings.Repeat("v", 900<<10))
	n.rest()
	n.snapshot.failed = true // so none will free room
	n.Disk(reportOf(12<<20, 8<<20))
	long := n.submit("EVAL for--[[]]i=1,(20)do--[[]]redis.call('bitop','not','copy','k')end 0")
	n.onExecution = func() { n.pass(2 * longBacklogMs) }
	n.pass(100)
	n.wantReply(long, "-"+resp.ErrAwaitsRoom+"\r\n")
	short := n.submit("INCR n")
	n.rest()
	n.wantReply(short, ":1\r\n")
	if got := n.applier.Store().ReadBatch(batchOf("EXISTS copy").Commands, 1, nil); string(got) != ":0\r\n" {
		t.Errorf("the key of the refused script exists: %q", got)
	}
}

func TestFewLongEffectsWaitForTheirCommit(t *testing.T) {
	n := atEffects(t)
	n.submit("SET k " + strings.Repeat("v", 900<<10))
	n.rest()
	n.confirms = false
	var batches []*Batch
	for range 200 {
		batches = append(batches, n.submit("BITOP NOT copy k"))
	}
	n.pass(100)
	if bytes := n.applier.ahead.openBytes; bytes > maxOpenBytes+2<<20 {
		t.Errorf("%d bytes of effects wait", bytes)
	}
	n.pass(3 * n.limits.TimeoutMs)
	if i := slices.IndexFunc(batches, func(b *Batch) bool { return !b.HasAnswer() }); i >= 0 {
		t.Errorf("batch %d has no answer after its timeout", i)
	}
}
