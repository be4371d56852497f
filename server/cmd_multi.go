package server

import (
	"cmp"
	"slices"
	"strconv"
	"time"
	"unsafe"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/internal/bigbytes"
	"redoubt/replica/memory"
	"redoubt/resp"
)

// transaction has the commands since MULTI.
type transaction struct {
	queue      []queued
	long       *bigbytes.Padded // an argument in the queue, for Batch.Long
	longBytes  int              // of this argument
	bytes      int              // for client-query-buffer-limit
	argBytes   int              // the memory of the arguments
	entryBytes int              // the least that they count in an entry
	parseBytes int              // of all queued commands, see conn_parse.go
	flags      command.Flags    // of all queued commands
	writes     bool             // a queued command may write, perhaps in a script
	isLogged   bool             // a queued command is of the class Write
	sessions   bool             // there is a queued session command
	aborted    bool             // EXEC will fail
}

type queued struct {
	cmd  *servedCommand
	args [][]byte
}

// queuedOverheadBytes is the memory of a queued command or argument besides its bytes.
const queuedOverheadBytes = 64

func (t *transaction) memoryBytes() int {
	return cap(t.queue)*int(unsafe.Sizeof(queued{})) + t.argBytes
}

func (t *transaction) abort() {
	*t = transaction{aborted: true} // the queued commands will never run
}

func transactionHandlers() []row {
	return []row{
		{name: "multi", handle: multi, immediate: true, quick: true, local: true},
		{name: "exec", sometimesConfirmed: true, immediate: true, local: true}, // conn.exec
		{name: "discard", handle: discard, immediate: true, quick: true, local: true},
		{name: "watch", immediate: true}, // the state machine executes it
		{name: "unwatch", handle: unwatch, quick: true, local: true},
	}
}

func multi(c *conn, _ [][]byte, dst []byte) []byte {
	if c.multi != nil {
		return resp.AppendError(dst, resp.ErrMultiNested)
	}
	c.multi = &transaction{}
	return resp.AppendOK(dst)
}

func discard(c *conn, _ [][]byte, dst []byte) []byte {
	if c.multi == nil {
		return resp.AppendError(dst, resp.ErrDiscardWithoutMulti)
	}
	c.discard()
	return resp.AppendOK(dst)
}

// discard ends the transaction and its watches. A WATCH in the current batch keeps its own list.
func (c *conn) discard() {
	c.multi = nil
	c.watch = &watches{}
}

func unwatch(c *conn, _ [][]byte, dst []byte) []byte {
	c.watch = &watches{}
	return resp.AppendOK(dst)
}

// enqueue stores a command for EXEC.
func (c *conn) enqueue(cmd *servedCommand, args [][]byte) {
	t := c.multi
	switch {
	case cmd.spec.Flags&command.FlagNoMulti != 0:
		c.reject(cmd, resp.ErrNotAllowedInMulti)
		return
	case cmd.spec.Class == command.Session && cmd.handle == nil:
		c.reject(cmd, resp.UnknownCommand(args))
		return
	case c.isMemoryFull():
		c.reject(cmd, c.server.node.Fullness().Refusal())
		return
	}
	size := queuedOverheadBytes
	for _, arg := range args {
		size += queuedOverheadBytes + len(arg)
	}
	if t.bytes+size > c.server.settings.load().MaxQueryBytes {
		c.reject(cmd, errTransactionTooLong)
		return
	}
	if !t.aborted && !c.fitsIntoEntry(cmd, args) {
		c.reject(cmd, resp.ErrTooLongForNodes)
		return
	}
	if !t.aborted && !slices.ContainsFunc(args, c.long.Is) && !c.makeRoom(size) {
		c.reject(cmd, resp.ErrNoMemoryNow)
		return
	}
	if !t.aborted {
		t.queue = append(t.queue, queued{cmd, cloneArgs(args, c.long)})
		for _, arg := range args {
			t.argBytes += int(unsafe.Sizeof(arg)) + len(arg)
			if c.long.Is(arg) {
				t.long, t.longBytes = c.long, len(arg)
			}
		}
		t.bytes += size
		t.flags |= cmd.spec.Flags
		t.writes = t.writes || mayWrite(cmd.spec, args)
		t.sessions = t.sessions || cmd.spec.Class == command.Session
	}
	start := len(c.lit)
	c.lit = append(c.lit, "+QUEUED\r\n"...)
	c.addReply(nil, start) // it is counted when it runs
}

