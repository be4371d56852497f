package machine

import "redoubt/fsm"

// ClosedBytes returns the space that a follower keeps for votes and small entries. With less, it
// refuses writes of the leader too. This limit is low because such a follower falls behind and cannot
// serve clients.
func ClosedBytes(minFree uint64) uint64 { return min(minFree/16, 8<<20) }

// roomyFraction: the disk has room again when an eighth more than the wanted space is free.
// Otherwise writes would stop and continue every second.
const roomyFraction = 8

// shrunkFraction is the part of the data that must be deleted on a full disk before a snapshot is worth its time.
const shrunkFraction = 16

// Disk records the free space and the wanted free space. A leader with too little transfers its
// leadership, or refuses writes if no majority has room. A snapshot is made so that the log can be
// cut, and another one before the log takes the rest of the space, or when it frees deleted data.
func (m *Machine) Disk(free, minFree uint64) {
	full := free < minFree || m.diskFull && free-minFree < minFree/roomyFraction
	usable := free + m.BallastBytes // the log deletes the ballast when it needs the space
	closed := usable < ClosedBytes(minFree)
	used := m.memory.data.used
	hasShrunk := used+min(used/shrunkFraction, minFree/2) < m.snapshot.dataBytes
	if full && (!m.diskFull || hasShrunk || !closed && uint64(m.snapshot.bytesSince) > usable/2) {
		m.snapshot.wanted = true
	}
	m.diskFull, m.diskClosed = full, closed
	m.Core.SetLowDisk(m.diskFull)
}

// maxDeletionBytes keeps one entry from taking the rest of a disk.
const maxDeletionBytes = 1 << 20

// takesDeletion reports whether this leader appends an entry although the disks are almost full. Otherwise nobody
// could get rid of the data that fill them.
func (m *Machine) takesDeletion(entry []byte) bool {
	return !m.diskClosed && len(entry) <= maxDeletionBytes && fsm.OnlyDeletes(entry, m.limits.Databases)
}

// DiskFull reports whether the disk has less free space than wanted.
func (m *Machine) DiskFull() bool { return m.diskFull }
