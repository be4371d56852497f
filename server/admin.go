package server

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/resp"
)

func adminHandlers() []row {
	return []row{
		{name: "bgrewriteaof", handle: bgRewriteAOF, barrier: true},
		{name: "bgsave", handle: bgSave, barrier: true},
		{name: "config|get", handle: configGet, barrier: true},
		{name: "config|set", handle: configSet, barrier: true},
		{name: "config|resetstat", handle: configResetStat, barrier: true},
		{name: "config|rewrite", handle: configRewrite},
		{name: "migrate", handle: migrate, barrier: true},
		{name: "module|list", handle: moduleList},
		{name: "monitor", handle: monitor, barrier: true},
		{name: "save", handle: save, barrier: true},
		{name: "shutdown", handle: shutdown, barrier: true},
		{name: "time", handle: timeNow, quick: true},
		{name: "wait", handle: wait, barrier: true},
		{name: "waitaof", handle: waitAOF, barrier: true},
	}
}

func moduleList(_ *conn, _ [][]byte, dst []byte) []byte { return resp.AppendArray(dst, 0) }

func timeNow(_ *conn, _ [][]byte, dst []byte) []byte {
	now := time.Now()
	dst = resp.AppendArray(dst, 2)
	dst = resp.AppendBulkString(dst, strconv.FormatInt(now.Unix(), 10))
	return resp.AppendBulkString(dst, strconv.Itoa(now.Nanosecond()/1000))
}

func save(c *conn, _ [][]byte, dst []byte) []byte {
	if err := c.server.node.TakeSnapshot(c.server.alive); err != nil {
		return resp.AppendError(dst, "ERR snapshot failed: "+err.Error())
	}
	return resp.AppendOK(dst)
}

func bgRewriteAOF(c *conn, _ [][]byte, dst []byte) []byte {
	if c.server.node.Status().SnapshotRunning {
		return resp.AppendSimple(dst, "Background append only file rewriting scheduled")
	}
	c.server.beginSnapshot()
	return resp.AppendSimple(dst, "Background append only file rewriting started")
}

func bgSave(c *conn, args [][]byte, dst []byte) []byte {
	scheduled := len(args) == 2 && isWord(args[1], "schedule")
	if len(args) > 1 && !scheduled {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	running := c.server.node.Status().SnapshotRunning
	if running && !scheduled {
		return resp.AppendError(dst, "ERR Background save already in progress")
	}
	c.server.beginSnapshot()
	if running {
		return resp.AppendSimple(dst, "Background saving scheduled")
	}
	return resp.AppendSimple(dst, "Background saving started")
}

// beginSnapshot starts a snapshot in the background. The caller is a connection, so Shutdown waits
// for it.
func (s *Server) beginSnapshot() {
	s.work.Go(func() {
		if err := s.node.TakeSnapshot(s.alive); err != nil {
			s.log.Warn("snapshot failed", "event", "snapshot", "err", err)
		}
	})
}

// shutdown is SHUTDOWN. All confirmed writes are already on disk, so there is nothing to save. On
// success the connection closes without a reply, as in Redis.
func shutdown(c *conn, args [][]byte, dst []byte) []byte {
	seen := map[string]bool{}
	for _, arg := range args[1:] {
		word := strings.ToLower(string(arg))
		if !slices.Contains([]string{"save", "nosave", "now", "force", "abort"}, word) {
			return resp.AppendError(dst, resp.ErrSyntax)
		}
		seen[word] = true
	}
	switch {
	case seen["save"] && seen["nosave"], seen["abort"] && len(args) > 2:
		return resp.AppendError(dst, resp.ErrSyntax)
	case seen["abort"]:
		return resp.AppendError(dst, resp.ErrNoShutdown)
	case c.server.stop == nil:
		return resp.AppendError(dst, "ERR SHUTDOWN is not available here")
	}
	c.server.log.Info("shutdown requested", "event", "shutdown", "client", c.addr())
	c.enter(closing)
	c.server.stop()
	return dst
}
