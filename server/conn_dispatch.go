package server

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/stats"
)

// handler executes one session command and appends the reply to dst. The number of args was
// checked. It must not flush the batch (see the package comment).
type handler func(c *conn, args [][]byte, dst []byte) []byte

// servedCommand is a row of the command table, with what the server adds.
type servedCommand struct {
	spec *command.Spec
	row
	stats     *stats.Command
	confirmed bool // it needs confirmed users, see login_confirm.go
}

// row describes how a session command is handled.
type row struct {
	name   string
	handle handler
	// barrier: all earlier commands are executed first.
	barrier bool
	// immediate: the command is executed inside MULTI and not queued.
	immediate bool
	// subscribed: clients with subscriptions may send it in RESP2.
	subscribed bool
	// sometimesConfirmed: it depends on the arguments or on the transaction whether it needs confirmed users.
	sometimesConfirmed bool
	// quick: the handler is short and never waits, so it may run in an event loop.
	quick bool
	// report: the reply can be long, although the request is short. Only a few are built at a time. It is a barrier,
	// because a batch would keep the reply while it waits.
	report bool
	// costly: the handler needs much memory although its reply is short, for example to look at all clients. Only a few
	// run at a time.
	costly bool
	// local: the command only concerns its connection, or shows the status. It works without a leader.
	local bool
	// listens: the command asks for messages. These come from the log, in order with the changes of users.
	// It works without a leader, because many clients never repeat it after an error.
	listens bool
	// greeting: libraries send it by themselves when they connect. So it works when maxclients is reached.
	greeting bool
	// operator: it may use a slot that is reserved for operators, as the commands with the admin flag.
	operator bool
}

// call calls the handler.
func (cmd *servedCommand) call(c *conn, args [][]byte, dst []byte) []byte {
	if workBytes := cmd.workBytes(args, len(c.server.node.Recent().Config.Members)); workBytes > handlerBytes {
		defer c.admitOwnWork(workBytes).Release()
		if c.isDead() && (cmd.report || c.phase != inExec) {
			return resp.AppendNull(dst, c.proto) // nobody gets it
		}
	}
	bytes := argumentBytes(args) // a handler may keep them, or repeat them in its reply
	if !cmd.quick {
		c.socket.Detach()
		bytes += handlerBytes
	}
	// A short command runs also for a client that was closed, because it may be a part of a transaction.
	if bytes >= handlerBytes && c.claim(bytes) != nil && bytes >= memory.LongBytes {
		return resp.AppendNull(dst, c.proto)
	}
	if cmd.spec.Flags&command.FlagWrite != 0 {
		c.retry.mayHaveWritten = true
	}
	return cmd.handle(c, args, dst)
}

func argumentBytes(args [][]byte) (bytes int) {
	for _, arg := range args {
		bytes += len(arg)
	}
	return bytes
}

func handlers() []row {
	return slices.Concat(infoHandlers(), aclHandlers(), connectionHandlers(),
		transactionHandlers(), clientHandlers(), pubsubHandlers(), adminHandlers(), saveHandlers(),
		commandHandlers(), helpHandlers(), redoubtHandlers(), cursorHandlers(),
		failoverHandlers(), syncHandlers(), sentinelHandlers(), clusterHandlers(), hotKeysHandlers())
}

func connectionHandlers() []row {
	return []row{
		{name: "auth", handle: auth, barrier: true, local: true},
		{name: "echo", handle: echo, quick: true, local: true},
		{name: "hello", handle: hello, barrier: true, local: true},
		{name: "ping", handle: ping, subscribed: true, quick: true, local: true},
		{name: "quit", handle: quit, immediate: true, subscribed: true, quick: true, local: true},
		{name: "reset", handle: reset, barrier: true, immediate: true, subscribed: true, local: true},
		{name: "select", handle: selectDB, quick: true, local: true, greeting: true},
	}
}

// commandTable has the commands by command.Spec.Number.
type commandTable []*servedCommand

// of returns the command of a row, or nil for nil.
func (t commandTable) of(spec *command.Spec) *servedCommand {
	if spec == nil {
		return nil
	}
	return t[spec.Number()]
}

