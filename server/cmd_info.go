package server

import (
	"runtime/debug"
	"time"

	"redoubt/resp"
	"redoubt/server/stats"
)

// These commands show the figures of package stats.

func infoHandlers() []row {
	return []row{
		{name: "info", handle: replying(info), barrier: true, local: true, operator: true, report: true},
		{name: "lastsave", handle: ofFigures((*stats.Figures).LastSave), barrier: true, local: true},
		{name: "role", handle: ofFigures(func(f *stats.Figures) []any { return stats.Role(&f.Node) }), barrier: true, local: true},
		{name: "latency|doctor", handle: replying(latencyDoctor), barrier: true, local: true},
		{name: "latency|graph", handle: replying(latencyGraph), barrier: true, local: true},
		{name: "latency|histogram", handle: replying(latencyHistogram), barrier: true, local: true, report: true},
		{name: "latency|history", handle: replying(latencyHistory), barrier: true, local: true},
		{name: "latency|latest", handle: replying(latencyLatest), barrier: true, local: true},
		{name: "latency|reset", handle: replying(latencyReset), barrier: true},
		{name: "memory|doctor", handle: ofFigures((*stats.Figures).MemoryDoctor), barrier: true, local: true},
		{name: "memory|malloc-stats", handle: replying(memoryMallocStats), local: true},
		{name: "memory|purge", handle: memoryPurge},
		{name: "memory|stats", handle: ofFigures((*stats.Figures).MemoryStats), barrier: true, local: true},
		{name: "slowlog|get", handle: replying(slowlogGet), barrier: true, report: true},
		{name: "slowlog|len", handle: replying(slowlogLen), barrier: true, local: true},
		{name: "slowlog|reset", handle: slowlogReset, barrier: true},
	}
}

// replying makes a handler of a function that returns its reply as a value for resp.AppendAny.
func replying(reply func(c *conn, args [][]byte) any) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte { return c.appendReport(dst, reply(c, args)) }
}

// ofFigures makes a handler of a command without arguments.
func ofFigures[Reply any](reply func(*stats.Figures) Reply) handler {
	return replying(func(c *conn, _ [][]byte) any { return reply(c.server.Figures()) })
}

func info(c *conn, args [][]byte) any { return c.server.Figures().Info(args[1:], c.forCluster) }

func latencyDoctor(c *conn, _ [][]byte) any {
	return c.server.latencies.Doctor(c.server.settings.load().LatencyThresholdMs, time.Now().Unix())
}

func latencyGraph(c *conn, args [][]byte) any {
	return c.server.latencies.Graph(string(args[2]), time.Now().Unix())
}

func latencyHistogram(c *conn, args [][]byte) any { return c.server.stats.Histograms(args[2:]) }

func latencyHistory(c *conn, args [][]byte) any { return c.server.latencies.History(string(args[2])) }

func latencyLatest(c *conn, _ [][]byte) any { return c.server.latencies.Latest() }

func latencyReset(c *conn, args [][]byte) any { return c.server.latencies.Reset(args[2:]) }

func memoryMallocStats(*conn, [][]byte) any { return stats.MallocStats() }

func memoryPurge(_ *conn, _ [][]byte, dst []byte) []byte {
	debug.FreeOSMemory()
	return resp.AppendOK(dst)
}

func slowlogGet(c *conn, args [][]byte) any {
	count := int64(10)
	switch {
	case len(args) > 3:
		return resp.ErrorReply(resp.ErrSyntax)
	case len(args) == 3:
		n, ok := resp.ParseInt(args[2])
		if !ok || n < -1 {
			return resp.ErrorReply(resp.ErrSlowlogCount)
		}
		count = n
	}
	return c.server.slowlog.Newest(count)
}

func slowlogLen(c *conn, _ [][]byte) any { return c.server.slowlog.Len() }

func slowlogReset(c *conn, _ [][]byte, dst []byte) []byte {
	c.server.slowlog.Reset()
	return resp.AppendOK(dst)
}
