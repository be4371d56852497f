package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/lab/commandgen"
	"redoubt/resp"
)

var (
	compatSeed     = flag.Uint64("compat.seed", 0, "replay TestCompatRandom with this seed")
	compatCommands = flag.Int("compat.commands", 60_000, "commands of TestCompatRandom")
)

// TestCompatRandom sends random commands, which are generated from the command table, to Redis
// and to redoubt. It compares all replies, the keyspace notifications and, from time to time,
// the whole content.
func TestCompatRandom(t *testing.T) {
	slow.Test(t)
	dial := startRedis(t)
	conns := map[int]*redisConn{2: dial(2), 3: dial(3)}
	conns[2].pipeline(t, [][][]byte{words("DEBUG", "SET-ACTIVE-EXPIRE", "0")})
	subscriber := dial(2)
	subscriber.subscribe(t)
	start, errors := time.Now(), 0
	sent := 0
	for sent < runsOf(*compatCommands) {
		seed := *compatSeed
		if seed == 0 {
			seed = rand.Uint64()
		}
		r := &comparison{t: t, proto: 2 + int(seed%2), redis: conns[2+int(seed%2)], subscriber: subscriber, isOrdered: seed/2%2 == 0}
		pipelines := randomPipelines(seed, isUnsent)
		if d := r.run(pipelines); d != nil {
			t.Fatalf("RESP%d, seed %d. The shortest transcript that was found:\n\n%s\n%s\n\nreplay: go test ./fsm -run TestCompatRandom -compat.seed=%d",
				r.proto, seed, strings.Join(r.shrink(pipelines, d), "\n"), d.text, seed)
		}
		sent, errors = sent+r.sent, errors+r.errors
		if *compatSeed != 0 {
			break
		}
	}
	t.Logf("%d commands, %d%% of them errors, %.0f per second", sent, 100*errors/sent, float64(sent)/time.Since(start).Seconds())
}

const compatDatabases = 3 // that are used

// randomPipelines generates the pipelines of one client, without the omitted commands.
func randomPipelines(seed uint64, isLeftOut func(args [][]byte, s *compatSession) bool) (pipelines [][][][]byte) {
	rng := rand.New(rand.NewPCG(seed, 0))
	s := compatSession{past: rng.IntN(2) == 0, isLeftOut: isLeftOut}
	deadlines := int64(0)
	duration := func() int64 { // long, and far from each other, because the clocks differ
		deadlines++
		return (1000 + 100*deadlines) * 1000
	}
	g := commandgen.NewGenerator(rng, commandgen.Config{
		Forms: registry.Commands.Forms(), Databases: compatDatabases, OddShare: 0.25,
		Keys:       []string{"a", "b", "c", "d", "e", "f{z}", "g", "h", "", "\x00\xff", "\r\n i"},
		Value:      func() string { return randomValue(rng) },
		DurationMs: duration,
		MomentMs: func() int64 {
			if s.past && rng.IntN(4) == 0 {
				return 1_000_000_000_000
			}
			return 4_102_444_800_000 + duration()
		},
	})
	for range 20 {
		var pipeline [][][]byte
		for range 1 + rng.IntN(60) {
			pipeline = append(pipeline, s.next(rng, g))
		}
		pipelines = append(pipelines, pipeline)
	}
	if s.then != nil {
		pipelines = append(pipelines, [][][]byte{s.then})
	}
	return pipelines
}

func randomValue(rng *rand.Rand) string {
	if rng.IntN(50) == 0 { // near the size of a page, or several blocks long
		return strings.Repeat("long", []int{250, 251, 5000}[rng.IntN(3)])
	}
	b := make([]byte, rng.IntN(60))
	for i := range b {
		b[i] = "abc"[rng.IntN(3)]
	}
	switch rng.IntN(4) {
	case 0:
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
	case 1:
		return strings.Repeat("x", 44+rng.IntN(2)) // at this length Redis changes the encoding
	}
	return string(b)
}

