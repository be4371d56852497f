package fsm

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"redoubt/fsm/command"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

const (
	transcripts  = "testdata/compat/*.txt"
	transcriptAt = 1_700_000_000_000 // ms, when transcripts take place
)

// TestTranscripts runs the transcripts: commands with their expected replies. -rewrite updates
// the replies.
func TestTranscripts(t *testing.T) {
	eachTranscript(t, runTranscript)
}

func runTranscript(t *testing.T, path string) {
	s := newSession(2, func() int64 { return transcriptAt })
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		s.proto = 2
		if d.HasArg("resp3") {
			s.proto = 3
		}
		var b strings.Builder
		for _, reply := range s.run(t, parseTranscript(t, d.Input)) {
			fmt.Fprintln(&b, showReply(reply))
		}
		return b.String()
	})
}

// TestCompatTranscripts sends the transcripts to Redis and to redoubt, in both protocols, and
// compares every reply byte by byte.
func TestCompatTranscripts(t *testing.T) {
	slow.Test(t)
	eachTranscript(t, func(t *testing.T, path string) {
		dial := startRedisVersion(t, versionOfTranscript(path))
		for _, proto := range []int{2, 3} {
			var pipeline [][][]byte
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				pipeline = append(pipeline, parseTranscript(t, d.Input)...)
				return d.Expected
			})
			redis, ours := dial(proto), newSession(proto, wallClock)
			for _, at := range (&comparer{ordered: orderedCommands}).compare(t, pipeline, redis.pipeline(t, pipeline), ours.run(t, pipeline)) {
				t.Errorf("RESP%d, command %d: %s", proto, at.index, at.text)
			}
		}
	})
}

func eachTranscript(t *testing.T, run func(t *testing.T, path string)) {
	paths, err := filepath.Glob(transcripts)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no transcripts in %s: %v", transcripts, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { run(t, path) })
	}
}

// parseTranscript reads one command per line. Arguments with special characters are quoted as
// in Go.
func parseTranscript(t *testing.T, input string) [][][]byte {
	t.Helper()
	var commands [][][]byte
	for line := range strings.Lines(input) {
		var args [][]byte
		for rest := strings.TrimSpace(line); rest != ""; rest = strings.TrimLeft(rest, " ") {
			word, after, _ := strings.Cut(rest, " ")
			if rest[0] == '"' {
				quoted, err := strconv.QuotedPrefix(rest)
				if err != nil {
					t.Fatalf("%s: %v", line, err)
				}
				word, _ = strconv.Unquote(quoted)
				after = rest[len(quoted):]
			}
			args, rest = append(args, []byte(word)), after
		}
		if len(args) > 0 {
			commands = append(commands, args)
		}
	}
	return commands
}

// compareExec searches for the first queued command whose replies differ.
func (c *comparer) compareExec(t *testing.T, queued [][][]byte, redis, ours []byte) (args [][]byte, r, o []byte, same bool) {
	head := fmt.Appendf(nil, "*%d\r\n", len(queued))
	if !bytes.HasPrefix(redis, head) || !bytes.HasPrefix(ours, head) {
		return words("EXEC"), redis, ours, bytes.Equal(redis, ours)
	}
	rs := splitReplies(t, redis[len(head):], len(queued))
	os := splitReplies(t, ours[len(head):], len(queued))
	for i, args := range queued {
		if !c.sameReply(args, rs[i], os[i]) {
			return args, rs[i], os[i], false
		}
	}
	return nil, redis, ours, true
}

// TestRDBFiles: Redis saves random data. A Store loads this file and writes a new one. Redis
// loads the new file and must have the original data.
func TestRDBFiles(t *testing.T) {
	for _, v := range []redistest.Version{redistest.Redis70, redistest.Redis72} {
		t.Run(string(v), func(t *testing.T) { checkRDBFiles(t, startRedisVersion(t, v)(2)) })
	}
}

