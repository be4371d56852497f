package machine

// DiskAccount says what takes the room of a node's volume, and what must stay free. All figures are in bytes.
//
// Only a snapshot frees room: it cuts the log, and says which values are garbage. But it needs room first. So that
// room is reserved, and writes get only the rest:
//
//	| others | snapshot | log | values | room for writes | next snapshot | min-free-bytes |
//	                                   |<-------------------- free -------------------->|
type DiskAccount struct {
	MinFreeBytes int64

	// The node measures these.
	FreeBytes         int64 // with the file of ReserveFileBytes
	BallastBytes      int64 // the log deletes this file when it needs the room
	LogBytes          int64
	SnapshotBytes     int64 // of the newest snapshot, with its deltas
	WritingBytes      int64 // of the snapshot that is being written
	AllSnapshotsBytes int64 // of these two, the older one, and one that is being received
	ValueBytes        int64 // of the value files, with the garbage that no reader holds
	LargestFileBytes  int64 // of the value files
	FeedBytes         int64 // of the feed of changes, which gives way to the data
	HeldBytes         int64 // that would be free without slow readers of a snapshot or a view
	ClosingBytes      int64 // of deleted files that reads of clients still hold
	Dumps             Dumps

	// The machine takes these from the state.
	DataBytes         int64
	ColdBytes         int64 // the part of the data that is in the value files
	NextSnapshotBytes int64 // an estimate, rather too high than too low
}

// Dumps are the files that a node in the place of Redis writes at its stop. Each has all data.
type Dumps struct {
	Count        int64 // also of those that do not exist yet
	Bytes        int64
	WritingBytes int64 // of the file that will replace one
}

// EstimateSnapshot returns the size of the snapshot of a state. It is rather too high than too low.
func EstimateSnapshot(dataBytes, coldBytes, pinnedBytes, keptBytes int64) int64 {
	return keptBytes + max(dataBytes-coldBytes, min(pinnedBytes, dataBytes))
}

// ClosedBytes returns the space that a node keeps for votes and small entries. With less, it refuses all writes,
// also those of the leader. This limit is low because such a follower falls behind and cannot serve clients.
func ClosedBytes(minFreeBytes int64) int64 { return min(minFreeBytes/16, 8<<20) }

// WantedBytes returns the free space below which writes stop.
func (a *DiskAccount) WantedBytes() int64 { return a.FreeBytes - a.RoomBytes() }

// ReserveFileBytes returns how much of the free space the node holds, see wal.Reserve. Then the next snapshot
// fits even if another program fills the volume. An older snapshot holds a part of that room already. The snapshot
// that is being written gets its part a little ahead. A node with little data needs little for its log.
func (a *DiskAccount) ReserveFileBytes() int64 {
	heldBytes := a.AllSnapshotsBytes - a.SnapshotBytes + a.WritingBytes/8
	valueBytes := a.sharedBytes() + a.compactionBytes()
	return max(0, a.NextSnapshotBytes-heldBytes) + valueBytes + min(a.MinFreeBytes/4*3, 4*a.DataBytes)
}

// RoomBytes returns how much writes may still take. It is negative if the reserve is not complete.
func (a *DiskAccount) RoomBytes() int64 {
	now := a.FreeBytes + min(a.WritingBytes, a.NextSnapshotBytes) - a.NextSnapshotBytes - a.MinFreeBytes
	later := a.roomAfterSnapshotBytes() // less if the data have grown faster than their log
	return min(now, later) - a.sharedBytes() - a.compactionBytes()
}

// roomAfterSnapshotBytes returns the room when the next snapshot has replaced the newest one and the log.
func (a *DiskAccount) roomAfterSnapshotBytes() int64 {
	free := a.FreeBytes + a.WritingBytes + a.SnapshotBytes + a.LogBytes - a.NextSnapshotBytes
	return free - a.NextSnapshotBytes - a.MinFreeBytes
}

func (a *DiskAccount) usableBytes() int64 { return a.FreeBytes + a.BallastBytes }

func (a *DiskAccount) isClosed() bool { return a.usableBytes() < ClosedBytes(a.MinFreeBytes) }

// hasRoomForFlush reports whether the log may grow by so many bytes for a deletion of all data, also if it is closed.
func (a *DiskAccount) hasRoomForFlush(bytes int64) bool {
	return a.usableBytes()-bytes >= ClosedBytes(a.MinFreeBytes)/8
}

// LogReserveBytes returns the free space that values must leave. Clients that only read can make a node spill, and
// that must not close its log. The node has refused all entries that write values before, see ownWindow.
// The ballast is no part of it: values could take its room in the moment after its deletion.
func (a *DiskAccount) LogReserveBytes() int64 { return a.lastBytes() / 2 }

// ReplayReserveBytes is LogReserveBytes at a start. The replay must write again what the process before has written
// while the disk had more room.
func (a *DiskAccount) ReplayReserveBytes() int64 {
	return max(0, ClosedBytes(a.MinFreeBytes)/2-a.BallastBytes)
}

// spareBytes returns how much the log can take before the next snapshot does not fit at all. Deletions and the
// entries of a leader may go so far.
func (a *DiskAccount) spareBytes() int64 {
	return a.usableBytes() - max(0, a.NextSnapshotBytes-a.WritingBytes) - a.lastBytes()
}

// lastBytes is the end of the free space. A snapshot leaves half of it, see replica.SnapshotWriter.
func (a *DiskAccount) lastBytes() int64 { return 4 * ClosedBytes(a.MinFreeBytes) }

// worthBytes returns how much a snapshot must free to be worth its time.
func (a *DiskAccount) worthBytes() int64 {
	least := ClosedBytes(a.MinFreeBytes) // about a segment of the log
	if a.spareBytes() < 0 {
		return least
	}
	return max(least, min(a.DataBytes/16, a.MinFreeBytes/2))
}

// sharedBytes returns what the cold values lack of their full size, because copies of a key share them. Any change,
// also a deletion of items, may take that room, and it adds no data.
func (a *DiskAccount) sharedBytes() int64 { return max(0, a.ColdBytes-a.ValueBytes) }

// compactionBytes returns the room that the compaction of one value file needs besides min-free-bytes. Files grow with
// the data. An unusually large file has one long value. It needs no copy when that value is deleted.
func (a *DiskAccount) compactionBytes() int64 {
	return max(0, min(a.LargestFileBytes, a.ValueBytes/8)-a.MinFreeBytes/2)
}

func (a *DiskAccount) garbageBytes() int64 { return max(0, a.ValueBytes-a.ColdBytes) }

// KeptGarbageBytes returns how much garbage a cleaning of the value files may leave: a third of the room that there
// would be without any. The more it leaves, the less it must copy.
func (a *DiskAccount) KeptGarbageBytes() int64 { return max(0, a.RoomBytes()+a.garbageBytes()) / 3 }
