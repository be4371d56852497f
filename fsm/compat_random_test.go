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

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

var (
	compatSeed     = flag.Uint64("compat.seed", 0, "replay TestCompatRandom with this seed")
	compatCommands = flag.Int("compat.commands", 60_000, "commands of TestCompatRandom")
)

// TestCompatRandom sends random commands, which are generated from the command table, to Redis
// and to redoubt. It compares all replies, the keyspace notifications and, from time to time,
// the whole content.
func TestCompatRandom(t *testing.T) {
	dial := startRedis(t)
	conns := map[int]*redisConn{2: dial(2), 3: dial(3)}
	conns[2].pipeline(t, [][][]byte{words("DEBUG", "SET-ACTIVE-EXPIRE", "0")})
	subscriber := dial(2)
	subscriber.subscribe(t)
	start, errors := time.Now(), 0
	sent := 0
	for sent < *compatCommands {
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
	g := syntax.NewGenerator(rng, syntax.Config{
		Forms: command.Forms(), Databases: compatDatabases, OddShare: 0.25,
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
func (s *compatSession) next(rng *rand.Rand, g *syntax.Generator) [][]byte {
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
		_, errText := command.Resolve(args)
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
	spec, _ := command.Resolve(args)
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
