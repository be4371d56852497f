package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// largeBatch returns a batch with a command that needs a trial.
func largeBatch(line string) *Batch {
	b := batchOf(line)
	b.Commands[0].NeedsTrial = true
	b.Prepare()
	return b
}

// trialPair is a leader and a follower with appliers. The test decides when a trial runs.
type trialPair struct {
	*twoMachines
	t        *testing.T
	appliers [2]*Applier
	logs     [2][]raft.Entry // as far as they are committed
	queues   [2][]ApplyItem
	isHeld   bool   // the applier of the leader does not begin a trial
	failure  string // of the next trial
	reloads  int
	pollMs   int64 // the time that passes whenever a long command polls
	nowMs    int64
}

func newTrialPair(t *testing.T) *trialPair {
	p := &trialPair{twoMachines: newTwoMachinesWith(1 << 20), t: t}
	for i, m := range p.nodes {
		p.appliers[i] = NewApplier(newStore(), raft.SnapshotMeta{Index: m.handed}, m.boot, ApplierHooks{
			Applied: m.AppliedTo, Answered: func(*Batch) {}, Tried: m.TrialEnded,
			Polled: func() { p.nowMs += p.pollMs }, NowMs: func() int64 { return p.nowMs },
			Trying: func() {
				if failure := p.failure; failure != "" {
					p.failure = ""
					p.appliers[i].FailTrial(failure)
				}
			},
			Reload: func(uint64) (*fsm.Store, error) {
				p.reloads++
				store := newStore()
				return store, NewApplier(store, raft.SnapshotMeta{}, 0, ApplierHooks{}).Replay(p.logs[i]...)
			},
		})
	}
	return p
}

// pass lets time pass in ticks of 100 ms.
func (p *trialPair) pass(ticks int) {
	for step := range 16 * ticks {
		i, m := step%2, p.nodes[step%2]
		if step%16 < 2 {
			m.UpMicros, m.NowMs = m.UpMicros+100_000, m.NowMs+100
			m.Tick()
		}
		if c := m.long.copying; c != nil && !c.isDone {
			c.Run()
			m.Copied(c)
		}
		fx := rest(m)
		for _, msg := range fx.Sends {
			p.send(p.nodes[1-i], msg)
		}
		p.queues[i] = append(p.queues[i], fx.Apply...)
		p.apply(i)
	}
}

func (p *trialPair) apply(i int) {
	for len(p.queues[i]) > 0 {
		item := p.queues[i][0]
		if _, isTrial := item.(*Trial); isTrial && p.isHeld {
			return
		}
		p.queues[i] = p.queues[i][1:]
		if err := p.appliers[i].Round([]ApplyItem{item}); err != nil {
			p.t.Fatal(err)
		}
		if it, isEntry := item.(*ApplyEntry); isEntry {
			p.logs[i] = append(p.logs[i], it.Entry)
		}
	}
}

func (p *trialPair) submit(i int, b *Batch) *Batch {
	p.nodes[i].Submit(b)
	return b
}

func (p *trialPair) want(b *Batch, reply string) {
	p.t.Helper()
	if !b.Answered() || !strings.HasPrefix(string(b.Reply), reply) {
		p.t.Errorf("%q has the reply %q, want %q", b.Commands[0].Args, b.Reply, reply)
	}
}

func (p *trialPair) wantOnBoth(line, reply string) {
	p.t.Helper()
	batches := []*Batch{p.submit(0, batchOf(line)), p.submit(1, batchOf(line))}
	p.pass(3)
	p.want(batches[0], reply)
	p.want(batches[1], reply)
}

func TestOnlyACommandThatPassesItsTrialReachesTheLog(t *testing.T) {
	const endless = "EVAL redis.call('incr','n')while(true)do(tostring)(1)end 0"
	for _, test := range []struct {
		line, failure, reply, value string
		reloads                     int
	}{
		{"INCRBY n 2", "", ":3\r\n", "3", 0},
		{"INCRBY n 2", resp.ErrNoMemoryOnLeader, "-" + resp.ErrNoMemoryOnLeader, "1", 1},
		{endless, "", "-ERR the script executed too many", "1", 0},
	} {
		for i := range 4 {
			p, client := newTrialPair(t), i%2
			if i >= 2 { // the command goes in pieces
				p.nodes[client].limits.LongEntryBytes, p.nodes[client].limits.PieceBytes = 45, 20
			}
			p.submit(0, batchOf("SET n 1", "REDOUBT SET script-max-steps 1000"))
			p.failure = test.failure
			p.pass(5)
			b := p.submit(client, largeBatch(test.line))
			p.pass(8)
			p.want(b, test.reply)
			p.wantOnBoth("GET n", "$1\r\n"+test.value)
			isLogged := slices.ContainsFunc(p.logs[1], func(e raft.Entry) bool { return fsm.IsTrialEntry(e.Data) })
			if isLogged != (test.value == "3") || p.reloads != test.reloads {
				t.Errorf("%+v: in the log: %v; %d reloads", test, isLogged, p.reloads)
			}
		}
	}
}

