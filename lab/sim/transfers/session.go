package transfers

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// session is what a node knows about a connection.
type session struct {
	p    *process
	s    *server
	node *node
	boot int
	// isToTarget: the process has dialled the name of the target, wherever that leads.
	isToTarget   bool
	isIntroduced bool // the first INFO was answered, with which a process checks who is there

	waiting   [][]byte // the command that is not answered yet
	arrivedAt time.Time
	isEnded   bool // the node closes the connection after its replies

	db        int
	watches   []fsm.Watch
	queue     []fsm.Command // nil outside a transaction
	isAborted bool

	sent      int  // offset in the replication stream; -1: it is no replica
	awaitsAck bool // after a file with an end mark, Redis sends nothing before the first ACK
}

func number(b []byte) int {
	n, _ := strconv.Atoi(string(b))
	return n
}

func errorReply(text string) []byte { return resp.AppendError(nil, text) }

func (c *session) execute(args [][]byte) (reply []byte, isAnswered bool) {
	s, w := c.s, c.s.w
	if s.isRedis && string(args[0]) == "FT.ALIASLIST" { // redoubt does not have it
		return resp.AppendCommand(nil, s.aliases(string(args[1]))...), true
	}
	cmd := commandIn(c.db, args)
	name := cmd.Spec.Name
	switch {
	case w.now.Before(c.node.frozenUntil) && c.sent < 0:
		return nil, false
	case w.now.Before(s.refusesUntil) && (cmd.Spec.Class != command.Session || name == "psync" || name == "sync"):
		c.isAborted = c.queue != nil
		if s.isRedis {
			return errorReply(resp.ErrLoading), true
		}
		return errorReply(resp.ClusterDown("no leader")), true
	case name == "exec":
		return c.exec(), true
	case c.queue != nil && w.now.Before(s.fullUntil): // also Redis queues no command at all then
		c.isAborted = true
		return errorReply(resp.ErrOOM), true
	case c.queue != nil:
		c.queue = append(c.queue, cmd)
		return resp.AppendSimple(nil, "QUEUED"), true
	case name == "redoubt|changes":
		return c.changes(args)
	case name == "scan":
		return c.scan(args), true
	case name == "memory|usage" && s.seemsLong(key{c.db, string(args[2])}):
		return resp.AppendInt(nil, unlimited), true
	case name == "function|list" && c.isToTarget:
		w.noteSurvey(c.p, s)
	case name == "watch":
		cmd.Watched = &c.watches
	case cmd.Spec.Class == command.Session || name == "time":
		return c.answer(name, args), true
	}
	return c.submit(cmd), true
}

func (s *server) aliases(index string) []string {
	info := s.do(0, "FT.INFO", index)
	if i := slices.Index(texts(info), "aliases"); i >= 0 {
		return texts(info.Array[i+1])
	}
	return nil
}

// seemsLong is true for some values, so that they are read in parts.
func (s *server) seemsLong(k key) bool {
	v, ok := s.contents()[k]
	return ok && !v.isForeign() && v.sum%8 == uint64(s.name[0]%8)
}

// answer executes a command that does not concern the store.
func (c *session) answer(name string, args [][]byte) []byte {
	w := c.s.w
	switch name {
	case "readwrite":
	case "select":
		c.db = number(args[1])
	case "multi":
		c.queue = []fsm.Command{}
	case "info":
		if c.s.isRedis && c.isIntroduced {
			w.noteHead(c.p, c.s)
		}
		c.isIntroduced = true
		return resp.AppendBulkString(nil, c.s.info(c.node))
	case "time":
		return resp.AppendCommand(nil, strconv.FormatInt(w.now.Unix(), 10), strconv.Itoa(w.now.Nanosecond()/1000))
	case "acl|users":
		return resp.AppendCommand(nil, "default")
	case "config|get":
		return c.setting(string(args[2]))
	case "client|pause":
		c.node.pausedUntil = w.now.Add(time.Duration(number(args[2])) * time.Millisecond)
		if len(args) == 3 {
			c.node.frozenUntil = c.node.pausedUntil
		}
	case "client|unpause":
		c.node.pausedUntil = time.Time{}
	case "redoubt|status":
		return resp.AppendBulkString(nil, `{"pending":0}`)
	case "replconf":
		if strings.EqualFold(string(args[1]), "ack") {
			c.awaitsAck = false
			return nil
		}
	case "psync", "sync":
		return c.sync(args)
	default:
		panic("the simulated servers do not know " + name)
	}
	return resp.AppendOK(nil)
}

func (c *session) setting(name string) []byte {
	switch {
	case name == "client-query-buffer-limit":
		return resp.AppendCommand(nil, name, strconv.Itoa(c.s.w.queryBytes))
	case name == "import-mode" && !c.s.store.Import().IsOn:
		return resp.AppendCommand(nil, name, "no")
	}
	return resp.AppendArray(nil, 0)
}

// scan returns short pages. A Redis that has restarted has its keys in another order, so an old cursor
// skips some.
func (c *session) scan(args [][]byte) []byte {
	cursor, boot := number(args[1]), 0
	if c.s.isRedis {
		boot = c.boot
	}
	v := c.s.do(c.db, "SCAN", strconv.Itoa(cursor%(1<<32)), "COUNT", strconv.Itoa(c.s.w.scanKeys))
	next, names := number([]byte(v.Array[0].Str)), texts(v.Array[1])
	if next != 0 {
		next += boot << 32
	}
	if cursor != 0 && cursor>>32 != boot {
		names = nil
	}
	return resp.AppendCommand(resp.AppendBulkString(resp.AppendArray(nil, 2), strconv.Itoa(next)), names...)
}

func (c *session) exec() []byte {
	queue, watches, isAborted := c.queue, c.watches, c.isAborted
	c.queue, c.watches, c.isAborted = nil, nil, false
	if isAborted {
		return errorReply(resp.ErrExecAbort)
	}
	sizes := []int{0}
	for i, cmd := range queue {
		sizes = append(sizes, 64*(1+len(cmd.Args))+len(slices.Concat(cmd.Args...)))
		queue[i].DB = c.db
		if cmd.Spec.Class == command.Session {
			queue[i] = fsm.Command{Literal: c.answer(cmd.Spec.Name, cmd.Args)}
		}
	}
	c.s.w.tracef("%s > %s: %v", c.p.name, c.node.name, transaction(queue))
	// The limit is lower than a real one can be, so the longest command does not count.
	bytes := -slices.Max(sizes)
	for _, size := range sizes {
		bytes += size
	}
	if bytes > c.s.w.queryBytes {
		return errorReply("ERR transaction is longer than client-query-buffer-limit")
	}
	c.s.w.failCommand(queue)
	return c.submit(fsm.Command{Proto: 2, Exec: &fsm.Exec{Watches: watches, Commands: queue}})
}

// submit executes a command of a transfer, and shows the oracles what it has changed.
func (c *session) submit(cmd fsm.Command) []byte {
	s, w := c.s, c.s.w
	if cmd.Class() != command.Write {
		return s.execute(cmd)
	}
	apply := func() []byte { return w.checkWrite(c.p, s, func() []byte { return s.apply(cmd) }) }
	if s.isRedis || !w.isUncertain {
		return apply()
	}
	w.isUncertain = false
	if history := s.history; w.chance(0.7) {
		w.after(w.rng.IntN(1+w.lateSteps), func() {
			if s.history == history {
				apply()
			}
		})
	}
	return errorReply(resp.Uncertain("the leader has changed"))
}