func checkRDBFiles(t *testing.T, redis *redisConn) {
	do := func(args ...string) string { return string(redis.pipeline(t, [][][]byte{words(args...)})[0]) }
	do("DEBUG", "SET-ACTIVE-EXPIRE", "0")
	dir := strings.Split(do("CONFIG", "GET", "dir"), "\r\n")[4]
	path := filepath.Join(dir, "dump.rdb")
	for range 5 {
		seed := rand.Uint64()
		do("FLUSHALL")
		for _, pipeline := range randomPipelines(seed, isUnsent) {
			redis.pipeline(t, pipeline)
		}
		do("DISCARD")
		do("RESET")
		// Redis counts a key with a time in the past until a command meets it, but never loads it.
		for db := range 16 {
			do("SELECT", strconv.Itoa(db))
			do("SCAN", "0", "COUNT", "10000")
		}
		do("FUNCTION", "FLUSH")
		do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
		if reply := do("SAVE"); reply != "+OK\r\n" {
			t.Fatalf("SAVE: %s", reply)
		}
		keys, digest := do("INFO", "keyspace"), do("DEBUG", "DIGEST")
		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		s := load(t, file)
		var out bytes.Buffer
		if err := s.WriteRDB(RDBOptions{}, func(piece []byte) error { out.Write(piece); return nil }); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, out.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		if reply := do("DEBUG", "RELOAD", "NOSAVE"); reply != "+OK\r\n" {
			t.Fatalf("seed %d: Redis does not load the file: %s", seed, reply)
		}
		if got := do("DEBUG", "DIGEST"); got != digest {
			t.Errorf("seed %d: the digest was %s and is %s; %s\n%s", seed, digest, got, keys, do("INFO", "keyspace"))
		}
		if got := do("FCALL", "f", "0"); got != ":1\r\n" {
			t.Errorf("seed %d: the function returns %s", seed, got)
		}
	}
}

