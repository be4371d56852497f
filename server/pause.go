package server

import (
	"time"

	"redoubt/fsm"
	"redoubt/resp"
)

// pause is a CLIENT PAUSE. It never changes. A new pause replaces it.
type pause struct {
	until time.Time
	all   bool          // all commands, not only writes
	over  chan struct{} // closed when it ends early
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
	if old := c.server.pause.Swap(nil); old != nil {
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
	if old != nil && time.Now().Before(old.until) {
		p.all = p.all || old.all
		if p.until.Before(old.until) {
			p.until = old.until
		}
	}
	s.pause.Store(p)
	if old != nil {
		s.pauseChanged(old)
	}
}

// pauseChanged wakes connections that wait for the end of old, so that they check again. The caller
// holds s.mu.
func (s *Server) pauseChanged(old *pause) {
	close(old.over)
	for _, c := range s.conns {
		if c.shown().phase == paused {
			c.notify(ready)
		}
	}
}

// waitWhilePaused waits if cmd must not run now. Earlier commands are answered first. If the client
// disconnects or the node shuts down, cmd never runs, because the data may have moved to another
// server during the pause.
func (c *conn) waitWhilePaused(cmd *command, args [][]byte) {
	if c.pauseOf(cmd, args) == nil {
		return
	}
	c.flush()
	if c.write(); c.isClosing() {
		return
	}
	c.beginWait(paused)
	defer c.endWait()
	for p := c.pauseOf(cmd, args); p != nil; p = c.pauseOf(cmd, args) {
		if c.park(p.until) >= shuttingDown {
			c.enter(closing)
			break
		}
	}
	c.startClock()
}

// pauseOf returns the pause that delays cmd, or nil.
func (c *conn) pauseOf(cmd *command, args [][]byte) *pause {
	p := c.server.pause.Load()
	if p == nil || !c.stoppedBy(p, cmd, args) {
		return nil
	}
	if !time.Now().Before(p.until) {
		c.server.pause.CompareAndSwap(p, nil)
		return nil
	}
	return p
}

// stoppedBy reports whether p delays cmd. CLIENT UNPAUSE always runs, and also the AUTH that may
// have to come before it. Redis delays both, so nobody can end a pause of all commands there.
func (c *conn) stoppedBy(p *pause, cmd *command, args [][]byte) bool {
	if p.all {
		return cmd.name != "client|unpause" && cmd.spec.Flags&fsm.FlagNoAuth == 0
	}
	if cmd.spec.Name == "exec" {
		return c.multi != nil && c.multi.writes
	}
	return c.multi == nil && fsm.MayWrite(cmd.spec, args)
}
