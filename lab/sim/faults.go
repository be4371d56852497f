package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sort"
	"syscall"

	"redoubt/replica/machine"
)

// Fault is something that goes wrong for a limited time.
type Fault struct {
	Kind   FaultKind
	AtMs   int64
	ForMs  int64
	Node   int   // the affected node
	Leader bool  // affects the current leader instead of Node, if there is one
	Peer   int   // the other node, for faults between two nodes
	Arg    int64 // depends on Kind
	// SlowTimer slows the timer of a disconnected leader to a tenth of its speed. So it
	// continues to lead while the others elect a new leader.
	SlowTimer bool `json:",omitempty"`
	// Resets breaks the connections of the links that are cut, so the nodes notice it at once.
	Resets bool `json:",omitempty"`
	// AtJoint delays the fault until a leader appends a joint configuration.
	AtJoint bool `json:",omitempty"`
}

// FaultKind is a kind of fault.
type FaultKind uint8

// The kinds of faults. A process that was ended by a fault starts again when the fault is over.
// Operations are counted from the beginning of the fault.
const (
	FaultIsolate       FaultKind = iota // Node neither receives nor sends anything
	FaultSplit                          // the nodes in the bit set Arg are separated from the others
	FaultOneWay                         // messages from Node to Peer are lost
	FaultDeaf                           // messages to Node are lost
	FaultMute                           // messages from Node are lost
	FaultBridge                         // the nodes are split by Arg, but Node is connected with all
	FaultChain                          // each node is connected only with its two neighbours
	FaultSlowLink                       // messages from Node to Peer take Arg µs longer
	FaultLoss                           // Arg in 1000 messages from and to Node are lost
	FaultKill                           // SIGKILL
	FaultPower                          // power cut of Node
	FaultPowerAll                       // power cut of all nodes
	FaultKillAll                        // SIGKILL of all nodes
	FaultCutInStep                      // power cut at operation number Arg of Node's disk
	FaultCutAtName                      // power cut at rename or directory fsync number Arg
	FaultCutAtSnapshot                  // power cut of each node that has just written or received a snapshot
	// Each new leader is killed Arg ms after its election, and down for up to a second.
	FaultHunt
	FaultCrashLoop // Node crashes Arg ms after each start
	// SIGTERM: a leader transfers leadership, and the process ends cleanly after Arg ms.
	FaultStop
	FaultPause      // SIGSTOP
	FaultSuspend    // the machine is suspended: its clock stops, too
	FaultStarve     // the machine is short of CPU: the process waits up to Arg ms, again and again
	FaultClockJump  // the wall clock jumps by Arg ms and stays there
	FaultClockRate  // the timer runs at Arg percent
	FaultDiskStall  // fsync does not return
	FaultDiskSlow   // fsync takes Arg times as long
	FaultReadError  // EIO at read number Arg
	FaultWriteError // EIO at write number Arg, which is written partly
	FaultSyncError  // EIO at fsync number Arg, whose pages are lost
	FaultMetaError  // EIO at open, rename or removal number Arg
	FaultDiskFull   // the disk is full after Arg more bytes
	FaultSlowApply  // the state machine needs Arg µs more per round
	FaultHangUp     // all client connections of Node close
	FaultRot        // power cut, then a byte of a file changes
	FaultLoseFile   // power cut, then a file is missing
	FaultMisdirect  // power cut, then a sector has the content of another one
	FaultWipe       // the disk is replaced by an empty one
	// The disk is copied (Arg 0: while Node is stopped), and the copy replaces it at the end.
	FaultOldDisk
	FaultClone       // the same, but the copy runs beside Node
	FaultIdle        // no client sends a command
	FaultForeign     // Node is down, and another cluster answers at its address
	FaultForgedTerm  // Node gets a heartbeat with the highest term
	FaultAlterState  // Node executes a command that is not in the log
	FaultClockWrong  // the wall clock is wrong by Arg ms, and then right again
	FaultClocksWrong // the same on all nodes
	FaultMemoryLimit // Node restarts with memory for Arg bytes of data
	// Peer has a slow timer and is connected only with Node; Arg 1: Node only with Peer, too.
	FaultPair
	FaultMemberAdd     // a new node becomes a member
	FaultMemberReplace // a new node replaces Node
	FaultMemberRemove  // Node is removed
	FaultMemberDemote  // Node becomes a learner
	FaultMemberPromote // the learner Node becomes a voter
	FaultTransfer      // leadership is transferred to Node
	faultKinds
)

