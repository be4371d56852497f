package fsm

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// No other node executes a command. So the leader may end one by what it measures: its clock, its heap, its disk, and
// the size of the data and of the effects. The command is undone as after any limit, and the log gets only its error.
// Nothing is estimated, so a command that is within these limits when the leader looks has really been within them.
//
// The node does not end the command itself, because it is asked at moments at which no undo is possible. It leaves a
// verdict, and the command obeys when it next asks for room.

// guard ends a write.
type guard struct {
	mayRefuse bool // the write can be undone now
	isLarge   bool // see Store.LargeCommand
	mayGrow   bool // no size of the data ends the write, because it is a deletion or a backfill
	verdict   string
	errText   string // of the newest write that was undone
}

// DiskRoom is what the disks of the leader and of a majority have for one entry. The zero value means no limit.
type DiskRoom struct {
	// WriteBytes limits the new data and the garbage in the value files together. An undo may need as much again.
	WriteBytes int64
	// GrowthBytes limits the new data. It is 0 if the disks have room only for deletions.
	GrowthBytes int64
	// BackgroundBytes limits the new data of background work. It is 0 while clients still have some room.
	BackgroundBytes int64
}

// entryCopies: the node has checked the length of an entry against its disk, which covers about so much new data.
const entryCopies = 3

// heapCopies is how often a write may copy its arguments: into values, into operations and events, and these two
// into the entry of effects.
const heapCopies = 5

// pageBytes is about the size of a leaf of a collection.
const pageBytes = 4 << 10

// MaxCommandMs returns how long the node should let a command run. That is the usual time for the steps that a command
// may take. A limit of steps below the default does not shorten it.
func (s *Store) MaxCommandMs() int64 {
	const stepsPerMs = 10_000
	return max(s.maxSteps(), settingRows[commandMaxSteps].initial) / stepsPerMs
}

// EndCommand makes the write that runs end soon with an error, unless it must run to its end.
func (s *Store) EndCommand(errText string) { s.guard.verdict = errText }

// CanEndCommand reports whether a write runs that obeys EndCommand.
func (s *Store) CanEndCommand() bool { return s.canEnd() }

func (s *executor) canEnd() bool { return s.guard.mayRefuse && !s.meter.onlyCounts }

// LargeCommand reports whether the newest entry, or the one that runs, has a large command, and how that has ended.
// A command is large if it has taken more than the share that is always free for it. It must not go on without room.
// A small one does, or the memory of other clients would decide its outcome.
func (s *Store) LargeCommand() (errText string, isLarge bool) {
	return s.guard.errText, s.guard.isLarge || s.isLarge()
}

func (s *executor) isLarge() bool {
	if s.isPlaying {
		return s.room.takenBytes > quotaBytes
	}
	return s.limits.largeBytes > 0 && s.canEnd() && s.room.takenBytes > s.limits.largeBytes+s.quota.entryBytes
}

// beginWrite is called before a write that endWrite may undo.
func (s *executor) beginWrite(before *savepoint, mayRefuse, mayGrow bool) {
	s.guard.mayRefuse, s.guard.mayGrow, s.guard.verdict = mayRefuse, mayGrow, ""
	s.save(before)
	s.call.spec = nil
}

// endWrite undoes the write if it has an error.
func (s *executor) endWrite(before *savepoint, errText string) {
	s.guard.mayRefuse = false
	s.keepUnless(before, errText != "")
	if errText == resp.ErrNoMemoryOnLeader { // or values that could leave the memory would keep it out for ever
		s.space.GiveWay(s.room.wantedBytes())
	}
}

// guarded is beginWrite, metered work and endWrite. The memory of the write before it still counts.
func (s *executor) guarded(m *meter, mayGrow bool, work func()) (errText string) {
	var before savepoint
	s.beginWrite(&before, true, mayGrow)
	errText = s.metered(m, func() {
		work()
		s.checkWrite()
	})
	s.endWrite(&before, errText)
	return errText
}

// obey ends the write if there is a verdict.
func (s *executor) obey() {
	if s.guard.verdict != "" && s.canEnd() {
		panic(overLimit(s.guard.verdict))
	}
}

// checkWrite ends a write that has a verdict, or has taken too much. It is called whenever the write has asked for
// room, and at its end.
func (s *executor) checkWrite() {
	if !s.canEnd() {
		return
	}
	s.guard.isLarge = s.guard.isLarge || s.isLarge()
	if s.guard.verdict == "" {
		s.guard.verdict = s.excess()
	}
	s.obey()
}