// compatSession is the state of a client's connection.
type compatSession struct {
	multi     bool
	past      bool // keys may get an expiry in the past
	oneScore  bool // all members of a sorted set have the same score
	isLeftOut func(args [][]byte, s *compatSession) bool
	then      [][]byte // the next command, which makes the two servers equal again
}

// next mixes the generator's commands with those that change the session.
func (s *compatSession) next(rng *rand.Rand, g *commandgen.Generator) [][]byte {
	if then := s.then; then != nil {
		s.then = nil
		return then
	}
	for {
		args := g.Command()
		switch rng.IntN(100) {
		case 0, 1, 2:
			args = words("MULTI")
		case 3:
			args = words("DISCARD")
		case 4:
			args = words("UNWATCH")
		case 5:
			args = words("SELECT", strconv.Itoa(rng.IntN(compatDatabases)))
		case 6:
			args = append(words("COMMAND", "GETKEYSANDFLAGS"), args...)
		case 7:
			args = append(words("NOSUCH"), args...)
		case 8:
			args = append(words("OBJECT", "NOSUCH"), args...)
		case 9: // too few arguments for some
			args = args[:1+rng.IntN(len(args))]
		case 10: // too many for some
			args = append(args, args[len(args)-1])
		case 11, 12, 13, 14, 15, 16, 17, 18:
			if s.multi {
				args = words("EXEC")
			}
		}
		_, errText := registry.Commands.Resolve(args)
		if s.isLeftOut(args, s) || s.multi && errText != "" && rng.IntN(10) > 0 { // it would abort the transaction
			continue
		}
		if !s.multi && blocks(args) && rng.IntN(100) > 0 { // Redis checks timeouts only ten times a second
			continue
		}
		switch strings.ToLower(string(args[0])) {
		case "multi":
			s.multi = true
		case "exec", "discard":
			s.multi = false
		case "spop", "pfcount", "sort", "sort_ro":
			// The rest of the set is random; or Redis has stored the result in the value; or
			// Redis uses the encoding of a large sorted set for a small one.
			if errText == "" {
				s.then = [][]byte{[]byte("DEL"), args[1]}
			}
		}
		return args
	}
}

// blocks reports whether a command may wait.
func blocks(args [][]byte) bool {
	spec, _ := registry.Commands.Resolve(args)
	return spec != nil && MayWait(spec, args)
}

// comparison runs commands on Redis and on redoubt.
type comparison struct {
	t            *testing.T
	proto        int
	redis        *redisConn
	subscriber   *redisConn // to the notifications of Redis
	isOrdered    bool       // long values do not make a hash table, so all hashes and sets have an order
	isNewer      bool       // redoubt does not read its dumps
	sent, errors int
}

// run sends the pipelines to both servers, which are empty, and returns the first difference.
func (r *comparison) run(pipelines [][][][]byte) *difference {
	r.redis.pipeline(r.t, [][][]byte{words("RESET"), words("HELLO", strconv.Itoa(r.proto)), words("FLUSHALL"), words("SCRIPT", "FLUSH"), words("FUNCTION", "FLUSH")})
	r.subscriber.notifications(r.t) // discard those of the last run
	ours := newSession(r.proto, wallClock)
	ours.run(r.t, [][][]byte{words("REDOUBT", "SET", "notify-keyspace-events", "AnE")})
	ours.listen()
	c := comparer{ordered: r.setUpOrder(ours)}
	expired := expiredKeys{}
	differs := false // a documented difference: from here on, the contents may differ
	both := func(pipeline [][][]byte) ([][]byte, *difference) {
		theirs := r.redis.pipeline(r.t, pipeline)
		for _, reply := range theirs {
			if reply[0] == '-' {
				r.errors++
			}
		}
		r.sent += len(pipeline)
		if found := c.compare(r.t, pipeline, theirs, ours.run(r.t, pipeline)); len(found) > 0 {
			differs = found[0].command == "exec" && ours.watchedMissing
			return nil, &found[0]
		}
		messages := ours.forget(r.t).messages
		expired.note(messages)
		notified := expired.withoutLateDeletions(pipeline, r.subscriber.notifications(r.t), messages)
		if slices.ContainsFunc(pipeline, func(args [][]byte) bool { return isCommand(args, "msetex") }) { // see its row
			slices.Sort(notified)
			slices.Sort(messages)
		}
		return theirs, compareEvents(notified, messages)
	}
	for _, pipeline := range pipelines {
		if _, d := both(pipeline); differs {
			return nil
		} else if d != nil {
			return d
		}
	}
	if _, d := both([][][]byte{words("DISCARD")}); d != nil {
		return d
	}
	if d := compareContents(both); d != nil || r.isNewer {
		return d
	}
	r.exchange(ours)
	if r.isOrdered {
		c.ordered = []string{"hgetall"} // Redis sorts the first integers of a set in our payload
	}
	return compareContents(both)
}

