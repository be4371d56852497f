package server

import (
	"bytes"
	"runtime/debug"
	"time"

	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/stats"
)

// Stats returns the current figures about clients.
func (s *Server) Stats() stats.Clients {
	s.mu.Lock()
	connected := len(s.conns)
	s.mu.Unlock()
	v := s.settings.load()
	buffers, evicted := s.buffers.figures()
	return stats.Clients{
		Connected: connected, MaxClients: v.MaxClients,
		ClientMemoryBytes: buffers, MaxClientMemoryBytes: v.clientMemoryBytes(), EvictedClients: evicted,
		Subscribed: s.subscribers.OwnNames(),
		Counters:   s.stats,
	}
}

// Figures describes the node. It may wait a moment for the applier.
func (s *Server) Figures() *stats.Figures {
	return &stats.Figures{
		Node: s.node.Status(), Clients: s.Stats(), Tracking: s.tracking, MemoryBytes: s.node.MemoryBytes(),
		Version: s.version, RunID: s.runID, Started: s.started, Port: s.port(),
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

// account counts the commands of a batch, also those in transactions.
func (s *Server) account(b *replica.Batch, commands []*command, elapsed time.Duration) {
	s.count(commands, b.Reply, elapsed)
	last := len(b.Commands) - 1
	for last >= 0 && b.Commands[last].Exec == nil {
		last--
	}
	replies := b.Reply
	for i := range last + 1 {
		n := replyLen(replies)
		if exec := b.Commands[i].Exec; exec != nil {
			s.accountExec(exec, replies[:n], elapsed)
		}
		replies = replies[n:]
	}
}

// accountExec counts the commands of a transaction, except session commands. These run later, see
// runSessions.
func (s *Server) accountExec(exec *fsm.Exec, reply []byte, elapsed time.Duration) {
	_, replies, ok := splitExec(reply)
	if !ok {
		return
	}
	var ran []*command
	for i := range exec.Commands {
		if spec := exec.Commands[i].Spec; spec != nil {
			ran = append(ran, s.commands[spec])
		}
	}
	s.count(ran, replies, elapsed)
}

// splitExec divides the reply of EXEC into its head and the replies of the commands. ok is false if
// nothing was executed.
func splitExec(reply []byte) (head, replies []byte, ok bool) {
	if len(reply) < 2 || reply[0] != '*' || reply[1] == '-' {
		return nil, nil, false
	}
	n := bytes.IndexByte(reply, '\n') + 1
	return reply[:n], reply[n:], true
}

// count counts commands that were answered together after elapsed. Each one gets its share of the
// time, and the whole time as its latency. A nil command was refused or queued, so only its error
// counts.
func (s *Server) count(commands []*command, replies []byte, elapsed time.Duration) {
	defer s.survive()
	share := elapsed / time.Duration(max(len(commands), 1))
	for i := 0; i < len(commands); {
		cmd, run, failed := commands[i], 0, 0
		for ; i < len(commands) && commands[i] == cmd; i++ {
			if len(replies) > 0 && replies[0] == '-' {
				s.stats.Error(replies)
				failed++
			}
			replies = replies[replyLen(replies):]
			run++
		}
		if cmd != nil {
			cmd.stats.Add(run, failed, share, elapsed)
		}
	}
}

// replyLen returns the length of the first reply in b, or 0 if b is empty.
func replyLen(b []byte) int {
	at := 0
	for open := 1; open > 0 && at < len(b); open-- {
		end := bytes.IndexByte(b[at:], '\n')
		if end < 0 {
			return len(b)
		}
		line := b[at : at+end+1]
		at += end + 1
		switch line[0] {
		case '$', '=', '!':
			if n := lineNumber(line); n >= 0 {
				at += n + 2
			}
		case '*', '~', '>':
			open += max(lineNumber(line), 0)
		case '%', '|':
			open += 2 * max(lineNumber(line), 0)
			if line[0] == '|' {
				open++ // the reply follows its attribute
			}
		}
	}
	return min(at, len(b))
}

// lineNumber reads the number in a head such as "*3\r\n". It returns -1 for a null.
func lineNumber(line []byte) int {
	const most = 1 << 40 // no reply is longer
	n := 0
	for _, c := range line[1:] {
		if c < '0' || c > '9' {
			if c == '-' {
				return -1
			}
			break
		}
		n = min(n*10+int(c-'0'), most)
	}
	return n
}