// newCommands joins the command table with the handlers. A test checks that each session command
// has a handler.
func newCommands(counters *stats.Counters) commandTable {
	rows := map[string]row{}
	for _, r := range handlers() {
		rows[r.name] = r
	}
	var commands commandTable
	for _, top := range registry.Commands.Rows() {
		for _, spec := range append([]*command.Spec{top}, top.Subcommands...) {
			c := &servedCommand{spec: spec, row: rows[spec.Name]}
			c.confirmed = spec.Class == command.Session && !c.local && !c.listens
			c.stats = counters.NewCommand(spec)
			commands = append(commands, c)
		}
	}
	return commands
}

// dispatch handles one command of the pipeline. It adds the command to the batch, answers it, or
// queues it for EXEC.
func (c *conn) dispatch(args [][]byte) {
	if len(c.batch.Commands) == 0 {
		c.handOverReplies()
	}
	c.mayKeep++
	if c.caching {
		c.endCaching()
	}
	if c.replies != skipsNext {
		c.run(args)
		return
	}
	c.flush()
	c.replies.beginCommand()
	c.run(args)
	c.flush()
	c.replies.endCommand()
}

// run checks a command and passes it on. The order of the checks decides which error a client gets.
//
//  1. The command exists, and the number of its arguments is right.
//  2. The client has logged in, and has a slot among maxclients.
//  3. The user may run the command. Most commands of the keyspace are checked later, by the state machine.
//  4. The command can be parsed and written to the log, and no cluster client is sent to another node.
//  5. The node has loaded its data, and a subscriber may send the command.
//  6. CLIENT PAUSE has ended, and the cluster has confirmed the user.
//  7. All members know the command, and there is memory for it.
func (c *conn) run(args [][]byte) {
	spec, errText := registry.Commands.Resolve(args)
	if spec == nil {
		c.reject(c.server.commands.of(registry.Commands.Lookup(args[0])), errText)
		return
	}
	cmd := c.server.commands.of(spec)
	c.lastCommand = spec
	if !c.isLoggedIn() {
		if !c.server.NeedsPassword() {
			c.noteOpenLogin()
			c.authenticate()
		} else if spec.Flags&command.FlagNoAuth == 0 {
			c.reject(cmd, c.authError())
			return
		}
	}
	if c.access == loggedIn && !c.findSlot(cmd, args) {
		return
	}
	if (c.multi != nil || spec.NeedsCheckWhenSent(args)) && !c.mayRun(cmd, args) {
		return
	}
	if !c.makeRoomToParse(spec, args) {
		c.reject(cmd, resp.ErrTooLongForNodes)
		return
	}
	spec, args, errText = c.forLog(spec, args)
	if errText != "" {
		c.reject(cmd, errText)
		return
	}
	cmd = c.server.commands.of(spec)
	if text := c.moved(spec, args); text != "" {
		c.reject(cmd, text)
		return
	}
	if c.loading && spec.Flags&command.FlagLoading == 0 {
		c.reject(cmd, resp.ErrLoading)
		return
	}
	if c.getsOnlyMessages() && !cmd.subscribed {
		c.reject(cmd, resp.OnlySubscribed(spec.Name))
		return
	}
	c.waitWhilePaused(cmd, args)
	if c.isClosing() || !c.isConfirmed(cmd, args) {
		return
	}
	switch {
	case spec.Level > 0 && c.lacksLevel(spec.Level):
		c.reject(cmd, resp.ErrLevel)
	case c.multi != nil && !cmd.immediate:
		c.enqueue(cmd, args)
	case c.oom && fsm.NeedsMemory(spec, args) && c.isMemoryFull():
		c.reject(cmd, c.server.node.Fullness().Refusal())
	case fsm.MayWait(spec, args):
		c.runBlocking(cmd, args)
	case spec.Name == "ft.aggregate":
		c.aggregate(cmd, args)
	case spec.KillsScript && c.killScript(cmd, args):
	case spec.Class != command.Session:
		c.mayKeep--
		c.add(cmd, fsm.Command{User: c.user.Load(), DB: c.db, Proto: c.proto, Spec: spec, Args: args})
	case spec.Name == "exec":
		c.exec(cmd)
		if c.server.isMonitored() {
			c.flush()
			c.show(c.db, args)
		}
	case cmd.handle == nil:
		c.reject(cmd, resp.UnknownCommand(args))
	default:
		c.answer(cmd, args)
	}
}

