package server

import (
	"math"
	"runtime/debug"
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/stats"
)

// Stats returns the current figures about clients.
func (s *Server) Stats() stats.Clients {
	s.mu.Lock()
	connected, loops := len(s.conns), s.loops
	s.mu.Unlock()
	var stalls uint64
	for _, l := range loops {
		stalls += l.Stalls()
	}
	v := s.settings.load()
	return stats.Clients{
		Connected: connected, MaxClients: s.maxClients(), EventLoops: len(loops), EventLoopStalls: stalls,
		ClientMemoryBytes: s.usedClientMemory(), MaxClientMemoryBytes: v.clientMemoryBytes(),
		EvictedClients: s.buffers.evictedClients(),
		Subscribed:     s.subscribers.OwnNames(),
		Counters:       s.stats,
	}
}

// Figures describes the node. It may wait a moment for the applier.
func (s *Server) Figures() *stats.Figures {
	node := s.node.Status()
	return &stats.Figures{
		Node:       node,
		Saves:      s.saveFigures(&node),
		Clients:    s.Stats(),
		Tracking:   s.tracking,
		Fullness:   s.node.Fullness(),
		Version:    s.version,
		RunID:      s.runID,
		ConfigFile: s.settings.load().ConfigFile, RedisVersion: string(s.settings.load().RedisVersion),
		Started: s.started,
		Port:    s.port(),
	}
}

// recoverFromStatsPanic ends a panic while commands are counted. They have been executed, so their client must
// get the replies. It logs only the first panic, because a client could repeat it.
func (s *Server) recoverFromStatsPanic() {
	if p := recover(); p != nil {
		s.uncounted.Do(func() {
			s.log.Error("commands were not counted",
				"event", "statistics_failed", "panic", p, "stack", string(debug.Stack()))
		})
	}
}

// account counts the commands of a batch, also those in transactions. The session commands of a
// transaction run later, see runSessions.
func (s *Server) account(b *batch.Batch, commands []*servedCommand, elapsed time.Duration) {
	s.count(commands, b.Reply, elapsed)
	if !slices.ContainsFunc(commands, isExec) {
		return
	}
	for f, reply := range withReplies(b) {
		var ran []*servedCommand
		for queued := range executedIn(f, reply) {
			ran = append(ran, s.commands.of(queued.Spec))
		}
		if _, replies, _ := splitExec(reply); len(ran) > 0 {
			s.count(ran, replies, elapsed)
		}
	}
}

func isExec(cmd *servedCommand) bool { return cmd != nil && cmd.name == "exec" }

// count counts commands that were answered together after elapsed. Each one gets its share of the
// time, and the whole time as its latency. A nil command was refused or queued, so only its error
// counts.
func (s *Server) count(commands []*servedCommand, replies []byte, elapsed time.Duration) {
	defer s.recoverFromStatsPanic()
	share := elapsed / time.Duration(max(len(commands), 1))
	// All connections share the counters. So each counter changes once for a pipeline, unless the
	// pipeline has many different commands.
	var memory [8]tally
	tallies := memory[:0]
	mayHaveFailed := mayHaveError(replies)
	for _, cmd := range commands {
		failed := 0
		if mayHaveFailed && len(replies) > 0 {
			if replies[0] == '-' {
				s.stats.Error(replies)
				failed = 1
			}
			_, replies, _ = resp.CutReply(replies)
		}
		if cmd == nil {
			continue
		}
		at := slices.IndexFunc(tallies, func(t tally) bool { return t.stats == cmd.stats })
		switch {
		case at >= 0:
			tallies[at].calls++
			tallies[at].failed += failed
		case len(tallies) < len(memory):
			tallies = append(tallies, tally{cmd.stats, 1, failed})
		default:
			cmd.stats.Add(1, failed, share, elapsed)
		}
	}
	for _, t := range tallies {
		t.stats.Add(t.calls, t.failed, share, elapsed)
	}
}

