package server

import (
	"runtime/debug"
	"slices"
	"time"

	"redoubt/replica/machine"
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
	buffers, evicted := s.buffers.figures()
	return stats.Clients{
		Connected: connected, MaxClients: v.MaxClients, EventLoops: len(loops), EventLoopStalls: stalls,
		ClientMemoryBytes: buffers, MaxClientMemoryBytes: v.clientMemoryBytes(), EvictedClients: evicted,
		Subscribed: s.subscribers.OwnNames(),
		Counters:   s.stats,
	}
}

// Figures describes the node. It may wait a moment for the applier.
func (s *Server) Figures() *stats.Figures {
	return &stats.Figures{
		Node: s.node.Status(), Clients: s.Stats(), Tracking: s.tracking, MemoryBytes: s.node.MemoryBytes(),
		Version: s.version, RunID: s.runID, ConfigFile: s.settings.load().ConfigFile, Started: s.started, Port: s.port(),
	}
}

// survive ends a panic while commands are counted. They have been executed, so their client must
// get the replies. It logs only the first panic, because a client could repeat it.
func (s *Server) survive() {
	if p := recover(); p != nil {
		s.uncounted.Do(func() {
			s.log.Error("commands were not counted", "event", "statistics_failed", "panic", p, "stack", string(debug.Stack()))
		})
	}
}

// account counts the commands of a batch, also those in transactions. The session commands of a
// transaction run later, see runSessions.
func (s *Server) account(b *machine.Batch, commands []*command, elapsed time.Duration) {
	s.count(commands, b.Reply, elapsed)
	if !slices.ContainsFunc(commands, isExec) {
		return
	}
	for f, reply := range withReplies(b) {
		var ran []*command
		for queued := range executedIn(f, reply) {
			ran = append(ran, s.commands.of(queued.Spec))
		}
		if _, replies, _ := splitExec(reply); len(ran) > 0 {
			s.count(ran, replies, elapsed)
		}
	}
}

func isExec(cmd *command) bool { return cmd != nil && cmd.name == "exec" }

// count counts commands that were answered together after elapsed. Each one gets its share of the
// time, and the whole time as its latency. A nil command was refused or queued, so only its error
// counts.
func (s *Server) count(commands []*command, replies []byte, elapsed time.Duration) {
	defer s.survive()
	share := elapsed / time.Duration(max(len(commands), 1))
	// All connections share the counters. So each counter changes once for a pipeline, unless the
	// pipeline has many different commands.
	var memory [8]tally
	tallies := memory[:0]
	for _, cmd := range commands {
		failed := 0
		if len(replies) > 0 && replies[0] == '-' {
			s.stats.Error(replies)
			failed = 1
		}
		replies = replies[replyLen(replies):]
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
