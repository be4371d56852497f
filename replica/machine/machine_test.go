package machine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// members returns a configuration of size voters n1, n2, … with incarnations 1, 2, …
func members(size int) raft.Configuration {
	var config raft.Configuration
	for i := 1; i <= size; i++ {
		config.Members = append(config.Members, raft.Member{ID: raft.NodeID(fmt.Sprint("n", i)), Role: raft.Voter, Incarnation: uint64(i)})
	}
	return config
}

// machineOf returns n1 as it starts with this state on disk.
func machineOf(disk raft.State) *Machine { return machineWith(disk, 1<<20) }

func machineWith(disk raft.State, maxUncommittedBytes int) *Machine {
	core := raft.New(raft.Config{
		ID: "n1", Incarnation: 1, ElectionTicks: 10, HeartbeatTicks: 2,
		MaxAppendBytes: 1 << 20, MaxInflightBytes: 1 << 20, MaxUncommittedBytes: maxUncommittedBytes, CacheBytes: 1 << 20,
		Rand: rand.New(rand.NewPCG(1, 1)),
	}, disk)
	m := New(core, disk.Snapshot, 1, 1000, rand.New(rand.NewPCG(1, 2)), Limits{Databases: 1, TimeoutMs: 1000, SnapshotBytes: 64 << 20})
	m.levels.isLogged = true
	return m
}

func newStore() *fsm.Store { return fsm.New(fsm.Config{Databases: 1}) }

// flush is Flush for a machine without an applier. The machine does not look into effects, so each entry is its own.
func flush(m *Machine) Effects {
	fx := m.Flush()
	var done []*applier.Execution
	for _, item := range fx.Apply {
		if x, ok := item.(*applier.Execution); ok {
			x.Effects, done = x.Entry.Data, append(done, x)
		}
	}
	m.Executed(done)
	return fx
}

// rest is turns for a machine without an applier.
func rest(m *Machine) Effects { return untilQuiet(m, flush) }

// turns flushes m until it has no more effects, and returns all of them. Writes complete immediately.
func turns(m *Machine) Effects { return untilQuiet(m, (*Machine).Flush) }

// takeStaged returns the entries that a leader has staged, without their stamps. The leader forgets them.
func takeStaged(m *Machine) (entries []string) {
	for _, x := range m.staging.entries {
		fsm.Stamp(x.Entry.Data, 0, 0)
		entries = append(entries, string(x.Entry.Data))
	}
	m.staging = staging{}
	return entries
}

// effectsOf executes commands as another node does when it leads, and returns the entry for the log.
func effectsOf(leader *fsm.Store, index uint64, commands []byte) raft.Entry {
	leader.BeginRound(index, fsm.RoundOptions{})
	leader.Apply(index, commands, nil)
	effects := leader.EndRound()
	leader.Commit(index, effects, nil)
	return raft.Entry{Index: index, Term: 1, Type: raft.EntryCommand, Data: effects}
}

func untilQuiet(m *Machine, flush func(*Machine) Effects) Effects {
	var all Effects
	for {
		fx := flush(m)
		all.Writes = append(all.Writes, fx.Writes...)
		all.Sends = append(all.Sends, fx.Sends...)
		all.Apply = append(all.Apply, fx.Apply...)
		all.SnapshotTo = append(all.SnapshotTo, fx.SnapshotTo...)
		if len(fx.Writes)+len(fx.Sends)+len(fx.Apply) == 0 {
			return all
		}
		for _, w := range fx.Writes {
			m.Wrote(w.Seq)
		}
	}
}

// hear delivers a Raft message from a member in this term.
func hear(m *Machine, from raft.NodeID, term uint64, msg raft.Message) {
	deliver(m, from, term, peer.Message{Message: msg})
}

