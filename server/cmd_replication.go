package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/rdb"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// Redis's commands for a change of the leader.

func failoverHandlers() []row {
	return []row{
		{name: "failover", handle: failover, barrier: true},
		{name: "replicaof", handle: replicaOf},
		{name: "slaveof", handle: replicaOf},
	}
}

// handOver asks the leader, wherever it is, to transfer its leadership to a voter, or to any if to
// is empty. It replies when this is done.
func (c *conn) handOver(dst []byte, to raft.NodeID) []byte {
	return c.handOverWithin(dst, to, maxFailoverMs)
}

func (c *conn) handOverWithin(dst []byte, to raft.NodeID, timeoutMs int64) []byte {
	var err error
	c.workOn(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, time.Duration(timeoutMs)*time.Millisecond)
		defer cancel()
		err = c.server.node.TransferTo(ctx, to)
	})
	return appendOutcome(dst, err)
}

// failover is FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds].
func failover(c *conn, args [][]byte, dst []byte) []byte {
	to, timeoutMs := raft.NodeID(""), int64(maxFailoverMs)
	for i := 1; i < len(args); {
		more := len(args) - 1 - i
		switch {
		case isWord(args[i], "abort") && len(args) == 2:
			return resp.AppendError(dst, resp.ErrNoFailover) // a running FAILOVER would still block this connection
		case isWord(args[i], "timeout") && more >= 1:
			ms, ok := resp.ParseInt(args[i+1])
			switch {
			case !ok:
				return resp.AppendError(dst, resp.ErrNotInteger)
			case ms <= 0:
				return resp.AppendError(dst, resp.ErrFailoverTimeout)
			}
			timeoutMs = min(timeoutMs, ms)
			i += 2
		case isWord(args[i], "to") && more >= 2:
			to = c.follower(net.JoinHostPort(string(args[i+1]), string(args[i+2])))
			if to == "" {
				return resp.AppendError(dst, resp.ErrFailoverTarget)
			}
			i += 3
			if i < len(args) && isWord(args[i], "force") {
				i++
			}
		default:
			return resp.AppendError(dst, resp.ErrSyntax)
		}
	}
	return c.handOverWithin(dst, to, timeoutMs)
}

// maxFailoverMs is longer than any transfer takes.
const maxFailoverMs = 3_600_000

// follower returns the follower with this address for clients, or "".
func (c *conn) follower(addr string) raft.NodeID {
	st := c.server.node.Recent()
	for _, m := range st.Config.Members {
		if m.ID != st.Leader && (m.Addr == addr || st.ClusterAddrs[m.ID] == addr) {
			return m.ID
		}
	}
	return ""
}

// replicaOf is REPLICAOF and SLAVEOF. Only NO ONE is allowed, and has no effect.
func replicaOf(_ *conn, args [][]byte, dst []byte) []byte {
	if isWord(args[1], "no") && isWord(args[2], "one") {
		return resp.AppendOK(dst)
	}
	if port, ok := resp.ParseInt(args[2]); !ok || port < 0 || port > 65535 {
		return resp.AppendError(dst, resp.ErrMasterPort)
	}
	return resp.AppendError(dst,
		"ERR redoubt follows no other server: nodes join a cluster with --join, see redoubt help serve")
}

// SYNC sends the data as an RDB file, as Redis does for its replicas. The file has one consistent
// state. The client may read it slowly, because other clients do not wait.

// maxSyncs limits how many clients may read the state at the same time. For each one the node keeps
// data that was overwritten or deleted since the beginning.
const maxSyncs = 4

// replicaOptions are the options of REPLCONF.
type replicaOptions struct {
	isReplica     bool // the client is a replica that also wants the later changes
	knowsEOF      bool // the client finds the end of the file by a mark
	onlyFile      bool
	onlyFunctions bool
	dialect       *rdb.Dialect // of the file; nil: the client has named none
}

func syncHandlers() []row {
	return []row{
		{name: "psync", handle: sendState, barrier: true},
		{name: "replconf", handle: replconf, local: true},
		{name: "sync", handle: sendState, barrier: true},
	}
}

