package machine

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// The leader writes the lowest limit of all members into the log. While it has not heard from a
// member, it does not raise the limit: that member may have the lowest one, and must hold all data
// when it returns. A member does not count if it is far too small for the data, or silent for long.
func TestLowestMaxMemoryIsInTheLog(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	m.memory.heard = nil
	m.limits.MaxMemoryBytes = 100
	m.applied, m.memory.data.inForce = 1000, 50

	for _, step := range []struct {
		from       raft.NodeID
		says, want int64
		used       uint64
		laterMs    int64
	}{
		{"n2", 80, 50, 0, 0},
		{"n3", 70, 70, 0, 0},
		{"n3", 0, 80, 0, 0},
		{"n2", 0, 100, 0, 0},
		{"n3", 30, 100, 40, 0},
		{"n3", 45, 45, 40, 0},
		{"n3", 41, 42, 40, 0}, // the data fit, so they must not outgrow it
		{"n3", 38, 42, 40, 0},
		{"n3", 38, 42, 42, 0},
		{"n3", 30, 30, 20, 0},
		{"n2", 0, 30, 31, memoryReportMs},
		{"n2", 0, 100, 31, 1},
	} {
		m.memory.data.used = step.used
		m.UpMicros, m.NowMs = m.UpMicros+1000*step.laterMs, m.NowMs+step.laterMs
		deliver(m, step.from, term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, MaxMemory: uint64(step.says)})
		m.tickMemory()
		var want []string
		if uint64(step.want) != m.memory.data.inForce {
			want = append(want, string(fsm.MaxMemoryEntry(step.want)))
		}
		if got := takeStaged(m); !slices.Equal(got, want) {
			t.Errorf("%s says %d: the log gets %q, want the limit %d", step.from, step.says, got, step.want)
		}
		m.memory.data.inForce = uint64(step.want)
	}
}

// A follower whose disk stalls keeps all that it gets in memory.
func TestTheWindowFollowsTheMemoryOfEachMember(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	ack := raft.Message{Type: raft.MsgAppendReply, Index: m.Core.LastIndex()}
	small := fsm.PlanMemory(8 << 20)
	deliver(m, "n2", term, peer.Message{Message: ack, MaxPinned: uint64(small.KeyBytes)})
	deliver(m, "n3", term, peer.Message{Message: ack})
	for range 80 {
		m.Submit(batchOf("SET k " + strings.Repeat("v", 10_000)))
	}
	rest(m)
	for _, p := range m.Core.Status().Peers {
		if isLimited := int64(p.InflightBytes) <= small.MaxWindowBytes(); isLimited != (p.ID == "n2") {
			t.Errorf("%d bytes are on their way to %s", p.InflightBytes, p.ID)
		}
	}
}

func TestSingleNodeTakesAnyLimitThatHoldsItsData(t *testing.T) {
	for limit, isTaken := range map[uint64]bool{99: false, 100: true} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}})
		lead(t, m)
		m.limits.MaxMemoryBytes, m.applied, m.memory.data.used = limit, 1000, 100
		m.tickMemory()
		if got := len(takeStaged(m)) > 0; got != isTaken {
			t.Errorf("a limit of %d for 100 bytes: taken is %v", limit, got)
		}
	}
}

// A leader that still applies its log does not know how large the data is.
func TestSmallLeaderKeepsTheLimit(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.limits.MaxMemoryBytes, m.memory.data.inForce = 30, 100
	lead(t, m)
	m.tickMemory()
	m.applied, m.memory.data.used = 1000, 40
	m.tickMemory()
	if m.stamp.index != 0 || !m.Problems().Has(ProblemMemory) {
		t.Errorf("wrote entry %d and shows %v, want no entry and a problem", m.stamp.index, m.Problems())
	}
}

func TestNoEntryIsTooLongForTheSmallestMember(t *testing.T) {
	const mb = 1 << 20
	for _, test := range []struct {
		heapBytes, pinnedBytes int64
		valueBytes, arguments  int
		isRefused              bool
	}{
		{0, 0, 11 * mb, 0, false},
		{120 * mb, 0, 9 * mb, 0, false},
		{120 * mb, 0, 10 * mb, 0, true},
		{120 * mb, 0, 1, 240_000, false},
		{120 * mb, 0, 1, 260_000, true},
		{120 * mb, 49 * mb, 6 * mb, 0, false},
		{120 * mb, 49 * mb, 7 * mb, 0, true},
		{2 * mb, 0, 4 * mb, 0, false},
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		m.memory.pinned = memoryLimit{uint64(fsm.PlanMemory(test.heapBytes).KeyBytes), uint64(test.pinnedBytes)}
		b := batchOf("RPUSH k " + strings.Repeat("v", test.valueBytes) + strings.Repeat(" a", test.arguments))
		m.Submit(b)
		if isRefused := b.Answered() && b.Refusal == resp.ErrTooLongForNodes; isRefused != test.isRefused {
			t.Errorf("%+v: %q", test, b.Reply)
		}
	}
}

