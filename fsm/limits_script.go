package fsm

import (
	"redoubt/fsm/command"
	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// scriptUsage counts the work of all scripts of one command or transaction. Together they may take
// only as many steps as a single script. So a transaction with many scripts does not delay
// other clients longer.
type scriptUsage struct {
	stepsTaken int64
	ready      map[string]struct{} // scripts and libraries whose preparation was charged already
	readyBytes int64               // the memory of these libraries
}

func (b *scriptUsage) begin() {
	b.stepsTaken, b.readyBytes = 0, 0
	if len(b.ready) > 0 { // clear is a call even for an empty map
		clear(b.ready)
	}
}

func (b *scriptUsage) isEmpty() bool { return len(b.ready) == 0 }

// cachedSteps is the part of a preparation that the cache of the compiler usually saves.
const cachedSteps = maxProgramBytes / maxLoaded

// countPreparation counts the steps for compiling a script or loading a library. isFirst is true for the first
// one of a command or transaction. prepares charges for the others.
//
// Large ones displace each other from the cache, so every use counts. Many small ones can do that too, but no node
// knows the cache of another. So a part of their steps counts, which bounds the time of an entry.
func (c *call) countPreparation(steps int, isFirst bool) {
	const countedPart = 8
	c.count(max(0, steps-cachedSteps))
	if c.logged && isFirst {
		c.count(min(steps, cachedSteps) / countedPart)
	}
}

// countMiss counts a preparation that was not in the cache. Only a read may depend on that. Call it when the cache has
// the result, so that the next read finds it.
func (c *call) countMiss(steps int) {
	if !c.logged {
		c.count(min(steps, cachedSteps))
	}
}

// prepares charges for preparing a script or a library. It charges even if this node still has it
// prepared, because other nodes may not. The first one is free: so a single call has the full
// limit.
func (s *executor) prepares(name []byte, steps, libraryBytes int64) (isNew bool) {
	b := &s.scriptUsage
	if _, paid := b.ready[string(name)]; paid && s.keepsAllReady() {
		return false
	}
	if b.isEmpty() {
		steps = 0
	}
	b.readyBytes += libraryBytes
	if b.ready == nil || len(b.ready) == maxLoaded || b.readyBytes > s.librariesBound() { // more are not kept
		b.ready, b.readyBytes = map[string]struct{}{}, libraryBytes
	}
	b.ready[string(name)] = struct{}{}
	b.stepsTaken += steps
	return true
}

// keepsAllReady is false if the room for prepared code has shrunk, because the keys have grown.
func (s *executor) keepsAllReady() bool {
	return len(s.scriptUsage.ready) == 1 || !s.followsPlan() || s.scriptUsage.readyBytes <= s.librariesBound()
}

// forgetPrepared is called when the compiler drops code. Its next use pays again, and is not the first one.
func (s *executor) forgetPrepared() {
	if b := &s.scriptUsage; !b.isEmpty() {
		b.ready, b.readyBytes = map[string]struct{}{"": {}}, 0
	}
}

// prepared follows prepares for a new script, whose memory is known only now. Scripts that do not stay compiled
// together pay for each turn. They have twice the room of libraries.
func (s *executor) prepared(id []byte, memoryBytes int) {
	if !s.followsPlan() {
		return
	}
	b, bytes := &s.scriptUsage, int64(memoryBytes/2)
	b.readyBytes += bytes
	if b.readyBytes > s.librariesBound() {
		b.ready, b.readyBytes = map[string]struct{}{string(id): {}}, bytes
	}
}

// countCompiled counts compiled code for the rest of the transaction, because the compiler keeps it. Call it at the
// end of the command that has prepared the code. heldBytes is the part that this command has counted already.
//
// The code of earlier transactions does not count, because it is dropped if memory is short.
func (s *executor) countCompiled(bytes, heldBytes int64) {
	if !s.followsPlan() {
		return
	}
	m := s.meter
	mostBytes := max(s.compiledBound(), bytes) + s.librariesBound() // the newest code stays, however large it is
	m.compiledBytes = max(m.compiledBytes, min(m.compiledBytes+bytes, mostBytes))
	m.heldBytes -= heldBytes
}

// RunsScripts reports whether the command runs or compiles scripts or functions, or may do so.
func (c *Command) RunsScripts() bool {
	if c.Exec != nil {
		for i := range c.Exec.Commands {
			if c.Exec.Commands[i].RunsScripts() {
				return true
			}
		}
		return false
	}
	if c.Spec == nil {
		return false
	}
	if inner, _ := c.Spec.Inner(c.Args); inner != nil {
		return inner.Categories&command.CategoryScripting != 0
	}
	return c.Spec.Categories&command.CategoryScripting != 0
}

// scriptStepsLeft returns what the next script may take.
func (s *executor) scriptStepsLeft() int64 {
	return max(0, int64(s.settings[scriptMaxSteps])-s.scriptUsage.stepsTaken)
}

// needSteps refuses the command if the scripts of this command or transaction have no steps left.
// Call it before compiling or loading anything.
func (c *call) needSteps() {
	if c.store.scriptStepsLeft() == 0 {
		c.refuse(resp.ScriptEnded(lua.ErrInstructions))
	}
}