// load makes a Store load all data of a file, like an import.
func load(t *testing.T, file []byte) *Store {
	t.Helper()
	f, err := rdb.OpenFile(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	s, index := newest(Config{}), uint64(0)
	for {
		e, err := f.Next()
		if err == io.EOF {
			return s
		}
		if err != nil {
			t.Fatal(err)
		}
		args := words("FUNCTION", "LOAD", string(e.Library))
		if e.Library == nil {
			args = words("RESTORE", string(e.Key), strconv.FormatInt(e.ExpireAt, 10), string(e.Payload), "ABSTTL")
		}
		spec, _ := registry.Commands.Resolve(args)
		index++
		entry := AppendEntry(nil, []Command{{DB: e.DB, Proto: 2, Spec: spec, Args: args}})
		if reply := s.Apply(index, entry, nil).Replies; reply[0] == '-' {
			t.Fatalf("%s of %q: %s", args[0], e.Key, reply)
		}
	}
}

// session simulates a connection and the log for two stores. One store is on the node that
// makes the entries. The other one only applies them.
type session struct {
	origin, replica *Store
	proto           int
	user            uint64
	db              int
	now             func() int64 // ms, the leader's clock
	index           uint64
	seed            uint64

	watches  []Watch
	queue    *Exec // between MULTI and EXEC
	queuedDB int   // the database that is selected after EXEC
	refused  bool  // one of the queued commands was refused

	effects *effectsCheck
	heard   [2]*heard // what both listeners have received, see listen

	// There was an EXEC after WATCH of a missing key. If another client created and removed the
	// key in between, Redis aborts the transaction, and redoubt executes it.
	watchedMissing bool
}

func newSession(proto int, now func() int64) *session {
	return &session{origin: newest(Config{}), replica: newest(Config{}), proto: proto, now: now, seed: 1}
}

// run executes commands as one pipeline and returns their raw replies.
func (s *session) run(t *testing.T, pipeline [][][]byte) (replies [][]byte) {
	t.Helper()
	var batch []Command
	for _, args := range pipeline {
		c := s.command(args)
		batch = append(batch, c)
		if c.Watched == nil && c.Exec == nil && c.Waiting == nil {
			continue
		}
		replies = append(replies, s.apply(t, batch)...) // the next command depends on its reply
		batch = nil
		if c.Exec != nil && !bytes.Equal(replies[len(replies)-1], resp.AppendNullArray(nil, s.proto)) {
			s.db = s.queuedDB
		}
	}
	if len(batch) > 0 {
		replies = append(replies, s.apply(t, batch)...)
	}
	return replies
}

// apply puts a batch through the log, even if it only advances the clock.
func (s *session) apply(t *testing.T, batch []Command) [][]byte {
	t.Helper()
	s.index++
	s.seed = s.seed*6364136223846793005 + 1
	entry := AppendEntry(nil, batch)
	Stamp(entry, s.now(), s.seed)
	var replies []byte
	if slices.ContainsFunc(batch, func(c Command) bool { return c.Class() == command.Write }) {
		replies = s.origin.applyBatchHeard(s.index, entry, batch, nil).Replies
	} else {
		s.origin.applyBatchHeard(s.index, entry, nil, nil)
		replies = s.origin.ReadBatch(batch, s.seed, nil)
	}
	s.replicate(t, entry)
	if s.origin.Hash() != s.replica.Hash() {
		t.Fatalf("the replica differs after entry %d", s.index)
	}
	if left := s.origin.postponed; left > 0 {
		done := len(batch) - left
		for ; done < len(batch) && batch[done].Settled != nil; done++ {
			replies = s.origin.ReadBatch(batch[done:done+1], s.seed, replies)
			batch[done].Settled.Release()
		}
		return append(splitReplies(t, replies, done), s.apply(t, batch[done:])...)
	}
	if last := len(batch) - 1; last >= 0 && batch[last].Waiting != nil && s.origin.wait != nil {
		replies = resp.AppendNullArray(replies, s.proto) // it times out immediately
		if wait := s.origin.wait; wait.Since != 0 {
			stop := batch[last]
			stop.Waiting = &Waiting{Since: wait.Since, Stop: true}
			s.index++
			entry := AppendEntry(nil, []Command{stop})
			Stamp(entry, s.now(), s.seed)
			s.origin.applyHeard(s.index, entry, nil)
			s.replicate(t, entry)
		}
	}
	return splitReplies(t, replies, len(batch))
}

// replicate makes the replica execute in rounds. So its listener gets everything from entries of effects.
func (s *session) replicate(t *testing.T, entry []byte) {
	t.Helper()
	if s.effects == nil || s.effects.leader != s.replica { // a test may replace it
		s.effects = checkEffectsOf(t, s.replica)
	}
	s.effects.t = t
	s.effects.apply(s.index, entry)
}

func (s *session) literal(reply []byte) Command { return Command{Literal: reply} }

// command processes a command as a connection does before the execution.
func (s *session) command(args [][]byte) Command {
	spec, errText := registry.Commands.Resolve(args)
	if errText != "" {
		s.refused = s.queue != nil
		return s.literal(resp.AppendError(nil, errText))
	}
	if spec.Class == command.Session {
		return s.sessionCommand(spec, args)
	}
	db := s.db
	if s.queue != nil {
		db = s.queuedDB
	}
	c := Command{User: s.user, DB: db, Proto: s.proto, Spec: spec, Args: args}
	switch {
	case spec.Name == "watch" && s.queue != nil:
		return s.literal(resp.AppendError(nil, resp.ErrWatchInsideMulti))
	case spec.Name == "watch":
		c.Watched = &s.watches
	case s.queue != nil:
		s.queue.Commands = append(s.queue.Commands, c)
		return s.literal([]byte("+QUEUED\r\n"))
	case blocks(args):
		c.Waiting = &Waiting{}
	}
	return c
}

func (s *session) sessionCommand(spec *command.Spec, args [][]byte) Command {
	reply := resp.AppendOK(nil)
	switch name := spec.Name; {
	case name == "multi" && s.queue != nil:
		reply = resp.AppendError(nil, resp.ErrMultiNested)
	case name == "multi":
		s.queue, s.refused, s.queuedDB = &Exec{}, false, s.db
	case name == "exec":
		return s.exec()
	case name == "discard" && s.queue == nil:
		reply = resp.AppendError(nil, resp.ErrDiscardWithoutMulti)
	case name == "discard":
		s.queue, s.watches = nil, nil
	default:
		reply = s.plainSessionCommand(spec, args)
		if s.queue != nil {
			s.queue.Commands = append(s.queue.Commands, s.literal(reply))
			return s.literal([]byte("+QUEUED\r\n"))
		}
	}
	return s.literal(reply)
}

func (s *session) plainSessionCommand(spec *command.Spec, args [][]byte) []byte {
	switch name := spec.Name; {
	case name == "unwatch":
		if s.queue == nil {
			s.watches = nil
		}
	case name == "select":
		db, ok := resp.ParseInt(args[1])
		switch {
		case !ok:
			return resp.AppendError(nil, resp.ErrNotInteger)
		case db < 0 || db >= DefaultDatabases:
			return resp.AppendError(nil, resp.ErrDBIndex)
		}
		if s.queue != nil {
			s.queuedDB = int(db)
		} else {
			s.db = int(db)
		}
	case bytes.HasPrefix([]byte(name), []byte("command")):
		return AppendCommandReply(nil, s.proto, args, nil)
	}
	return resp.AppendOK(nil)
}

func (s *session) exec() Command {
	queue := s.queue
	if queue == nil {
		return s.literal(resp.AppendError(nil, resp.ErrExecWithoutMulti))
	}
	queue.Watches = s.watches
	s.watchedMissing = s.watchedMissing || slices.ContainsFunc(s.watches, func(w Watch) bool { return w.Version == 0 })
	s.queue, s.watches = nil, nil
	if s.refused {
		return s.literal(resp.AppendError(nil, resp.ErrExecAbort))
	}
	return Command{DB: s.db, Proto: s.proto, Exec: queue}
}

// redisConn is a connection to a real Redis, the reference.
type redisConn struct {
	conn net.Conn
	r    *bufio.Reader
}

// startRedis starts an empty Redis server and returns a function that connects to it.
func startRedis(t *testing.T) (dial func(proto int) *redisConn) {
	t.Helper()
	return startRedisVersion(t, redistest.Redis72)
}

func startRedisVersion(t *testing.T, v redistest.Version) (dial func(proto int) *redisConn) {
	t.Helper()
	socket := redistest.StartVersion(t, v, "--enable-debug-command", "yes")
	return func(proto int) *redisConn {
		t.Helper()
		conn := redistest.Dial(t, socket)
		c := &redisConn{conn, bufio.NewReaderSize(conn, 1<<16)}
		if proto == 3 {
			c.pipeline(t, [][][]byte{words("HELLO", "3")})
		}
		c.pipeline(t, [][][]byte{words("FLUSHALL")})
		return c
	}
}

// pipeline sends several commands together and returns their raw replies.
func (c *redisConn) pipeline(t *testing.T, commands [][][]byte) [][]byte {
	t.Helper()
	var request []byte
	for _, args := range commands {
		request = resp.AppendCommand(request, args...)
	}
	sent := make(chan error, 1)
	go func() {
		_, err := c.conn.Write(request)
		sent <- err
	}()
	replies := make([][]byte, len(commands))
	for i := range commands {
		reply, err := redistest.ReadReply(c.r, nil)
		if err != nil {
			t.Fatalf("no reply from Redis to %s: %v", quoteCommand(commands[i]), err)
		}
		replies[i] = reply
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	return replies
}

// splitReplies splits a sequence of n replies.
func splitReplies(t *testing.T, b []byte, n int) [][]byte {
	t.Helper()
	r := bufio.NewReaderSize(bytes.NewReader(b), min(len(b), 1<<16))
	replies := make([][]byte, n)
	for i := range replies {
		var err error
		if replies[i], err = redistest.ReadReply(r, nil); err != nil {
			t.Fatalf("%d of %d replies in %q: %v", i, n, b, err)
		}
	}
	if _, err := r.ReadByte(); err != io.EOF {
		t.Fatalf("more than %d replies in %q", n, b)
	}
	return replies
}

// showReply formats a reply as readable text: errors with -, integers with :, nulls as nil,
// strings quoted, [arrays], {maps} and <sets>.
func showReply(raw []byte) string {
	text, _ := renderReply(raw)
	return text
}

func renderReply(raw []byte) (text string, rest []byte) {
	end := bytes.Index(raw, []byte("\r\n"))
	kind, line, rest := raw[0], string(raw[1:end]), raw[end+2:]
	n, _ := strconv.Atoi(line)
	open, end2 := "[", "]"
	switch kind {
	case '+':
		return line, rest
	case '_':
		return "nil3", rest
	case '$':
		if n < 0 {
			return "nil", rest
		}
		return strconv.Quote(string(rest[:n])), rest[n+2:]
	case '*':
		if n < 0 {
			return "nil-array", rest
		}
	case '%':
		n *= 2
		open, end2 = "{", "}"
	case '~':
		open, end2 = "<", ">"
	default:
		return string(kind) + line, rest
	}
	var b bytes.Buffer
	b.WriteString(open)
	for i := range n {
		var item string
		item, rest = renderReply(rest)
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(item)
	}
	b.WriteString(end2)
	return b.String(), rest
}

func words(args ...string) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = []byte(a)
	}
	return out
}