// fitsIntoEntry counts a command of a transaction. The node would refuse a long one too. But then the queue and the
// entry have already taken their memory, and no plan has room for them.
func (c *conn) fitsIntoEntry(cmd *servedCommand, args [][]byte) bool {
	t := c.multi
	if cmd.spec.Class != command.Session {
		t.entryBytes += fsm.ArgumentBytes * len(args)
		for _, arg := range args {
			t.entryBytes += len(arg)
		}
	}
	t.isLogged = t.isLogged || cmd.spec.Class == command.Write
	if !t.isLogged || t.entryBytes < memory.LongBytes {
		return true
	}
	maxBytes := c.server.MaxEntryBytes()
	return maxBytes == 0 || int64(t.entryBytes) <= maxBytes
}

// MaxEntryBytes returns the present limit of a write on the smallest member, or 0 if that is not known.
func (s *Server) MaxEntryBytes() int64 {
	if _, least := s.heap.Shares(); least.HeapBytes > 0 {
		return least.MaxEntryBytes()
	}
	return 0
}

// cloneArgs copies arguments that are kept for long. The arguments of a pipeline share memory, so
// keeping one of them would keep all. Only long has memory of its own.
func cloneArgs(args [][]byte, long *bigbytes.Padded) [][]byte {
	clone := slices.Clone(args)
	size := 0
	for _, arg := range args {
		if !long.Is(arg) {
			size += len(arg)
		}
	}
	block := make([]byte, size)
	for i, arg := range args {
		if !long.Is(arg) {
			n := bigbytes.Copy(block, arg)
			clone[i], block = block[:n:n], block[n:]
		}
	}
	return clone
}

const (
	errTransactionTooLong = "ERR transaction is longer than client-query-buffer-limit"
	errWatchTooLong       = "ERR watched keys are longer than client-query-buffer-limit"
)

// exec is EXEC.
func (c *conn) exec(cmd *servedCommand) {
	if c.watch.pending {
		c.flush()
		if c.isClosing() {
			return
		}
	}
	t, w := c.multi, c.watch
	switch {
	case t == nil:
		c.addError(cmd, resp.ErrExecWithoutMulti)
		return
	case t.flags&command.FlagDenyOOM != 0 && c.isMemoryFull():
		c.reject(cmd, c.server.node.Fullness().Refusal())
		return
	}
	c.discard()
	switch {
	case t.aborted:
		c.addError(cmd, resp.ErrExecAbort)
		return
	case w.broken:
		start := len(c.lit)
		c.lit = resp.AppendNullArray(c.lit, c.proto)
		c.addReply(cmd, start)
		return
	case t.bytes+w.bytes > maxBatchBytes, t.sessions:
		c.flush()
		if c.isClosing() {
			return
		}
	}
	fits := c.makeRoom(t.argBytes - t.longBytes + fsm.QueuedBytes*len(t.queue))
	if c.buffers.IsClosed() { // to make that room
		c.enter(closing)
		return
	}
	if !fits {
		c.addError(cmd, resp.ErrNoMemoryNow)
		return
	}
	c.batch.Long = cmp.Or(t.long, c.batch.Long)
	c.add(cmd, fsm.Command{Proto: c.proto, Exec: &fsm.Exec{Watches: w.keys, Commands: c.transactionCommands(t)}})
	if t.sessions && c.execute() {
		c.runSessions(t)
		c.endBatch()
	}
}

// transactionCommands returns the queue for the state machine. Session commands keep their places.
// SELECT and HELLO affect the commands after them.
func (c *conn) transactionCommands(t *transaction) []fsm.Command {
	commands := make([]fsm.Command, len(t.queue))
	db, proto := c.db, c.proto
	for i, q := range t.queue {
		if q.cmd.spec.Class != command.Session {
			commands[i] = fsm.Command{User: c.user.Load(), DB: db, Proto: proto, Spec: q.cmd.spec, Args: q.args}
			commands[i].RequirePass = c.server.settings.load().requirePass
			continue
		}
		commands[i].Literal = []byte{}
		switch q.cmd.spec.Name {
		case "select":
			if n, errText := c.parseDB(q.args[1]); errText == "" && c.denied(q.cmd.spec, q.args).Reason == acl.Allowed {
				db = n
			}
		case "hello":
			h, errText := parseHello(q.args, proto)
			if errText == "" && (h.user == nil || c.expectsLogin(h.user, h.pass)) {
				proto = h.proto
			}
		}
	}
	return commands
}