// exchange makes each server replace its values by the dumps of the other one.
func (r *comparison) exchange(ours *session) {
	sides := [2]func([][][]byte) [][]byte{
		func(p [][][]byte) [][]byte { return r.redis.pipeline(r.t, p) },
		func(p [][][]byte) [][]byte { return ours.run(r.t, p) },
	}
	text := func(reply []byte) []byte {
		if !isBulk(reply) {
			return nil
		}
		return reply[bytes.IndexByte(reply, '\n')+1 : len(reply)-2]
	}
	for db := range compatDatabases {
		chosen := words("SELECT", strconv.Itoa(db))
		sides[0]([][][]byte{chosen})
		for _, name := range decodeReply(sides[1]([][][]byte{chosen, words("KEYS", "*")})[1]).([]any) {
			key := []byte(name.(string))
			var payloads, deadlines [2][]byte
			for i, side := range sides {
				replies := side([][][]byte{{[]byte("DUMP"), key}, {[]byte("PEXPIRETIME"), key}})
				payloads[i], deadlines[i] = text(replies[0]), bytes.TrimSpace(replies[1][1:])
				if string(deadlines[i]) == "-1" {
					deadlines[i] = []byte("0")
				}
			}
			if payloads[0] == nil || payloads[1] == nil {
				continue // it has just expired
			}
			for i, side := range sides {
				command := [][]byte{[]byte("RESTORE"), key, deadlines[i], payloads[1-i], []byte("REPLACE"), []byte("ABSTTL")}
				if reply := side([][][]byte{command})[0]; string(reply) != "+OK\r\n" {
					r.t.Errorf("%s %q of %q: %s", [...]string{"redis", "redoubt"}[i], command[0], key, reply)
				}
			}
		}
	}
}

// readWhole contains the commands that return the whole value of a type. The key is their first argument.
var readWhole = map[string]string{
	"+string\r\n": "GET k", "+list\r\n": "LRANGE k 0 -1", "+hash\r\n": "HGETALL k", "+set\r\n": "SMEMBERS k",
	"+zset\r\n": "ZRANGE k 0 -1 WITHSCORES", "+stream\r\n": "XRANGE k - +\nXPENDING k g1\nXPENDING k g2",
}

// compareContents compares the whole content.
func compareContents(both func([][][]byte) ([][]byte, *difference)) *difference {
	for db := range compatDatabases {
		replies, d := both([][][]byte{words("SELECT", strconv.Itoa(db)), words("KEYS", "*")})
		if d != nil {
			return d
		}
		var keys [][]byte
		for _, key := range decodeReply(replies[1]).([]any) {
			keys = append(keys, []byte(key.(string)))
		}
		var pipeline [][][]byte
		for _, key := range keys {
			pipeline = append(pipeline, [][]byte{[]byte("TYPE"), key}, [][]byte{[]byte("PEXPIRETIME"), key})
		}
		replies, d = both(pipeline)
		if d != nil {
			return d
		}
		pipeline = nil
		for i, key := range keys {
			for line := range strings.Lines(readWhole[string(replies[2*i])]) { // none if it has just expired
				command := words(strings.Fields(line)...)
				command[1] = key
				pipeline = append(pipeline, command)
			}
		}
		_, d = both(pipeline)
		if d != nil {
			return d
		}
	}
	return nil
}