func replconf(c *conn, args [][]byte, dst []byte) []byte {
	o := c.replica
	for rest := args[1:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) == 1 {
			return resp.AppendError(dst, resp.ErrSyntax)
		}
		switch name, value := rest[0], rest[1]; {
		case isWord(name, "listening-port"):
			o.isReplica = true
		case isWord(name, "capa"):
			o.knowsEOF = o.knowsEOF || isWord(value, "eof")
		case isWord(name, "rdb-only"):
			o.onlyFile = string(value) != "0"
		case isWord(name, "rdb-filter-only") && (len(value) == 0 || isWord(value, "functions")):
			o.onlyFunctions = len(value) > 0
			o.isReplica = o.isReplica || len(value) == 0 // only redis-cli --replica sends this without rdb-only
		case isWord(name, "rdb-dialect") && rdb.Dialect(value).IsKnown():
			o.dialect = new(rdb.Dialect(value))
		case isWord(name, "ip-address"), isWord(name, "version"):
		default:
			return resp.AppendError(dst, resp.UnknownReplconf(name))
		}
	}
	c.replica = o
	return resp.AppendOK(dst)
}

// sendState is SYNC and PSYNC, whose reply has one more line. Afterwards the connection closes.
func sendState(c *conn, args [][]byte, dst []byte) []byte {
	refuse := func(text string) []byte { return resp.AppendError(dst, text) }
	switch {
	case c.replica.isReplica && !c.replica.onlyFile:
		return refuse(resp.ErrNoReplicas)
	case !c.readsAllKeys(args):
		return refuse(resp.ErrNoPermChanges)
	}
	head := func(*batch.Batch, *fsm.Store) string {
		if len(args) > 1 {
			return "+FULLRESYNC " + c.server.runID + " 0\r\n"
		}
		return ""
	}
	write := func(_ *batch.Batch, state *fsm.Store, w io.Writer) error {
		options := fsm.RDBOptions{OnlyFunctions: c.replica.onlyFunctions, MakeRoom: c.server.awaitRoom}
		options.Dialect, options.Check = c.syncDialect(), fileWriter{c}.check
		return state.WriteRDB(options, func(piece []byte) error {
			_, err := w.Write(piece)
			return err
		})
	}
	framing := withLength
	if c.replica.knowsEOF {
		framing = withMark
	}
	return c.sendFile(dst, args, c.viewSource(batch.ReadsAsConfigured, head, write), framing)
}

// syncDialect returns the dialect that the client has asked for. Otherwise it is one that leaves out nothing, with the
// backlens of the server that the node has replaced.
func (c *conn) syncDialect() rdb.Dialect {
	switch {
	case c.replica.dialect != nil:
		return *c.replica.dialect
	case c.server.redisFiles != nil:
		return c.server.redisFiles.Dialect().Whole()
	}
	return rdb.Redis86
}

// fileSource calls send once, unless it returns an error, which is a resp.ErrorReply.
type fileSource func(send func(head string, write func(io.Writer) error)) error

// viewSource makes a file from one state of the data. The file ends early if its view takes the last memory, or
// the last room on the disk.
func (c *conn) viewSource(reads batch.Consistency,
	head func(*batch.Batch, *fsm.Store) string,
	write func(*batch.Batch, *fsm.Store, io.Writer) error) fileSource {
	return func(send func(string, func(io.Writer) error)) error {
		s := c.server
		_, err := s.view(reads, c.isDead, func(b *batch.Batch, state *fsm.Store) {
			release := s.leaseExport(c.kill)
			defer release()
			send(head(b, state), func(w io.Writer) error { return write(b, state, w) })
		})
		return err
	}
}

// framing sends a file so that the client finds its end. After an error, the client can see that a part is missing.
type framing func(client io.Writer, write func(io.Writer) error) error

// withMark sends a line with a random mark, the file, and the mark again.
func withMark(client io.Writer, write func(io.Writer) error) error {
	mark := newRunID()
	if _, err := io.WriteString(client, "$EOF:"+mark+"\r\n"); err != nil {
		return err
	}
	if err := write(client); err != nil {
		return err
	}
	_, err := io.WriteString(client, mark)
	return err
}

// withLength sends a line with the length, and the file. It makes the file twice, first to count its bytes.
func withLength(client io.Writer, write func(io.Writer) error) error {
	counter := byteCounter{client: client}
	if err := write(&counter); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(client, "$%d\r\n", counter.bytes); err != nil {
		return err
	}
	return write(client)
}