func quoteCommand(args [][]byte) string {
	var b bytes.Buffer
	for i, a := range args {
		if i > 0 {
			b.WriteByte(' ')
		}
		if len(a) > 200 {
			fmt.Fprintf(&b, "(%d bytes)", len(a))
		} else if q := strconv.Quote(string(a)); len(q) == len(a)+2 && len(a) > 0 && !bytes.ContainsAny(a, " '") {
			b.Write(a)
		} else {
			b.WriteString(q)
		}
	}
	return b.String()
}

// mayDiffer lists the commands whose replies may differ from Redis's, with the reason and with
// the parts that must still be equal. Errors must always be equal.
var mayDiffer = map[string]struct {
	reason string
	agree  func(args [][]byte, redis, ours []byte) bool
}{
	"keys":         {"the order is each server's own", sameElements},
	"hgetall":      {"a hash table has no order", sameElements},
	"hkeys":        {"a hash table has no order", sameElements},
	"hvals":        {"a hash table has no order", sameElements},
	"hscan":        {"the order and the cursors are each server's own", sameScan(2)},
	"hrandfield":   {"it is random", sameLength},
	"smembers":     {"a hash table has no order", sameElements},
	"sinter":       {"a hash table has no order", sameElements},
	"sunion":       {"a hash table has no order", sameElements},
	"sdiff":        {"a hash table has no order", sameElements},
	"sscan":        {"the order and the cursors are each server's own", sameScan(2)},
	"srandmember":  {"it is random", sameLength},
	"spop":         {"it is random", sameLength},
	"zscan":        {"the order and the cursors are each server's own", sameScan(2)},
	"zrandmember":  {"it is random", sameLength},
	"geosearch":    {"without an order it is each server's own", samePlaces},
	"georadius":    {"without an order it is each server's own", samePlaces},
	"georadius_ro": {"without an order it is each server's own", samePlaces},

	"georadiusbymember":    {"without an order it is each server's own", samePlaces},
	"georadiusbymember_ro": {"without an order it is each server's own", samePlaces},

	"function|list":   {"the order is each server's own", sameElements},
	"function|dump":   {"texts are packed by Redis, and the order is each server's own", sameKind},
	"sort":            {"what is equal to BY is in any order", sameSort},
	"sort_ro":         {"what is equal to BY is in any order", sameSort},
	"scan":            {"the order and the cursors are each server's own", sameScan(1)},
	"randomkey":       {"it is random", func(_ [][]byte, redis, ours []byte) bool { return isBulk(redis) && isBulk(ours) }},
	"ttl":             {"time passes between the two", within(2)},
	"expiretime":      {"time passes between the two", within(2)},
	"pttl":            {"time passes between the two", within(2000)},
	"pexpiretime":     {"time passes between the two", within(2000)},
	"xpending":        {"time passes between the two", sameButTimes},
	"xreadgroup":      {"time passes between the two, and CLAIM shows it", sameButTimes},
	"xinfo|consumers": {"time passes between the two", sameButTimes},
	"xinfo|stream":    {"time passes between the two, and redoubt has no radix tree", sameButTimes},
	"object|encoding": {"Redis remembers that a list was larger", sameEncoding},
	"object|idletime": {"it is an estimate", sameKind},
	"object|refcount": {"Redis shares small integers among keys", sameKind},
	"lolwut":          {"each server draws something else", func(_ [][]byte, _, _ []byte) bool { return true }},
	"dump":            {"the forms of values are others", sameKind},
	"memory|usage":    {"it is an estimate, and Redis gives one for an expired key", func(_ [][]byte, _, _ []byte) bool { return true }},
}

