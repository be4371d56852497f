package transfers

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// server is a Redis, or a cluster whose nodes share one store. It implements fsm.Listener.
type server struct {
	w       *world
	name    string
	isRedis bool
	nodes   []*node
	store   *fsm.Store
	log     []record
	replication

	fullUntil    time.Time // it has reached maxmemory
	refusesUntil time.Time // it is loading, or has no leader

	data    contents // valid except for the keys in stale; nil: unknown
	stale   []key
	version int // counts its states
}

type node struct {
	name        string
	boot        int // a restart ends all connections
	downUntil   time.Time
	pausedUntil time.Time
	frozenUntil time.Time // before 6.2, a pause also holds back reads
	feedFrom    uint64    // it has only the changes after this index
}

// record is a log entry, and the length of the replication stream after it.
type record struct {
	entry     []byte
	streamEnd int
}

func (w *world) newServer(name string, isRedis bool) *server {
	s := &server{w: w, name: name, isRedis: isRedis}
	for i := 0; i == 0 || i < 3 && !isRedis; i++ {
		s.nodes = append(s.nodes, &node{name: fmt.Sprint(name, ":", i)})
	}
	s.restart(0)
	w.servers, w.names[name] = append(w.servers, s), s
	return s
}

func (s *server) addrs() (addrs []string) {
	for _, n := range s.nodes {
		addrs = append(addrs, n.name)
	}
	return addrs
}

// restart begins a new history with the first entries of the log. For a cluster this is a restore.
func (s *server) restart(entries int) {
	s.store = fsm.New(fsm.Config{Databases: databases, MaxBulkBytes: 4 << 20, ClusterID: fmt.Sprint(s.w.rng.Uint64())})
	for i, r := range s.log[:entries] {
		s.store.Replay(uint64(i+1), r.entry, nil)
	}
	s.store.Listen(s)
	s.branch(entries)
	for _, n := range s.nodes {
		*n = node{name: n.name, boot: n.boot + 1, downUntil: n.downUntil, feedFrom: uint64(entries)}
	}
	s.data = nil
	s.apply(parse(0, noEviction))
	s.history = s.store.History()
	if s.isRedis {
		s.history = strings.Repeat(s.history, 3)[:40]
	}
}

// apply appends an entry to the log, and returns the replies.
func (s *server) apply(commands ...fsm.Command) []byte {
	entry := fsm.AppendEntry(nil, commands)
	fsm.Stamp(entry, s.w.now.UnixMilli(), s.w.rng.Uint64())
	first := len(s.feed)
	index := uint64(len(s.log) + 1)
	s.store.BeginRound(index, fsm.RoundOptions{HasCommands: true})
	reply := s.store.ApplyBatch(index, entry, commands, nil).Replies
	s.store.Commit(index, s.store.EndRound(), nil)
	s.propagate(s.feed[first:])
	s.log = append(s.log, record{entry, len(s.stream)})
	if s.data == nil || len(s.stale) > 0 {
		s.w.noteState(s)
	}
	return reply
}

func (s *server) execute(c fsm.Command) []byte {
	if c.Class() == command.Write {
		return s.apply(c)
	}
	return s.store.ReadBatch([]fsm.Command{c}, 0, nil)
}

func (s *server) tick() {
	if ms, ok := s.store.NextExpiry(); ok && ms <= s.w.now.UnixMilli() {
		s.apply()
	}
	s.ping()
}

func commandIn(db int, args [][]byte) fsm.Command {
	spec, errText := registry.Commands.Resolve(args)
	if spec == nil {
		panic(errText)
	}
	return fsm.Command{DB: db, Proto: 2, Spec: spec, Args: args}
}

func words(texts ...string) (args [][]byte) {
	for _, text := range texts {
		args = append(args, []byte(text))
	}
	return args
}

// do executes a command of a client that is no transfer.
func (s *server) do(db int, args ...string) resp.Value {
	v, err := resp.ReadValue(bufio.NewReaderSize(bytes.NewReader(s.execute(commandIn(db, words(args...)))), 64))
	if err != nil {
		panic(err)
	}
	return v
}

func (s *server) rdb() (file []byte) {
	_ = s.store.WriteRDB(fsm.RDBOptions{}, func(piece []byte) error { // it returns only the errors of this function
		file = append(file, piece...)
		return nil
	})
	return file
}

func (s *server) info(n *node) string {
	var b strings.Builder
	version := "7.4.0"
	if s.isRedis && s.w.oldRedis != "" {
		version = s.w.oldRedis
	}
	fmt.Fprintf(&b, "redis_version:%s\r\nrun_id:%s-%d\r\nrole:master\r\n", version, n.name, n.boot)
	if s.isRedis {
		fmt.Fprintf(&b, "master_replid:%s\r\nmaster_replid2:%s\r\nmaster_repl_offset:%d\r\nsecond_repl_offset:%d\r\n"+
			"repl_backlog_active:1\r\nrepl_backlog_first_byte_offset:%d\r\n", s.history,
			s.previous, len(s.stream), s.past[s.previous]+1, s.backlogStart()+1)
	} else {
		fmt.Fprintf(&b, "redoubt_version:0\r\nraft_history_id:%s\r\nraft_command_level:%d\r\nraft_node_id:%s\r\n",
			s.history, s.store.Level(), n.name)
		for i, addr := range s.addrs() {
			fmt.Fprintf(&b, "raft_member%d:addr=%s\r\n", i, addr)
		}
	}
	for _, db := range s.store.Stats().Databases {
		fmt.Fprintf(&b, "db%d:keys=%d,expires=%d,avg_ttl=0\r\n", db.DB, db.Keys, db.Expires)
	}
	return b.String()
}

func (s *server) Changed(c *fsm.Change) {
	kept := *c
	kept.Key, kept.Command = bytes.Clone(c.Key), slices.Clone(c.Command)
	for i, arg := range kept.Command {
		kept.Command[i] = bytes.Clone(arg)
	}
	s.feed = append(s.feed, kept)
	s.stale = append(s.stale, key{c.DB, string(c.Key)})
	if len(c.Key) == 0 {
		s.data = nil
	}
}

func (s *server) HearsChanges() bool         { return true }
func (s *server) Published(*fsm.Message) int { return 0 }
func (s *server) UsersChanged(*acl.Users)    {}
func (s *server) ChangesEnd()                {}
func (s *server) Missed()                    { panic("a command has made too many changes") }
