package server

import (
	"redoubt/fsm"
	"redoubt/replica/machine"
	"redoubt/resp"
)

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
}

func syncHandlers() []row {
	return []row{
		{name: "psync", handle: sendState, barrier: true},
		{name: "replconf", handle: replconf},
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
	case !c.replica.knowsEOF:
		return refuse(resp.ErrSyncEOF)
	case !c.readsAllKeys(args):
		return refuse(resp.ErrNoPermChanges)
	}
	head := func(*machine.Batch, *fsm.Store) string {
		if len(args) > 1 {
			return "+FULLRESYNC " + c.server.runID + " 0\r\n"
		}
		return ""
	}
	return c.sendFile(dst, args, machine.ReadsAsConfigured, head, func(_ *machine.Batch, state *fsm.Store, send fileWriter) error {
		return state.WriteRDB(c.replica.onlyFunctions, func(piece []byte) error {
			_, err := send.Write(piece)
			return err
		})
	})
}

// sendFile sends the text of head, a line with a random mark, the file that write creates from one
// state of the data, and the mark again. The mark shows the client where the file ends. Then the
// connection closes. args is the client's command.
func (c *conn) sendFile(dst []byte, args [][]byte, reads machine.Consistency, head func(*machine.Batch, *fsm.Store) string,
	write func(*machine.Batch, *fsm.Store, fileWriter) error) []byte {
	if c.getsMessages() {
		return resp.AppendError(dst, resp.ErrSyncMessages)
	}
	defer c.server.syncs.Add(-1)
	if c.server.syncs.Add(1) > maxSyncs {
		return resp.AppendError(dst, resp.ErrTooManySyncs)
	}
	c.write()
	defer c.outbox.reserve()() // earlier replies come first
	mark := newRunID()
	_, err := c.server.view(reads, func(b *machine.Batch, state *fsm.Store) {
		c.enter(closing) // in any case, because the client could not tell a reply from the file
		c.outbox.close() // no message may follow the file
		// The client may have delayed the state until its right was gone.
		if !c.readsAllKeys(args) {
			c.send(resp.AppendError(nil, resp.ErrNoPermChanges))
			return
		}
		if !c.send([]byte(head(b, state) + "$EOF:" + mark + "\r\n")) {
			return
		}
		if write(b, state, fileWriter{c}) == nil {
			c.send([]byte(mark))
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
	if w.server.isClosing() || !w.send(piece) {
		return 0, errShuttingDown
	}
	return len(piece), nil
}