// unsent lists the commands that are not sent because the two servers are known to behave
// differently.
var unsent = []struct {
	reason string
	is     func(args [][]byte, s *compatSession) bool
}{
	{"commands that are younger than the Redis that is compared", func(args [][]byte, _ *compatSession) bool {
		if isCommand(args, "command") && len(args) > 2 {
			args = args[2:]
		}
		return isNewer(args)
	}},
	{"EVAL_RO: redoubt does not keep the script for EVALSHA and SCRIPT EXISTS", func(args [][]byte, _ *compatSession) bool {
		commands, _ := scriptedCommands(args)
		return isCommand(args, "eval_ro") && commands == nil
	}},
	{"SCRIPT DEBUG: Redis does not take it in a pipeline", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "script") && len(args) > 1 && isCommand(args[1:], "debug")
	}},
	{"LOLWUT: each server draws its own picture, and Redis has arguments for it", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "lolwut")
	}},
	{"slots: the Redis that is compared is no cluster", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "cluster")
	}},
	{"ACL: TestCompatUsers compares it; users do not go with a connection", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "acl")
	}},
	{"XADD *: the ids are those of each server's clock", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "xadd") && hasOption(args, "*")
	}},
	{"XREAD BLOCK: redoubt does not wait yet", func(args [][]byte, _ *compatSession) bool {
		return (isCommand(args, "xread") || isCommand(args, "xreadgroup")) && hasOption(args, "BLOCK")
	}},
	{"BITFIELD SET of the least integers under OVERFLOW SAT: Redis overflows", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "bitfield") && hasOption(args, "SAT") && hasOption(args, "-9223372036854775808")
	}},
	{"BITFIELD that makes a string longer and then fails: Redis tells neither WATCH nor subscribers", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "bitfield") && hasOption(args, "FAIL")
	}},
	{"COMMAND GETKEYS of a PFMERGE without a source: Redis finds no key", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "command") && len(args) == 4 && isCommand(args[2:], "pfmerge")
	}},
	{"COMMAND GETKEYS of a SORT with STORE: it may be the pattern of a GET", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "command") && len(args) > 2 && isCommand(args[2:], "sort") && hasOption(args, "STORE")
	}},
	{"XSETID with MAXDELETEDID: no entry had that id, which XTRIM MINID ~ believes", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "xsetid") && hasOption(args, "MAXDELETEDID")
	}},
	{"LSET with an index of more than 32 bits: Redis 7.2 cuts it off, and changes another element", func(args [][]byte, _ *compatSession) bool {
		if !isCommand(args, "lset") || len(args) < 3 {
			return false
		}
		index, _ := resp.ParseInt(args[2])
		return index != int64(int32(index))
	}},
	{"RESTORE with a ttl that ends after the highest date: Redis overflows", func(args [][]byte, _ *compatSession) bool {
		if !isCommand(args, "restore") || len(args) < 3 || hasOption(args, "ABSTTL") {
			return false
		}
		ttl, _ := resp.ParseInt(args[2])
		return ttl > math.MaxInt64-wallClock()
	}},
	{"ANY of a geo command: it replies what the server finds first", func(args [][]byte, _ *compatSession) bool {
		return bytes.HasPrefix(bytes.ToLower(args[0]), []byte("geo")) && hasOption(args, "ANY")
	}},
	{"STOREDIST: the last digits of a distance are each processor's own with Redis", func(args [][]byte, _ *compatSession) bool {
		return hasOption(args, "STOREDIST")
	}},
	{"GEORADIUSBYMEMBER with a wrong radius or unit: Redis accepts it when there is no key", func(args [][]byte, _ *compatSession) bool {
		if len(args) < 5 || !bytes.HasPrefix(bytes.ToLower(args[0]), []byte("georadiusbymember")) {
			return false
		}
		radius, ok := parseDouble(args[3])
		isUnit := slices.Contains([]string{"m", "km", "ft", "mi"}, strings.ToLower(string(args[4])))
		return !ok || radius < 0 || !isUnit
	}},
	{"WEIGHTS with STORE: it makes places beyond the poles, around which Redis does not find all", func(args [][]byte, _ *compatSession) bool {
		return hasOption(args, "WEIGHTS") && bytes.HasSuffix(bytes.ToLower(args[0]), []byte("store"))
	}},
	{"SORT with BY and STORE: what is equal to BY is stored in any order", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "sort") && hasOption(args, "BY") && hasOption(args, "STORE")
	}},
	{"PFADD of several elements: Redis adds some to a damaged value before it replies the error", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "pfadd") && len(args) > 3
	}},
	{"SORT of numbers with STORE: Redis may take the errno of an earlier command for its own", func(args [][]byte, _ *compatSession) bool {
		return isCommand(args, "sort") && hasOption(args, "STORE") && !hasOption(args, "ALPHA")
	}},
	{"ranges by name where scores differ: they have no meaning, and Redis begins anywhere", func(args [][]byte, s *compatSession) bool {
		return isByName(args) && !s.oneScore
	}},
	{"DBSIZE after a deadline in the past: each server has its own moment to remove such a key", func(args [][]byte, s *compatSession) bool {
		return isCommand(args, "dbsize") && s.past
	}},
}