// excess returns the error for a write whose entry has passed a limit of size, or "".
func (s *executor) excess() (errText string) {
	q, dataBytes := &s.quota, s.space.Bytes()
	switch {
	case s.disk.WriteBytes > 0 && s.takenDiskBytes() > s.disk.WriteBytes+entryCopies*q.entryBytes:
		return resp.ErrNoDiskOnLeader
	case !s.guard.mayGrow && dataBytes > s.maxDataOnDiskBytes():
		return resp.ErrMisconf
	case !s.guard.mayGrow && (dataBytes > s.maxDataBytes() || s.space.PinnedBytes() > s.maxPinnedBytes()):
		if q.isFarAboveLimit && s.MemoryIsFull() {
			return s.memoryRefusal()
		}
		return resp.ErrTooMuchMemory
	case int64(s.observer.events.bytes-s.maxReplyBytes)-2*q.entryBytes > s.limits.scriptBytes:
		return resp.ErrTooManyChanges
	}
	return ""
}

// takenDiskBytes returns the room that the entry has taken so far: its garbage in the value files, and its new data.
// A cold value that has come into the memory is garbage in its file, and the next snapshot writes it again.
func (s *executor) takenDiskBytes() int64 {
	return s.space.WrittenBytes() + s.space.Bytes() - s.quota.dataBytes - (s.space.ColdBytes() - s.quota.coldBytes)
}

// maxDataOnDiskBytes returns the size to which the disks let the current entry take the data.
func (s *executor) maxDataOnDiskBytes() int64 {
	if s.disk.WriteBytes == 0 {
		return math.MaxInt64
	}
	return s.quota.dataBytes + s.disk.GrowthBytes + entryCopies*s.quota.entryBytes + pageBytes
}

// maxDataBytes returns the size to which maxmemory lets the current entry take the data.
func (s *executor) maxDataBytes() int64 {
	return max(s.limits.dataBytes, s.quota.dataBytes+s.freeBytes())
}

// maxPinnedBytes is maxDataBytes for keyspace.Space.PinnedBytes. All members must hold these in their memory.
func (s *executor) maxPinnedBytes() int64 {
	return max(s.limits.pinnedBytes-s.borrowedBytes(), s.quota.pinnedBytes+s.freeBytes())
}

// freeBytes is entryFreeBytes, unless nothing would ever free them. As in Redis, a full node accepts commands such as
// EXPIRE and XREADGROUP although they make keys larger, but not without end.
func (s *executor) freeBytes() int64 {
	if s.quota.isFarAboveLimit && s.MemoryIsFull() {
		return 0
	}
	return entryFreeBytes
}

// growthBytes returns how much the current command may add to the data. A command that can do a part of its work uses
// this number to stay within the limits.
func (c *call) growthBytes() int64 {
	s := c.store
	return min(min(s.maxDataOnDiskBytes(), s.maxDataBytes())-s.space.Bytes(), s.maxPinnedBytes()-s.space.PinnedBytes())
}

// mayGrow reports whether no size of the data ends the command.
func (c *Command) mayGrow() bool { return c.frees() >= command.Items }

// maxEffectsBytes limits the effects of a write. Each member must hold them in its memory, so they get no more than a
// command of the smallest one.
func (s *executor) maxEffectsBytes() int64 {
	if !s.followsPlan() {
		return math.MaxInt64
	}
	pinnedBytes := max(s.space.PinnedBytes(), s.quota.pinnedBytes) + s.borrowedBytes()
	return s.settings.leastPlan().WithKeys(pinnedBytes).MaxCommandBytes()
}

// reserveEntry is the last step of a write in a round. It makes the entry long enough while the write can still be
// undone.
func (s *executor) reserveEntry(replyBytes int) {
	o := s.observer
	r, bytes := o.round, o.waitingBytes()
	if bytes+replyBytes < askStepBytes {
		return
	}
	if s.canEnd() && int64(bytes) > s.maxEffectsBytes() {
		panic(overLimit(resp.ErrTooManyChanges))
	}
	if r.hasReplies {
		bytes += replyBytes
	}
	const headBytes = 32 // of the records
	keys := &r.spaces[keysSpace]
	if !keys.HasRoomAround(len(r.entry)+headBytes, bytes-keys.Len()+headBytes) {
		o.growEntry(bytes)
	}
}

// growEntry makes room for so many bytes in the entry of the round. It asks for the memory of a long one.
func (o *observer) growEntry(bytes int) {
	r := o.round
	if need := len(r.entry) + bytes; need > max(cap(r.entry), askStepBytes) {
		capacity := bigbytes.Capacity(r.entry, need, len(r.entry))
		o.room.take(capacity)
		r.entry = bigbytes.WithCapacity(r.entry, capacity)
	}
}

// waitingEffectsBytes returns the length of the effects since the last write.
func (s *executor) waitingEffectsBytes() int64 {
	if !s.isInRound {
		return 0
	}
	return int64(s.observer.waitingBytes())
}

// waitingBytes returns the length of the operations and events that the entry of the round has not got yet.
func (o *observer) waitingBytes() int {
	bytes := o.events.bytes
	for i := range o.round.spaces {
		bytes += o.round.spaces[i].Len()
	}
	return bytes
}