// placed is a command with the number of its pipeline.
type placed struct {
	args     [][]byte
	pipeline int
}

// shrink searches for a shorter transcript after which the same command still gets different
// replies. It stores the difference in d and returns the commands.
func (r *comparison) shrink(pipelines [][][][]byte, d *difference) (transcript []string) {
	var all []placed
	for i, pipeline := range pipelines {
		for _, args := range pipeline {
			all = append(all, placed{args, i})
		}
	}
	fails := func(commands []placed) bool {
		var pipelines [][][][]byte
		for i, c := range commands {
			if i == 0 || c.pipeline != commands[i-1].pipeline {
				pipelines = append(pipelines, nil)
			}
			last := &pipelines[len(pipelines)-1]
			*last = append(*last, c.args)
		}
		found := r.run(pipelines)
		if found == nil || found.command != d.command {
			return false
		}
		*d = *found
		return true
	}
	for size := len(all) / 2; size > 0; size /= 2 {
		for at := 0; at+size <= len(all); {
			if fewer := slices.Concat(all[:at], all[at+size:]); fails(fewer) {
				all = fewer
			} else {
				at += size
			}
		}
	}
	with := func(i int, args [][]byte) bool {
		shorter := slices.Clone(all)
		shorter[i].args = args
		if !fails(shorter) {
			return false
		}
		all = shorter
		return true
	}
	for i := range all {
		for at := len(all[i].args) - 1; at > 0; at-- {
			args := all[i].args
			if with(i, slices.Concat(args[:at], args[at+1:])) {
				continue
			}
			for n := len(args[at]); n > 1 && with(i, slices.Concat(args[:at], [][]byte{args[at][:n/2]}, args[at+1:])); {
				n /= 2
			}
		}
	}
	for _, c := range all {
		transcript = append(transcript, quoteCommand(c.args))
	}
	return transcript
}

func wallClock() int64 { return time.Now().UnixMilli() }

// comparer compares the replies to what one client sends.
type comparer struct {
	queued  [][][]byte
	ordered []string // the commands whose replies must have the same order
}

type difference struct {
	index   int
	command string // its name
	text    string
}

// compare returns the forbidden differences between the replies. It compares the replies of
// queued commands within EXEC one by one.
func (c *comparer) compare(t *testing.T, pipeline [][][]byte, redis, ours [][]byte) (found []difference) {
	t.Helper()
	for i, args := range pipeline {
		r, o := redis[i], ours[i]
		same := c.sameReply(args, r, o)
		switch {
		case string(r) == "+QUEUED\r\n":
			c.queued = append(c.queued, args)
		case isCommand(args, "exec"):
			args, r, o, same = c.compareExec(t, c.queued, r, o)
			c.queued = nil
		case isCommand(args, "discard"):
			c.queued = nil
		}
		if !same {
			found = append(found, difference{i, strings.ToLower(string(args[0])),
				fmt.Sprintf("%s\nredis   %s\nredoubt %s", quoteCommand(args), showReply(r), showReply(o))})
		}
	}
	return found
}