// comparedVersion is the version of redistest.Redis72, as far as it matters for Spec.Since.
const comparedVersion = "7.2.0"

func isUnsent(args [][]byte, s *compatSession) bool {
	commands, isWhole := scriptedCommands(args)
	if !isWhole {
		return true
	}
	for _, inner := range commands {
		if isUnsent(inner, s) || isCommand(inner, "spop") || isCommand(inner, "pfcount") || isCommand(inner, "sort") || isCommand(inner, "sort_ro") {
			return true // compatSession.next cannot make the two servers equal again
		}
	}
	if isOfRegisteredType(args) { // see TestRegisteredTypesMatchTheirModule
		return true
	}
	for i := range unsent {
		if unsent[i].is(args, s) {
			return true
		}
	}
	return false
}

// isByName reports whether a command is for a range of members by name.
func isByName(args [][]byte) bool {
	return bytes.Contains(bytes.ToLower(args[0]), []byte("lex")) || hasOption(args, "BYLEX") && !hasOption(args, "BYSCORE")
}

func isCommand(args [][]byte, name string) bool { return strings.EqualFold(string(args[0]), name) }

func hasOption(args [][]byte, name string) bool {
	return slices.ContainsFunc(args[1:], func(arg []byte) bool { return strings.EqualFold(string(arg), name) })
}

