package sim

import (
	"math/rand/v2"

	"redoubt/replica/machine"
)

const (
	// A ready node has no write to its log that is older than stalledUs, and has applied the entries
	// that were committed behindUs ago. Both follow from the limits in replica/machine/readiness.go.
	stalledUs = 2_100_000
	behindUs  = 6_000_000
	// longHangMs is the duration of a disk stall in which the other nodes must continue.
	longHangMs = 20_000
)

// readyWatch measures the delays of a process. It counts only the time in which the process runs.
type readyWatch struct {
	writingUs, markUs int64
	mark, due         uint64 // commit indexes: markUs ago, and at least behindUs ago
}

// checkReady checks after a tick that a node that does not answer is not ready. The next tick
// comes after us.
func (n *node) checkReady(us int64) {
	r := &n.readyWatch
	if r.markUs >= behindUs {
		r.markUs, r.due, r.mark = 0, r.mark, uint64(len(n.w.oracle.commits))
	}
	syncing := len(n.w.oracle.known[n.index].pending) > 0 && n.writing
	switch {
	case syncing && r.writingUs > stalledUs &&
		(n.machine.Ready() || !n.machine.Problems().Has(machine.ProblemDiskStalled)):
		n.w.fail("readiness", "%s does not report that its disk hangs for %d ms", n.id, r.writingUs/1000)
	case n.applier.Index() < r.due && n.machine.Ready():
		n.w.fail("readiness", "%s is ready with entry %d, but entry %d was committed long ago",
			n.id, n.applier.Index(), r.due)
	}
	r.markUs += us
	r.writingUs += us
}

// delayed reports whether a node says that its disk or its reads are slow.
func (n *node) delayed() bool {
	problems := n.machine.Problems()
	return problems.Has(machine.ProblemBehind) || problems.Has(machine.ProblemDiskStalled)
}

// hangDisk makes a plan in which one disk hangs for long, and everything else works well.
func (p *Plan) hangDisk(rng *rand.Rand) {
	k := &p.Knobs
	k.Reorder, k.LossPermille, k.ReplayPermille, k.LoopUs, k.PieceUs = false, 0, 0, 0, 0
	k.NetUs, k.DiskUs, k.ChunkBytes = min(k.NetUs, 200), min(k.DiskUs, 300), 64<<10
	k.CacheBytes = 0 // some reads of the log take longer than a client waits; see node.fetch
	p.DurationMs, p.Joiners = 30_000, 0
	p.Faults = []Fault{
		{Kind: FaultDiskStall, AtMs: 3000 + rng.Int64N(5000), ForMs: longHangMs,
			Node: rng.IntN(p.Nodes), Leader: rng.IntN(2) == 0},
	}
}

// othersContinue checks that the other nodes accept writes while the disk of one node hangs, and
// that all know who is ready.
func (w *World) othersContinue(hung *node) {
	w.newWriter(hung, 1<<19).writeOnce() // an idle node does not use its disk
	for _, n := range w.nodes {
		if n == hung {
			continue
		}
		w.after(longHangMs*1000/2, func() {
			c := w.newWriter(n, 1<<19)
			c.writeOnce()
			w.after(1_000_000, func() {
				switch m := n.machine; {
				case w.healed:
				case c.outcome != outcomeDone || !m.Ready():
					w.fail("liveness", "%s does not serve clients while the disk of %s hangs: %s",
						n.id, hung.id, w.describeNodes())
				case m.MemberReady(hung.id):
					w.fail("readiness", "%s says that %s is ready, whose disk hangs", n.id, hung.id)
				}
			})
		})
	}
}