// lacksLevel is isBelowLevel for a connection, which may run in an event loop.
func (c *conn) lacksLevel(level uint64) bool {
	if c.server.node.Recent().Level >= level {
		return false
	}
	c.socket.Detach()
	defer c.readClock()
	return c.server.isBelowLevel(level)
}

// isBelowLevel reports whether the cluster has a lower command level. It waits as a read does before it says so,
// because this node may be behind.
func (s *Server) isBelowLevel(level uint64) bool {
	return s.node.Recent().Level < level && s.confirmsNow() && s.node.Status().Level < level
}

// runBlocking executes a command that may wait. It must be the last one of its batch.
func (c *conn) runBlocking(cmd *servedCommand, args [][]byte) {
	c.flushIfAny(command.Read) // or the command could become fsm.Settled
	c.add(cmd, fsm.Command{
		User:    c.user.Load(),
		DB:      c.db,
		Proto:   c.proto,
		Spec:    cmd.spec,
		Args:    args,
		Waiting: &fsm.Waiting{},
	})
	c.flush()
}

// forLog is fsm.ForLog, but keeps the passwords of ACL DRYRUN out of the log, and lets ACL SETUSER end requirepass.
func (c *conn) forLog(sent *command.Spec, args [][]byte) (_ *command.Spec, _ [][]byte, errText string) {
	if inner, _ := sent.Inner(args); c.multi != nil && sent.Name == "acl|dryrun" ||
		inner != nil && inner.Name == "acl|dryrun" {
		args = redacted(sent, args) // the reply does not depend on a password
	}
	return fsm.ForLog(sent, c.server.endingRequirePass(sent, args))
}

// add adds a command to the batch.
func (c *conn) add(cmd *servedCommand, f fsm.Command) {
	if c.hasHole || f.Spec != nil && f.Spec.Name == "watch" && !c.addWatch(cmd, &f) {
		return
	}
	if c.tracker != nil {
		c.track(&f)
	}
	f.NoTouch, f.RequirePass = c.noTouch, c.server.settings.load().requirePass
	c.batch.Commands = append(c.batch.Commands, f)
	c.inBatch = append(c.inBatch, cmd)
}

// answer executes a session command.
func (c *conn) answer(cmd *servedCommand, args [][]byte) {
	monitored := c.server.isMonitored()
	if cmd.barrier || cmd.report || monitored || cmd.name == "unwatch" && c.watch.pending {
		c.flush()
		c.handOverReplies()
		if c.isClosing() || !c.mayRun(cmd, args) { // the batch may take long, or change the user
			return
		}
		c.readClock()
		if !mayWrite(cmd.spec, args) {
			c.endWriting()
		}
	}
	start := len(c.lit)
	c.lit = cmd.call(c, args, c.lit)
	began, timed := c.clocked, !c.hasOpenCommands()
	c.addReply(cmd, start)
	if timed {
		c.took(cmd.spec, args, c.clocked-began)
	}
	if monitored {
		c.show(c.db, args)
	}
}

// hasOpenCommands reports whether the replies of earlier commands are not queued yet.
func (c *conn) hasOpenCommands() bool { return len(c.batch.Commands) > 0 || len(c.sent) > 0 }

// addReply adds the reply c.lit[start:] after the commands in the batch. cmd is nil for a command that
// was refused or queued. If there are too many bytes of such replies, they are written at once,
// because the output limit counts only queued replies.
func (c *conn) addReply(cmd *servedCommand, start int) {
	if c.hasHole {
		return
	}
	reply := c.lit[start:len(c.lit):len(c.lit)]
	if c.hasOpenCommands() {
		c.add(cmd, fsm.Command{Literal: reply})
		if len(c.lit) > maxBatchBytes {
			c.flush()
		}
		return
	}
	c.readClock()
	c.server.count([]*servedCommand{cmd}, reply, c.clocked)
	c.reply(reply)
	c.lit = c.lit[:start]
	c.checkOutput(0)
}

