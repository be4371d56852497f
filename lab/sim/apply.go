package sim

import (
	"cmp"
	"errors"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
)

// snapshotRun is a snapshot that is being written.
type snapshotRun struct {
	run    uint64
	meta   raft.SnapshotMeta
	view   *fsm.Store
	writer *replica.SnapshotWriter
	isOpen bool // the writer has created its file
}

func (n *node) newApplier(store *fsm.Store, at raft.SnapshotMeta) *applier.Applier {
	var a *applier.Applier
	a = applier.New(store, at, n.machine.Boot(), applier.Hooks{
		Applied: func(a applier.Applied) { // several rounds are reported as one
			a.Unanswered = append(n.report.Unanswered, a.Unanswered...)
			n.report = a
		},
		Failed:   func(f fsm.Failure) { panic(f.Cause) },
		Answered: func(*batch.Batch) {},
		Load: func(m raft.SnapshotMeta) (*fsm.Store, error) {
			store, chain, err := n.loader(n.values).Install(m)
			if err == nil {
				n.snapshotBytes = chain[0].Size
			}
			return store, err
		},
		Discard:    n.values.Files.Discard,
		Accesses:   func(report []byte) { n.postSoon(func(m *machine.Machine) { m.ReportAccesses(report) }) },
		Executed:   n.executed,
		Start:      n.startSnapshot,
		Drop:       n.snapshotDropped,
		Later:      func(item applier.Item) { n.applies = append(n.applies, item) },
		Background: func(read func() applier.Item) { n.afterRead(a, read()) },
	})
	a.KeepsReplies = true
	if n.w.plan.Knobs.RewindsSoon {
		a.MaxSnapshotWaitMs = 1
	}
	if n.w.plan.Knobs.LongReads {
		a.MaxReadSteps = 0
	}
	return a
}

// runApplier lets the applier process its queue after a short delay.
func (n *node) runApplier() {
	if n.applying || len(n.applies) == 0 {
		return
	}
	n.applying = true
	delay := n.exponential(n.w.plan.Knobs.ApplyUs) + n.faults.slowApplyUs
	n.after(delay, n.onApply)
}

// apply processes the queue item by item, so that the oracle can check each one.
func (n *node) apply() {
	items := n.applies
	n.applies, n.applied = n.applied[:0], items
	n.applying, n.report = false, applier.Applied{}
	n.applier.UpMs = n.machine.UpMicros / 1000
	for i := range items {
		store := n.applier.Store()
		round := n.altered(items[i : i+1])
		if round == nil {
			return
		}
		limit, hadOpenRounds := store.MaxMemoryOfNodes(), n.applier.HasOpenRounds()
		n.noteReads(items[i])
		leads, _ := n.leads() // on a leader, any item may let a read or an execution run
		n.values.mayBeFull = !leads && !hadOpenRounds && mayFindNoRoom(items[i])
		if fetched, ok := items[i].(applier.FetchedRead); ok {
			delete(n.values.fetching, fetched.Batch)
		}
		if !n.onDisk(func() error { return cmp.Or(n.applier.Round(round), n.values.failure) }) {
			return
		}
		n.values.mayBeFull = false // the oracle reads the store too
		if !hadOpenRounds && !n.applier.HasOpenRounds() {
			n.w.oracle.limited(n, store, limit)
		}
		n.w.oracle.applied(n, items[i], hadOpenRounds)
		n.w.oracle.answeredReads(n)
	}
	if report := n.report; report.Index > 0 {
		n.w.Marks.ValueRead.reachIf(n.w.plan.Cold && n.values.Stats().Misses > 0)
		n.w.Marks.ValuesSwept.reachIf(n.w.plan.Cold && n.values.Stats().Sweeps > 0)
		n.w.Marks.DryRun.reachIf(n.applier.Store().DryRuns() > 0)
		n.w.Marks.KeyFellDue.reachIf(report.ExpiryMs > 0 && report.ExpiryMs <= n.nowMs())
		n.w.Marks.ClockBehind.reachIf(n.applier.Store().Now() > n.nowMs())
		n.post(func(m *machine.Machine) { m.AppliedTo(report) })
	}
	n.wakeSessions()
	if n.up() {
		n.runApplier()
	}
}