// TestCompatGroups compares the pending entries and the lag of a consumer group after each command. The
// commands of TestCompatRandom are too varied for this: they seldom find a pending entry.
func TestCompatGroups(t *testing.T) {
	commands := []string{
		"XADD s NEW a 1", "XADD s NEW a 1", "XDEL s OLD", "XACK s g OLD",
		"XREADGROUP GROUP g WHO COUNT 2 STREAMS s >", "XREADGROUP GROUP g WHO COUNT 1 NOACK STREAMS s >",
		"XREADGROUP GROUP g WHO STREAMS s 0", "XREADGROUP GROUP g WHO COUNT 1 NOACK STREAMS s OLD", "XREADGROUP GROUP g WHO STREAMS s s OLD 0",
		"XCLAIM s g WHO 0 OLD", "XCLAIM s g WHO 0 OLD JUSTID", "XCLAIM s g WHO 0 OLD RETRYCOUNT 7 IDLE 500000", "XCLAIM s g WHO 0 OLD FORCE",
		"XAUTOCLAIM s g WHO 0 OLD COUNT 2", "XAUTOCLAIM s g WHO 0 OLD COUNT 1 JUSTID", "XAUTOCLAIM s g WHO 400000 0",
		"XGROUP SETID s g OLD", "XGROUP SETID s g OLD ENTRIESREAD 1", "XTRIM s MINID OLD", "XGROUP DELCONSUMER s g WHO",
		"XGROUP SETID s g OLD ENTRIESREAD 99", // the lag is negative; Redis 8.2 would lower the number
	}
	redis := startRedis(t)(2)
	for seed := range uint64(50) {
		rng, ours := rand.New(rand.NewPCG(seed, 0)), newSession(2, wallClock)
		text := "DEL s\nXGROUP CREATE s g 0 MKSTREAM\nXGROUP CREATECONSUMER s g c0\nXGROUP CREATECONSUMER s g c1\n"
		for i := range 40 {
			fill := strings.NewReplacer("NEW", strconv.Itoa(i+1), "OLD", strconv.Itoa(rng.IntN(i+1)), "WHO", "c"+strconv.Itoa(rng.IntN(2)))
			text += fill.Replace(commands[rng.IntN(len(commands))]) + "\nXPENDING s g - + 100\nXINFO GROUPS s\n"
		}
		pipeline := parseTranscript(t, text+"DEL s")
		if found := new(comparer).compare(t, pipeline, redis.pipeline(t, pipeline), ours.run(t, pipeline)); len(found) > 0 {
			t.Fatalf("seed %d, command %d: %s\nafter %q", seed, found[0].index, found[0].text, pipeline[:found[0].index])
		}
	}
}

// orderedCommands have a definite order in Redis if no hash or set is a hash table.
var orderedCommands = []string{
	"hgetall", "hkeys", "hvals", "hscan", "hrandfield",
	"smembers", "sinter", "sunion", "sdiff", "sscan", "srandmember", "sort", "sort_ro",
}

// needsOrder reports whether our reply must have the order of Redis's reply.
func (c *comparer) needsOrder(name string, args [][]byte, redis []byte) bool {
	if !slices.Contains(c.ordered, name) {
		return false
	}
	switch name {
	case "hscan", "sscan":
		return string(args[2]) == "0"
	case "hrandfield", "srandmember": // only a reply with all items is not random
		if len(args) == 2 {
			return false
		}
		count, _ := resp.ParseInt(args[2])
		replied, _ := resp.ParseInt(redis[1:bytes.IndexByte(redis, '\r')])
		return replied < count
	case "sort", "sort_ro": // BY without a pattern keeps the stored order
		by := slices.IndexFunc(args[2:], func(arg []byte) bool { return optionIs(arg, "by") })
		return by >= 0 && by+3 < len(args) && !bytes.Contains(args[by+3], []byte("*"))
	}
	return true
}

// setUpOrder sets the longest value of a listpack on both servers. It returns the commands whose
// order can be compared.
func (r *comparison) setUpOrder(ours *session) (ordered []string) {
	longest := "64"
	if r.isOrdered {
		longest, ordered = "10000000", orderedCommands
	}
	settings := words("SET", "hash-max-listpack-value", longest, "set-max-listpack-value", longest)
	theirs := r.redis.pipeline(r.t, [][][]byte{append(words("CONFIG"), settings...)})[0]
	own := ours.run(r.t, [][][]byte{append(words("REDOUBT"), settings...)})[0]
	if theirs[0] != '+' || own[0] != '+' {
		r.t.Fatalf("the settings for the order: Redis replies %q, redoubt %q", theirs, own)
	}
	return ordered
}