func TestATrialEndsInTimeHoweverSlowItsStepsAre(t *testing.T) {
	slow.Test(t)
	const script = "EVAL redis.call('incr','n')for--[[]]i=1,(1e6)do(tostring)(1)end 0"
	for _, test := range []struct {
		pollMs                 int64
		maxSteps, reply, value string
	}{
		{1, "400000000", "$-1", "2"},
		{1, "100000", "$-1", "2"},
		{2000, "400000000", "-" + resp.ErrTooSlowOnLeader, "1"},
		{2000, "400000000000", "$-1", "2"},
	} {
		p := newTrialPair(t)
		p.submit(0, batchOf("SET n 1", "REDOUBT SET command-max-steps "+test.maxSteps))
		p.pass(5)
		p.pollMs = test.pollMs
		b := p.submit(1, largeBatch(script))
		p.pass(8)
		p.want(b, test.reply)
		p.wantOnBoth("GET n", "$1\r\n"+test.value)
	}
}

func TestNoClientTimesOutDuringATrial(t *testing.T) {
	p := newTrialPair(t)
	p.submit(0, batchOf("SET lock 1 PX 500"))
	p.isHeld = true
	large := p.submit(1, largeBatch("INCR n"))
	p.pass(1)
	own, forwarded, early := p.submit(0, batchOf("INCR n")), p.submit(1, batchOf("INCR n")), p.submit(1, batchOf("GET lock"))
	p.pass(10)
	p.want(early, "$1\r\n1") // a follower goes on reading
	late := p.submit(1, batchOf("GET lock"))
	p.pass(100)
	if large.Answered() || own.Answered() || forwarded.Answered() || late.Answered() {
		t.Fatalf("the replies %q, %q, %q and %q came early", large.Reply, own.Reply, forwarded.Reply, late.Reply)
	}
	p.isHeld = false
	p.pass(3)
	p.want(large, ":1")
	p.want(own, ":2")
	p.want(forwarded, ":3")
	p.want(late, "$-1")
}

func TestLargeCommandsOfOneNodeStarveNoOther(t *testing.T) {
	for crowded := range 2 {
		p := newTrialPair(t)
		p.isHeld = true
		for range 10 {
			p.submit(crowded, largeBatch("INCR n"))
		}
		p.pass(1)
		small, large := p.submit(1-crowded, batchOf("INCR n")), p.submit(1-crowded, largeBatch("INCR n"))
		p.pass(1)
		p.isHeld = false
		p.pass(20)
		p.want(small, ":2\r\n")
		p.want(large, ":3\r\n")
		p.wantOnBoth("GET n", "$2\r\n12")
	}
}

func TestSlowTrialsOfTheLeaderDoNotStarveAFollower(t *testing.T) {
	p := newTrialPair(t)
	p.isHeld = true
	for range 5 {
		p.submit(0, largeBatch("INCR n"))
	}
	p.pass(1)
	forwarded := p.submit(1, largeBatch("INCR n"))
	for range 2 {
		p.pass(maxTrialQueueMs/100 + 10)
		p.isHeld = false
		p.apply(0)
		p.isHeld = true
	}
	p.pass(3)
	p.want(forwarded, ":2\r\n")
}

func TestAFollowerThatTakesNoEntriesAwaitsNoTrial(t *testing.T) {
	p := newTrialPair(t)
	p.isHeld = true
	p.submit(0, largeBatch("INCR n"))
	p.pass(1)
	p.nodes[1].diskClosed, p.isHeld = true, false
	read := p.submit(1, batchOf("TTL n"))
	p.pass(15)
	p.want(read, "-CLUSTERDOWN")
}

func TestNoTrialHoldsTheLogDuringAReload(t *testing.T) {
	p := newTrialPair(t)
	p.isHeld = true
	p.submit(1, largeBatch("INCR n"))
	p.pass(1)
	p.nodes[0].TrialEnded(resp.ErrNoMemoryOnLeader) // the applier stays busy
	large, small := p.submit(1, largeBatch("INCR n")), p.submit(1, batchOf("INCR n"))
	p.pass(3)
	p.want(small, ":1")
	if large.Answered() {
		t.Errorf("the next large command has the reply %q", large.Reply)
	}
}