// runSessions executes the session commands of a successful transaction, and queues their replies
// between the others. They also run if the connection is closed meanwhile because of its output, but
// only within closedExecTime. The node may have closed it to get the memory of this transaction.
func (c *conn) runSessions(t *transaction) {
	const closedExecTime = time.Second
	replies := c.batch.Reply
	head, rest, ok := splitExec(replies)
	if !ok {
		c.queueReplies()
		return
	}
	if len(replies) > maxIdleBytes && !c.replies.mutes() { // their copy counts in their place
		c.batch.Reply = nil
		c.grow(&c.out, len(replies))
	}
	c.enter(inExec)
	defer c.enter(running)
	c.executedBytes = 2*t.argBytes + fsm.QueuedBytes*len(t.queue) // the entry has a copy
	defer func() { c.executedBytes = 0 }()
	c.reply(head)
	monitored, endsAt := c.server.isMonitored(), c.clocked+closedExecTime
	for i, q := range t.queue {
		if c.isDead() && c.clocked > endsAt {
			return
		}
		db := c.batch.Commands[0].Exec.Commands[i].DB
		if q.cmd.spec.Class == command.Session {
			c.lit = c.runQueued(&q)
			began := c.clocked
			c.readClock()
			c.took(q.cmd.spec, q.args, c.clocked-began)
			c.server.count([]*servedCommand{q.cmd}, c.lit, c.clocked)
			c.reply(c.lit)
			db = c.db
		} else {
			c.reply(nextReply(&rest))
		}
		if monitored {
			c.showScript(db, q.args, i)
		}
		c.checkOutput(0)
	}
}

// runQueued executes a session command of a transaction, if its user still has the right.
func (c *conn) runQueued(q *queued) (reply []byte) {
	d := c.denied(q.cmd.spec, q.args)
	if d.Reason != acl.Allowed {
		c.noteDenied(q.cmd.spec, q.args, true)
		return resp.AppendError(c.lit[:0], fsm.NoPermissionInExec(d))
	}
	return resp.WithoutRetry(q.cmd.call(c, q.args, c.lit[:0])) // the transaction was executed
}

// watches has the keys of WATCH and their versions.
type watches struct {
	keys  []fsm.Watch
	names map[string]struct{} // database and key
	bytes int
	// pending: the current batch has a WATCH.
	pending bool
	// broken makes the next EXEC fail, because a WATCH got no answer or was refused.
	broken bool
}

// memoryBytes returns the memory of keys and names. Both have each key.
func (w *watches) memoryBytes() int {
	if w.names == nil {
		return 0
	}
	return 2 * w.bytes
}

// settle is called after the batch was executed.
func (w *watches) settle() {
	if w.pending && len(w.keys) != len(w.names) {
		w.broken = true
	}
	w.pending = false
}

// refused is called when a WATCH gets an error before it is executed. The client may not look at the reply. So
// its next EXEC fails, unless Redis would refuse this WATCH too.
func (w *watches) refused(errText string) {
	switch resp.ErrorReply(errText).Code() {
	case "ERR", "NOAUTH", "NOPERM", "MOVED", "CROSSSLOT":
	default:
		w.broken = true
	}
}

// addWatch prepares a WATCH for the batch. It returns false if the WATCH already has its reply. As
// in Redis, the first version of a key counts, however often it is watched.
func (c *conn) addWatch(cmd *servedCommand, f *fsm.Command) (ok bool) {
	if c.multi != nil {
		c.addError(cmd, resp.ErrWatchInsideMulti)
		return false
	}
	c.finishSent() // their answers would end w.pending
	w := c.watch
	limit := c.server.settings.load().MaxQueryBytes
	fresh := f.Args[:1:1]
	for _, key := range f.Args[1:] {
		name := strconv.Itoa(c.db) + " " + string(key)
		if _, known := w.names[name]; known {
			continue
		}
		w.bytes += len(key) + queuedOverheadBytes
		if w.bytes > limit {
			// The watched keys do not matter any more. A WATCH in the current batch keeps its own
			// list.
			c.watch = &watches{bytes: w.bytes, broken: true}
			c.addError(cmd, errWatchTooLong)
			return false
		}
		if w.names == nil {
			w.names = map[string]struct{}{}
		}
		w.names[name] = struct{}{}
		fresh = append(fresh, key)
	}
	if len(fresh) == 1 {
		start := len(c.lit)
		c.lit = resp.AppendOK(c.lit)
		c.addReply(cmd, start)
		return false
	}
	f.Args, f.Watched = fresh, &w.keys
	w.pending = true
	return true
}