// TestCompatWrongType runs every string command on a key of a type that only Redis has.
func TestCompatWrongType(t *testing.T) {
	const foreign keyspace.Kind = 7
	redis, ours := startRedis(t)(2), newSession(2, wallClock)
	for _, command := range parseTranscript(t, `
GET list
GETRANGE list 0 -1
GETRANGE list x 0
SUBSTR list 0 -1
LCS list s
LCS s list LEN
LCS list s nonsense
MGET list s
STRLEN list
APPEND list x
GETDEL list
GETEX list
GETEX list EX x
GETEX list nonsense
GETSET list x
SETRANGE list 0 x
SETRANGE list 0 ""
SETRANGE list -1 x
SETRANGE list 999999999999 x
SETNX list x
MSETNX s2 x list x
SET list x NX
SET list x NX GET
SET list x XX GET
SET list x GET
SET list x GET EX x
INCR list
DECR list
INCRBY list x
INCRBY list 1
DECRBY list -9223372036854775808
INCRBYFLOAT list 1
INCRBYFLOAT list x
GETBIT list 0
GETBIT list x
SETBIT list 0 1
SETBIT list 0 2
BITCOUNT list
BITCOUNT list 0 x
BITPOS list 1
BITPOS list 2
BITPOS list 1 x
BITOP AND d s list
BITOP NOT d list
BITOP NOT d list s
BITFIELD list
BITFIELD list GET u8 0
BITFIELD list SET u8 0 1
BITFIELD list SET u8 0 x
BITFIELD_RO list GET u8 0
BITFIELD_RO list SET u8 0 1
EXISTS list
EXISTS d s2
SET list x XX
SETEX list 100 x
PSETEX list 100000 x
MSET list x
BITOP OR list s s
`) {
		redis.pipeline(t, [][][]byte{words("DEL", "list"), words("RPUSH", "list", "x"), words("SET", "s", "text")})
		ours.run(t, [][][]byte{words("SET", "list", "x"), words("SET", "s", "text")})
		for _, store := range append(ours.effects.followers[:], ours.origin, ours.replica) {
			r := keyspace.Record{Kind: foreign, Key: []byte("list")}
			store.space.Put(0, store.space.Place(r.Key), &r)
		}
		theirs := redis.pipeline(t, [][][]byte{command})[0]
		if reply := ours.run(t, [][][]byte{command})[0]; !bytes.Equal(reply, theirs) {
			t.Errorf("%s\nredis   %s\nredoubt %s", quoteCommand(command), showReply(theirs), showReply(reply))
		}
	}
}

// verdict says what an EXEC does.
type verdict string

const (
	runs   verdict = "runs"
	aborts verdict = "aborts"
	// The key was missing and is missing again, but existed in between.
	abortsInRedis verdict = "aborts only in Redis"
)

