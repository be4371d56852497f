package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"redoubt/fsm"
	"redoubt/internal/bigbytes"
	"redoubt/internal/progress"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/replica/valuefile"
	"redoubt/resp"
	"redoubt/server/netpoll"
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
		defer c.holdLogForState()()
		return c.backupState(dst, args, batch.ReadsLinearizable)
	case isWord(args[2], "files"):
		defer c.holdLogForState()()
		return c.backupFiles(dst, args)
	case isWord(args[2], "state") && len(args) == 4 && isWord(args[3], "local"):
		return c.backupState(dst, args, batch.ReadsLocal)
	case isWord(args[2], "history") && len(args) == 3:
		return resp.AppendBulkString(dst, c.server.node.History())
	case isWord(args[2], "done") && len(args) == 3:
		c.server.stats.LastBackupMs.Store(time.Now().UnixMilli())
		c.holdLogForNextRun()
		return resp.AppendOK(dst)
	case isWord(args[2], "after") && (len(args) == 4 || len(args) == 5 && isWord(args[4], "effects")):
		after, ok := resp.ParseInt(args[3])
		if !ok || after < 0 {
			return resp.AppendError(dst, resp.ErrNotInteger)
		}
		return c.backupLog(uint64(after), len(args) == 5, dst)
	}
	return resp.AppendError(dst, resp.ErrSyntax)
}

// backupState sends a line with the cluster's id, the number of databases, the index of the newest
// entry in the state, the log's time in ms and the state's hash. Then comes a snapshot file, up to a
// mark as in SYNC.
func (c *conn) backupState(dst []byte, args [][]byte, reads batch.Consistency) []byte {
	return c.sendFile(dst, args, c.stateSource(reads), withMark)
}

func (c *conn) stateSource(reads batch.Consistency) fileSource {
	s := c.server
	fromView := c.viewSource(reads,
		func(b *batch.Batch, state *fsm.Store) string { return s.stateLine(replica.HeadOf(b.Index, state)) },
		s.writeState)
	if reads == batch.ReadsLocal || !s.node.HasLargeState() { // a local state is wanted as it is in memory
		return fromView
	}
	return s.snapshotSource(reads, fromView)
}

// writeState shows its progress. Nobody knows the size of the file yet, but it is about that of the data.
func (s *Server) writeState(b *batch.Batch, state *fsm.Store, w io.Writer) error {
	task := s.node.Tasks().Begin(progress.Report{Task: replica.TaskBackup, TotalBytes: state.MemoryBytes()})
	defer task.End()
	return replica.WriteState(io.MultiWriter(w, task), b, state)
}

// backupFiles is for REDOUBT BACKUP FILES [ALIVE] [id …]. The ids are those of the value files that the backup has. The
// reply is that of backupState, after empty lines. But if the state has value files, these lines come first:
//
//	+FILES <history id> <bytes that follow the line of the mark>
//	+FILE <id>    for each value file that the state needs
//
// Then the file is those of them that the backup lacks, and a thin snapshot. For ALIVE, see whileAlive.
func (c *conn) backupFiles(dst []byte, args [][]byte) []byte {
	ids := args[3:]
	saysAlive := len(ids) > 0 && isWord(ids[0], "alive")
	if saysAlive {
		ids = ids[1:]
	}
	isStored := map[valuefile.FileID]bool{}
	for _, arg := range ids {
		id, ok := valuefile.ParseFileID(string(arg))
		if !ok {
			return resp.AppendError(dst, resp.ErrSyntax)
		}
		isStored[id] = true
	}
	source := c.filesSource(isStored)
	if saysAlive {
		source = c.whileAlive(source)
	}
	return c.sendFile(dst, args, source, withMark)
}

func (c *conn) filesSource(isStored map[valuefile.FileID]bool) fileSource {
	s := c.server
	return func(send func(string, func(io.Writer) error)) error {
		if err := s.node.Confirm(batch.ReadsLinearizable); err != nil {
			return err
		}
		files, err := c.awaitFiles()
		if err != nil { // a full disk may refuse the snapshot
			return c.stateSource(batch.ReadsLinearizable)(send)
		}
		defer files.Close()
		bytes, write := files.Missing(isStored)
		head := fmt.Appendf(nil, "+FILES %s %d\r\n", s.node.History(), bytes)
		for _, id := range files.Values {
			head = fmt.Appendf(head, "+FILE %s\r\n", id)
		}
		send(string(head)+s.stateLine(files.Head), write)
		return nil
	}
}

// whileAlive lets a client pause for as long as it sends something, which is dropped. A backup reads nothing while it
// waits for its place, and on a slow link that takes minutes.
//
// After the file it waits until the client closes the connection. The end of the file may still be in the kernel, and a
// closed socket would answer the next sign of life with a reset. The hold of the log lasts as long.
func (c *conn) whileAlive(source fileSource) fileSource {
	return func(send func(string, func(io.Writer) error)) error {
		isSent, result := false, make(chan error, 1)
		go func() { // only the goroutine of the connection may read
			defer c.socket.Wake()
			result <- source(func(head string, write func(io.Writer) error) {
				send(head, func(w io.Writer) error {
					err := write(w)
					isSent = err == nil
					return err
				})
			})
		}()
		for len(result) == 0 && c.hears(time.Time{}) {
		}
		c.socket.Detach()
		err := <-result
		for isSent && c.hears(time.Now().Add(c.server.settings.load().WriteTimeout)) {
		}
		return err
	}
}