// A member cannot drop entries that are not committed, and its start reads them all.
func TestTheLogWithoutAMajorityFitsTheSmallestMember(t *testing.T) {
	slow.Test(t)
	small := fsm.PlanMemory(64 << 20)
	for _, valueBytes := range []int{200_000, 4 << 20, 10 << 20} {
		m := machineWith(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}}, 256<<20)
		lead(t, m)
		for range 40 << 20 / valueBytes {
			m.Submit(batchOf("SET k " + strings.Repeat("v", valueBytes)))
		}
		m.memory.pinned, m.round.far = memoryLimit{uint64(small.KeyBytes), uint64(small.KeyBytes)}, true
		rest(m)
		bytes := int64(m.Core.UncommittedBytes())
		fits := int64(valueBytes) <= small.WithKeys(0).MaxEntryBytes()
		if bytes > small.MaxUncommittedBytes() || fits != (bytes > small.MaxUncommittedBytes()/3) {
			t.Errorf("values of %d bytes: %d bytes are not committed", valueBytes, bytes)
		}
	}
}

func TestALeaderKnowsTheMemoryOfAMemberThatHasOnlyVoted(t *testing.T) {
	voter := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	voter.limits.MaxPinnedBytes = 30
	voter.send(&peer.Message{Message: raft.Message{Type: raft.MsgPreVoteReply}}, 0)
	vote := voter.Flush().Sends[0]
	vote.From = "n3"

	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.heardMaxMemory(&vote)
	m.tickMemory()
	lead(t, m)
	if got := m.memoryOf("n3"); got.pinned != 30 {
		t.Errorf("%+v", got)
	}
}

func TestAMemberWithoutAReportHasTheLimitAtTheStartOfTheTerm(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	start := m.Core.TermStart()
	for _, state := range []struct{ applied, limit, want uint64 }{{start - 1, 400, 400}, {start, 100, 100}, {start + 1, 50, 100}} {
		m.applied, m.memory.pinned.inForce = state.applied, state.limit
		if got := m.memoryOf("n3").pinned; got != state.want {
			t.Errorf("%+v: %d", state, got)
		}
	}
}

func TestTheFirstWriteOfANewClusterFindsAllLimits(t *testing.T) {
	n := &alone{Machine: machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}}), t: t}
	n.levels.isLogged, n.limits.HighestLevel = false, fsm.HighestLevel
	n.limits.MaxMemoryBytes, n.limits.MaxPinnedBytes = 30<<20, 46<<20
	n.Disk(DiskReport{DiskAccount: DiskAccount{FreeBytes: 90 << 20, MinFreeBytes: 12 << 20}})
	var maxMemory, maxPinned int64
	n.applier = applier.New(fsm.New(fsm.Config{Databases: 1}), raft.SnapshotMeta{}, 1, applier.Hooks{
		Applied: n.AppliedTo, Executed: n.Executed,
		Answered: func(*batch.Batch) {
			maxMemory, maxPinned = n.applier.Store().MaxMemoryOfNodes(), n.applier.Store().MaxPinnedBytes()
		},
	})
	b := batchOf("SET k v")
	n.Submit(b)
	for ticks := 0; !b.Answered() && ticks < 100; ticks++ {
		n.Tick()
		n.rest()
	}
	if string(b.Reply) != "+OK\r\n" || maxMemory == 0 || maxPinned == 0 {
		t.Errorf("%q with the limits %d and %d", b.Reply, maxMemory, maxPinned)
	}
}

// The leader could not commit, and so never learn that the member fits.
func TestNothingIsWithheldFromAVoterThatIsBeingDemoted(t *testing.T) {
	for _, isJoint := range []bool{false, true} {
		config := members(2)
		config.Members[0].Outgoing = isJoint
		config.Members[1].Role, config.Members[1].Outgoing = raft.Learner, isJoint
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
		m.memory.pinned.inForce = 400
		m.memory.heard.set("n2", memoryReport{pinned: 30})
		if m.withholdsSnapshot("n2") == isJoint {
			t.Errorf("the old majority needs it: %t, and it is withheld: %t", isJoint, isJoint)
		}
	}
}

func TestTheLimitForKeysOfASilentMemberStays(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	m.memory.heard.set("n3", memoryReport{data: 70, pinned: 30, upMs: m.upMs()})
	m.UpMicros += 2000 * memoryReportMs
	if got := m.memoryOf("n3"); got.data != 0 || got.pinned != 30 {
		t.Errorf("%+v", got)
	}
}

