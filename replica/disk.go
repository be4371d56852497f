package replica

import (
	"cmp"
	"math"
	"path/filepath"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/changes"
	"redoubt/replica/cold"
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

// diskWatcher is the goroutine that measures the disk.
type diskWatcher struct {
	// These do not change after the start.
	config    *Config
	wal       *wal.Log
	values    *cold.Store
	life      *lifecycle
	raft      *raftLoop
	logWriter *logWriter
	apply     *applyLoop
	snapshots *snapshotter

	// Any goroutine may use these.
	due               chan struct{} // asks for a measurement soon
	longestEntryBytes atomic.Int64  // the reserve is at least as large
	unfinishedAfter   atomic.Uint64 // last entry of the log when the newest transfer to this node ended

	// The watcher writes these, and any goroutine may read them.
	newestReport atomic.Pointer[reportMark]
	measured     atomic.Pointer[machine.DiskAccount]
}

// run measures the disk every second, and more often if somebody asks for it.
func (d *diskWatcher) run() {
	ticker := time.NewTicker(maxDiskPause)
	defer ticker.Stop()
	for {
		report, err := d.measure()
		if err == nil {
			report, err = d.makeRoom(report)
		}
		if err == nil {
			err = d.holdReserve(report)
		}
		if err != nil {
			d.life.fence(err)
			return
		}
		reserveBytes := report.LogReserveBytes()
		if d.raft.recent.Load().Loading != nil {
			reserveBytes = report.ReplayReserveBytes()
		}
		d.values.Files.SetReserve(uint64(reserveBytes))
		d.measured.Store(&report.DiskAccount)
		if feed := d.apply.fanout.feed.Load(); feed != nil { // the log gets the other half
			feed.SetRoom(max(0, d.accountWith(report).RoomBytes()/2))
		}
		d.checkValueFiles()
		d.raft.post(diskEvent(report))
		close(d.newestReport.Swap(newReportMark()).replaced)
		if !d.life.sleep(minDiskPause) {
			return
		}
		select {
		case <-d.life.quit:
		case <-d.due:
		case <-ticker.C:
		}
	}
}

// holdReserve leaves the file of the process before as it is, until the node knows its data again. A start after a
// crash copies the last segment, and the ballast has no room for a long entry in it.
func (d *diskWatcher) holdReserve(r machine.DiskReport) error {
	if d.config.Reserve == nil || d.raft.recent.Load().Loading != nil {
		return nil
	}
	return d.config.Reserve.Hold(max(d.accountWith(r).ReserveFileBytes(), d.longestEntryBytes.Load()))
}

func (d *diskWatcher) measureSoon() {
	select {
	case d.due <- struct{}{}:
	default:
	}
}

// reportMark says when the machine has got a measurement.
type reportMark struct {
	at       time.Time
	replaced chan struct{} // closed when it has got the next one
}

func newReportMark() *reportMark { return &reportMark{time.Now(), make(chan struct{})} }

// measureBefore waits for a recent measurement before a long entry. Another program may just have filled the disk,
// and the ballast covers only short entries. The wait is short, because the disk may hang.
func (d *diskWatcher) measureBefore(entryBytes int) {
	const recent = 2 * minDiskPause
	if int64(entryBytes) <= machine.ClosedBytes(int64(d.config.MinFreeBytes))/2 || d.config.MinFreeBytes == 0 {
		return
	}
	mark := d.newestReport.Load()
	isLongest := d.noteLongEntry(min(int64(entryBytes), int64(d.config.MinFreeBytes)))
	if !isLongest && time.Since(mark.at) < recent {
		return
	}
	d.measureSoon()
	select {
	case <-mark.replaced:
	case <-time.After(recent):
	}
}

// noteLongEntry reports whether the reserve must grow for an entry.
func (d *diskWatcher) noteLongEntry(bytes int64) (isLongest bool) {
	for d.config.Reserve != nil {
		longest := d.longestEntryBytes.Load()
		if bytes <= longest || d.longestEntryBytes.CompareAndSwap(longest, bytes) {
			return bytes > longest
		}
	}
	return false
}

// measure reads the free space last. So files that grow meanwhile make it rather too low than too high.
func (d *diskWatcher) measure() (r machine.DiskReport, err error) {
	dir, values := d.config.DataDir, d.values.Files.Stats()
	r.IsCleaning = d.logWriter.compactTo.Load() > 0 || d.snapshots.cleanings.Load() > 0
	r.WriteSeq, r.SpilledBytes = d.logWriter.wroteSeq.Load(), values.WrittenBytes
	r.MinFreeBytes = int64(d.config.MinFreeBytes)
	r.LogBytes, r.WritingBytes = d.wal.Stats().Bytes, d.snapshots.writingBytes.Load()
	r.AllSnapshotsBytes = dir.SnapshotsBytes() + d.values.Files.StagedBytes()
	if feed := d.apply.fanout.feed.Load(); feed != nil {
		r.FeedBytes = feed.Stats().Bytes
	}
	if d.config.Dumps != nil {
		r.Dumps = d.config.Dumps()
	}
	r.ValueBytes, r.HeldBytes = d.values.Files.UnheldBytes(), d.values.Files.HeldBytes()
	r.ClosingBytes, r.LargestFileBytes = d.values.Files.ClosingBytes(), d.values.Files.LargestBytes()
	if f := d.snapshots.newest.Load(); f != nil {
		r.SnapshotBytes = f.chain.Bytes()
	}
	if d.logWriter.noRoom.Load() { // the free space does not show a quota
		return r, nil
	}
	r.BallastBytes = int64(dir.BallastBytes())
	free, err := dir.FreeBytes()
	r.FreeBytes = int64(min(free, math.MaxInt64/4))
	// A commit deletes the old snapshot while WritingBytes still counts the new one. Writes must not get the freed
	// room, because the next snapshot needs it.
	if r.WritingBytes > 0 && (d.snapshots.isCommitting.Load() || d.snapshots.writingBytes.Load() < r.WritingBytes) {
		r.FreeBytes = min(r.FreeBytes, d.measured.Load().FreeBytes)
	}
	return r, err
}

// accountWith returns the account for a measurement that the machine has not got yet.
func (d *diskWatcher) accountWith(r machine.DiskReport) *machine.DiskAccount {
	a, recent := r.DiskAccount, &d.raft.recent.Load().Disk
	a.DataBytes, a.ColdBytes, a.NextSnapshotBytes = recent.DataBytes, recent.ColdBytes, recent.NextSnapshotBytes
	return &a
}

// makeRoom deletes what the node does not need if room is short. It returns the measurement after that.
func (d *diskWatcher) makeRoom(r machine.DiskReport) (_ machine.DiskReport, err error) {
	a := d.accountWith(r)
	comfortBytes := max(a.MinFreeBytes, a.NextSnapshotBytes/2) / changesFraction
	if a.RoomBytes() >= comfortBytes+a.LogBytes+a.SnapshotBytes { // the older snapshot causes no early one
		return r, nil
	}
	err = cmp.Or(d.config.DataDir.RemoveOldSnapshots(d.snapshots.newestSnapshot(), 1), d.removeUnfinished())
	if err != nil && !wal.IsTransient(err) {
		return r, err
	}
	feed := d.apply.fanout.feed.Load()
	if r, err = d.measure(); err != nil || feed == nil || r.IsCleaning {
		return r, err
	}
	lackingBytes := comfortBytes - d.accountWith(r).RoomBytes()
	if lackingBytes <= 0 {
		return r, nil
	}
	feed.MakeRoom(lackingBytes)
	return d.measure()
}

// removeUnfinished deletes the files of a broken transfer, if the log has grown since then. Another leader may have
// the entries that the sender lacked, and then nobody continues the transfer.
func (d *diskWatcher) removeUnfinished() error {
	dir, files, after := d.config.DataDir, d.values.Files, d.unfinishedAfter.Load()
	if d.raft.recent.Load().LastIndex <= after {
		return nil
	}
	if err := cmp.Or(dir.RemoveUnfinishedSnapshots(), files.RemoveAbandoned()); err != nil {
		return err
	}
	d.unfinishedAfter.CompareAndSwap(after, math.MaxUint64)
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
	if n.life.fenceUnlessTransient(dir.RemoveOldSnapshots(n.snapshots.newestSnapshot(), 1)) != nil {
		return
	}
	missingBytes := max(0, bytes-files.StagedBytes())
	fitsWithout := func(bytes int64) bool {
		free, err := dir.FreeBytes()
		return err == nil && free+uint64(bytes) >= uint64(dir.RoomForSnapshot(missingBytes))
	}
	if feed := n.Changes(); feed != nil && !fitsWithout(0) {
		before := feed.Stats().Bytes
		feed.MakeRoom(missingBytes)
		if feed.Stats().Bytes < before {
			return
		}
	}
	if !fitsWithout(0) {
		n.raft.post(lacksRoomEvent{offer, fitsWithout(n.discardableBytes()), n.apply.loading.Load()})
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
	if f := n.snapshots.newest.Load(); f != nil {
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
	return fits() || dir.RemoveOldSnapshots(n.snapshots.newestSnapshot(), 1) == nil && fits()
}

// SnapshotReserveBytes returns the room that is reserved for snapshots. Writes stop if another file takes it.
func (s *Status) SnapshotReserveBytes() int64 { return s.Disk.WantedBytes() - s.Disk.MinFreeBytes }

// diskSeen passes a measurement to the machine, and logs when the disk becomes full or has room again.
func (r *raftLoop) diskSeen(report machine.DiskReport) {
	r.diskFree.Store(uint64(report.FreeBytes))
	m := r.machine
	wasFull := m.DiskFull()
	m.Disk(report)
	r.protectsSnapshot.Store(m.ProtectsSnapshot())
	if r.apply.isPaused.Load() {
		r.apply.spillSoon() // it tries the value files again
	}
	a := m.DiskAccount()
	figures := []any{
		"event", "disk", "dir", r.config.DataDir.Path, "free_bytes", report.FreeBytes, "wanted_bytes", a.WantedBytes(),
	}
	switch {
	case m.DiskFull() == wasFull:
	case !m.DiskFull():
		r.log.Info("the disk has room again: it takes writes", figures...)
	case len(r.recent.Load().Config.Members) > 1:
		r.log.Warn("the disk is almost full: writes are refused unless a majority of the members has room", figures...)
	default:
		r.log.Warn("the disk is almost full: writes are refused until there is room", figures...)
	}
}

// lacksRoom is applier.Hooks.LacksRoom.
func (l *applyLoop) lacksRoom(a *applier.Applier) bool {
	store := a.Store()
	isShort := store.CannotSpill() || l.raft.protectsSnapshot.Load() && store.HasColdValues()
	return l.awaitsCleaning(a) || isShort && a.Index() > l.snapshots.newestSnapshot()
}

// awaitsCleaning reports whether garbage takes room that the next entry may need, and begins the next step to free it.
func (l *applyLoop) awaitsCleaning(a *applier.Applier) bool {
	isCleaning := l.snapshots.cleanings.Load() > 0 // first, so that the figures include a cleaning that has ended
	store, files := a.Store(), l.storage.values.Files
	valueBytes, closingBytes := files.UnheldBytes(), files.ClosingBytes()
	if store.HoldsViews() { // for a client that may never read
		closingBytes = 0
	}
	if valueBytes+closingBytes == 0 {
		l.lastingGarbageBytes = 0
		return false
	}
	account := l.accountOfApplier(store, valueBytes)
	garbageBytes := valueBytes - account.ColdBytes
	l.lastingGarbageBytes = min(l.lastingGarbageBytes, garbageBytes)
	freeableBytes := garbageBytes - l.lastingGarbageBytes + closingBytes
	switch {
	case !account.NeedsCleaning(freeableBytes):
		return false
	case isCleaning:
		return true
	case l.raft.recent.Load().SnapshotFailed: // the entry may be the deletion that lets the next one fit
		return false
	case a.Index() > l.snapshots.newestSnapshot():
		l.raft.post(snapshotWantedEvent{})
		return true
	case closingBytes > 0: // a view holds them, and cannot end within an entry
		return true
	}
	if w := l.snapshots.cleanable.Swap(nil); w != nil && w.file.Meta.Index == a.Index() {
		l.snapshots.cleanValues(w, 0) // its first cleaning may have kept garbage, or a crash has ended it
		return true
	}
	l.lastingGarbageBytes = garbageBytes
	return false
}

// needsViewsFiles is applier.Hooks.NeedsViewsFiles.
func (l *applyLoop) needsViewsFiles() bool {
	isShort := l.isPaused.Load() || l.raft.recent.Load().Disk.RoomBytes() < 0
	return isShort && l.storage.values.Files.ClosingBytes() > 0
}

// diskRoom is applier.Hooks.DiskRoom.
func (l *applyLoop) diskRoom(majoritySpareBytes int64) fsm.DiskRoom {
	l.diskHadRoom = !l.raft.recent.Load().DiskFull
	account := l.accountOfApplier(l.applier.Store(), l.storage.values.Files.UnheldBytes())
	return account.RoomForEntry(majoritySpareBytes)
}

// accountOfApplier returns the newest measurement with the present values. The machine learns of them only after a
// round.
func (l *applyLoop) accountOfApplier(store *fsm.Store, valueBytes int64) machine.DiskAccount {
	a := *l.disk.measured.Load()
	a.FreeBytes -= max(0, valueBytes-a.ValueBytes)
	a.ValueBytes, a.DataBytes, a.ColdBytes = valueBytes, store.MemoryBytes(), store.ColdBytes()
	a.NextSnapshotBytes = machine.EstimateSnapshot(a.DataBytes, a.ColdBytes, store.PinnedBytes(), store.KeptBytes())
	return a
}

const stuckText = "memory and disk are full: the node applies no writes until the disk has room"

// awaitDisk stops the applier in the middle of an entry, where the kernel would otherwise kill the node. The leader
// prevents that for its own disk, but this one may be fuller. The node still votes.
func (l *applyLoop) awaitDisk() (hasWaited bool) {
	files := l.storage.values.Files
	if !files.IsFull() || l.applier.ExecutesLargeCommand() {
		return false
	}
	l.waitWhileStuck(func() bool { return files.IsFull() && !l.config.Heap.HasRoom(0) })
	return true
}

// waitWhileStuck also ends when a snapshot of the leader makes the entry unnecessary, see machine/stuck.go.
func (l *applyLoop) waitWhileStuck(isStuck func() bool) {
	for l.noteStuck(true); isStuck(); l.noteStuck(true) {
		if l.isStateEnding() {
			l.applier.AbandonEntry() // a load ends at its next read, see checkLoad
			return
		}
		if !l.life.sleep(maxDiskPause) {
			return
		}
	}
}

// isStateEnding reports whether the applier will soon discard or replace its state. Only the applier calls it.
func (l *applyLoop) isStateEnding() bool {
	return l.applies.contains(applier.EndsState) || l.applier.EndsStateLater()
}

// checkLoad is Loader.Check for a snapshot of the leader.
func (l *applyLoop) checkLoad() error {
	switch {
	case l.life.isStopping():
		return applier.ErrInterrupted
	case l.wasStuck && l.isStateEnding():
		return applier.ErrAbandoned
	}
	return nil
}

// notePause is called after each round of the applier.
func (l *applyLoop) notePause() {
	l.isPaused.Store(l.applier.AwaitsRoom())
	if l.applier.AwaitsRoom() && !l.wasStuck {
		l.disk.measureSoon() // that causes the next round
	}
	l.noteStuck(l.applier.AwaitsRoom() && l.applier.Store().CannotSpill() || l.refusedBytes() > 0)
}

// noteStuck shows whether the applier waits for room that may never come. Its clients must not wait as long.
func (l *applyLoop) noteStuck(isStuck bool) {
	switch {
	case isStuck == l.wasStuck:
	case isStuck:
		l.raft.post(raiseEvent{Name: machine.ProblemNoRoomForValues, Text: l.whyStuck(), Unready: true})
	default:
		l.raft.post(resolveEvent(machine.ProblemNoRoomForValues))
	}
	l.wasStuck = isStuck
	if isStuck {
		upMs := time.Since(l.began).Milliseconds()
		l.applies.edit(func(queued []applier.Item) { l.applier.ExpireBatches(queued, upMs) })
	}
}

func (l *applyLoop) whyStuck() string {
	need := l.applier.MemoryNeed()
	need.EntryBytes = max(need.EntryBytes, l.refusedBytes())
	if need.EntryBytes > 0 && !l.storage.values.Files.IsFull() {
		return need.Shortage(l.config.Heap.Plan()).Error()
	}
	return stuckText
}

// endReaders carries out Effects.EndReaders.
func (r *raftLoop) endReaders() {
	r.log.Warn("the disk is short: a backup, export, save or transfer is ended, because it holds deleted files",
		"event", "disk", "held_bytes", r.machine.DiskAccount().HeldBytes)
	r.life.wg.Go(r.values.Files.EndReaders)
}

// saveRuns carries out Effects.SaveRuns. It does not use the log writer, so that no client waits for it.
func (r *raftLoop) saveRuns(runs *wal.Runs) {
	r.life.wg.Go(func() { r.post(runsSavedEvent(r.writeRuns(runs))) })
}

// writeRuns reports whether runs is durable. On a full disk the old file stays valid.
func (r *raftLoop) writeRuns(runs *wal.Runs) bool {
	err := r.config.DataDir.SaveRuns(runs)
	if err != nil && !wal.IsTransient(err) {
		r.life.fence(err)
	}
	return err == nil
}