// deliver delivers any message from a member in this term.
func deliver(m *Machine, from raft.NodeID, term uint64, msg peer.Message) {
	msg.From, msg.Term = from, term
	for _, member := range members(3).Members {
		if member.ID == from {
			msg.Incarnation = member.Incarnation
		}
	}
	m.Receive(msg)
}

// tick advances m's clock by one. n2, whose log is empty, replies to all messages of m. tick
// returns the snapshots that m wants to send.
func tick(m *Machine) (sends []SnapshotSend) {
	m.Tick()
	for fx := rest(m); len(fx.Sends)+len(fx.SnapshotTo) > 0; fx = rest(m) {
		sends = append(sends, fx.SnapshotTo...)
		for _, msg := range fx.Sends {
			if reply := emptyNode(msg.Message); reply.Type != 0 {
				m.Receive(peer.Message{Message: reply})
			}
		}
	}
	return sends
}

// lead makes n1 the leader with the vote of n2.
func lead(t *testing.T, m *Machine) {
	t.Helper()
	for range 100 {
		tick(m)
		if leader, _ := m.Core.Leader(); leader == "n1" {
			return
		}
	}
	t.Fatal("n1 does not lead")
}

// emptyNode returns the reply of n2, which has an empty log. A reply without a type means none.
func emptyNode(msg raft.Message) raft.Message {
	reply := raft.Message{From: "n2", Incarnation: 2, Term: msg.Term, Round: msg.Round, Nonce: msg.Nonce}
	if msg.To != "n2" {
		return raft.Message{}
	}
	switch msg.Type {
	case raft.MsgPreVote:
		reply.Type = raft.MsgPreVoteReply
	case raft.MsgVote:
		reply.Type = raft.MsgVoteReply
	case raft.MsgHeartbeat:
		reply.Type = raft.MsgHeartbeatReply
	case raft.MsgAppend:
		// It accepts the first entries of the log, but has forgotten them the next time.
		reply.Type, reply.Index, reply.Reject = raft.MsgAppendReply, msg.LogIndex, msg.LogIndex > 0
		if !reply.Reject {
			reply.Index = uint64(len(msg.Entries))
		}
	}
	return reply
}

// batchOf returns a batch of commands that is ready for Submit.
func batchOf(lines ...string) *batch.Batch {
	b := batch.New()
	for _, line := range lines {
		var args [][]byte
		for _, word := range strings.Fields(line) {
			args = append(args, []byte(word))
		}
		spec, text := registry.Commands.Resolve(args)
		if text != "" {
			panic(text)
		}
		b.Commands = append(b.Commands, fsm.Command{Proto: 2, Spec: spec, Args: args})
	}
	b.Prepare()
	return b
}

// alone is a cluster of one node: a machine and its state.
type alone struct {
	*Machine
	t       *testing.T
	applier *applier.Applier
	leader  *fsm.Store // see newPlayer
}

func newAlone(t *testing.T) *alone { return aloneWith(t, 1<<20) }

// newPlayer returns one whose applier only plays effects, as that of a follower does.
func newPlayer(t *testing.T) *alone {
	n := newAlone(t)
	n.leader = newStore()
	return n
}

func (n *alone) executeElsewhere(item applier.Item) (isExecution bool) {
	x, isExecution := item.(*applier.Execution)
	if !isExecution || n.leader == nil {
		return false
	}
	x.Effects = effectsOf(n.leader, x.Entry.Index, x.Entry.Data).Data
	n.Executed([]*applier.Execution{x})
	return true
}

func aloneWith(t *testing.T, maxUncommittedBytes int) *alone {
	disk := raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}}
	n := &alone{Machine: machineWith(disk, maxUncommittedBytes), t: t}
	n.applier = applier.New(newStore(), raft.SnapshotMeta{}, 1, applier.Hooks{Applied: n.AppliedTo, Executed: n.Executed, Answered: func(*batch.Batch) {}})
	for leader := raft.NodeID(""); leader == ""; leader, _ = n.Core.Leader() {
		n.Tick()
		n.rest()
	}
	return n
}