// hears waits for input, and counts it as progress of the present write. It returns false if the client is gone or
// silent until the deadline, or if the server stops.
func (c *conn) hears(until time.Time) bool {
	var dropped [512]byte
	n, err := c.socket.Read(dropped[:], until)
	c.gate.EndTurn()
	if n > 0 {
		c.gate.Finished()
		c.outbox.mu.Lock()
		c.outbox.watchdog.movedAt = time.Now()
		c.outbox.mu.Unlock()
	}
	return (err == nil || err == netpoll.ErrWoken) && !c.server.isClosing() && !c.isRevoked()
}

// awaitFiles sends an empty line each second, because a large snapshot takes longer than the client waits for a reply.
func (c *conn) awaitFiles() (files *replica.StateFiles, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	opened := make(chan struct{})
	go func() {
		defer close(opened)
		files, err = c.server.node.OpenFiles(ctx)
	}()
	for ticks := time.Tick(time.Second); ; {
		select {
		case <-opened:
			return files, err
		case <-ticks:
			if _, failure := io.WriteString(fileWriter{c}, "\n"); failure != nil {
				cancel()
			}
		}
	}
}

const (
	// logHold is how long the log waits for the next request of a backup.
	logHold = machine.HoldMs * time.Millisecond
	// After a state, the backup goes on at once, but with another connection.
	logHoldAfterState = time.Minute
)

// holdLogForState keeps the log that follows the next state, however long its transfer takes.
func (c *conn) holdLogForState() (end func()) {
	node := c.server.node
	index := node.Recent().Applied
	node.HoldLog(uint64(c.id), index, math.MaxInt64)
	return func() { node.HoldLog(uint64(c.id), index, logHoldAfterState) }
}

// nextRun is the reader for all backups that are done. Each run has a new connection, so their own holds would pile up.
const nextRun = 0

func (c *conn) holdLogForNextRun() {
	if c.backupIndex > 0 {
		c.server.node.HoldLog(nextRun, c.backupIndex, logHold)
		c.server.node.HoldLog(uint64(c.id), c.backupIndex, 0)
	}
}

func (s *Server) stateLine(h replica.StateHead) string {
	return fmt.Sprintf("+STATE %s %d %d %d %016x\r\n",
		s.node.Recent().ClusterID, s.settings.load().Databases, h.Index, h.DateMs, h.Hash)
}

// snapshotPatience is less than the time for which a backup waits.
const snapshotPatience = 20 * time.Second

// snapshotSource sends a new snapshot from the disk. If none is written in time, it uses the other source.
func (s *Server) snapshotSource(reads batch.Consistency, otherwise fileSource) fileSource {
	return func(send func(string, func(io.Writer) error)) error {
		if err := s.node.Confirm(reads); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), snapshotPatience)
		defer cancel()
		err := s.node.ReadSnapshot(ctx, func(head replica.StateHead, file io.Reader) {
			send(s.stateLine(head), func(w io.Writer) error {
				_, err := io.Copy(w, file)
				return err
			})
		})
		if err != nil {
			return otherwise(send)
		}
		return nil
	}
}

// backupLog replies the cluster's id, the index up to which the log is committed, and the packed
// entries after index after. The pack is empty if there are no such entries.
//
// The program of redoubt 0.3.0 finds no time in effects, so it would store wrong moments. It is refused after the hold,
// so that the log waits for the new program.
func (c *conn) backupLog(after uint64, knowsEffects bool, dst []byte) []byte {
	defer c.server.backupReads.Add(-1)
	if c.server.backupReads.Add(1) > maxBackupReads {
		return resp.AppendError(dst, resp.ErrTooManySyncs)
	}
	newest, err := c.server.newestEntry(c.isDead)
	if err != nil {
		return resp.AppendError(dst, err.Error())
	}
	if after > newest {
		return resp.AppendError(dst, resp.LogEndsBefore(after, newest))
	}
	c.server.node.HoldLog(uint64(c.id), after, logHold)
	c.backupIndex = after
	if !knowsEffects {
		return resp.AppendError(dst, resp.ErrOldBackup)
	}
	pack := new(bigbytes.Chain)
	if after < newest {
		const copies = 3 // the entries, the pack and the reply; long entries are not copied
		if bytes := int(c.server.node.CommittedBytes(after)); bytes >= longRequestBytes {
			c.raisePermit(bytes+(copies-1)*min(bytes, wal.DefaultFrameBytes), true)
		}
		entries, err := c.server.node.Committed(after, newest)
		switch {
		case errors.Is(err, replica.ErrCut):
			return resp.AppendError(dst, resp.LogCut(after))
		case err != nil:
			c.server.log.Error("log not read for a backup", "event", "disk", "err", err)
			return resp.AppendError(dst, resp.ErrLogUnread)
		}
		pack = wal.PackChain(nil, entries)
	}
	return c.replyPage(dst, newest, pack)
}

// replyPage sends a pack with long entries from their own memory. An entry of effects may be longer than any reply.
func (c *conn) replyPage(dst []byte, newest uint64, pack *bigbytes.Chain) []byte {
	cluster := c.server.node.Recent().ClusterID
	if pack.Len() == len(pack.Own) {
		c.makeRoom(pack.Len())
		return c.appendReport(dst, []any{cluster, newest, pack.Own})
	}
	if c.getsMessages() {
		return resp.AppendError(dst, resp.ErrSyncMessages)
	}
	c.write()
	defer c.outbox.reserve()() // earlier replies come first
	head := resp.AppendInt(resp.AppendBulkString(resp.AppendArray(nil, 3), cluster), int64(newest))
	isSent := c.send(fmt.Appendf(head, "$%d\r\n", pack.Len()))
	for piece := range pack.From(0) {
		isSent = isSent && c.send(piece)
	}
	if !isSent || !c.send([]byte("\r\n")) {
		c.enter(closing)
	}
	return dst
}
