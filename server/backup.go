package server

import (
	"errors"
	"fmt"
	"time"

	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/wal"
)

// The command `redoubt backup` uses REDOUBT BACKUP to get a state and the log after it. Any node
// answers. A backup may change the node at any time, because all nodes have the same log.

// maxBackupReads limits how many clients may read the log at the same time.
const maxBackupReads = 4

func redoubtBackup(c *conn, args [][]byte, dst []byte) []byte {
	if !c.readsAllKeys(args) {
		return resp.AppendError(dst, resp.ErrNoPermChanges)
	}
	switch {
	case isWord(args[2], "state") && len(args) == 3:
		return c.backupState(dst, args, machine.ReadsLinearizable)
	case isWord(args[2], "state") && len(args) == 4 && isWord(args[3], "local"):
		return c.backupState(dst, args, machine.ReadsLocal)
	case isWord(args[2], "history") && len(args) == 3:
		return resp.AppendBulkString(dst, c.server.node.History())
	case isWord(args[2], "done") && len(args) == 3:
		c.server.stats.LastBackupMs.Store(time.Now().UnixMilli())
		return resp.AppendOK(dst)
	case isWord(args[2], "after") && len(args) == 4:
		after, ok := resp.ParseInt(args[3])
		if !ok || after < 0 {
			return resp.AppendError(dst, resp.ErrNotInteger)
		}
		return c.backupLog(uint64(after), dst)
	}
	return resp.AppendError(dst, resp.ErrSyntax)
}

// backupState sends a line with the cluster's id, the number of databases, the index of the newest
// entry in the state, the log's time in ms and the state's hash. Then comes a snapshot file, up to a
// mark as in SYNC.
func (c *conn) backupState(dst []byte, args [][]byte, reads machine.Consistency) []byte {
	head := func(b *machine.Batch, state *fsm.Store) string {
		return fmt.Sprintf("+STATE %s %d %d %d %016x\r\n", c.server.node.Recent().ClusterID, c.server.settings.load().Databases,
			b.Index, state.Date(), state.Hash())
	}
	return c.sendFile(dst, args, reads, head, func(b *machine.Batch, state *fsm.Store, send fileWriter) error {
		return replica.WriteState(send, b, state)
	})
}

// backupLog replies the cluster's id, the index up to which the log is committed, and the packed
// entries after index after. The pack is empty if there are no such entries.
func (c *conn) backupLog(after uint64, dst []byte) []byte {
	defer c.server.backupReads.Add(-1)
	if c.server.backupReads.Add(1) > maxBackupReads {
		return resp.AppendError(dst, resp.ErrTooManySyncs)
	}
	newest, err := c.server.newestEntry()
	if err != nil {
		return resp.AppendError(dst, err.Error())
	}
	if after > newest {
		return resp.AppendError(dst, resp.LogEndsBefore(after, newest))
	}
	var pack []byte
	if after < newest {
		entries, err := c.server.node.Committed(after, newest)
		switch {
		case errors.Is(err, replica.ErrCut):
			return resp.AppendError(dst, resp.LogCut(after))
		case err != nil:
			c.server.log.Error("log not read for a backup", "event", "disk", "err", err)
			return resp.AppendError(dst, resp.ErrLogUnread)
		}
		pack = wal.PackEntries(nil, entries)
	}
	return resp.AppendAny(dst, c.proto, []any{c.server.node.Recent().ClusterID, newest, pack})
}

// newestEntry returns the index of the newest entry that this node has applied. This includes all
// entries that were committed before the call. If the node cannot guarantee that, newestEntry returns
// a resp.ErrorReply.
func (s *Server) newestEntry() (index uint64, err error) {
	return s.view(machine.ReadsLinearizable, func(*machine.Batch, *fsm.Store) {})
}
