package server

import (
	"math"
	"strconv"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/resp"
	"redoubt/server/stats"
)

// HOTKEYS counts the commands of this node's clients. Their times are those of the slow log: while it counts, the
// stopwatch of each batch takes all commands for slow.

func hotKeysHandlers() []row {
	return []row{
		{name: "hotkeys|start", handle: withHotKeys(hotKeysStart), barrier: true},
		{name: "hotkeys|stop", handle: withHotKeys(hotKeysStop), barrier: true},
		{name: "hotkeys|get", handle: withHotKeys(hotKeysGet), report: true},
		{name: "hotkeys|reset", handle: withHotKeys(hotKeysReset), barrier: true},
	}
}

// hotKeys has the results also after the counting has ended.
type hotKeys struct {
	mu     sync.Mutex     // held by the commands
	newest *stats.HotKeys // nil: none
}

func withHotKeys(reply func(s *Server, args [][]byte) any) handler {
	return replying(func(c *conn, args [][]byte) any {
		c.server.hotKeys.mu.Lock()
		defer c.server.hotKeys.mu.Unlock()
		return reply(c.server, args)
	})
}

func hotKeysStart(s *Server, args [][]byte) any {
	if s.hotKeys.newest.IsActive(s.now()) {
		return resp.ErrorReply(resp.ErrHotKeysRunning)
	}
	o, errText := parseHotKeys(args[2:])
	if errText != "" {
		return resp.ErrorReply(errText)
	}
	s.settings.swapHotKeys(s.hotKeys.newest, nil) // its time may have ended without a batch since
	s.hotKeys.newest = stats.NewHotKeys(o, s.now())
	s.settings.swapHotKeys(nil, s.hotKeys.newest)
	return resp.Simple("OK")
}

func hotKeysStop(s *Server, _ [][]byte) any {
	if !s.hotKeys.newest.IsActive(s.now()) {
		return nil
	}
	s.hotKeys.newest.Stop(s.now())
	s.settings.swapHotKeys(s.hotKeys.newest, nil)
	return resp.Simple("OK")
}

func hotKeysGet(s *Server, _ [][]byte) any {
	if s.hotKeys.newest == nil {
		return nil
	}
	return s.hotKeys.newest.Report(s.now())
}

func hotKeysReset(s *Server, _ [][]byte) any {
	if s.hotKeys.newest.IsActive(s.now()) {
		return resp.ErrorReply(resp.ErrHotKeysNotStopped)
	}
	s.settings.swapHotKeys(s.hotKeys.newest, nil)
	s.hotKeys.newest = nil
	return resp.Simple("OK")
}

func parseHotKeys(args [][]byte) (o stats.HotKeysOptions, errText string) {
	args, errText = parseMetrics(&o, args)
	o.Count, o.SampleRatio = 10, 1
	for ; len(args) > 0 && errText == ""; args = args[2:] {
		switch {
		case len(args) == 1:
			return o, resp.ErrSyntax
		case isWord(args[0], "count"):
			o.Count, errText = parseUpTo(args[1], 64, resp.ErrHotKeysCount)
		case isWord(args[0], "duration"):
			o.Seconds, errText = parseUpTo(args[1], 1_000_000, resp.ErrHotKeysDuration)
		case isWord(args[0], "sample"):
			o.SampleRatio, errText = parseUpTo(args[1], math.MaxInt32, resp.ErrHotKeysSample)
		case isWord(args[0], "slots"):
			errText = resp.ErrHotKeysSlots
		default:
			errText = resp.ErrSyntax
		}
	}
	return o, errText
}

// parseMetrics reads "METRICS count name ...". As in Redis, one known name is enough.
func parseMetrics(o *stats.HotKeysOptions, args [][]byte) (rest [][]byte, errText string) {
	if len(args) < 2 || !isWord(args[0], "metrics") {
		return nil, resp.ErrMetricsMissing
	}
	n, errText := parseUpTo(args[1], 2, resp.ErrMetricsCount)
	if errText != "" {
		return nil, errText
	}
	args = args[2:]
	if int64(len(args)) < n {
		return nil, resp.ErrMetricsTooFew
	}
	for _, name := range args[:n] {
		switch isCPU, isNet := isWord(name, "cpu"), isWord(name, "net"); {
		case isCPU && o.ByCPU:
			return nil, resp.ErrMetricsCPUTwice
		case isNet && o.ByNet:
			return nil, resp.ErrMetricsNetTwice
		default:
			o.ByCPU, o.ByNet = o.ByCPU || isCPU, o.ByNet || isNet
		}
	}
	if !o.ByCPU && !o.ByNet {
		return nil, resp.ErrMetricsUnknown
	}
	return args[n:], ""
}

// parseUpTo reads a number from 1 to highest. It returns ifWrong for anything else.
func parseUpTo(arg []byte, highest int64, ifWrong string) (n int64, errText string) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < 1 || n > highest {
		return 0, ifWrong
	}
	return n, ""
}

// noteHotKeys counts the commands of the batch, if HOTKEYS asks for that.
func (c *conn) noteHotKeys() {
	b, hot := c.batch, c.server.settings.load().hotKeys
	if !hot.IsActive(c.server.now()) {
		if hot != nil {
			c.server.settings.swapHotKeys(hot, nil)
		}
		return
	}
	times := map[*fsm.Command]time.Duration{}
	stopwatch := *b.Stopwatch // Take forgets the times, and the slow log needs them too
	stopwatch.Take(b.Commands, func(f *fsm.Command, tookNs int64) { times[f] = time.Duration(tookNs) })
	count := func(f *fsm.Command, reply []byte) {
		if f.Spec == nil || len(reply) == 0 { // it is no command on data, or it waits
			return
		}
		if keys, _ := f.Spec.Keys(f.Args); len(keys) > 0 && f.Spec.HasKeys() {
			hot.Add(keys, times[f], requestBytes(f.Args)+len(reply))
		}
	}
	for f, reply := range withReplies(b) {
		count(f, reply)
		for queued, reply := range executedIn(f, reply) {
			count(queued, reply)
		}
	}
}

// requestBytes returns the length of a command in RESP.
func requestBytes(args [][]byte) int {
	headBytes := func(n int) int { return len("$\r\n") + len(strconv.Itoa(n)) }
	bytes := headBytes(len(args))
	for _, arg := range args {
		bytes += headBytes(len(arg)) + len(arg) + len("\r\n")
	}
	return bytes
}
