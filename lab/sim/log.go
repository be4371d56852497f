package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// hasWrites reports whether the log writer must run. A new commit index alone waits for the next frame.
func (p *process) hasWrites() bool { return slices.ContainsFunc(p.writes, needsSync) || p.compact > 0 }

func needsSync(w raft.Write) bool { return w.MustSync }

// runLogWriter simulates one round of the replica's log writer: all queued writes go into one frame.
// The disk gets them immediately, or partly at a power cut. The loop is informed after the time
// that the disk needs.
func (n *node) runLogWriter() {
	if n.writing || !n.hasWrites() {
		return
	}
	batch, compact := n.writes, n.compact
	n.writes, n.compact = nil, 0
	n.writing, n.readyWatch.writingUs = true, 0
	mustSync := slices.ContainsFunc(batch, needsSync)
	delay := int64(0)
	if mustSync {
		delay = n.diskUs()
		n.w.oracle.known[n.index].pending = batch
		if !n.onDisk(func() error {
			st, err := n.log.Append(batch)
			n.w.Marks.SegmentRotated.reachIf(st.Rotated)
			return err
		}) {
			return
		}
	}
	n.afterDisk(delay, func() {
		n.writing = false
		if len(batch) > 0 {
			if mustSync {
				n.w.oracle.wrote(n, batch)
			}
			seq := batch[len(batch)-1].Seq
			n.post(func(m *machine.Machine) { m.Wrote(seq) })
		}
		if compact > 0 && n.up() {
			n.compactLog(compact)
		}
		if n.up() {
			n.runLogWriter()
		}
	})
}

// compactLog lets the log grow between its two steps.
func (n *node) compactLog(index uint64) {
	if n.onDisk(func() error { return n.log.Detach(index) }) {
		n.afterDisk(n.diskUs(), func() { n.onDisk(n.log.RemoveDetached) })
	}
}

// maxFetchUs is the longest delay of a fetch. The leader may change in this time.
const maxFetchUs = 1_000_000

// fetch reads entries from the log. Until the faults end, some answers are late. Some are empty, as
// if the process had no file descriptors left.
func (n *node) fetch(f raft.Fetch) {
	n.w.Marks.FetchedToApply.reachIf(f.For == n.id)
	n.w.Marks.FetchedToSend.reachIf(f.For != n.id)
	n.afterDisk(n.diskUs(), func() {
		var entries []raft.Entry
		if n.onDisk(func() (err error) {
			entries, err = n.log.Entries(f.After)
			return err
		}) {
			delay := n.diskUs()
			switch n.rng.IntN(20) {
			case 0:
				if !n.w.healed {
					delay = n.rng.Int64N(maxFetchUs)
				}
			case 1:
				entries = nil
			}
			n.afterDisk(delay, func() {
				n.post(func(m *machine.Machine) { m.Core.Fetched(f, entries) })
			})
		}
	})
}

// diskUs returns a random duration for the next sync.
func (n *node) diskUs() int64 {
	us := n.exponential(n.w.plan.Knobs.DiskUs)
	if n.faults.slowDisk > 0 {
		us *= n.faults.slowDisk
	}
	return us
}

// afterDisk calls run when the disk has finished.
func (n *node) afterDisk(us int64, run func()) {
	n.after(us, func() {
		if n.faults.stalls > 0 {
			n.w.Marks.DiskStall.reach()
			n.stalled = append(n.stalled, event{run: run, node: n, processNo: n.processNo})
			return
		}
		run()
	})
}

// exponential returns a random duration with the given mean.
func (n *node) exponential(meanUs int64) int64 { return exponential(n.rng, meanUs) }

func exponential(rng *rand.Rand, meanUs int64) int64 {
	return int64(rng.ExpFloat64() * float64(meanUs))
}

// watchDisk checks the free space like the replica does.
func (n *node) watchDisk() {
	free, err := n.dir.FreeBytes()
	if err != nil {
		n.stopped(err)
		return
	}
	n.w.Marks.DiskFullRefuses.reachIf(free < minFreeBytes)
	isFull := func(m *node) bool { return m.disk.capacity > 0 && m.disk.capacity-m.disk.used < minFreeBytes }
	n.w.Marks.DiskFullMajority.reachIf(n.w.count(isFull) > len(n.w.nodes)/2)
	values := n.values.Files.Stats()
	report := machine.DiskReport{WriteSeq: math.MaxUint64, SpilledBytes: values.WrittenBytes}
	report.DiskAccount = machine.DiskAccount{
		MinFreeBytes: minFreeBytes, FreeBytes: int64(free),
		LogBytes: n.log.Stats().Bytes, SnapshotBytes: n.snapshotBytes, ValueBytes: values.FileBytes,
	}
	n.values.Files.SetReserve(uint64(report.LogReserveBytes()))
	n.post(func(m *machine.Machine) { m.Disk(report) })
	if n.up() {
		n.w.oracle.bounded(n)
		n.after(1_000_000, n.watchDisk)
	}
}

// wholeLog returns all entries after the snapshot. It reads those that Open has not returned,
// as a core would do.
func wholeLog(log *wal.Log, rec *wal.Recovered) (all []raft.Entry, err error) {
	next := rec.Snapshot.Index + 1
	for ; len(rec.Entries) > 0 && next < rec.Entries[0].Index; next = all[len(all)-1].Index + 1 {
		part, err := log.Entries(next - 1)
		if err != nil || len(part) == 0 {
			return nil, fmt.Errorf("entry %d is not found again: %w", next, err)
		}
		all = append(all, part[:min(uint64(len(part)), rec.Entries[0].Index-next)]...)
	}
	return append(all, rec.Entries...), nil
}
