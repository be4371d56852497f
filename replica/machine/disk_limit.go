package machine

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
)

// If nobody has set maxmemory, the limit for the data follows the disks. Each node reports two limits:
//   - That of its volume. It grows if the volume does. The lowest of all members counts, see memory.go.
//   - That of the room which others have left. It counts only if a majority has no more. So one full disk makes no
//     other node evict keys or refuse writes.

const (
	// volumeFraction: the data may take a third of a volume, as by config.Settings.FitVolume.
	volumeFraction = 3
	// The limits change when the room has differed by more than 1/steadyFraction for steadyMs. Each change is an
	// entry, and may evict keys.
	steadyFraction = 16
	steadyMs       = 2000
)

// ownBytes returns what the node could use of its volume, if it had no files yet. It leaves out the room for the
// dumps of full data. So the limit does not fall when they are written.
func (a *DiskAccount) ownBytes() int64 {
	d := &a.Dumps
	bytes := a.usableBytes() + a.LogBytes + a.AllSnapshotsBytes + a.ValueBytes + a.HeldBytes + a.FeedBytes
	bytes += a.ClosingBytes + d.Bytes + d.WritingBytes
	dumpBytes := (bytes - a.fixedBytes()) / (5 + 2*d.Count) * 2 // as much as a snapshot, see dataLimit
	return bytes - max(d.Bytes, d.Count*dumpBytes)
}

// fixedBytes is min-free-bytes, the ballast, and the segments that always stay.
func (a *DiskAccount) fixedBytes() int64 { return a.MinFreeBytes + a.MinFreeBytes/4 }

// dataLimit returns how much data can be overwritten for ever within so many bytes: two snapshots take two fifths
// each, and the log the rest. It is never tiny, because evicting the last keys would not help.
func (a *DiskAccount) dataLimit(bytes int64) int64 {
	return max((bytes-a.fixedBytes())/5*2, a.MinFreeBytes/8, 1)
}

// stuckBytes replaces ownBytes while the next snapshot does not fit, so that the old files cannot go. Its dataLimit
// is that of data whose snapshot fits.
func (a *DiskAccount) stuckBytes() int64 {
	share := float64(max(0, a.usableBytes()-a.lastBytes())) / float64(a.NextSnapshotBytes+1)
	return a.fixedBytes() + 2*int64(min(share*float64(a.DataBytes), float64(a.ownBytes())))
}

// diskLimit follows DiskAccount.ownBytes, but not its small or brief changes.
type diskLimit struct {
	bytes    uint64 // for the data; 0 = no limit
	ownBytes int64  // from which it follows

	// Since sinceMs, all measurements have differed in one direction, at least as far as nearestBytes.
	nearestBytes int64
	sinceMs      int64
	direction    int
}

// follow reports whether ownBytes has changed.
func (l *diskLimit) follow(a *DiskAccount, own, upMs int64) bool {
	tolerance := max(l.ownBytes-a.MinFreeBytes, a.MinFreeBytes) / steadyFraction
	direction := 0
	if max(own-l.ownBytes, l.ownBytes-own) > tolerance {
		direction = cmp.Compare(own, l.ownBytes)
	}
	if direction != l.direction {
		l.direction, l.sinceMs, l.nearestBytes = direction, upMs, own
	}
	if cmp.Compare(l.nearestBytes, own) == direction {
		l.nearestBytes = own
	}
	if l.bytes > 0 && (direction == 0 || upMs-l.sinceMs < steadyMs) {
		return false
	}
	l.ownBytes, l.direction = l.nearestBytes, 0
	l.bytes = uint64(a.dataLimit(l.ownBytes))
	return true
}

// followDisk updates the limits of this node.
func (m *Machine) followDisk() {
	l, a := &m.disk.limit, m.measuredAccount()
	own := a.ownBytes()
	if m.diskFull && m.snapshot.failed {
		own = min(own, a.stuckBytes())
	}
	if !m.limits.FollowsDisk || !l.follow(&a, own, m.upMs()) {
		return
	}
	ofVolume := uint64(l.ownBytes / volumeFraction)
	if old := m.limits.MaxMemoryBytes; ofVolume > old+old/steadyFraction {
		m.limits.MaxMemoryBytes = ofVolume
	}
}

// maxDataBytes returns how much data this node can hold now; 0 = no limit.
func (m *Machine) maxDataBytes() uint64 { return lower(m.limits.MaxMemoryBytes, m.disk.limit.bytes) }

// limitOfDisks returns the highest limit for which a majority has room. Without one, it is math.MaxUint64.
func (m *Machine) limitOfDisks() uint64 { return m.limitOfMajority(m.limitOfDisk) }

func (m *Machine) limitOfDisk(id raft.NodeID) uint64 {
	return cmp.Or(m.memoryOf(id).disk, math.MaxUint64)
}

// limitOfMajority returns the highest limit that a majority has at least.
func (m *Machine) limitOfMajority(limitOf func(raft.NodeID) uint64) uint64 {
	var limits []uint64
	for _, member := range m.Core.Members() {
		limits = append(limits, limitOf(member.ID))
	}
	slices.Sort(limits)
	config := m.Core.Config()
	for _, limit := range slices.Backward(limits) {
		if config.HasQuorum(func(member raft.Member) bool { return limitOf(member.ID) >= limit }) {
			return limit
		}
	}
	return math.MaxUint64
}

// minWriteBytes lets deletions of usual sizes pass on any disk.
const minWriteBytes = 1 << 20

// RoomForEntry returns what the leader may let one entry take, if a majority has so many spare bytes. The applier
// cannot pause within an entry, so the commands and their undo get a third of the room each. The last third is for the
// garbage of earlier entries.
func (a *DiskAccount) RoomForEntry(majoritySpareBytes int64) fsm.DiskRoom {
	spareBytes := min(a.spareBytes(), majoritySpareBytes)
	return fsm.DiskRoom{
		WriteBytes:  max(spareBytes/3, minWriteBytes),
		GrowthBytes: max(spareBytes-a.MinFreeBytes/2, 0) / 3, // deletions and the cleaning need the rest

		BackgroundBytes: max(min(a.RoomBytes(), spareBytes-a.MinFreeBytes)-a.MinFreeBytes/2, 0) / 3,
	}
}

// spareBytesOfFollowers returns the DiskAccount.spareBytes that the followers of a majority have.
func (m *Machine) spareBytesOfFollowers() int64 {
	return int64(m.limitOfActiveMajority(func(id raft.NodeID) uint64 {
		return uint64(max(1, m.windowOf(id).spareBytes()))
	}))
}

// limitOfActiveMajority is limitOfMajority without the members that are down. If no majority answers, it returns
// math.MaxInt64, so only the leader counts.
func (m *Machine) limitOfActiveMajority(limitOf func(raft.NodeID) uint64) uint64 {
	limit := m.limitOfMajority(func(id raft.NodeID) uint64 {
		if id != m.Core.ID() && m.ticks-m.heard.get(id) > uint64(m.Core.ElectionTicks()) {
			return 0
		}
		return limitOf(id)
	})
	return lower(limit, math.MaxInt64)
}

// NeedsCleaning reports whether garbage must go before the next entry. Garbage may always take half of the room.
// Otherwise a short disk would be cleaned after each entry.
func (a *DiskAccount) NeedsCleaning(garbageBytes int64) bool {
	return garbageBytes > max(a.spareBytes(), a.worthBytes())
}