func TestASmallerNewMemberGetsNoEntryOfTheLargerLimit(t *testing.T) {
	config := members(2)
	config.Members[1].Role = raft.Joining
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
	lead(t, m)
	expect := func(when string, maxPinned uint64, want bool) {
		rejection := peer.Message{MaxPinned: maxPinned}
		rejection.Type, rejection.From, rejection.Reject = raft.MsgAppendReply, "n2", true
		m.heardMaxMemory(&rejection)
		if m.withholdsLog(&rejection) != want {
			t.Errorf("%s: it is withheld is %v", when, !want)
		}
		m.fx.SnapshotTo = nil
		m.sendSnapshots([]raft.NodeID{"n2"})
		if want != (len(m.fx.SnapshotTo) == 0) {
			t.Errorf("%s: the snapshots %v are sent", when, m.fx.SnapshotTo)
		}
	}
	m.memory.applied(&applier.Applied{MaxPinnedBytes: 100})
	expect("while the leader applies its log", 100, true)
	m.applied = m.Core.TermStart()
	m.memory.applied(&applier.Applied{MaxPinnedBytes: 400, PinnedBytes: 50})
	expect("an equal member", 400, false)
	expect("a member that cannot lower the limit", 50, true)
	m.reportMemory()
	if !m.Problems().Has(ProblemMemory) {
		t.Error("the leader does not say why the member waits")
	}
	m.limits.MaxPinnedBytes = 50
	expect("a member that is as small as its leader", 50, false)
	expect("before the lower limit", 100, true)
	m.memory.applied(&applier.Applied{Index: 1, MaxPinnedBytes: 100})
	expect("before the snapshot", 100, true)
	m.snapshot.failed = true
	expect("a member as small as its leader while snapshots fail", 100, false)
	m.limits.MaxPinnedBytes = 400
	expect("while snapshots fail", 100, true)
	expect("a large member while snapshots fail", 400, false)
	m.snapshot.failed = false
	m.snapshot.fullIndex = 1
	expect("after the snapshot", 100, false)
}

// Under its limit, scripts and the like would count as keys. All nodes would refuse writes, or evict their keys.
// After a start, one round may apply the whole log.
func TestNoLargerLimitOfTheLogIsMissed(t *testing.T) {
	for _, limits := range [][]int64{{400 << 20, 50 << 20}, {50 << 20, 400 << 20, 50 << 20}, {100 << 20, 92 << 20, 84 << 20}} {
		n := newPlayer(t)
		var last uint64
		for _, limit := range limits {
			last, _ = n.append(fsm.MaxPinnedEntry(limit))
		}
		n.rest()
		if n.memory.loweredIndex != last {
			t.Errorf("%v: the limit fell at entry %d, want %d", limits, n.memory.loweredIndex, last)
		}
	}
}

func TestAVoterWithLessMemoryNeedsItForAllThatStaysThere(t *testing.T) {
	for keptBytes, lowers := range map[int64]bool{10: true, 70: false} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		lead(t, m)
		m.limits.MaxPinnedBytes = 400
		m.memory.applied(&applier.Applied{MaxPinnedBytes: 400, PinnedBytes: 10, KeptBytes: keptBytes})
		reply := peer.Message{MaxPinned: 100}
		reply.Type, reply.From = raft.MsgAppendReply, "n2"
		m.heardMaxMemory(&reply)
		m.writeLimitForKeys()
		if hasLowered := len(takeStaged(m)) > 0; hasLowered != lowers {
			t.Errorf("%d bytes of scripts: the limit is lowered: %t", keptBytes, hasLowered)
		}
	}
}

func TestANewMemberNeedsMemoryForAllThatStaysThere(t *testing.T) {
	for _, test := range []struct {
		pinnedBytes, keptBytes int64
		waits                  bool
	}{
		{50, 10, false},
		{100, 0, true},
		{0, 70, true},
		{60, 30, true},
	} {
		config := members(2)
		config.Members[1].Role = raft.Joining
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
		lead(t, m)
		m.limits.MaxPinnedBytes = 400
		m.memory.applied(&applier.Applied{MaxPinnedBytes: 400, PinnedBytes: test.pinnedBytes, KeptBytes: test.keptBytes})
		rejection := peer.Message{MaxPinned: 100}
		rejection.Type, rejection.From, rejection.Reject = raft.MsgAppendReply, "n2", true
		m.heardMaxMemory(&rejection)
		m.writeLimitForKeys()
		lowers := len(takeStaged(m)) > 0
		if waits := m.waitsForMemory("n2"); waits != test.waits || lowers == waits {
			t.Errorf("%+v: it waits is %t, and lowers the limit %t", test, waits, lowers)
		}
	}
}

func TestTheDataNeverGrowSoFarThatASmallMemberLosesItsVote(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	const limit = 8000
	for used := uint64(limit * 7 / 8); !fsm.IsMuchLower(limit, used); used++ {
		m.memory.data = memoryLimit{used: used, inForce: 2 * limit}
		if got := m.dataLimitFor(limit); got < used || fsm.IsMuchLower(limit, got) {
			t.Fatalf("%d bytes may grow to %d", used, got)
		}
	}
}