// sameReply compares two replies to a command.
func (c *comparer) sameReply(args [][]byte, redis, ours []byte) bool {
	if bytes.Equal(redis, ours) {
		return true
	}
	s := registry.Commands.LookupArgs(args)
	if s != nil && strings.HasPrefix(s.Name, "sort") && string(redis) == "-"+resp.ErrSortNotFloat+"\r\n" {
		return true // it may have used the errno of an earlier command
	}
	if s != nil && s.Name == "object|idletime" && string(ours) == "-"+resp.ErrNotLRU+"\r\n" {
		return redis[0] == ':' // Redis records reads under each policy
	}
	if s == nil || redis[0] == '-' || ours[0] == '-' {
		return false
	}
	if commands, _ := scriptedCommands(args); commands != nil {
		return c.sameReplies(commands, redis, ours)
	}
	known, ok := mayDiffer[s.Name]
	return ok && !c.needsOrder(s.Name, args, redis) && known.agree(args, redis, ours)
}

// sameReplies compares the replies of the commands in a script.
func (c *comparer) sameReplies(commands [][][]byte, redis, ours []byte) bool {
	head := []byte("*" + strconv.Itoa(len(commands)) + "\r\n")
	if !bytes.HasPrefix(redis, head) || !bytes.HasPrefix(ours, head) {
		return false
	}
	r, o := bufio.NewReader(bytes.NewReader(redis[len(head):])), bufio.NewReader(bytes.NewReader(ours[len(head):]))
	return !slices.ContainsFunc(commands, func(args [][]byte) bool {
		theirs, err1 := redistest.ReadReply(r, nil)
		own, err2 := redistest.ReadReply(o, nil)
		return err1 != nil || err2 != nil || !c.sameReply(args, theirs, own)
	})
}

func sameKind(_ [][]byte, redis, ours []byte) bool { return redis[0] == ours[0] }

func sameEncoding(_ [][]byte, redis, ours []byte) bool {
	return decodeReply(redis) == "quicklist" && decodeReply(ours) == "listpack"
}

// sameScan compares scans that return everything in one call. at is the position of the cursor.
func sameScan(at int) func(args [][]byte, redis, ours []byte) bool {
	return func(args [][]byte, redis, ours []byte) bool {
		complete := []byte("*2\r\n$1\r\n0\r\n")
		return string(args[at]) != "0" || !bytes.HasPrefix(redis, complete) || !bytes.HasPrefix(ours, complete) || sameElements(nil, redis, ours)
	}
}

// samePlaces also allows Redis to find nothing around a member, although the member is at
// distance 0 from itself. The reason: a sum of two scores may be an invalid position, and then
// Redis searches in a random area.
func samePlaces(args [][]byte, redis, ours []byte) bool {
	around := hasOption(args, "FROMMEMBER") || bytes.Contains(bytes.ToLower(args[0]), []byte("bymember"))
	return sameElements(args, redis, ours) || around && string(redis) == "*0\r\n"
}

// sameLength compares only the lengths of random replies: null, a string, or the number of
// elements.
func sameLength(_ [][]byte, redis, ours []byte) bool {
	if redis[0] != '$' {
		return bytes.HasPrefix(ours, redis[:bytes.IndexByte(redis, '\n')])
	}
	return isBulk(redis) && isBulk(ours)
}

