package fsm

import (
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
)

// Each command of an entry has the limits that it would have alone. The entry as a whole has a small quota of the
// cluster's time and memory. When the first commands have used up the quota, the remaining commands are postponed: the
// leader skips them, and the client's node sends them again (Result.Postponed). So other clients get a turn between
// the long commands of a pipeline, and a pipeline as a whole has almost no limit.

const (
	quotaSteps = 250_000 // about 25 ms
	quotaWaits = 800     // for a quick disk, that is as long
	quotaBytes = 4 << 20 // of replies and moved bytes; and of new data, for which the end of the entry makes room
)

// quota is what the finished commands of the current entry have taken.
type quota struct {
	// When the commands began.
	entryBytes                        int64
	dataBytes, pinnedBytes, coldBytes int64 // of the keyspace
	waits                             int   // of the keyspace, for the disk
	isFarAboveLimit                   bool  // see exceedsLimits; a deletion may end it
	isTight                           bool  // even a small write may pass a limit of size

	commands     int
	arguments    int // of the writes, also within scripts
	steps        int64
	repliedBytes int64
	movedBytes   int64 // that the writes have counted and published; their effects are about as long
	isFull       bool

	movesBackfill bool // the end of the entry advances the backfills
	hasEnded      bool // a command was postponed, so all later ones are too
	// For these, see predecessor.go.
	lacksPredecessor, stopsSuccessors bool

	// hasReturned: the last command was a Gone, which may have put popped items back. Waiters get these items only
	// after the last Gone in a row. Otherwise each client that is about to leave would get the items and return them.
	hasReturned bool
}

// beginQuota is called after updateLimits.
func (s *executor) beginQuota(entryBytes int) {
	q := &s.quota
	*q = quota{entryBytes: int64(entryBytes), waits: s.space.Waits()}
	q.dataBytes, q.pinnedBytes, q.coldBytes = s.space.Bytes(), s.space.PinnedBytes(), s.space.ColdBytes()
	q.isFarAboveLimit = s.exceedsLimits(q.dataBytes, q.pinnedBytes)
	q.isTight = q.isFarAboveLimit || s.disk.WriteBytes > 0 && s.disk.GrowthBytes < 2*quotaBytes
}

// exceedsLimits reports whether data of these sizes are larger than any command may make them.
func (s *executor) exceedsLimits(dataBytes, pinnedBytes int64) bool {
	return dataBytes > s.limits.dataBytes || pinnedBytes+s.borrowedBytes() > s.limits.pinnedBytes
}

// countInQuota is called after each write.
func (s *executor) countInQuota(steps int64, replyBytes int) {
	q := &s.quota
	q.commands++
	q.steps += steps
	q.repliedBytes += int64(replyBytes)
	bytes := q.repliedBytes + max(0, q.movedBytes-heapCopies*q.entryBytes)
	bytes = max(bytes, s.space.Bytes()-q.dataBytes)
	// A slow reader is paused only between two parts, so their replies are as short as those of reads.
	isLong := bytes >= quotaBytes || q.repliedBytes >= readPartBytes
	q.isFull = q.steps >= quotaSteps || isLong || s.mayUseDisk() && s.hasUsedDisk()
}

// mayUseDisk reports whether the entry has a limit of the disk, and cold values that could reach it.
func (s *executor) mayUseDisk() bool { return s.quota.coldBytes > 0 && s.disk.WriteBytes > 0 }

// hasUsedDisk reports whether the entry has had its quota of the disk.
func (s *executor) hasUsedDisk() bool {
	maxBytes := min(quotaBytes, s.disk.WriteBytes/2)
	return s.space.Waits()-s.quota.waits >= quotaWaits || s.takenDiskBytes() >= maxBytes
}

// postpones reports whether a command must wait for another entry. A Gone is never postponed: its client has left, so
// nobody would send the Gone again.
func (s *executor) postpones(c *Command) bool {
	if s.isLate && s.mayComeTooLate(c) {
		s.quota.hasEnded = true
	}
	return (s.quota.isFull || s.quota.hasEnded) && c.Gone == nil && c.Literal == nil
}

// mayComeTooLate reports whether RoundOptions.IsLate postpones a command. Any write may be long, whatever its flags
// say. But a client that is blocked already must be able to get its reply, or to leave.
func (s *executor) mayComeTooLate(c *Command) bool {
	isBlocked := c.Gone != nil || c.Waiting != nil && (c.Waiting.Stop || s.waiters.find(c.Waiting.Since) != nil)
	return c.Class() == command.Write && !isBlocked && (c.Exec != nil || c.User != acl.Node)
}

// renewLimits gives a later command of the entry its own limits. The commands share the buffer of the replies.
// Otherwise it could pass maxmemory-clients, and the client would lose its pops. So a command whose reply does not fit
// behind the others is undone and postponed.
func (s *executor) renewLimits() {
	if s.quota.commands > 0 {
		s.meters.writes = s.newMeter()
		s.meters.writes.replyBytes -= s.quota.repliedBytes
	}
}