func TestAnApplierThatHangsInATrialHoldsTheLogOnlyForAWhile(t *testing.T) {
	const stallTicks = maxTrialStallMs / 100
	p := newTrialPair(t)
	p.isHeld = true
	large := p.submit(1, largeBatch("INCR n"))
	p.pass(1)
	small := p.submit(1, batchOf("INCR n"))
	for range 3 {
		p.nodes[0].ApplierProgress++
		p.pass(stallTicks - 10)
	}
	if small.Answered() {
		t.Fatalf("a trial that makes progress was canceled: %q", small.Reply)
	}
	p.pass(25)
	p.want(small, ":1")
	p.want(large, "-")
	p.isHeld = false
	p.pass(30)
	p.wantOnBoth("GET n", "$1\r\n1")
}

// Nobody may see a state that the log may never reach.
func TestAStateThatIsAheadServesNobody(t *testing.T) {
	for _, isCommitted := range []bool{false, true} {
		var snapshots []uint64
		a := NewApplier(newStore(), raft.SnapshotMeta{}, 1, ApplierHooks{
			Applied: func(Applied) {}, Answered: func(*Batch) {}, Tried: func(string) {},
			Reload: func(uint64) (*fsm.Store, error) { return newStore(), nil },
			Start:  func(job SnapshotJob) { snapshots = append(snapshots, job.Meta.Index, job.View.Index()) },
		})
		b, before, after := largeBatch("SET k v"), batchOf("EXISTS k"), batchOf("EXISTS k")
		entry := raft.Entry{Type: raft.EntryCommand, Index: 2, Term: 1, Data: b.entry}
		first := raft.Entry{Type: raft.EntryNoOp, Index: 1, Term: 1}
		round := func(items ...ApplyItem) {
			if err := a.Round(items); err != nil {
				t.Fatal(err)
			}
		}
		round(&ApplyEntry{Entry: first}, &Trial{Entry: entry}, LocalRead{before})
		round(BeginSnapshot{Meta: raft.SnapshotMeta{Index: 1, Term: 1}}, LocalRead{after})
		if before.Answered() || after.Answered() || len(snapshots) > 0 || a.Index() != 1 {
			t.Fatalf("the replies %q and %q, the snapshots %v, index %d", before.Reply, after.Reply, snapshots, a.Index())
		}
		want := "[1 0] :0\r\n :0\r\n "
		if isCommitted {
			want = "[2 2] :1\r\n :1\r\n +OK\r\n"
			round(&ApplyEntry{entry, b})
		} else {
			round(CancelTrial{})
		}
		if got := fmt.Sprintf("%v %s %s %s", snapshots, before.Reply, after.Reply, b.Reply); got != want {
			t.Errorf("committed: %v; got %q", isCommitted, got)
		}
	}
}

func TestACommandEndsAtMostTwoLeaders(t *testing.T) {
	m, large, small := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}}), largeBatch("INCR n"), batchOf("INCR n")
	m.Submit(large)
	m.Submit(small)
	attempts := 0
	for term := uint64(1); term <= 5; term++ {
		noOp := raft.Entry{Type: raft.EntryNoOp, Index: term, Term: term}
		hear(m, "n2", term, raft.Message{
			Type: raft.MsgAppend, LogIndex: term - 1, LogTerm: term - 1, Entries: []raft.Entry{noOp}, Commit: term,
		})
		for _, msg := range append(rest(m).Sends, rest(m).Sends...) {
			if msg.Replica.Type == peer.MsgForward && slices.ContainsFunc(msg.Replica.Data, fsm.IsTrialEntry) {
				attempts++
			}
		}
	}
	if attempts != 2 || string(large.Reply) != "-"+resp.ErrLeadersLost+"\r\n" || small.Answered() {
		t.Errorf("%d attempts, and the replies %q and %q", attempts, large.Reply, small.Reply)
	}
}

// Its client may have left long ago. Only its own node knows that.
func TestALargeCommandThatHasWaitedLongIsSentAgain(t *testing.T) {
	p := newTrialPair(t)
	p.isHeld = true
	p.submit(1, largeBatch("INCR n"))
	gone, waits := largeBatch("INCRBY n 10"), largeBatch("INCRBY n 100")
	gone.HasHungUp = func() bool { return true }
	p.submit(1, gone)
	p.submit(1, waits)
	p.pass(maxTrialQueueMs/100 + 10)
	p.isHeld = false
	p.pass(5)
	p.want(waits, ":101")
	p.wantOnBoth("GET n", "$3\r\n101")
}

// The next entry of another node may never come, and the keys need that memory.
func TestAnApplierKeepsNoLongReplyForAnotherNode(t *testing.T) {
	a := NewApplier(newStore(), raft.SnapshotMeta{}, 0, ApplierHooks{})
	for i, line := range []string{"SETRANGE k 4000000 v", "GETDEL k"} {
		if err := a.Replay(raft.Entry{Type: raft.EntryCommand, Index: uint64(i + 1), Data: entryOf(line)}); err != nil {
			t.Fatal(err)
		}
	}
	if cap(a.reply) > maxScratchBytes {
		t.Errorf("it keeps %d bytes", cap(a.reply))
	}
}
