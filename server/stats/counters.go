package stats

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/metrics"
	"redoubt/resp"
)

// Count is a number that only grows. Any goroutine may use it.
type Count struct{ total, atReset atomic.Uint64 }

// Add adds n, which must not be negative.
func (c *Count) Add(n int) { c.total.Add(uint64(n)) }

// SinceReset returns the growth since CONFIG RESETSTAT.
func (c *Count) SinceReset() uint64 {
	before := c.atReset.Load() // first, so that it is not above the total
	return c.total.Load() - before
}

func resetAll(counts ...*Count) {
	for _, c := range counts {
		c.atReset.Store(c.total.Load())
	}
}

// Counters has what the server counts.
type Counters struct {
	Connections, Rejected Count
	NetInput, NetOutput   Count             // bytes
	Denied                map[string]*Count // by the reason of ACL LOG; the map never changes
	Blocked               atomic.Int64
	LastBackupMs          atomic.Int64 // Unix time of the newest complete backup; 0 = none since the start

	metrics  *metrics.Server
	commands []*Command // sorted by name

	mu         sync.Mutex
	errors     uint64
	errorCodes map[string]*errorStat
	limitHits  map[string][repeatedHits]time.Time // the newest, by setting
	keyspace   fsm.Stats                          // at the last reset
	window     window
}

// NewCounters returns counters without commands.
func NewCounters(m *metrics.Server) *Counters {
	denied := map[string]*Count{"auth": {}, "command": {}, "key": {}, "channel": {}}
	return &Counters{
		metrics: m, Denied: denied,
		errorCodes: map[string]*errorStat{}, limitHits: map[string][repeatedHits]time.Time{},
	}
}

// Reject counts a refused connection. reason is one of package metrics.
func (c *Counters) Reject(reason string) {
	c.Rejected.Add(1)
	c.metrics.RejectedConnections(reason).Inc()
}

// Reset is CONFIG RESETSTAT. keyspace has the current counters of the keyspace.
func (c *Counters) Reset(keyspace fsm.Stats) {
	c.mu.Lock()
	defer c.mu.Unlock()
	resetAll(&c.Connections, &c.Rejected, &c.NetInput, &c.NetOutput)
	resetAll(slices.Collect(maps.Values(c.Denied))...)
	for _, cmd := range c.commands {
		resetAll(&cmd.calls, &cmd.nanos, &cmd.failed, &cmd.Rejected)
		cmd.latencies.reset()
	}
	c.keyspace, c.window, c.errors = keyspace, window{}, 0
	clear(c.errorCodes)
}

// Command has the counters of one command.
type Command struct {
	Rejected Count // refused before it was executed

	spec                 *command.Spec
	calls, nanos, failed Count
	latencies            latencies
}

// NewCommand adds the counters of a command. It must be called before anything is counted.
func (c *Counters) NewCommand(spec *command.Spec) *Command {
	cmd := &Command{spec: spec, latencies: latencies{class: c.metrics.AdminSeconds}}
	switch spec.Class {
	case command.Read:
		cmd.latencies.class = c.metrics.ReadSeconds
	case command.Write:
		cmd.latencies.class = c.metrics.WriteSeconds
	}
	at, _ := slices.BinarySearchFunc(c.commands, spec.Name, func(other *Command, name string) int {
		return strings.Compare(other.spec.Name, name)
	})
	c.commands = slices.Insert(c.commands, at, cmd)
	return cmd
}

// Add counts calls, of which some have failed. Each took share of the server's time, and its client
// has waited for latency.
func (c *Command) Add(calls, failed int, share, latency time.Duration) {
	c.calls.Add(calls)
	c.nanos.total.Add(uint64(calls) * uint64(share))
	c.latencies.add(latency, calls)
	if failed > 0 {
		c.failed.Add(failed)
	}
}

// Commands returns the number of executed commands since the last reset.
func (c *Counters) Commands() (n uint64) {
	for _, cmd := range c.commands {
		n += cmd.calls.SinceReset()
	}
	return n
}

// Recent describes the commands since the last request, over about a second or more.
type Recent struct {
	OpsPerSecond                              float64
	InputBytesPerSecond, OutputBytesPerSecond float64
	P50, P99                                  time.Duration // of reads and writes; 0 without any
}

// window has the counters at the end of the newest Recent.
type window struct {
	Recent
	at                      time.Time
	commands                uint64
	inputBytes, outputBytes uint64
	latencies               metrics.Counts
}

// minWindow is a little less than a second, for tools that ask every second.
const minWindow = 900 * time.Millisecond

// Recent returns the rate and the latency of the newest commands.
func (c *Counters) Recent(now time.Time) Recent {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := &c.window
	if now.Sub(before.at) < minWindow {
		return before.Recent
	}
	w := window{
		at:          now,
		commands:    c.Commands(),
		inputBytes:  c.NetInput.SinceReset(),
		outputBytes: c.NetOutput.SinceReset(),
	}
	if !before.at.IsZero() {
		seconds := now.Sub(before.at).Seconds()
		w.OpsPerSecond = float64(w.commands-before.commands) / seconds
		w.InputBytesPerSecond = float64(w.inputBytes-before.inputBytes) / seconds
		w.OutputBytesPerSecond = float64(w.outputBytes-before.outputBytes) / seconds
	}
	for _, cmd := range c.commands {
		if cmd.spec.Class == command.Read || cmd.spec.Class == command.Write {
			cmd.latencies.addTo(&w.latencies)
		}
	}
	recent := w.latencies
	recent.Subtract(&before.latencies)
	w.P50, w.P99 = quantile(&recent, 0.5), quantile(&recent, 0.99)
	c.window = w
	return w.Recent
}

// Scripts can return errors with any code. INFO shows a limited number of short ones.
const (
	maxErrorCodes     = 128
	maxErrorCodeBytes = 64
)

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

// Error counts an error reply, which begins with '-'.
func (c *Counters) Error(reply []byte) {
	code := errorCode(reply)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.errors++
	if setting := resp.LimitOf(reply); setting != "" {
		c.noteLimit(setting, time.Now())
	}
	st := c.errorCodes[string(code)]
	if st == nil {
		st = &errorStat{metric: c.metrics.Errors(string(code))}
		if len(c.errorCodes) < maxErrorCodes {
			c.errorCodes[string(code)] = st
		}
	}
	st.count++
	st.metric.Inc()
}