// rest writes and applies everything that is waiting.
func (n *alone) rest() {
	n.t.Helper()
	for fx := turns(n.Machine); len(fx.Apply) > 0; fx = turns(n.Machine) {
		if err := n.applier.Round(slices.DeleteFunc(fx.Apply, n.executeElsewhere)); err != nil {
			n.t.Fatal(err)
		}
	}
}

// execute lets the applier execute what is staged, but not commit it.
func (n *alone) execute() {
	n.t.Helper()
	if err := n.applier.Round(turns(n.Machine).Apply); err != nil {
		n.t.Fatal(err)
	}
}

func (n *alone) want(line, reply string) {
	n.t.Helper()
	b := batchOf(line)
	n.Submit(b)
	n.rest()
	if !b.Answered() || string(b.Reply) != reply {
		n.t.Errorf("%s replied %q, want %q", line, b.Reply, reply)
	}
}

func TestTheWaitForMemoryCountsOnlyWithoutALeader(t *testing.T) {
	for _, test := range []struct {
		line                 string
		queuedMs             int64
		hasLeader, isRefused bool
	}{
		{"SET k v", 1001, false, true},
		{"SET k v", 900, false, false},
		{"SET k v", 9000, true, false},
		{"GET k", 9000, false, false},
	} {
		m, b := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}}), batchOf(test.line)
		if test.hasLeader {
			hear(m, "n2", 1, raft.Message{Type: raft.MsgHeartbeat})
		}
		b.QueuedMs, b.Reads = test.queuedMs, batch.ReadsLocal
		m.Submit(b)
		if b.Answered() != test.isRefused || isUncertain(b) {
			t.Errorf("%+v: the reply is %q", test, b.Reply)
		}
	}
}

func TestAClosedClientDoesNotWaitForALeader(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	open, closed := batchOf("INCR a"), batchOf("INCR b")
	closed.IsAbandoned = func() bool { return true }
	for _, b := range []*batch.Batch{open, closed} {
		b.Prepare()
		m.Submit(b)
	}
	for range expireEveryTicks {
		m.Tick()
	}
	if open.Answered() || !closed.Answered() {
		t.Errorf("the open client has %q, and the closed one %q", open.Reply, closed.Reply)
	}
}

// Writes that arrive during a round are appended when it is over, also those of a follower.
func TestWritesWaitForTheRound(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	want := func(when string, entries int) {
		t.Helper()
		got := 0
		for _, w := range rest(m).Writes {
			got += len(w.Entries)
		}
		if got != entries {
			t.Fatalf("%s, %d entries are appended, want %d", when, got, entries)
		}
	}
	m.Submit(batchOf("SET a 1"))
	want("without a round", 1)

	m.Submit(batchOf("SET b 1"))
	entry := batchOf("SET c 1").Entry
	fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: 1})
	deliver(m, "n2", term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{entry}}})
	want("during the round", 0)

	hear(m, "n2", term, raft.Message{Type: raft.MsgAppendReply, Index: m.Core.LastIndex()})
	want("after the round", 2)
}

func TestTimeoutOfAWriteIgnoresTheWallClock(t *testing.T) {
	for _, jumpMs := range []int64{-900, 0, 3_600_000} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		m.NowMs = 1000
		lead(t, m)
		b := batchOf("SET a 1")
		m.Submit(b)
		rest(m)
		m.NowMs += jumpMs
		for _, upMs := range []int64{m.limits.TimeoutMs - 1, m.limits.TimeoutMs} {
			m.UpMicros = 1000 * upMs
			m.expire()
			if want := upMs == m.limits.TimeoutMs; b.Answered() != want {
				t.Errorf("the clock jumps by %d ms: after %d ms, answered is %v", jumpMs, upMs, b.Answered())
			}
		}
	}
}

func isUncertain(b *batch.Batch) bool {
	f, _ := b.Failure()
	return f.IsUncertain
}