// tally counts the calls of one command in a pipeline.
type tally struct {
	stats         *stats.Command
	calls, failed int
}

// The time of a command is the time that this node needs to execute it. It does not include the
// wait for the disk, for a majority, for other commands or for the client. The latency monitor has
// separate events for the disk and the majority.
//
// Only the node to which a client is connected lists the client's commands. The leader measures the writes for it.

// timed returns a stopwatch for the current batch, or nil if nobody needs the times.
func (c *conn) timed() *fsm.Stopwatch {
	v := c.server.settings.load()
	least, monitored := v.slowFrom(), c.server.isMonitored()
	if v.hotKeys != nil {
		least = 0
	}
	if least < 0 {
		if !monitored {
			return nil
		}
		least = math.MaxInt64
	}
	if c.stopwatch == nil {
		c.stopwatch = &fsm.Stopwatch{NowNs: func() int64 { return int64(time.Since(c.began)) }}
	}
	c.stopwatch.LeastNs = int64(least)
	switch {
	case !monitored:
		c.stopwatch.Scripts = nil
	case c.stopwatch.Scripts == nil:
		c.stopwatch.Scripts = map[int][]fsm.ScriptedCommand{}
	}
	return c.stopwatch
}

// startClock is called when commands were read and will now run.
func (c *conn) startClock() { c.since, c.clocked = c.server.now(), 0 }

// readClock records the end of a command, or of a wait.
func (c *conn) readClock() { c.clocked = c.server.now().Sub(c.since) }

// noteSlow records the slow commands of the batch. A command that waits has not ended yet.
func (c *conn) noteSlow() {
	b := c.batch
	if b.Stopwatch == nil {
		return
	}
	if b.Stopwatch.LeastNs == 0 {
		c.noteHotKeys()
	}
	b.Stopwatch.Take(b.Commands, func(f *fsm.Command, tookNs int64) {
		if b.Wait == nil || f != &b.Commands[len(b.Commands)-1] {
			c.took(f.Spec, f.Args, time.Duration(tookNs))
		}
	})
}

// took records the duration of a command if it was slow. spec is nil for a refused or queued
// command.
func (c *conn) took(spec *command.Spec, args [][]byte, took time.Duration) {
	v := c.server.settings.load()
	if least := v.slowFrom(); least < 0 || took < least || spec == nil {
		return
	}
	event := stats.EventCommand
	if spec.Flags&command.FlagFast != 0 {
		event = stats.EventFastCommand
	}
	c.server.NoteLatency(event, took)
	if v.SlowerThanMicros >= 0 && took.Microseconds() >= int64(v.SlowerThanMicros) &&
		spec.Flags&command.FlagSkipSlowlog == 0 {
		c.server.slowlog.Add(redacted(spec, args), took, c.addr(), string(shownName(c.name)), v.SlowlogMaxLen)
	}
}

// NoteLatency reports the duration of an event. Any goroutine may call it.
func (s *Server) NoteLatency(event string, took time.Duration) {
	if least := s.settings.load().LatencyThresholdMs; least > 0 && took.Milliseconds() >= int64(least) {
		s.latencies.Add(event, time.Now(), took)
	}
}

// slowFrom returns the shortest duration that the slow log or the latency monitor records; negative
// = none.
func (v *values) slowFrom() time.Duration {
	log, monitor := span(v.SlowerThanMicros, time.Microsecond), span(v.LatencyThresholdMs, time.Millisecond)
	if monitor == 0 || log >= 0 && log < monitor {
		return log
	}
	return monitor
}

// span returns n units, or the longest possible duration.
func span(n int, unit time.Duration) time.Duration {
	return min(time.Duration(n), math.MaxInt64/unit) * unit
}

// monotonic returns a clock for durations and deadlines. It reads one clock of the system, where
// time.Now reads two.
func monotonic(began time.Time) func() time.Time {
	return func() time.Time { return began.Add(time.Since(began)) }
}