var faultNames = [faultKinds]string{
	"isolate", "split", "one-way", "deaf", "mute", "bridge", "chain",
	"slow-link", "loss", "kill", "power", "power-all", "kill-all",
	"cut-in-step", "cut-at-name", "cut-at-snapshot", "hunt", "crash-loop", "stop", "pause",
	"suspend", "starve", "clock-jump", "clock-rate", "disk-stall", "disk-slow", "read-error",
	"write-error", "sync-error", "meta-error", "disk-full",
	"slow-apply", "hang-up", "rot", "lose-file", "misdirect", "wipe",
	"old-disk", "clone", "idle", "foreign", "forged-term",
	"alter-state", "clock-wrong", "clocks-wrong", "memory-limit", "pair",
	"member-add", "member-replace", "member-remove", "member-demote", "member-promote", "transfer",
}

func (k FaultKind) String() string { return faultNames[k] }

// MarshalText implements encoding.TextMarshaler.
func (k FaultKind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *FaultKind) UnmarshalText(text []byte) error {
	i := slices.Index(faultNames[:], string(text))
	if i < 0 {
		return errors.New("sim: unknown kind of fault " + string(text))
	}
	*k = FaultKind(i)
	return nil
}

func (k FaultKind) changesMembers() bool { return k >= FaultMemberAdd }

// costsDisk reports whether the node loses acknowledged data. A majority must never have such a
// fault.
func (k FaultKind) costsDisk() bool { return k >= FaultRot && k <= FaultWipe }

var (
	errInjected = errors.New("injected failure")
	errNoSpace  = syscall.ENOSPC
)

// injected is an I/O error caused by the simulator.
type injected struct{ syscall.Errno }

func (e injected) Is(target error) bool { return target == errInjected || e.Errno.Is(target) }

// add adds a fault after all that do not begin later.
func (p *Plan) add(f Fault) {
	i := sort.Search(len(p.Faults), func(i int) bool { return p.Faults[i].AtMs > f.AtMs })
	p.Faults = slices.Insert(p.Faults, i, f)
}

// chooseFaults chooses random faults and their times.
func (p *Plan) chooseFaults(rng *rand.Rand) {
	var kinds []FaultKind
	for k := range FaultWipe + 1 { // for the others see NewPlan
		if rng.IntN(2) == 0 && !(k.costsDisk() && rng.IntN(4) > 0) {
			kinds = append(kinds, k)
		}
	}
	if len(kinds) == 0 || rng.IntN(50) == 0 {
		return
	}
	disks := 0
	for range rng.IntN(pick(rng, 4, 12, 30)) {
		f := newFault(rng, p, pick(rng, kinds...))
		if f.Kind.costsDisk() {
			disks++
			if disks > (p.Nodes-1)/2 {
				continue
			}
			f.Node = p.Nodes - disks // another node each time
		}
		p.add(f)
	}
}

