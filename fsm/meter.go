package fsm

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	luanumber "redoubt/fsm/script/number"
	"redoubt/resp"
)

// meter counts the steps and the reply of a command. It ends a command that passes a limit: it panics with an
// overLimit. So no loop has to check for the end.
//
// The counts are rough. Besides command-max-steps, they only say when to look at the real heap, disk and clock
// (guard.go). Only the leader counts for writes, so any release may change them.
//
// Most work is counted in a few places: arguments in invoke, keys in lookup and edit, items in package keyspace, and
// replies in call.go. A command counts only what it computes beyond that. The tests in cost_test.go measure all
// commands.
type meter struct {
	executor    *executor
	steps       int64 // that may still be taken
	stepsToLook int64
	lentSteps   int64 // the sum of all lendSteps
	replyBytes  int64 // that may still be replied
	// longValueBytes is what the longest value of the reply may have besides. So a command can always pop or move one
	// value, although the limit for replies is lower.
	longValueBytes int64
	longestBytes   int64 // of the values so far

	isOn           bool // it is off only for work that no client has asked for, such as expiry
	isLocal        bool // it counts a read that only this node executes
	repliesAreFree bool // copying values into the replies takes no steps
	onlyCounts     bool // the current command runs to its end, see Spec.Trims
}

// meters count the work of one entry.
type meters struct {
	writes  meter // the current logged command
	waiters meter // the commands of waiting clients that the entry serves
}

// newMeter returns a meter with the limits of one command.
func (s *executor) newMeter() meter {
	s.updateLimits()
	l := &s.limits
	return meter{
		executor: s, isOn: true, steps: l.steps, stepsToLook: lookSteps,
		replyBytes: l.replyBytes, longValueBytes: l.longValueBytes,
	}
}

// noMeter returns a meter that is off.
func (s *executor) noMeter() *meter { return &meter{executor: s, steps: math.MaxInt64} }

// resetMeters gives a new entry its limits.
func (s *executor) resetMeters() {
	s.meters.writes = s.newMeter()
	s.meters.waiters = s.meters.writes
	s.meters.waiters.replyBytes -= int64(s.waiters.replyBytes)
}

// currentMeter is the meter that counts at the moment.
type currentMeter struct{ *meter }

// overLimit is the error reply for a command that has passed a limit.
type overLimit string

// metered calls work while m counts. If work passes a limit or panics, metered returns the text of
// an error. Then the caller must undo the changes of work.
func (s *executor) metered(m *meter, work func()) (errText string) {
	outer := s.beginMetering(m)
	defer func() { errText = s.endMetering(outer, recover()) }()
	work()
	return ""
}

// outerWork is what metered work has interrupted.
type outerWork struct {
	meter       currentMeter
	within      int
	wasScripted bool
}

func (s *executor) beginMetering(m *meter) outerWork {
	outer := outerWork{s.meter, s.within, s.host.call != nil}
	s.meter = currentMeter{m}
	s.space.SetMeter(&s.meter)
	return outer
}

// endMetering must be deferred, and get the result of recover.
func (s *executor) endMetering(outer outerWork, cause any) (errText string) {
	m := s.meter.meter
	s.meter, s.within = outer.meter, outer.within
	switch p := cause.(type) {
	case nil:
	case overLimit:
		errText = string(p)
	case keyspace.Miss:
		m.steps, errText = -1, resp.ErrTooManySteps // it ends an attempt in the same way, see readPart
		s.host.hasMissed = outer.meter.isLocal
	case noRoom:
		if outer.meter.isOn { // it ends the whole read
			panic(p)
		}
		errText, s.host.call, s.host.reply = errNoRoom, nil, nil
		s.compiler.reset()
	case ReadError: // to go on would make this node differ
		errText = s.interrupt(m, p, resp.ErrStopping)
	case Interruption:
		errText = s.interrupt(m, p, string(p))
	default:
		s.observer.failed(s.call.spec, p)
		errText, s.host.call = resp.ErrCommandFailed, nil
		s.compiler.reset()
	}
	if s.host.call != nil && !outer.wasScripted { // the panic has ended a script, which may have changed its library
		s.host.call = nil
		s.compiler.reset()
	}
	return errText
}

// interrupt returns errText for a read of this node. In a logged command the panic goes on.
func (s *executor) interrupt(m *meter, cause any, errText string) string {
	s.isInterrupted = !m.isLocal
	if s.isInterrupted {
		panic(cause)
	}
	s.host.call = nil
	s.compiler.reset()
	return errText
}

// withoutLimits runs work with the meter off, and undoes it if it meets a bug. Use it for work that bounds itself and
// has no client who could get an error, such as eviction.
func (s *executor) withoutLimits(work func()) {
	var before savepoint
	s.save(&before)
	s.call.spec = nil
	s.keepUnless(&before, s.metered(s.noMeter(), work) != "")
}

const (
	copiedBytes      = 256 // the bytes that one step copies or compares
	hashedBytes      = 32  // the bytes of a key for which one step computes the slot and the hash
	keySteps         = 2   // the cost of finding a key
	recordWriteSteps = 5   // the cost of writing a record and of undoing the write
	doubleSteps      = 4   // the cost of printing a floating-point number
)

// lookSteps is the work between two looks at the heap and the clock: about a millisecond. It counts as askStepBytes,
// because steps leave garbage that nobody counts.
const lookSteps = 1 << 13