// addError answers a command with an error.
func (c *conn) addError(cmd *servedCommand, text string) {
	start := len(c.lit)
	c.lit = resp.AppendError(c.lit, text)
	c.addReply(cmd, start)
}

// reject refuses a command before it is executed. A current transaction will then fail. cmd is nil
// for an unknown command.
func (c *conn) reject(cmd *servedCommand, text string) {
	if cmd != nil {
		cmd.stats.Rejected.Add(1)
		if cmd.spec.Name == "exec" {
			c.discard()
			text = execRefusal(text)
		}
		if cmd.spec.Name == "watch" {
			c.watch.refused(text)
		}
	}
	if c.multi != nil {
		c.multi.abort()
	}
	c.addError(nil, text)
}

// execRefusal returns the reply to an EXEC that is refused with this error. EXECABORT means that the
// transaction is wrong. So an error after which clients try again keeps its code.
func execRefusal(text string) string {
	if resp.ErrorReply(text).IsTemporary() {
		return text
	}
	return resp.ExecAborted(strings.TrimPrefix(text, "ERR "))
}

func ok(_ *conn, _ [][]byte, dst []byte) []byte { return resp.AppendOK(dst) }

func echo(_ *conn, args [][]byte, dst []byte) []byte { return resp.AppendBulk(dst, args[1]) }

func ping(c *conn, args [][]byte, dst []byte) []byte {
	if c.getsOnlyMessages() && len(args) <= 2 {
		dst = resp.AppendArray(dst, 2)
		dst = resp.AppendBulkString(dst, "pong")
		return resp.AppendBulk(dst, bytes.Join(args[1:], nil))
	}
	switch len(args) {
	case 1:
		return resp.AppendSimple(dst, "PONG")
	case 2:
		return resp.AppendBulk(dst, args[1])
	}
	return resp.AppendError(dst, resp.WrongArity("ping"))
}

func quit(c *conn, _ [][]byte, dst []byte) []byte {
	c.enter(closing)
	return resp.AppendOK(dst)
}

// reset is RESET. The session is then that of a new connection.
func reset(c *conn, _ [][]byte, dst []byte) []byte {
	c.unsubscribeAll()
	c.endTracking()
	c.reset()
	c.logOut()
	return resp.AppendSimple(dst, "RESET")
}

func selectDB(c *conn, args [][]byte, dst []byte) []byte {
	db, errText := c.parseDB(args[1])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	c.db = db
	return resp.AppendOK(dst)
}

func (c *conn) parseDB(arg []byte) (db int, errText string) {
	n, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return 0, resp.ErrNotInteger
	case n != int64(int32(n)):
		return 0, resp.OutOfRange(math.MinInt32, math.MaxInt32)
	case n < 0 || n >= int64(c.server.settings.load().Databases):
		return 0, resp.ErrDBIndex
	}
	return int(n), ""
}

// isWord compares an argument with a lower-case word. It ignores the case of the argument.
func isWord(arg []byte, word string) bool {
	return len(arg) == len(word) && strings.EqualFold(string(arg), word)
}

// maxTimeoutMs is a century. Longer times do not fit into time.Duration.
const maxTimeoutMs = int64(100 * 365 * 24 * time.Hour / time.Millisecond)

func parseTimeoutMs(arg []byte) (ms int64, errText string) {
	n, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return 0, resp.ErrTimeoutNotInteger
	case n < 0:
		return 0, resp.ErrTimeoutNegative
	case n > math.MaxInt64-time.Now().UnixMilli():
		return 0, resp.ErrTimeoutRange
	}
	return min(n, maxTimeoutMs), ""
}

// parseOnOff reads ON or OFF.
func parseOnOff(arg []byte) (on, ok bool) {
	return isWord(arg, "on"), isWord(arg, "on") || isWord(arg, "off")
}