func newFault(rng *rand.Rand, p *Plan, k FaultKind) Fault {
	f := Fault{
		Kind: k, AtMs: rng.Int64N(p.DurationMs), ForMs: pick[int64](rng, 20, 300, 2000, 10_000),
		Node: rng.IntN(p.Nodes), Peer: rng.IntN(p.Nodes), Leader: !k.costsDisk() && rng.IntN(2) == 0,
	}
	if k <= FaultChain && rng.IntN(2) == 0 { // long enough for a new election, and for clients to ask both leaders
		f.SlowTimer, f.Leader, f.ForMs = true, true, max(f.ForMs, 2000)
	}
	switch k {
	case FaultSplit, FaultBridge:
		f.Arg = 1 + rng.Int64N(1<<p.Nodes-2)
	case FaultSlowLink:
		f.Arg = pick[int64](rng, 1000, 30_000, 300_000, 3_000_000)
	case FaultLoss:
		f.Arg = pick[int64](rng, 100, 500, 900)
	case FaultCutInStep:
		f.Arg = 1 + rng.Int64N(pick[int64](rng, 4, 12, 40))
	case FaultCutAtName:
		f.Arg = 1 + rng.Int64N(pick[int64](rng, 1, 3, 8))
	case FaultHunt:
		f.Arg = pick[int64](rng, 1, 5, 20, 100, 500)
	case FaultReadError, FaultWriteError, FaultSyncError, FaultMetaError:
		f.Arg = 1 + rng.Int64N(pick[int64](rng, 1, 5, 20))
	case FaultCrashLoop:
		f.Arg = pick[int64](rng, 50, 300, 1000)
	case FaultStop:
		f.Arg = pick[int64](rng, 0, 20, 300, 1000)
	case FaultClockJump:
		f.Arg = pick[int64](rng, -3_600_000, -5000, -100, 100, 5000, 3_600_000)
	case FaultStarve:
		f.Arg = pick[int64](rng, 50, 300, 1000)
	case FaultClockRate:
		f.Arg = pick[int64](rng, 50, 95, 105, 200)
	case FaultDiskSlow:
		f.Arg = pick[int64](rng, 10, 100)
	case FaultDiskFull:
		f.Arg = pick[int64](rng, 0, 1000, 20_000, 100_000)
	case FaultSlowApply:
		f.Arg = pick[int64](rng, 10_000, 300_000)
	}
	return f
}

// begin starts a fault and schedules its end.
func (w *World) begin(f Fault) {
	if f.AtJoint {
		f.AtJoint = false
		w.atJoint = append(w.atJoint, f)
		return
	}
	if leader := w.leader(); f.Leader && leader != nil {
		f.Node = leader.index
	}
	n := w.nodes[f.Node]
	if w.healed || n.away() && !f.Kind.changesMembers() || f.Kind.costsDisk() && !w.mayLose(n) {
		return
	}
	w.Stats.Faults++
	w.faultMarks(f, n)
	w.tracef("FAULT %s node %s peer n%d arg %d for %d ms", f.Kind, n.id, f.Peer+1, f.Arg, f.ForMs)
	end := w.inject(f, n)
	w.after(f.ForMs*1000, func() {
		if !w.healed && end != nil {
			w.tracef("END %s %s", f.Kind, n.id)
			end()
		}
	})
}

// jointAppended begins the faults that wait for a joint configuration, before it is sent.
func (w *World) jointAppended() {
	for _, f := range w.atJoint {
		w.begin(f)
	}
	w.atJoint = nil
}

// inject starts a fault and returns the function that ends it.
func (w *World) inject(f Fault, n *node) (end func()) {
	switch f.Kind {
	case FaultIsolate, FaultSplit, FaultOneWay, FaultDeaf, FaultMute, FaultBridge, FaultChain, FaultPair:
		return w.cutLinks(f)
	case FaultSlowLink, FaultLoss:
		return w.worsenLinks(f)
	case FaultKill:
		n.kill()
		return n.start
	case FaultPower:
		n.powerOff("")
		return n.start
	case FaultPowerAll, FaultKillAll:
		return w.all(f)
	case FaultCutInStep, FaultCutAtName:
		inRecovery := f.Kind == FaultCutInStep && f.Peer == f.Node
		n.disk.cutIn, n.disk.cutNames = int(f.Arg), f.Kind == FaultCutAtName
		if inRecovery {
			n.kill()
			n.start()
		}
		return func() { n.disk.cutIn = 0; n.start() }
	case FaultCutAtSnapshot:
		w.cutAtSnapshot++
		return func() { w.cutAtSnapshot--; w.startAll() }
	case FaultHunt:
		w.huntMs = f.Arg
		w.hunt(w.leader())
		return func() { w.huntMs = 0; w.startAll() }
	case FaultCrashLoop:
		return w.crashLoop(f, n)
	case FaultStop:
		return w.stop(f, n)
	case FaultPause, FaultSuspend:
		return w.pause(f, n)
	case FaultStarve:
		return w.starve(f, n)
	case FaultClockJump:
		shiftClocks(f.Arg, n)
	case FaultClockWrong:
		return shiftClocks(f.Arg, n)
	case FaultClocksWrong:
		return shiftClocks(f.Arg, w.nodes...)
	case FaultMemoryLimit:
		n.kill()
		n.faults.memoryBytes = uint64(f.Arg)
		return n.start
	case FaultClockRate:
		n.faults.tickPercent = f.Arg
		return func() { n.faults.tickPercent = 0 }
	case FaultSlowApply:
		n.faults.slowApplyUs = f.Arg
		return func() { n.faults.slowApplyUs = 0 }
	case FaultAlterState:
		n.alterState()
	case FaultHangUp:
		if n.up() {
			for _, s := range slices.Clone(n.sessions) {
				s.disconnect()
			}
		}
	case FaultRot, FaultLoseFile, FaultMisdirect, FaultWipe:
		return w.damage(f, n)
	case FaultIdle:
		w.idleUntilUs = w.nowUs + 1000*f.ForMs
	case FaultOldDisk, FaultClone, FaultForeign, FaultForgedTerm:
		return w.identityFault(f, n)
	case FaultMemberAdd, FaultMemberReplace, FaultMemberRemove, FaultMemberDemote, FaultMemberPromote, FaultTransfer:
		w.changeMembers(f, n)
	default:
		return w.diskFault(f, n)
	}
	return nil
}