// Count implements keyspace.Meter.
func (m *meter) Count(steps, bytes int) {
	if !m.isOn {
		return
	}
	m.steps -= int64(steps)
	m.stepsToLook -= int64(steps)
	if m.steps|m.stepsToLook < 0 {
		m.look()
	}
	if bytes > 0 {
		m.take(bytes)
	}
}

func (m *meter) look() {
	if m.steps < 0 && !m.onlyCounts {
		panic(overLimit(resp.ErrTooManySteps))
	}
	if m.stepsToLook < 0 {
		m.stepsToLook = lookSteps
		m.executor.room.look(askStepBytes)
		m.executor.pollNow()
	}
}

// pollNow lets others end a long command, see Store.OnPoll.
func (s *executor) pollNow() {
	poll := s.poll
	if s.host.call != nil {
		poll = s.pollScript
	}
	if poll != nil {
		poll()
	}
}

// take is called before an allocation whose size a client may have chosen.
func (m *meter) take(bytes int) {
	s := m.executor
	if int64(bytes) > s.limits.partBytes && !m.onlyCounts {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
	if !s.room.isOptional {
		s.quota.movedBytes += int64(bytes)
	}
	m.announce(bytes)
}

// announce is take without its limit. A quick read with a long allocation runs again in the background.
func (m *meter) announce(bytes int) {
	r := m.executor.room
	if r.quickBytes > 0 && int64(bytes) > r.quickBytes {
		m.steps = -1
		panic(overLimit(resp.ErrTooManySteps))
	}
	r.take(bytes)
}

// MakeRoom implements keyspace.Meter.
func (m *meter) MakeRoom(bytes int) { m.executor.room.take(bytes) }

// CountCold implements keyspace.Meter. Only the clock limits this work, or results would depend on the cache.
func (m *meter) CountCold(steps int) { m.stepsToLook -= int64(steps) }

// progress returns a number that grows with the work. It counts lent steps as taken.
func (m *meter) progress() int64 { return m.lentSteps - m.steps }

// isUsedUp reports whether a command has passed the limit of steps or of replies.
func (m *meter) isUsedUp() bool { return m.isOn && (m.steps < 0 || m.replyBytes < 0) }

// frameBytes is about what a part of a reply takes besides its content.
const frameBytes = 8

// expectReply notes a value of this length that is about to be replied, see longValueBytes.
func (m *meter) expectReply(length int) {
	if more := min(int64(length), m.longValueBytes) - m.longestBytes; more > 0 {
		m.longestBytes += more
		m.replyBytes += more
	}
}

// reply counts a part of the reply with a content of this length.
func (m *meter) reply(length int) {
	if !m.isOn {
		return
	}
	m.expectReply(length)
	m.replyBytes -= int64(length + frameBytes)
	if m.replyBytes < 0 && !m.onlyCounts {
		panic(overLimit(resp.ErrReplyTooLong))
	}
	if steps := 2 * length / copiedBytes; steps > 0 && !m.repliesAreFree {
		m.Count(steps, 0)
	}
}

// replied returns a number that grows with the replies.
func (m *meter) replied() int64 { return m.longestBytes - m.replyBytes }

// catchUp counts the bytes of the replies that the commands have not counted themselves, such as errors and the heads
// of arrays. It then also checks the limit of steps, which denied commands may have passed.
func (m *meter) catchUp(replied int64) {
	if missingBytes := int(replied - m.replied()); missingBytes > replyHeadBytes {
		m.reply(missingBytes)
		m.Count(0, 0)
		m.MakeRoom(2 * missingBytes) // the buffer is copied when it grows
	}
}

// count counts steps that the command is about to take.
func (c *call) count(steps int) { c.store.meter.Count(steps, 0) }

// poll lets others end a command that has counted its steps in advance.
func (c *call) poll() { c.store.pollNow() }

// countBytes counts bytes that the command is about to read.
func (c *call) countBytes(n int) { c.count(n / copiedBytes) }

// countMemory counts memory that the command is about to allocate and fill.
func (c *call) countMemory(bytes int) { c.store.meter.Count(2*bytes/copiedBytes, bytes) }

// countKey counts the search for a key.
func (c *call) countKey(key []byte) { c.count(keySteps + len(key)/hashedBytes) }

// countNumber counts the parsing of a text that may be a floating-point number.
func (c *call) countNumber(text []byte) { c.count(luanumber.ParseCost(text) / stepInstructions) }

// countArguments begins the count for a command.
func (c *call) countArguments() {
	if c.watched != nil {
		return // WATCH must not fail, or the transaction would run without it
	}
	bytes := bytesOf(c.args)
	c.count(len(c.args) + bytes/copiedBytes)
	if bytes > entryFreeBytes && (c.isScripted() || !c.logged) { // a copy must fit, and only entries have a limit
		c.allocate(bytes)
	}
	if c.spec.Categories&(command.CategoryGeo|command.CategoryBlocking) != 0 {
		for _, arg := range c.args[1:] {
			c.countNumber(arg)
		}
	}
}

// bytes is Record.Bytes, and counts the copy of a long string.
func (c *call) bytes(r *keyspace.Record) []byte {
	if r.Long != nil {
		c.countMemory(r.Len())
	}
	return r.Bytes()
}

// lendSteps allows more steps until takeBack is called. A script gets none, because it could
// repeat the command without end.
func (c *call) lendSteps(steps int) (takeBack func()) {
	m := c.store.meter
	before := m.steps
	if m.isOn && !c.isScripted() {
		m.steps += int64(steps)
		m.lentSteps += int64(steps)
	}
	return func() { m.steps = min(m.steps, before) }
}