// watchCases: one client runs stage, and another one then runs between. GONE waits until a key has
// expired.
var watchCases = []struct {
	stage, between string
	want           verdict
}{
	{"WATCH k", "GET k", runs},
	{"WATCH k", "SET k 1", aborts},
	{"SET k 1; WATCH k", "SET k 1", aborts},
	{"SET k 1; WATCH k", "SET k 2 NX", runs},
	{"SET k 1; WATCH k", "SET k 2 NX GET", runs},
	{"SET k 1; WATCH k", "GET k; STRLEN k; TOUCH k; COPY k other", runs},
	{"SET k 1; WATCH k", "GETEX k", runs},
	{"SET k 1; WATCH k", "GETEX k PERSIST; PERSIST k", runs},
	{"SET k 1; WATCH k", "GETEX k EX 100", aborts},
	{"SET k 1 EX 100; WATCH k", "GETEX k PERSIST", aborts},
	{"SET k 1 EX 100; WATCH k", "PERSIST k", aborts},
	{"SET k 1; WATCH k", "EXPIRE k 100 XX", runs},
	{"SET k 1; WATCH k", "EXPIRE k 100 NX", aborts},
	{"SET k 1; WATCH k", "EXPIRE k -1", aborts},
	{"SET k 1; WATCH k", `APPEND k ""`, aborts},
	{"SET k 1; WATCH k", `SETRANGE k 5 ""`, runs},
	{"SET k 1; WATCH k", "SETRANGE k 0 1", aborts},
	{"SET k 1; WATCH k", "SETBIT k 7 1", runs},
	{"SET k 1; WATCH k", "SETBIT k 6 1", aborts},
	{"SET k 1; WATCH k", "SETBIT k 8 0", aborts},
	{"WATCH k", "SETBIT k 0 0", aborts},
	{"SET k 1; WATCH k", "INCRBY k 0", aborts},
	{"SET k x; WATCH k", "INCR k", runs},
	{"SET k 1; WATCH k", "INCRBYFLOAT k 0", aborts},
	{"SET k 1; WATCH k", "MSETNX k 2 other 2", runs},
	{"SET k 1; WATCH k", "MSET other 2", runs},
	{"SET k 1; WATCH k", "RENAME k k", runs},
	{"SET k 1; WATCH k", "RENAME k other; RENAME other k", aborts},
	{"SET k 1; SET other 2; WATCH k", "RENAME other k", aborts},
	{"SET k 1; SET other 2; WATCH k", "RENAMENX other k", runs},
	{"SET k 1; SET other 2; WATCH k", "COPY other k", runs},
	{"SET k 1; SET other 2; WATCH k", "COPY other k REPLACE", aborts},
	{"SET k 1; WATCH k", "MOVE k 1", aborts},
	{"SET k 1; WATCH k", "MOVE k 1; SELECT 1; MOVE k 0", aborts},
	{"WATCH k", "DEL k", runs},
	{"WATCH k", "SET k 1; DEL k", abortsInRedis},
	{"SET k 1; WATCH k", "DEL k; SET k 1", aborts},
	{"SET k 1; WATCH k", "GETDEL k", aborts},
	{"WATCH k", "SET {k}2 1", runs},
	{"SET {k}2 1; WATCH k", "DEL {k}2", runs},
	{"SET k 1; SET {k}2 1; WATCH k", "DEL {k}2", runs},
	{"SET other 1; WATCH k", "FLUSHALL", runs},
	{"SET {k}2 1; WATCH k", "FLUSHALL", runs},
	{"SET k 1; WATCH k", "FLUSHDB", aborts},
	{"SET k 1; WATCH k", "SELECT 1; FLUSHDB", runs},
	{"SET k 1; WATCH k", "SWAPDB 0 0; SWAPDB 1 2", runs},
	{"SET k 1; WATCH k", "SWAPDB 0 1", aborts},
	{"SET k 1; WATCH k", "SWAPDB 0 1; SWAPDB 0 1", aborts},
	{"SELECT 1; SET k 1; SELECT 0; WATCH k", "SWAPDB 0 1", aborts},
	{"SELECT 1; SET k 1; SELECT 0; WATCH k", "SWAPDB 0 1; SWAPDB 0 1", abortsInRedis},
	{"SELECT 1; SET k 1; SELECT 0; SET k 1; DEL k; WATCH k", "SWAPDB 0 1; FLUSHALL", abortsInRedis},
	{"SELECT 1; SET {k}2 1; SELECT 0; WATCH k", "SWAPDB 0 1", runs},
	{"SET k 1 PXAT 1000; WATCH k", "GET k", runs},
	{"SET k 1 PXAT 1000; WATCH k", "SET k 2 PXAT 1000", abortsInRedis},
	{"SET k 1; WATCH k", "SET k 2 PXAT 1000", aborts},
	{"SET k 1 PXAT 1000; WATCH k", "SET k 2", aborts},
	{"SET k 1 PXAT 1000; SET {k}2 1 PXAT 1000; WATCH k", "DEL k", runs},
	{"SET k 1 PX 3; WATCH k", "GONE k", aborts},
	{"SET k 1 PX 3; WATCH k", "GONE k; SET k 1", aborts},
	{"SET k 1 PXAT 1000; WATCH k", "DEL k", runs},
	{"SET {k}2 1 PX 3; WATCH k", "GONE {k}2", runs},
	{"SET other 1 PX 3; WATCH k", "GONE other", runs},
}

