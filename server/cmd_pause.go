package server

import (
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// A pause does not stop writes that have passed its check. A cut-over must wait for them, so the status
// counts their clients in Server.writers. A client is counted before it looks for a pause. So either it
// sees the pause, or each status after CLIENT PAUSE sees the client until its write has an answer.

// pause is a CLIENT PAUSE. It never changes. A new pause replaces it.
type pause struct {
	until time.Time
	all   bool          // all commands, not only writes
	over  chan struct{} // closed when it ends early
	// isFinal: the node is stopping, so no client can end or replace the pause.
	isFinal bool
}

func clientPause(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) > 4 {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	all := true
	if len(args) == 4 {
		switch {
		case isWord(args[3], "write"):
			all = false
		case isWord(args[3], "all"):
		default:
			return resp.AppendError(dst, resp.ErrPauseMode)
		}
	}
	ms, errText := parseTimeoutMs(args[2])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	c.server.pauseUntil(time.Now().Add(time.Duration(ms)*time.Millisecond), all)
	return resp.AppendOK(dst)
}

func clientUnpause(c *conn, _ [][]byte, dst []byte) []byte {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if old := c.server.pause.Load(); old != nil && !old.isFinal {
		c.server.pause.Store(nil)
		c.server.pauseChanged(old)
	}
	return resp.AppendOK(dst)
}

// pauseUntil starts a pause, or extends the current one.
func (s *Server) pauseUntil(t time.Time, all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := &pause{until: t, all: all, over: make(chan struct{})}
	old := s.pause.Load()
	if old != nil && old.isFinal {
		return
	}
	if old != nil && time.Now().Before(old.until) {
		p.all = p.all || old.all
		if p.until.Before(old.until) {
			p.until = old.until
		}
	}
	s.pause.Store(p)
	s.pauseChanged(old)
}

// pauseWritesForGood holds back all writes until Shutdown drops them.
func (s *Server) pauseWritesForGood() {
	s.mu.Lock()
	defer s.mu.Unlock()
	final := &pause{until: time.Now().AddDate(1, 0, 0), over: make(chan struct{}), isFinal: true}
	s.pauseChanged(s.pause.Swap(final))
}

// pauseChanged wakes the connections that must check the pause again. old may be nil. The caller holds
// s.mu.
func (s *Server) pauseChanged(old *pause) {
	if old != nil {
		close(old.over)
	}
	for _, c := range s.conns {
		if c.loadView().phase == paused || c.followsPauses.Load() {
			c.notify(ready)
		}
	}
}

// waitWhilePaused waits if cmd must not run now. Earlier commands are answered first. If the client
// disconnects or the node shuts down, cmd never runs, because the data may have moved to another
// server during the pause.
func (c *conn) waitWhilePaused(cmd *servedCommand, args [][]byte) {
	if c.pauseOf(cmd, args) == nil {
		return
	}
	c.flush()
	if c.isClosing() {
		return
	}
	if c.awaitUnpause(func() *pause { return c.pauseOf(cmd, args) }) == clientGone { // it may still read
		c.reject(cmd, resp.ErrClosedInPause)
	}
	c.startClock()
}

// waitWhilePartIsPaused is waitWhilePaused for a later part of a batch. It returns false if that must never run.
func (c *conn) waitWhilePartIsPaused() bool {
	commands := c.batch.Commands
	if commands[0].Settled != nil {
		return true
	}
	writes := hasClass(commands, command.Write)
	isAnswered := !slices.ContainsFunc(commands, func(f fsm.Command) bool { return f.Class() != command.Session })
	current := func() *pause { return c.pauseFor(isAnswered, writes) }
	if current() == nil {
		return true
	}
	if c.isClosing() {
		return false
	}
	retrack := c.suspendTracking()
	why := c.awaitUnpause(current)
	retrack()
	if why == clientGone {
		c.reply(resp.AppendError(nil, resp.ErrClosedInPause))
	}
	c.startClock()
	return why == noSignal
}

// awaitUnpause waits until current returns nil. If the connection must end before, it returns why.
func (c *conn) awaitUnpause(current func() *pause) signal {
	c.beginWait(paused)
	defer c.endWait(paused, noSignal)
	for p := current(); p != nil; p = current() {
		if why := c.park(p.until); why >= shuttingDown {
			c.enter(closing)
			return why
		}
	}
	return noSignal
}

// pauseOf returns the pause that delays cmd, or nil. If cmd may write, it counts the connection as a writer.
func (c *conn) pauseOf(cmd *servedCommand, args [][]byte) *pause {
	return c.pauseFor(passesPauseOfAll(cmd), c.wouldWrite(cmd, args))
}

func (c *conn) pauseFor(passesAll, writes bool) *pause {
	if writes {
		c.beginWriting()
	}
	p := c.server.pause.Load()
	if p == nil || !p.stops(passesAll, writes) {
		return nil
	}
	if !time.Now().Before(p.until) {
		c.server.pause.CompareAndSwap(p, nil)
		return nil
	}
	return p
}

func (p *pause) stops(passesAll, writes bool) bool {
	if p.all {
		return !passesAll
	}
	return writes
}

// passesPauseOfAll is true for CLIENT UNPAUSE, and for the AUTH that may have to come before it. Redis delays both, so
// nobody can end a pause of all commands there.
func passesPauseOfAll(cmd *servedCommand) bool {
	return cmd.spec.Flags&command.FlagNoAuth != 0 || cmd.name == "client|unpause"
}

// wouldWrite reports whether cmd may write if it runs now. Inside MULTI, only EXEC does.
func (c *conn) wouldWrite(cmd *servedCommand, args [][]byte) bool {
	if c.multi != nil {
		return cmd.spec.Name == "exec" && c.multi.writes
	}
	return mayWrite(cmd.spec, args)
}

// mayWrite is fsm.MayWrite, and includes MIGRATE. That is a session command which deletes keys.
func mayWrite(spec *command.Spec, args [][]byte) bool {
	return fsm.MayWrite(spec, args) || spec.Class == command.Session && spec.Flags&command.FlagWrite != 0
}

// beginWriting counts the connection as a writer. All writes of a pipeline share this cost.
func (c *conn) beginWriting() {
	if !c.isWriter {
		c.isWriter = true
		c.server.writers.Add(1)
	}
}

// endWriting is called before the connection may wait for long. All its writes must have their answers.
func (c *conn) endWriting() {
	if c.isWriter && c.openWrites == 0 {
		c.isWriter = false
		c.server.writers.Add(-1)
	}
}

// Time alone can serve some blocked clients, see fsm.Wait.IsTimed. The state knows nothing of pauses. So
// such a client leaves the state when a pause begins, and sends its command again afterwards. Until it
// has left, it counts as a write in progress. Other blocked clients keep their place in the line.

// beginTimedWait must be called while the connection is still counted as a writer.
func (c *conn) beginTimedWait() {
	c.server.timedWaiters.Add(1)
	c.followsPauses.Store(true)
	if c.server.pause.Load() != nil {
		c.notify(ready)
	}
}

func (c *conn) endTimedWait() {
	c.followsPauses.Store(false)
	c.server.timedWaiters.Add(-1)
}

// writesInProgress returns the number of clients whose writes may still take effect in a pause.
func (s *Server) writesInProgress() int {
	n := s.writers.Load() // first, because a writer can become a timed waiter
	if p := s.pause.Load(); p != nil && time.Now().Before(p.until) {
		n += s.timedWaiters.Load()
	}
	return int(n)
}

// awaitEndOfPause is park for a blocked client that has left the state. It returns ready if cmd may run
// again. until is the timeout of cmd.
func (c *conn) awaitEndOfPause(cmd *servedCommand, args [][]byte, until time.Time) signal {
	if isTimed := c.followsPauses.Swap(true); isTimed {
		c.server.timedWaiters.Add(-1)
		defer c.server.timedWaiters.Add(1)
	} else {
		defer c.followsPauses.Store(false)
	}
	for p := c.pauseOf(cmd, args); p != nil; p = c.pauseOf(cmd, args) {
		if until.IsZero() || p.until.Before(until) {
			if why := c.park(p.until); why > timeIsUp {
				return why
			}
		} else if why := c.park(until); why != ready {
			return why
		}
	}
	return ready
}