func isBulk(reply []byte) bool { return reply[0] == '$' && reply[1] != '-' }

// within compares integers with a tolerance; 0 and negative numbers must be equal.
func within(tolerance int64) func(args [][]byte, redis, ours []byte) bool {
	return func(_ [][]byte, redis, ours []byte) bool {
		r, ok1 := resp.ParseInt(bytes.TrimSpace(redis[1:]))
		o, ok2 := resp.ParseInt(bytes.TrimSpace(ours[1:]))
		return redis[0] == ':' && ours[0] == ':' && ok1 && ok2 && r >= 0 && o >= 0 && max(r-o, o-r) <= tolerance
	}
}

// sameButTimes compares replies about streams, in which some numbers are times in milliseconds. All
// other numbers must be equal. A pending entry has its time directly before its number of deliveries.
func sameButTimes(_ [][]byte, redis, ours []byte) bool {
	if !bytes.Contains(ours, []byte("idmp-duration")) { // the store reports an older version
		redis = withoutIDMPInfo(redis)
	}
	r, o := bytes.Split(redis, []byte("\r\n")), bytes.Split(ours, []byte("\r\n"))
	if len(r) != len(o) {
		return false
	}
	named := []string{"idle", "inactive", "seen-time", "active-time", "radix-tree-keys", "radix-tree-nodes"}
	for i := range r {
		if bytes.Equal(r[i], o[i]) {
			continue
		}
		isLoose := i > 0 && slices.Contains(named, string(r[i-1])) || i+1 < len(r) && bytes.HasPrefix(r[i+1], []byte(":"))
		if !isLoose || len(r[i]) == 0 || len(o[i]) == 0 || !within(2000)(nil, r[i], o[i]) {
			return false
		}
	}
	return true
}

// withoutIDMPInfo returns a reply to XINFO STREAM as Redis had it before 8.6.
func withoutIDMPInfo(reply []byte) []byte {
	const linesPerPair = 3
	lines := bytes.Split(reply, []byte("\r\n"))
	at := slices.IndexFunc(lines, func(line []byte) bool { return string(line) == "idmp-duration" })
	if at < 0 {
		return reply
	}
	n, _ := strconv.Atoi(string(lines[0][1:]))
	lines[0] = fmt.Appendf(nil, "%c%d", reply[0], n-map[byte]int{'*': 2, '%': 1}[reply[0]]*idmpInfoPairs)
	return bytes.Join(slices.Delete(lines, at-1, at-1+linesPerPair*idmpInfoPairs), []byte("\r\n"))
}

func sameSort(args [][]byte, redis, ours []byte) bool {
	if hasOption(args, "LIMIT") {
		return hasOption(args, "BY") && sameLength(args, redis, ours)
	}
	return hasOption(args, "BY") && sameElements(args, redis, ours)
}

func sameElements(_ [][]byte, redis, ours []byte) bool {
	sorted := func(b []byte) []byte {
		lines := bytes.Split(b, []byte("\r\n"))
		slices.SortFunc(lines, bytes.Compare)
		return bytes.Join(lines, []byte("\r\n"))
	}
	return bytes.Equal(sorted(redis), sorted(ours))
}

// expiredKeys has, for each key that has expired in redoubt, the notification of its deletion.
type expiredKeys map[string]bool

func (e expiredKeys) note(ours []string) {
	for _, message := range ours {
		if before, after, ok := strings.Cut(message, "__:expired"); ok {
			e[before+"__:del"+after] = true
		}
	}
}

// withoutLateDeletions removes one known difference from the notifications of Redis. A command that
// stores an empty result deletes its destination. If that has expired, Redis reports "del", and redoubt
// reports "expired".
func (e expiredKeys) withoutLateDeletions(pipeline [][][]byte, redis, ours []string) (kept []string) {
	stores := slices.ContainsFunc(pipeline, func(args [][]byte) bool {
		text := bytes.ToLower(bytes.Join(args, nil))
		return bytes.Contains(text, []byte("store")) || bytes.Contains(text, []byte("bitop")) || isCommand(args, "exec")
	})
	ours = slices.DeleteFunc(slices.Clone(ours), isExpiry)
	for _, message := range slices.DeleteFunc(redis, isExpiry) {
		if isShared := len(kept) < len(ours) && ours[len(kept)] == message; stores && e[message] && !isShared {
			delete(e, message)
		} else {
			kept = append(kept, message)
		}
	}
	return kept
}
