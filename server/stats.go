package server

import (
	"bytes"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/pubsub"
	"redoubt/replica"
)

// Stats has the counters of the server for metrics and /status.
type Stats struct {
	Connected      int
	MaxClients     int
	Blocked        int
	Connections    uint64 // accepted
	Rejected       uint64
	Commands       uint64
	NetInputBytes  uint64
	NetOutputBytes uint64

	ClientMemoryBytes    int64
	MaxClientMemoryBytes int64  // 0 = no limit
	EvictedClients       uint64 // clients closed because of that limit

	// LastBackup is when a backup last had everything; zero = not since the start.
	LastBackup time.Time

	// Names with at least one subscriber on this node.
	PubsubChannels, PubsubPatterns, PubsubShardChannels int
}

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	connected := len(s.conns)
	s.mu.Unlock()
	v := s.settings.load()
	buffers, evicted := s.buffers.figures()
	listened := s.subscribers.OwnNames()
	var lastBackup time.Time
	if ms := s.lastBackup.Load(); ms > 0 {
		lastBackup = time.UnixMilli(ms)
	}
	return Stats{
		LastBackup:     lastBackup,
		Connected:      connected,
		MaxClients:     v.MaxClients,
		Blocked:        int(s.stats.blocked.Load()),
		Connections:    s.stats.connections.Load(),
		Rejected:       s.stats.rejected.Load(),
		Commands:       s.stats.commands.Load(),
		NetInputBytes:  s.stats.netInput.Load(),
		NetOutputBytes: s.stats.netOutput.Load(),

		ClientMemoryBytes:    buffers,
		MaxClientMemoryBytes: v.clientMemoryBytes(),
		EvictedClients:       evicted,

		PubsubChannels: listened[pubsub.Channel], PubsubPatterns: listened[pubsub.Pattern], PubsubShardChannels: listened[pubsub.ShardChannel],
	}
}

type stats struct {
	metrics *metrics.Server
	log     *slog.Logger
	failure sync.Once // see survive

	connections, rejected atomic.Uint64
	commands              atomic.Uint64
	netInput, netOutput   atomic.Uint64
	blocked               atomic.Int64
	// Values of the keyspace's counters at the last reset.
	hits, misses, expired, evicted atomic.Uint64
	errors                         errorStats
	rate                           rate
	latency                        latency
}

func (s *stats) init(m *metrics.Server, log *slog.Logger) {
	s.metrics, s.log = m, log
	s.errors.byCode = map[string]*errorStat{}
}

// survive ends a panic while commands are counted. They have been executed, so their client must
// get the replies. It logs only the first panic, because a client could repeat it.
func (s *stats) survive() {
	if p := recover(); p != nil {
		s.failure.Do(func() {
			s.log.Error("commands were not counted", "event", "statistics_failed", "panic", p, "stack", string(debug.Stack()))
		})
	}
}

func (s *stats) read(n int) {
	s.netInput.Add(uint64(n))
	s.metrics.NetInputBytes.Add(float64(n))
}

func (s *stats) wrote(n int) {
	s.netOutput.Add(uint64(n))
	s.metrics.NetOutputBytes.Add(float64(n))
}

// reset is CONFIG RESETSTAT. It does not reset the Prometheus counters, because Prometheus would
// see a restart.
func (s *stats) reset(store fsm.Stats) {
	s.hits.Store(store.KeyspaceHits)
	s.misses.Store(store.KeyspaceMisses)
	s.expired.Store(store.ExpiredKeys)
	s.evicted.Store(store.EvictedKeys)
	for _, c := range []*atomic.Uint64{&s.connections, &s.rejected, &s.commands, &s.netInput, &s.netOutput} {
		c.Store(0)
	}
	s.errors.reset()
	s.rate.reset()
}

// since returns how much a counter of the keyspace has grown since the reset. After a snapshot has
// replaced the keyspace, it counts from zero.
func since(base *atomic.Uint64, count uint64) uint64 {
	if b := base.Load(); b <= count {
		return count - b
	}
	return count
}

// rate is the growth of a counter per second since the last request, over at least one second.
type rate struct {
	mu     sync.Mutex
	at     time.Time
	count  uint64
	perSec float64
}

func (r *rate) update(now time.Time, count uint64) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if elapsed := now.Sub(r.at); elapsed >= time.Second {
		if !r.at.IsZero() && count >= r.count {
			r.perSec = float64(count-r.count) / elapsed.Seconds()
		}
		r.at, r.count = now, count
	}
	return r.perSec
}