// startSnapshot begins to write a snapshot in pieces.
func (n *node) startSnapshot(job applier.SnapshotJob) {
	n.w.oracle.snapshotMarks(n)
	n.w.Marks.HeadSnapshotBegun.reachIf(job.IsHead)
	s := &snapshotRun{run: job.Run, meta: job.Meta, view: job.View}
	s.writer = replica.NewSnapshotWriter(n.dir, n.values.Files, job)
	n.snapshot = s
	n.afterDisk(n.diskUs(), func() { n.snapshotPiece(s) })
}

// snapshotPiece writes the next piece, unless the snapshot was given up.
func (n *node) snapshotPiece(s *snapshotRun) {
	if n.snapshot == s && n.onDisk(func() error { return n.writePiece(s) }) && n.up() && n.snapshot == s {
		n.afterDisk(n.exponential(n.w.plan.Knobs.DiskUs+n.w.plan.Knobs.PieceUs), func() { n.snapshotPiece(s) })
	}
}

// snapshotEnded returns the view to the applier.
func (n *node) snapshotEnded(s *snapshotRun) {
	n.snapshot = nil
	n.applies = append(n.applies, applier.EndView(s.view))
	n.runApplier()
}

func (n *node) writePiece(s *snapshotRun) error {
	if !s.isOpen {
		if err := s.writer.Create(s.meta, n.rng.Uint64(), n.snapshotIndex, minFreeBytes); err != nil {
			return n.snapshotFailed(s, err)
		}
		s.isOpen = true
	}
	last, err := s.writer.WritePiece(n.w.plan.Knobs.PieceBytes)
	if err != nil {
		return n.snapshotFailed(s, cmp.Or(s.writer.Abort(), err))
	}
	if !last {
		return nil
	}
	file, err := s.writer.Commit()
	if err != nil {
		return n.snapshotFailed(s, err)
	}
	n.w.Marks.SnapshotWritten.reach()
	n.snapshotEnded(s)
	if file.IsDelta() {
		n.postSoon(func(m *machine.Machine) { m.DeltaDone(s.run, s.meta, file.Size) })
	} else {
		n.snapshotBytes, n.snapshotIndex = file.Size, s.meta.Index
		n.snapshotDone(s, true)
	}
	n.cleanSoon(s.writer)
	n.w.gotSnapshot(n)
	return nil
}

// snapshotFailed keeps the node running if the only problem is a full disk.
func (n *node) snapshotFailed(s *snapshotRun, err error) error {
	if !errors.Is(err, errNoSpace) {
		return err
	}
	n.w.Marks.SnapshotNoSpace.reach()
	n.snapshotEnded(s)
	n.snapshotDone(s, false)
	return n.dir.ReleaseBallast()
}

// snapshotDropped is called when the applier gives up a snapshot.
func (n *node) snapshotDropped() {
	s := n.snapshot
	if s == nil {
		return // it has ended, but the applier does not know yet
	}
	n.w.Marks.SnapshotDropped.reach()
	n.snapshotEnded(s)
	if s.isOpen {
		n.values.failure = cmp.Or(n.values.failure, s.writer.Abort())
	}
	n.snapshotDone(s, false)
}

func (n *node) snapshotDone(s *snapshotRun, ok bool) {
	n.postSoon(func(m *machine.Machine) { m.SnapshotDone(s.run, s.meta, ok) })
}

// postSoon passes an event to the loop after the present step.
func (n *node) postSoon(event func(*machine.Machine)) { n.after(0, func() { n.post(event) }) }