// byteCounter sends an empty line for each piece, as Redis does while its client waits.
type byteCounter struct {
	client io.Writer
	bytes  int64
}

func (b *byteCounter) Write(piece []byte) (int, error) {
	b.bytes += int64(len(piece))
	_, err := io.WriteString(b.client, "\n")
	return len(piece), err
}

// sendFile sends the head of a source and its file. Then the connection closes. args is the client's command.
func (c *conn) sendFile(dst []byte, args [][]byte, source fileSource, frame framing) []byte {
	if c.getsMessages() {
		return resp.AppendError(dst, resp.ErrSyncMessages)
	}
	defer c.server.syncs.Add(-1)
	if c.server.syncs.Add(1) > maxSyncs {
		return resp.AppendError(dst, resp.ErrTooManySyncs)
	}
	c.write()
	defer c.outbox.reserve()() // earlier replies come first
	err := source(func(head string, write func(io.Writer) error) {
		c.enter(closing) // in any case, because the client could not tell a reply from the file
		c.outbox.close() // no message may follow the file
		// The client may have delayed the state until its right was gone.
		if !c.readsAllKeys(args) {
			c.send(resp.AppendError(nil, resp.ErrNoPermChanges))
			return
		}
		if head != "" && !c.send([]byte(head)) {
			return
		}
		if err := frame(fileWriter{c}, write); err != nil {
			c.server.node.StopIfDamaged(err)
		}
	})
	if err != nil {
		return resp.AppendError(dst, err.Error())
	}
	return dst
}

// fileWriter sends a file to the client of a connection.
type fileWriter struct{ *conn }

func (w fileWriter) Write(piece []byte) (int, error) {
	if w.check() != nil || !w.send(piece) {
		return 0, errShuttingDown
	}
	return len(piece), nil
}

func (w fileWriter) check() error {
	if w.server.isClosing() || w.isDead() {
		return errShuttingDown
	}
	return nil
}

// wait is WAIT numreplicas timeout. It returns how many other members have the newest write of this
// connection on their disks. A confirmed write is always on a majority.
func wait(c *conn, args [][]byte, dst []byte) []byte {
	replicas, ok := resp.ParseInt(args[1])
	if !ok {
		return resp.AppendError(dst, resp.ErrNotInteger)
	}
	ms, errText := parseTimeoutMs(args[2])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	n, errText := c.awaitAcked(replicas, ms)
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendInt(dst, int64(n))
}

// waitAOF is WAITAOF numlocal numreplicas timeout. Every confirmed write is synced, here and
// elsewhere.
func waitAOF(c *conn, args [][]byte, dst []byte) []byte {
	local, ok := resp.ParseInt(args[1])
	if !ok || local < 0 || local > 1 {
		return resp.AppendError(dst, resp.OutOfRange(0, 1))
	}
	replicas, ok := resp.ParseInt(args[2])
	if !ok || replicas < 0 {
		return resp.AppendError(dst, resp.ErrNotPositive)
	}
	ms, errText := parseTimeoutMs(args[3])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	if !c.server.settings.load().Fsync {
		return resp.AppendError(dst, "ERR WAITAOF cannot be used on a node that runs with fsync no")
	}
	n, errText := c.awaitAcked(replicas, ms)
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	here := int64(0)
	if c.server.node.Status().Persisted >= c.lastWrite {
		here = 1
	}
	dst = resp.AppendArray(dst, 2)
	dst = resp.AppendInt(dst, here)
	return resp.AppendInt(dst, int64(n))
}

// awaitAcked waits until enough members have the newest write, for at most ms milliseconds; 0 = no
// limit. Inside a transaction it never waits.
func (c *conn) awaitAcked(others, ms int64) (n int, errText string) {
	index := c.lastWrite
	withError := c.blockOn(ms, func(ctx context.Context) bool {
		n = c.server.node.AwaitAcked(ctx, index, int(min(max(others, 0), int64(maxMembers))))
		return int64(n) >= others
	})
	if withError {
		return 0, resp.ErrUnblocked
	}
	return n, ""
}

// maxMembers is larger than any cluster.
const maxMembers = 1 << 16