func (w *World) pause(f Fault, n *node) func() {
	n.faults.pauses++
	return func() {
		n.faults.pauses--
		if f.Kind == FaultSuspend {
			n.faults.clockMs -= f.ForMs
		}
		n.releaseEvents()
	}
}

// stop ends a process like SIGTERM. The returned function starts it again.
func (w *World) stop(f Fault, n *node) func() {
	if n.up() {
		leads, term := n.leads()
		if leads {
			// Fails if no other voter is available.
			n.post(func(m *machine.Machine) { _ = m.Core.TransferLeadership("") })
		}
		n.after(f.Arg*1000, func() {
			if w.healed {
				return
			}
			still, now := n.leads()
			w.Marks.StopHandedOver.reachIf(leads && !still && now == term+1)
			n.stop()
		})
	}
	return n.start
}

func (n *node) leads() (bool, uint64) {
	if !n.up() {
		return false, 0
	}
	leader, term := n.machine.Core.Leader()
	return leader == n.id, term
}

func (w *World) all(f Fault) func() {
	for _, n := range w.nodes {
		if f.Kind == FaultPowerAll {
			n.powerOff("of all")
		} else {
			n.kill()
		}
	}
	return w.startAll
}

func (w *World) startAll() {
	for _, n := range w.nodes {
		n.start()
	}
}

// leader returns the leader of the latest term; nil: there is none.
func (w *World) leader() (leader *node) {
	latest := uint64(0)
	for _, n := range w.nodes {
		if leads, term := n.leads(); leads && term > latest {
			leader, latest = n, term
		}
	}
	return leader
}

// hunt kills a leader some time after its election.
func (w *World) hunt(n *node) {
	if w.huntMs == 0 || n == nil {
		return
	}
	ms := w.huntMs
	n.after(ms*1000, func() {
		if w.healed {
			return
		}
		n.kill()
		w.after(2*ms*1000+n.rng.Int64N(1_000_000), n.start)
	})
}

// gotSnapshot is called when a snapshot has become durable, before the loop of the node knows
// it.
func (w *World) gotSnapshot(n *node) {
	if w.cutAtSnapshot > 0 && !w.healed {
		w.Marks.CutAtSnapshot.reach()
		n.powerOff("at a new snapshot")
	}
}

// crashLoop makes a node start and crash repeatedly until the fault is over.
func (w *World) crashLoop(f Fault, n *node) func() {
	endUs := w.nowUs + f.ForMs*1000
	var again func()
	again = func() {
		if w.healed || n.lost || w.nowUs >= endUs {
			return
		}
		n.powerOff("in a loop")
		n.start()
		w.after(f.Arg*1000, again)
	}
	again()
	return n.start
}
