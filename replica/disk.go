package replica

import (
	"cmp"
	"math"
	"path/filepath"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/changes"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// The node measures its disk. All decisions follow from machine.DiskAccount.

const (
	// The time between two measurements.
	minDiskPause = 10 * time.Millisecond
	maxDiskPause = time.Second
	// The oldest changes of the feed are deleted when writes have less room than a quarter of MinFreeBytes, or an
	// eighth of the next snapshot. With less, snapshots would follow each other without a pause.
	changesFraction = 4
)

// watchDisk measures the disk every second, and more often if somebody asks for it.
func (n *Node) watchDisk() {
	ticker := time.NewTicker(maxDiskPause)
	defer ticker.Stop()
	for {
		report, err := n.measureDisk()
		if err == nil {
			report, err = n.makeRoom(report)
		}
		if err == nil {
			err = n.holdReserve(report)
		}
		if err != nil {
			n.fence(err)
			return
		}
		reserveBytes := report.LogReserveBytes()
		if n.Recent().Loading != nil || n.reloading.Load() != nil {
			reserveBytes = report.ReplayReserveBytes()
		}
		n.storage.values.Files.SetReserve(uint64(reserveBytes))
		n.measured.Store(&report.DiskAccount)
		if feed := n.config.Changes; feed != nil { // the log gets the other half
			feed.SetRoom(max(0, n.accountWith(report).RoomBytes()/2))
		}
		n.checkValueFiles()
		n.post(diskEvent(report))
		close(n.newestReport.Swap(newReportMark()).replaced)
		if !n.sleep(minDiskPause) {
			return
		}
		select {
		case <-n.quit:
		case <-n.diskDue:
		case <-ticker.C:
		}
	}
}

// holdReserve leaves the file of the process before as it is, until the node knows its data again. A start after a
// crash copies the last segment, and the ballast has no room for a long entry in it.
func (n *Node) holdReserve(r machine.DiskReport) error {
	if n.config.Reserve == nil || n.Recent().Loading != nil {
		return nil
	}
	return n.config.Reserve.Hold(max(n.accountWith(r).ReserveFileBytes(), n.longestEntryBytes.Load()))
}

func (n *Node) measureDiskSoon() {
	select {
	case n.diskDue <- struct{}{}:
	default:
	}
}

// reportMark says when the machine has got a measurement.
type reportMark struct {
	at       time.Time
	replaced chan struct{} // closed when it has got the next one
}

func newReportMark() *reportMark { return &reportMark{time.Now(), make(chan struct{})} }

// measureDiskBefore waits for a recent measurement before a long entry. Another program may just have filled the disk,
// and the ballast covers only short entries. The wait is short, because the disk may hang.
func (n *Node) measureDiskBefore(entryBytes int) {
	const recent = 2 * minDiskPause
	if int64(entryBytes) <= machine.ClosedBytes(int64(n.config.MinFreeBytes))/2 || n.config.MinFreeBytes == 0 {
		return
	}
	mark := n.newestReport.Load()
	isLongest := n.noteLongEntry(min(int64(entryBytes), int64(n.config.MinFreeBytes)))
	if !isLongest && time.Since(mark.at) < recent {
		return
	}
	n.measureDiskSoon()
	select {
	case <-mark.replaced:
	case <-time.After(recent):
	}
}

// noteLongEntry reports whether the reserve must grow for an entry.
func (n *Node) noteLongEntry(bytes int64) (isLongest bool) {
	for n.config.Reserve != nil {
		longest := n.longestEntryBytes.Load()
		if bytes <= longest || n.longestEntryBytes.CompareAndSwap(longest, bytes) {
			return bytes > longest
		}
	}
	return false
}

// measureDisk reads the free space last. So files that grow meanwhile make it rather too low than too high.
func (n *Node) measureDisk() (r machine.DiskReport, err error) {
	dir, values := n.config.DataDir, n.storage.values.Files.Stats()
	r.IsCleaning = n.compactTo.Load() > 0 || n.cleanings.Load() > 0
	r.WriteSeq, r.SpilledBytes = n.wroteSeq.Load(), values.WrittenBytes
	r.MinFreeBytes = int64(n.config.MinFreeBytes)
	r.LogBytes, r.WritingBytes = n.wal.Stats().Bytes, n.writingBytes.Load()
	r.AllSnapshotsBytes = dir.SnapshotsBytes() + n.storage.values.Files.StagedBytes()
	if feed := n.config.Changes; feed != nil {
		r.FeedBytes = feed.Stats().Bytes
	}
	if n.config.Dumps != nil {
		r.Dumps = n.config.Dumps()
	}
	r.ValueBytes, r.HeldBytes = n.storage.values.Files.UnheldBytes(), n.storage.values.Files.HeldBytes()
	r.ClosingBytes, r.LargestFileBytes = n.storage.values.Files.ClosingBytes(), n.storage.values.Files.LargestBytes()
	if f := n.newest.Load(); f != nil {
		r.SnapshotBytes = f.chain.Bytes()
	}
	if n.noRoom.Load() { // the free space does not show a quota
		return r, nil
	}
	r.BallastBytes = int64(dir.BallastBytes())
	free, err := dir.FreeBytes()
	r.FreeBytes = int64(min(free, math.MaxInt64/4))
	// A commit deletes the old snapshot while WritingBytes still counts the new one. Writes must not get the freed
	// room, because the next snapshot needs it.
	if r.WritingBytes > 0 && (n.isCommitting.Load() || n.writingBytes.Load() < r.WritingBytes) {
		r.FreeBytes = min(r.FreeBytes, n.measured.Load().FreeBytes)
	}
	return r, err
}

// accountWith returns the account for a measurement that the machine has not got yet.
func (n *Node) accountWith(r machine.DiskReport) *machine.DiskAccount {
	a, recent := r.DiskAccount, &n.Recent().Disk
	a.DataBytes, a.ColdBytes, a.NextSnapshotBytes = recent.DataBytes, recent.ColdBytes, recent.NextSnapshotBytes
	return &a
}

// makeRoom deletes what the node does not need if room is short. It returns the measurement after that.
func (n *Node) makeRoom(r machine.DiskReport) (_ machine.DiskReport, err error) {
	a := n.accountWith(r)
	comfortBytes := max(a.MinFreeBytes, a.NextSnapshotBytes/2) / changesFraction
	if a.RoomBytes() >= comfortBytes+a.LogBytes+a.SnapshotBytes { // the older snapshot causes no early one
		return r, nil
	}
	err = cmp.Or(n.config.DataDir.RemoveOldSnapshots(n.newestSnapshot(), 1), n.removeUnfinished())
	if err != nil && !wal.IsTransient(err) {
		return r, err
	}
	if r, err = n.measureDisk(); err != nil || n.config.Changes == nil || r.IsCleaning {
		return r, err
	}
	lackingBytes := comfortBytes - n.accountWith(r).RoomBytes()
	if lackingBytes <= 0 {
		return r, nil
	}
	n.config.Changes.MakeRoom(lackingBytes)
	return n.measureDisk()
}

// removeUnfinished deletes the files of a broken transfer, if the log has grown since then. Another leader may have
// the entries that the sender lacked, and then nobody continues the transfer.
func (n *Node) removeUnfinished() error {
	dir, files, after := n.config.DataDir, n.storage.values.Files, n.unfinishedAfter.Load()
	if n.Recent().LastIndex <= after {
		return nil
	}
	if err := cmp.Or(dir.RemoveUnfinishedSnapshots(), files.RemoveAbandoned()); err != nil {
		return err
	}
	n.unfinishedAfter.CompareAndSwap(after, math.MaxUint64)
	return nil
}

// makeRoomForStart shortens the feed of changes if the disk is full.
func (c *Config) makeRoomForStart() error {
	if c.Changes == nil {
		return c.removeFeed()
	}
	free, err := c.DataDir.FreeBytes()
	neededBytes := max(c.MinFreeBytes, c.MinFreeBytes/8+uint64(c.DataDir.ReservedBytes())) // the feed gets no reserve
	if err != nil || free >= neededBytes {
		return err
	}
	return c.DataDir.WhileLocked(func() error { return c.Changes.MakeRoomBeforeOpen(int64(neededBytes - free)) })
}

// removeFeed deletes the feed of an earlier start. It may have taken all free room, and only a feed that runs gives
// that back.
func (c *Config) removeFeed() error {
	dir := filepath.Join(c.DataDir.Path, wal.ChangesName)
	if !changes.Exists(dir) {
		return nil
	}
	return c.DataDir.WhileLocked(func() error {
		c.Log.Warn("changes-retention is 0: the stored changes are removed", "event", "changes")
		return changes.Remove(dir)
	})
}

// makeRoomForTransfer frees what the snapshot of the leader would make useless, the least valuable first. The leader
// offers it again.
func (n *Node) makeRoomForTransfer(offer raft.Message, bytes int64) {
	dir, files := n.config.DataDir, n.storage.values.Files
	if n.fenceUnlessTransient(dir.RemoveOldSnapshots(n.newestSnapshot(), 1)) != nil {
		return
	}
	missingBytes := max(0, bytes-files.StagedBytes())
	fitsWithout := func(bytes int64) bool {
		free, err := dir.FreeBytes()
		return err == nil && free+uint64(bytes) >= uint64(dir.RoomForSnapshot(missingBytes))
	}
	if feed := n.config.Changes; feed != nil && !fitsWithout(0) {
		before := feed.Stats().Bytes
		feed.MakeRoom(missingBytes)
		if feed.Stats().Bytes < before {
			return
		}
	}
	if !fitsWithout(0) {
		n.post(lacksRoomEvent{offer, fitsWithout(n.discardableBytes()), n.load.Load()})
	}
}

// discardableBytes returns about how much room a discard of the state would free. The own snapshot and the log go only
// after a snapshot without keys has replaced them.
func (n *Node) discardableBytes() int64 {
	const headBytes = 64 << 10
	dir, bytes := n.config.DataDir, n.storage.values.Files.Stats().FileBytes
	free, err := dir.FreeBytes()
	if err != nil || free+uint64(bytes) < headBytes {
		return bytes
	}
	bytes += max(0, n.wal.Stats().Bytes-dir.SegmentBytes())
	if f := n.newest.Load(); f != nil {
		bytes += f.chain.Bytes()
	}
	return bytes
}

// MakeDiskRoom reports whether another file may take so many bytes now. It may use the room of the next snapshot, see
// SnapshotReserveBytes. MakeDiskRoom deletes the older snapshot if that is necessary. A file that will free more than
// it takes passes negative bytes. Even that one leaves the last bytes to the log.
func (n *Node) MakeDiskRoom(bytes int64) bool {
	dir, minFree := n.config.DataDir, int64(n.config.MinFreeBytes)
	neededBytes := max(minFree+minFree/changesFraction+bytes, minFree/changesFraction)
	fits := func() bool {
		free, err := dir.FreeBytes()
		return err == nil && free >= uint64(neededBytes)
	}
	return fits() || dir.RemoveOldSnapshots(n.newestSnapshot(), 1) == nil && fits()
}

// SnapshotReserveBytes returns the room that is reserved for snapshots. Writes stop if another file takes it.
func (s *Status) SnapshotReserveBytes() int64 { return s.Disk.WantedBytes() - s.Disk.MinFreeBytes }

// diskSeen passes a measurement to the machine, and logs when the disk becomes full or has room again.
func (n *Node) diskSeen(r machine.DiskReport) {
	n.disk.Store(uint64(r.FreeBytes))
	m := n.machine
	wasFull := m.DiskFull()
	m.Disk(r)
	n.protectsSnapshot.Store(m.ProtectsSnapshot())
	if n.isApplierPaused.Load() {
		n.spillSoon() // it tries the value files again
	}
	a := m.DiskAccount()
	figures := []any{
		"event", "disk", "dir", n.config.DataDir.Path, "free_bytes", r.FreeBytes, "wanted_bytes", a.WantedBytes(),
	}
	switch {
	case m.DiskFull() == wasFull:
	case !m.DiskFull():
		n.log.Info("the disk has room again: it takes writes", figures...)
	case len(n.Members().Members) > 1:
		n.log.Warn("the disk is almost full: writes are refused unless a majority of the members has room", figures...)
	default:
		n.log.Warn("the disk is almost full: writes are refused until there is room", figures...)
	}
}

// lacksRoom is ApplierHooks.LacksRoom.
func (n *Node) lacksRoom(a *machine.Applier) bool {
	store := a.Store()
	isShort := store.CannotSpill() || n.protectsSnapshot.Load() && store.HasColdValues()
	return n.awaitsCleaning(a) || isShort && a.Index() > n.newestSnapshot()
}

// awaitsCleaning reports whether garbage takes room that the next entry may need, and begins the next step to free it.
func (n *Node) awaitsCleaning(a *machine.Applier) bool {
	isCleaning := n.cleanings.Load() > 0 // first, so that the figures include a cleaning that has ended
	store, files := a.Store(), n.storage.values.Files
	valueBytes, closingBytes := files.UnheldBytes(), files.ClosingBytes()
	if store.HoldsViews() { // for a client that may never read
		closingBytes = 0
	}
	if valueBytes+closingBytes == 0 {
		n.lastingGarbageBytes = 0
		return false
	}
	account := n.accountOfApplier(store, valueBytes)
	garbageBytes := valueBytes - account.ColdBytes
	n.lastingGarbageBytes = min(n.lastingGarbageBytes, garbageBytes)
	freeableBytes := garbageBytes - n.lastingGarbageBytes + closingBytes
	switch {
	case !account.NeedsCleaning(store.MaxSpilledBytes(), freeableBytes):
		return false
	case isCleaning:
		return true
	case n.Recent().SnapshotFailed: // the entry may be the deletion that lets the next one fit
		return false
	case a.Index() > n.newestSnapshot():
		n.post(snapshotWantedEvent{})
		return true
	case closingBytes > 0: // a view holds them, and cannot end within an entry
		return true
	}
	if w := n.cleanable.Swap(nil); w != nil && w.file.Meta.Index == a.Index() {
		n.cleanValues(w, 0) // its first cleaning may have kept garbage, or a crash has ended it
		return true
	}
	n.lastingGarbageBytes = garbageBytes
	return false
}

// needsViewsFiles is ApplierHooks.NeedsViewsFiles.
func (n *Node) needsViewsFiles() bool {
	isShort := n.isApplierPaused.Load() || n.Recent().Disk.RoomBytes() < 0
	return isShort && n.storage.values.Files.ClosingBytes() > 0
}

// accountOfApplier returns the newest measurement with the present values. The machine learns of them only after a
// round.
func (n *Node) accountOfApplier(store *fsm.Store, valueBytes int64) machine.DiskAccount {
	a := *n.measured.Load()
	a.FreeBytes -= max(0, valueBytes-a.ValueBytes)
	a.ValueBytes, a.DataBytes, a.ColdBytes = valueBytes, store.MemoryBytes(), store.ColdBytes()
	a.NextSnapshotBytes = machine.EstimateSnapshot(a.DataBytes, a.ColdBytes, store.PinnedBytes(), store.KeptBytes())
	return a
}

const (
	stuckText       = "memory and disk are full: the node applies no writes until the disk has room"
	lacksMemoryText = "a large command needs more memory than this node has: it waits for a snapshot of the leader"
)

// awaitDisk stops the applier in the middle of an entry, where the kernel would otherwise kill the node. The leader
// prevents that for its own disk, but this one may be fuller. The node still votes.
func (n *Node) awaitDisk() (hasWaited bool) {
	files := n.storage.values.Files
	if !files.IsFull() || n.applier.IsTrying() {
		return false
	}
	n.waitWhileStuck(func() bool { return files.IsFull() && n.config.Heap.StillLacksRoom(0) })
	return true
}

// waitWhileStuck also ends when a snapshot of the leader makes the entry unnecessary, see machine/stuck.go.
func (n *Node) waitWhileStuck(isStuck func() bool) {
	for n.noteStuck(true); isStuck(); n.noteStuck(true) {
		if n.isStateEnding() {
			n.workingApplier().AbandonEntry() // a load ends at its next read, see checkLoad
			return
		}
		if !n.sleep(maxDiskPause) {
			return
		}
	}
}

// isStateEnding reports whether the applier will soon discard or replace its state. Only the applier calls it.
func (n *Node) isStateEnding() bool {
	return n.applies.contains(machine.EndsState) || n.applier.EndsStateLater()
}

// checkLoad is Loader.Check for a snapshot of the leader.
func (n *Node) checkLoad() error {
	switch {
	case n.isStopping():
		return machine.ErrInterrupted
	case n.wasApplierStuck && n.isStateEnding():
		return machine.ErrAbandoned
	}
	return nil
}

// notePause is called after each round of the applier.
func (n *Node) notePause() {
	n.isApplierPaused.Store(n.applier.IsPaused())
	if n.applier.IsPaused() && !n.wasApplierStuck {
		n.measureDiskSoon() // that causes the next round
	}
	n.noteStuck(n.applier.IsPaused() && n.applier.Store().CannotSpill())
}

// noteStuck shows whether the applier waits for room that may never come. Its clients must not wait as long.
func (n *Node) noteStuck(isStuck bool) {
	switch {
	case isStuck == n.wasApplierStuck:
	case isStuck:
		n.Raise(machine.Problem{Name: machine.ProblemNoRoomForValues, Text: n.whyStuck(), Unready: true})
	default:
		n.Resolve(machine.ProblemNoRoomForValues)
	}
	n.wasApplierStuck = isStuck
	if isStuck {
		upMs := time.Since(n.began).Milliseconds()
		n.applies.edit(func(queued []machine.ApplyItem) { n.applier.ExpireBatches(queued, upMs) })
	}
}

func (n *Node) whyStuck() string {
	if n.workingApplier().RepeatsTrial() && !n.storage.values.Files.IsFull() {
		return lacksMemoryText
	}
	return stuckText
}

// endReaders carries out Effects.EndReaders.
func (n *Node) endReaders() {
	n.log.Warn("the disk is short: a backup, export, save or transfer is ended, because it holds deleted files",
		"event", "disk", "held_bytes", n.machine.DiskAccount().HeldBytes)
	n.wg.Go(n.storage.values.Files.EndReaders)
}

// saveRuns carries out Effects.SaveRuns. It does not use the log writer, so that no client waits for it.
func (n *Node) saveRuns(runs *wal.Runs) {
	n.wg.Go(func() { n.post(runsSavedEvent(n.writeRuns(runs))) })
}

// writeRuns reports whether runs is durable. On a full disk the old file stays valid.
func (n *Node) writeRuns(runs *wal.Runs) bool {
	err := n.config.DataDir.SaveRuns(runs)
	if err != nil && !wal.IsTransient(err) {
		n.fence(err)
	}
	return err == nil
}
