package fsm

import (
	"redoubt/fsm/acl"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// No other node executes a command. So the leader may end one by what only it can know: its clock, its heap and its
// disk. The command is undone as after any limit, and the log gets only its error.
//
// The node does not end the command itself, because it is asked at moments at which no undo is possible. It leaves a
// verdict, and the command obeys at its next look at the heap or the clock.

// guard is the part of a room that ends a write of a client.
type guard struct {
	mayRefuse bool // the write can be undone now
	// isLarge: a command of the entry has taken so much that it must not go on without room, see countSize. A small
	// one does go on, or the memory of other clients would decide its outcome.
	isLarge bool
	verdict string // the error with which it must end
	errText string // of a large command that was undone
}

// guard is called before a write.
func (s *executor) guard(c *Command) {
	s.isGuarded = s.entry.origin.Boot != 0 && (c.Exec != nil || c.User != acl.Node) && c.Waiting == nil
	m := &s.meters.writes
	m.largeBytes = 0
	if s.isGuarded && m.followsPlan {
		bytes := lowerLimit(s.settings.MaxPinnedBytes()/4, int64(s.settings[maxRewrite])/2)
		m.largeBytes = max(bytes, quotaBytes) + s.quota.entryBytes
	}
	s.room.largeBytes, s.room.verdict = m.largeBytes, ""
}

// sizeOfStep is for work whose memory and disk nobody counts. The instructions of Lua are no such work.
const sizeOfStep = 16

// countSize adds to the size of a command: what it allocates, what it may write to the disk, and its steps. The values
// that it holds and its reply count too. The sum is rough. It only has to be right within the factor between
// largeBytes and the real room.
func (m *meter) countSize(bytes int64) {
	m.sizeBytes += bytes
	if m.sizeBytes+m.heldBytes+m.repliedBytes > m.largeBytes && m.largeBytes > 0 && !m.onlyCounts {
		m.room.isLarge = true
	}
}

// MaxCommandMs returns how long the node should let a command run. That is the usual time for the steps that a command
// may take. A limit of steps below the default does not shorten it.
func (s *Store) MaxCommandMs() int64 {
	const stepsPerMs = 10_000
	return max(s.maxSteps(), settingRows[commandMaxSteps].initial) / stepsPerMs
}

// undoWithScript ends a guarded command whose script was undone. Otherwise EVAL would store its code, and REDOUBT ONCE
// its error.
func (s *executor) undoWithScript() {
	if errText := s.meter.undoneScript; errText != "" && s.isGuarded {
		panic(overLimit(errText))
	}
}

// EndCommand makes the write that runs end soon with an error, unless it must run to its end.
func (s *Store) EndCommand(errText string) { s.room.verdict = errText }

// CanEndCommand reports whether a write runs that obeys EndCommand.
func (s *Store) CanEndCommand() bool { return s.room.mayRefuse }

// LargeCommand reports whether the newest entry, or the one that runs, has a large command, and how that has ended.
func (s *Store) LargeCommand() (errText string, isLarge bool) { return s.room.errText, s.room.isLarge }

// obey ends the command if there is a verdict.
func (g *guard) obey() {
	if g.verdict != "" && g.mayRefuse {
		g.mayRefuse = false
		panic(overLimit(g.verdict))
	}
}

// reserveEntry is the last step of a write in a round. It makes the entry long enough while the write can still be
// undone. Each member must hold that entry in its memory, so it gets no more than a command of the smallest one.
func (o *observer) reserveEntry(m *meter, replyBytes int) {
	r, bytes := o.round, o.waitingBytes()
	if bytes+replyBytes < askStepBytes {
		return
	}
	if m.followsPlan && o.room.mayRefuse && int64(bytes) > m.planOf(o.state).MaxCommandBytes() {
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

// waitingBytes returns the length of the operations and events that the entry of the round has not got yet.
func (o *observer) waitingBytes() int {
	bytes := o.events.bytes
	for i := range o.round.spaces {
		bytes += o.round.spaces[i].Len()
	}
	return bytes
}