func (r *rate) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.at, r.count, r.perSec = time.Time{}, 0, 0
}

// latency has the durations of reads and writes since the last request, over at least
// latencyWindow.
type latency struct {
	mu       sync.Mutex
	at       time.Time
	seen     metrics.Latencies
	p50, p99 time.Duration
}

// latencyWindow is a little less than a second, for tools that ask every second.
const latencyWindow = 900 * time.Millisecond

func (l *latency) update(now time.Time, total metrics.Latencies) (p50, p99 time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.at) >= latencyWindow {
		recent := total.Since(l.seen)
		l.p50, l.p99 = recent.Quantile(0.5), recent.Quantile(0.99)
		l.at, l.seen = now, total
	}
	return l.p50, l.p99
}

// Scripts can return errors with any code. INFO shows a limited number of short ones.
const (
	maxErrorCodes     = 128
	maxErrorCodeBytes = 64
)

type errorStats struct {
	mu     sync.Mutex
	total  uint64
	byCode map[string]*errorStat
}

type errorStat struct {
	count  uint64
	metric interface{ Inc() }
}

// errorCode returns the first word of an error reply, if it can be part of a field's name in INFO.
func errorCode(reply []byte) []byte {
	for i, c := range reply[1:min(len(reply), maxErrorCodeBytes+2)] {
		if i > 0 && (c == ' ' || c == '\r') {
			return reply[1 : 1+i]
		}
		if c <= ' ' || c > '~' || strings.IndexByte("#:,=", c) >= 0 {
			break
		}
	}
	return []byte(metrics.OtherErrors)
}

// add counts an error reply, which begins with '-'.
func (e *errorStats) add(m *metrics.Server, reply []byte) {
	code := errorCode(reply)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.total++
	st := e.byCode[string(code)]
	if st == nil {
		st = &errorStat{metric: m.Errors(string(code))}
		if len(e.byCode) < maxErrorCodes {
			e.byCode[string(code)] = st
		}
	}
	st.count++
	st.metric.Inc()
}

func (e *errorStats) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.total = 0
	clear(e.byCode)
}

// counters has the statistics of one command.
type counters struct {
	calls, nanos, rejected, failed atomic.Uint64
	latencies                      histogram
	metric                         *metrics.Command
	class                          string
}

func (c *counters) reset() {
	for _, n := range []*atomic.Uint64{&c.calls, &c.nanos, &c.rejected, &c.failed} {
		n.Store(0)
	}
	c.latencies.reset()
}

func classLabel(c fsm.Class) string {
	switch c {
	case fsm.Read:
		return metrics.ClassRead
	case fsm.Write:
		return metrics.ClassWrite
	}
	return metrics.ClassAdmin
}

// account counts the commands of a batch, also those in transactions.
func (s *Server) account(b *replica.Batch, commands []*command, elapsed time.Duration) {
	s.stats.account(commands, b.Reply, elapsed)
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
	s.stats.account(ran, replies, elapsed)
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

// account counts commands that were answered together after elapsed. Each one gets its share of the
// time, and the whole time as its latency. A nil command was refused or queued, so only its error
// counts.
func (s *stats) account(commands []*command, replies []byte, elapsed time.Duration) {
	defer s.survive()
	share := elapsed / time.Duration(max(len(commands), 1))
	for i := 0; i < len(commands); {
		cmd, run, failed := commands[i], 0, 0
		for ; i < len(commands) && commands[i] == cmd; i++ {
			if len(replies) > 0 && replies[0] == '-' {
				s.errors.add(s.metrics, replies)
				failed++
			}
			replies = replies[replyLen(replies):]
			run++
		}
		if cmd != nil {
			cmd.account(s, run, failed, share, elapsed)
		}
	}
}

// account counts run calls of one command.
func (c *command) account(s *stats, run, failed int, share, elapsed time.Duration) {
	s.commands.Add(uint64(run))
	for range run {
		s.metrics.Observe(c.class, elapsed.Seconds())
	}
	c.calls.Add(uint64(run))
	c.nanos.Add(uint64(run) * uint64(share))
	c.latencies.add(elapsed, run)
	c.metric.Calls.Add(float64(run))
	c.metric.Seconds.Add(float64(run) * share.Seconds())
	if failed > 0 {
		c.failed.Add(uint64(failed))
		c.metric.Failed.Add(float64(failed))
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
