package replica

import (
	"time"

	"redoubt/wal"
)

// The older snapshot and the oldest changes of the feed are deleted before writes are refused: when
// the free space falls below MinFreeBytes and a quarter (changesFraction) more.
const changesFraction = 4

// watchDisk checks the free space every second, so that writes are refused before the log has no
// room.
func (n *Node) watchDisk() {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		free, err := n.makeRoom()
		if err != nil {
			n.fence(err)
			return
		}
		n.config.values.Files.SetReserve(n.wantedFreeBytes() - n.config.MinFreeBytes/2)
		n.checkValueFiles()
		n.post(diskEvent{free, n.config.DataDir.BallastBytes()})
		select {
		case <-n.quit:
			return
		case <-ticker.C:
		}
	}
}

// wantedFreeBytes includes the next thin snapshot, because deleted values leave the disk only after it.
func (n *Node) wantedFreeBytes() uint64 {
	if f := n.newest.Load(); f != nil && f.isThin {
		return n.config.MinFreeBytes + uint64(f.bytes)
	}
	return n.config.MinFreeBytes
}

// comfortableFreeBytes is the free space below which the node deletes what it does not need.
func (n *Node) comfortableFreeBytes() uint64 {
	return n.wantedFreeBytes() + n.config.MinFreeBytes/changesFraction
}

// makeRoom deletes what the node does not need if space is short. It returns the free space.
func (n *Node) makeRoom() (uint64, error) {
	dir, wanted := n.config.DataDir, n.comfortableFreeBytes()
	free, err := dir.FreeBytes()
	if err != nil || free >= wanted && !n.noRoom.Load() {
		return free, err
	}
	if err := dir.RemoveOldSnapshots(n.newestSnapshot(), 1); err != nil && !wal.IsTransient(err) {
		return 0, err
	}
	if free, err = dir.FreeBytes(); err == nil && n.config.Changes != nil && free < wanted {
		n.config.Changes.MakeRoom(int64(wanted - free))
	}
	return free, err
}

// MakeDiskRoom reports whether another file may take so many bytes now, without getting writes refused. It deletes
// the older snapshot if that is necessary.
func (n *Node) MakeDiskRoom(bytes int64) bool {
	dir := n.config.DataDir
	fits := func() bool {
		free, err := dir.FreeBytes()
		return err == nil && free >= n.comfortableFreeBytes()+uint64(bytes)
	}
	return fits() || dir.RemoveOldSnapshots(n.newestSnapshot(), 1) == nil && fits()
}

// SnapshotReserveBytes estimates how much more of the disk the node takes until its next snapshot has cut the log.
// That snapshot is due when the log is as long as a snapshot.
// It needs the result of Node.Status.
func (s *Status) SnapshotReserveBytes() int64 {
	snapshotBytes := max(s.Store.MemoryBytes-s.Store.ColdBytes, s.Store.PinnedBytes)
	return snapshotBytes + max(0, snapshotBytes-int64(s.WAL.Bytes))
}

// diskSeen passes the free space to the machine, and logs when it becomes low or sufficient.
func (n *Node) diskSeen(free, ballast uint64) {
	if n.noRoom.Load() { // the free space does not show a quota
		free = 0
	}
	n.disk.Store(free)
	m := n.machine
	m.BallastBytes = ballast
	wasFull := m.DiskFull()
	m.Disk(free, n.wantedFreeBytes())
	figures := []any{
		"event", "disk", "dir", n.config.DataDir.Path, "free_bytes", free, "wanted_bytes", n.wantedFreeBytes(),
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

// saveRuns carries out Effects.SaveRuns. It does not use the logger, so that no client waits for it.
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
