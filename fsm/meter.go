package fsm

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	luanumber "redoubt/fsm/script/number"
	"redoubt/resp"
)

// meter counts the work and the memory of commands. It ends a command that passes a limit: it
// panics with an overLimit. So no loop has to check for the end.
//
// Most work is counted in a few places: arguments in run, keys in lookup and edit, items in
// package keyspace, and replies in call.go. A command counts only what it computes beyond that.
// TestStepsCoverTheWork measures all commands.
//
// Invariant: the counts of logged commands depend only on the log. They belong to the command
// level. The meter is off only for work that no client has asked for, such as expiry.
type meter struct {
	isOn       bool
	onlyCounts bool  // the current command runs to its end, see Spec.Trims
	steps      int64 // that may still be taken
	lentSteps  int64 // the sum of all lendSteps
	replyBytes int64 // that may still be replied
	longReply  longest
	reports    reportMeter

	space        *keyspace.Space
	maxBytes     int64 // for the data and commandBytes together
	maxPartBytes int64 // for one allocation, so that no value is longer than a reply
	commandBytes int64 // the memory that the current command has taken
	freeBytes    int64 // the memory that commands may still take before maxBytes applies
}

// longest is the longest value of replies or reports. It does not count for their limit. So a command
// can pop or move any one value.
type longest struct{ bytes, maxBytes int64 }

// grow notes a value, and returns by how much the limit rises.
func (l *longest) grow(bytes int64) (more int64) {
	more = max(0, min(bytes, l.maxBytes)-l.bytes)
	l.bytes += more
	return more
}

// currentMeter is the meter that counts at the moment.
type currentMeter struct{ *meter }

// unmetered is the current meter of a new executor.
func unmetered() currentMeter { return currentMeter{new(noMeter())} }

// overLimit is the error reply for a command that has passed a limit.
type overLimit string

const (
	copiedBytes = 256 // the bytes that one step copies or compares
	hashedBytes = 32  // the bytes of a key for which one step computes the slot and the hash
	keySteps    = 2   // the cost of finding a key
	changeSteps = 5   // the cost of writing a record and of undoing the write
	doubleSteps = 4   // the cost of printing a floating-point number
)

// Count implements keyspace.Meter.
func (m *meter) Count(steps, bytes int) {
	if !m.isOn {
		return
	}
	m.steps -= int64(steps)
	if m.steps < 0 && !m.onlyCounts {
		panic(overLimit(resp.ErrTooManySteps))
	}
	if bytes > 0 && !m.onlyCounts {
		m.take(bytes)
	}
}

func (m *meter) take(bytes int) {
	if int64(bytes) > m.freeBytes && bytes > m.room() {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
	m.freeBytes -= int64(bytes)
	m.commandBytes += int64(bytes)
}

// room returns how much more memory the current command may take.
func (m *meter) room() int {
	if !m.isOn {
		return math.MaxInt
	}
	return int(min(max(0, m.freeBytes, m.maxBytes-m.space.Bytes()-m.commandBytes), m.maxPartBytes, math.MaxInt))
}

// progress returns a number that grows with the work. It counts lent steps as taken.
func (m *meter) progress() int64 { return m.lentSteps - m.steps }

// isUsedUp reports whether a command has passed the limit of steps, of replies or of reports.
func (m *meter) isUsedUp() bool {
	return m.isOn && (m.steps < 0 || m.replyBytes < 0 || m.reports.bytes < 0)
}

// count counts steps that the command is about to take.
func (c *call) count(steps int) { c.store.meter.Count(steps, 0) }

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
	c.count(len(c.args) + bytesOf(c.args)/copiedBytes)
	if c.spec.Categories&(command.CategoryGeo|command.CategoryBlocking) != 0 {
		for _, arg := range c.args[1:] {
			c.countNumber(arg)
		}
	}
}

// countReply counts a part of the reply with a content of this length.
func (c *call) countReply(length int) { c.store.meter.reply(length) }

// frameBytes is about what a part of a reply takes besides its content.
const frameBytes = 8

// expectReply notes a value of this length that is about to be replied, see longest.
func (m *meter) expectReply(length int) { m.replyBytes += m.longReply.grow(int64(length)) }

func (m *meter) reply(length int) {
	if m.isOn {
		m.expectReply(length)
		m.replyBytes -= int64(length + frameBytes)
		if m.replyBytes < 0 && !m.onlyCounts {
			panic(overLimit(resp.ErrReplyTooLong))
		}
		m.Count(2*length/copiedBytes, 0)
	}
}

// bytes is Record.Bytes, and counts the copy of a long string.
func (c *call) bytes(r *keyspace.Record) []byte {
	if r.Long != nil {
		c.countMemory(r.Len())
	}
	return r.Bytes()
}

// countPreparation counts the steps for compiling a script or loading a library. A node keeps
// small ones prepared. Large ones can displace each other, so every use counts.
func (c *call) countPreparation(steps int) { c.count(max(0, steps-maxProgramBytes/maxLoaded)) }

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
