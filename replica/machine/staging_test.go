package machine

import (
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

// executing is the leader of three nodes with its applier. n2 confirms entries if it is asked to, and n3 is silent.
type executing struct {
	*Machine
	t       *testing.T
	applier *applier.Applier

	items       []applier.Item // for the applier
	isBusy      bool           // the applier takes no items
	confirms    bool
	log         []raft.Entry
	sends       []peer.Message
	snapshots   []applier.SnapshotJob
	onExecution func() // is called at each poll
}

// newExecuting returns one whose log is committed.
func newExecuting(t *testing.T) *executing {
	disk := raft.State{HardState: raft.HardState{Term: 1}, Snapshot: raft.SnapshotMeta{Config: members(3)}}
	n := &executing{Machine: machineOf(disk), t: t, confirms: true, onExecution: func() {}}
	n.levels.isLogged, n.limits.HighestLevel = false, fsm.HighestLevel
	n.applier = applier.New(fsm.New(fsm.Config{Databases: 1}), raft.SnapshotMeta{}, 1, applier.Hooks{
		Applied: n.AppliedTo, Executed: n.Executed, Answered: func(*batch.Batch) {},
		Start:  func(job applier.SnapshotJob) { n.snapshots = append(n.snapshots, job) },
		Later:  func(item applier.Item) { n.items = append(n.items, item) },
		Polled: func() { n.ApplierProgress++; n.onExecution() },
		NowMs:  n.upMs,
	})
	for !n.Leads() {
		n.Tick()
		n.rest()
	}
	n.pass(200)
	return n
}

// turn takes turns until the machine is quiet.
func (n *executing) turn() {
	for isQuiet := false; !isQuiet; {
		fx := turns(n.Machine)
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

func (n *executing) submit(line string) *batch.Batch {
	b := batchOf(line)
	n.Submit(b)
	return b
}

func (n *executing) wantReply(b *batch.Batch, want string) {
	n.t.Helper()
	if !b.Answered() || string(b.Reply) != want {
		n.t.Errorf("the reply is %q, want %q", b.Reply, want)
	}
}

// pollingScript polls often.
const pollingScript = "EVAL for--[[]]i=1,(3e6)do--[[]]end;return(7) 0"

// The leader would hold a usual request until its script has ended.
func TestAFollowerReadsWhatDoesNotExpireWhileItsLeaderExecutes(t *testing.T) {
	store := newStore()
	fill := fsm.AppendEntry(nil, batchOf("SET plain 1", "SET late 1 PX 90000", "SET due 1 PX 10",
		"HSET fields a 1", "HPEXPIRE fields 10 FIELDS 1 a").Commands)
	fsm.Stamp(fill, 900, 1)
	store.Apply(1, fill, nil)
	a := applier.New(store, raft.SnapshotMeta{}, 1, applier.Hooks{})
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
			if err := a.Round(rest(m).Apply); err != nil {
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

func TestWritesBehindALongExecutionReturnToTheirClients(t *testing.T) {
	n := newExecuting(t)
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
	n := newExecuting(t)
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
	n := newExecuting(t)
	n.submit("SET k " + strings.Repeat("v", 900<<10))
	n.rest()
	n.snapshot.failed = true // so none will free room
	n.Disk(reportOf(12<<20, 8<<20))
	long := n.submit("EVAL for--[[]]i=1,(20)do--[[]]redis.call('bitop','not','copy'..i,'k')end 0")
	n.onExecution = func() { n.pass(2 * longBacklogMs) }
	n.pass(100)
	n.wantReply(long, "-"+resp.ErrAwaitsRoom+"\r\n")
	short := n.submit("INCR n")
	n.rest()
	n.wantReply(short, ":1\r\n")
	if got := n.applier.Store().ReadBatch(batchOf("EXISTS copy1").Commands, 1, nil); string(got) != ":0\r\n" {
		t.Errorf("the key of the refused script exists: %q", got)
	}
}

func TestFewLongEffectsWaitForTheirCommit(t *testing.T) {
	n := newExecuting(t)
	n.submit("SET k " + strings.Repeat("v", 900<<10))
	n.rest()
	n.confirms = false
	var batches []*batch.Batch
	for range 200 {
		batches = append(batches, n.submit("BITOP NOT copy k"))
	}
	n.pass(100)
	bytes := n.Core.UncommittedBytes()
	for _, x := range n.staging.entries {
		bytes += len(x.Effects)
	}
	if bytes > 66<<20 { // the limit of the applier, and the round that has passed it
		t.Errorf("%d bytes of effects wait", bytes)
	}
	n.pass(3 * n.limits.TimeoutMs)
	if i := slices.IndexFunc(batches, func(b *batch.Batch) bool { return !b.HasAnswer() }); i >= 0 {
		t.Errorf("batch %d has no answer after its timeout", i)
	}
}

func TestSlowWritesOfOneNodeStarveNoOther(t *testing.T) {
	for _, isLeaderCrowded := range []bool{true, false} {
		n := newExecuting(t)
		n.limits.TimeoutMs = 1 << 30
		_, term := n.Core.Leader()
		n.onExecution = func() { n.UpMicros += 100_000 }
		seq := uint64(0)
		send := func(isOwn bool, line string) {
			if isOwn {
				n.submit(line)
				return
			}
			entry := entryOf(line)
			seq++
			fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: seq})
			deliver(n.Machine, "n2", term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{entry}}})
		}
		for range 2 {
			send(isLeaderCrowded, pollingScript)
			send(!isLeaderCrowded, "SET other 1")
			n.UpMicros += 1000 * postponedReturnMs
			n.rest()
		}
		if got := n.applier.Store().ReadBatch(batchOf("EXISTS other").Commands, 1, nil); string(got) != ":1\r\n" {
			t.Errorf("the leader is crowded is %t: the write of the other node has not run", isLeaderCrowded)
		}
	}
}