// TestWhatAbortsATransaction needs no Redis. TestCompatWatch shows that the cases are right.
func TestWhatAbortsATransaction(t *testing.T) {
	for _, test := range watchCases {
		nowMs := int64(transcriptAt)
		s := newSession(2, func() int64 { return nowMs })
		send := func(args ...string) []byte { return s.run(t, [][][]byte{words(args...)})[0] }
		aborted := playWatchCase(test.stage, test.between, send, func() { nowMs++ })
		if aborted != (test.want == aborts) {
			t.Errorf("%s | %s: aborted is %v, but the transaction %s", test.stage, test.between, aborted, test.want)
		}
	}
}

func TestCompatWatch(t *testing.T) {
	slow.Test(t)
	dial := startRedis(t)
	for _, test := range watchCases {
		redis := dial(2)
		send := func(args ...string) []byte { return redis.pipeline(t, [][][]byte{words(args...)})[0] }
		send("DEBUG", "SET-ACTIVE-EXPIRE", "0")
		// The key must not expire before the WATCH, also on a busy machine.
		stage := strings.ReplaceAll(test.stage, "PX 3", "PX 300")
		if aborted := playWatchCase(stage, test.between, send, func() {}); aborted != (test.want != runs) {
			t.Errorf("%s | %s: Redis aborts: %v, but the transaction %s", test.stage, test.between, aborted, test.want)
		}
	}
}

// playWatchCase reports whether the EXEC aborts. For a WATCH it does not matter which client writes.
func playWatchCase(stage, between string, send func(args ...string) []byte, wait func()) (aborted bool) {
	for text := range strings.SplitSeq(stage+";"+between+"; MULTI", ";") {
		args := strings.Fields(text)
		for i := range args {
			args[i] = strings.Trim(args[i], `"`)
		}
		if args[0] != "GONE" {
			send(args...)
			continue
		}
		for string(send("EXISTS", args[1])) != ":0\r\n" {
			wait()
		}
	}
	return string(send("EXEC")) == "*-1\r\n"
}

// TestCompatTime compares when a key expires, and how TTL is rounded. Redis runs a command at some
// time between two readings of the clock. A store must agree for at least one time between them.
func TestCompatTime(t *testing.T) {
	redis := startRedis(t)(2)
	for i := range int64(200) {
		deadline := strconv.FormatInt(wallClock()+i*37%1000*(i%2)+i%3, 10) // now, or within a second
		redis.pipeline(t, [][][]byte{words("SET", "k", "v", "PXAT", deadline)})
		for _, name := range []string{"TTL", "PTTL", "GET", "EXPIRETIME"} {
			before := wallClock()
			theirs := redis.pipeline(t, [][][]byte{words(name, "k")})[0]
			after := wallClock()
			s := newest(Config{})
			s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "k", "v", "PXAT", deadline)), nil)
			var ours []byte
			for ms := before; ms <= after && !bytes.Equal(ours, theirs); ms++ {
				s.Apply(s.Index()+1, entryOf(ms, 1), nil)
				ours = s.ReadBatch([]Command{commandIn(0, name, "k")}, 1, nil)
			}
			if !bytes.Equal(ours, theirs) {
				t.Fatalf("%s with the deadline %s between %d and %d: Redis %q, redoubt %q", name, deadline, before, after, theirs, ours)
			}
		}
	}
}
