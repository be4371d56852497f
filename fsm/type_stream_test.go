package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"redoubt/fsm/rdb"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// TestTimesOfConsumers runs a command each second, and checks the ms since the consumer was seen and
// since it was active. The consumer "old" has read the entry 1 at level 2.
func TestTimesOfConsumers(t *testing.T) {
	now := int64(1_000_000)
	s := newSession(2, func() int64 { return now })
	do := func(args [][]byte) any { return decodeReply(s.run(t, [][][]byte{args})[0]) }
	times := func(key string) (text string) {
		for _, c := range do(words("XINFO", "CONSUMERS", key, "g")).([]any) {
			text += fmt.Sprintf("%v %v %v. ", pairs(c)["name"], pairs(c)["idle"], pairs(c)["inactive"])
		}
		return text
	}
	s.continueFrom(t, "consumer")
	for _, step := range []struct{ commands, want string }{
		{"XLEN s", "old 1000 1000. "},
		{"XREADGROUP GROUP g old STREAMS s >", "old 0 2000. "},
		{"XREADGROUP GROUP g old STREAMS s 0", "old 0 3000. "},
		{"XGROUP CREATECONSUMER s g new", "new 0 -1. old 1000 4000. "},
		{"XREADGROUP GROUP g new BLOCK 1 STREAMS s >", "new 0 -1. old 2000 5000. "},
		{"XADD s 2 a b\nXREADGROUP GROUP g new NOACK STREAMS s >", "new 0 -1. old 3000 6000. "},
		{"XCLAIM s g new 99000 1", "new 0 -1. old 4000 7000. "},
		{"XCLAIM s g new 0 1", "new 0 0. old 5000 8000. "},
		{"XAUTOCLAIM s g old 99000 0", "new 1000 1000. old 0 9000. "},
		{"XAUTOCLAIM s g old 0 0", "new 2000 2000. old 0 0. "},
		{"XADD s 3 a b\nXREADGROUP GROUP g new STREAMS s >", "new 0 0. old 1000 1000. "},
	} {
		now += 1000
		s.run(t, parseTranscript(t, step.commands))
		s.origin, s.replica = restored(t, s.origin), restored(t, s.replica)
		do(words("RESTORE", "copy", "0", do(words("DUMP", "s")).(string), "REPLACE"))
		if got, copied := times("s"), times("copy"); got != step.want || copied != step.want {
			t.Errorf("after %s: got %q, after RESTORE %q, want %q", step.commands, got, copied, step.want)
		}
	}
}

// With a client that waits in CLAIM, no command takes more steps because more entries are pending. A
// node that has loaded a snapshot counts the same steps.
func TestClaimCostsTheSameWithAnyBacklog(t *testing.T) {
	const claim = "XREADGROUP GROUP g1 c2 COUNT 2 CLAIM "
	lines := []string{
		"XACK k g1 200", "XDEL k 201", "XACKDEL k g1 IDS 1 202", "XCLAIM k g1 c3 0 203 IDLE 5", "XGROUP CREATECONSUMER k g1 c4",
		"EXPIRE k 9000", claim + "3600000 STREAMS k >", claim + "0 STREAMS k >", "XCLAIM k g1 c3 0 204 TIME 1", "XADD k * a b",
	}
	for name, backlog := range map[string]string{"entries": "", "deleted entries": "r('xtrim','k','maxlen',0) r('xadd','k',n+1,'a','b')" + readAll} {
		for _, line := range lines {
			var steps []int64
			for _, n := range []int{300, 900} {
				s, run := streamWith(addEntries+readAll+backlog, n)
				waiter := commandIn(0, strings.Fields(claim+"500 BLOCK 0 STREAMS k >")...)
				waiter.Waiting = &Waiting{}
				s.Apply(s.Index()+1, entryOf(1000, 1, waiter), nil)
				if s.wait == nil {
					t.Fatal("the client does not wait")
				}
				twin := restored(t, s)
				run(line)
				twin.Apply(twin.Index()+1, entryOf(1000, 1, commandIn(0, strings.Fields(line)...)), nil)
				for _, s := range []*Store{s, twin} {
					steps = append(steps, 2*s.newMeter().steps-s.meters.writes.steps-s.meters.waiters.steps)
				}
			}
			if slices.Min(steps) != slices.Max(steps) {
				t.Errorf("%s with a backlog of %s: %d steps", line, name, steps)
			}
		}
	}
}

// The memory of a command is too small for a list of the whole backlog.
func TestClaimWorksThroughALongBacklogInParts(t *testing.T) {
	slow.Test(t)
	const n, claim = 250_000, "XREADGROUP GROUP g c CLAIM 0 STREAMS k >"
	for name, before := range map[string]string{
		"entries":         "",
		"deleted entries": "r('xreadgroup','group','g','c','count',1,'claim',1e9,'streams','k','>')",
	} {
		s := newest(Config{})
		applyAlone(s, evalOf("r('xgroup','create','k','g',0,'mkstream') "+before))
		for range n / 50_000 {
			applyAlone(s, evalOf("for i=1,5e4 do r('xadd','k','*',1,1) end r('xreadgroup','group','g','c','streams','k','>')"))
		}
		if before != "" {
			applyAlone(s, commandsOf("XTRIM k MAXLEN 1")...)
		}
		s.settings[maxPinned] = smallestKeyBytes
		reply := "*-1\r\n"
		for calls := 0; reply == "*-1\r\n" && calls < 10; calls++ {
			reply = applyAlone(s, commandsOf(claim)...)
			if before != "" && len(reply) > 2<<20 {
				t.Errorf("%s: one call takes %d MB", name, len(reply)>>20)
			}
		}
		if !strings.HasPrefix(reply, "*1\r\n") {
			t.Errorf("%s: the reply is %.100q", name, reply)
		}
		if bytes := len(applyAlone(s, commandsOf("XREADGROUP GROUP g c STREAMS k 0")...)); bytes > 4<<20 {
			t.Errorf("%s: a read of the history holds %d MB", name, bytes>>20)
		}
	}
}

// No command of a client continues the search. So the leader must learn that it has to write more entries.
func TestABlockedClaimPassesManyDeletedEntries(t *testing.T) {
	slow.Test(t)
	s := newest(Config{})
	applyAlone(s, evalOf("r('xgroup','create','k','g',0,'mkstream') r('xreadgroup','group','g','c','claim',1e9,'streams','k','>')"))
	for range 3 {
		applyAlone(s, evalOf("for i=1,5e4 do r('xadd','k','*',1,1) end r('xreadgroup','group','g','c','streams','k','>')"))
	}
	applyAlone(s, commandsOf("XTRIM k MAXLEN 1")...)
	claim := commandsOf("XREADGROUP GROUP g d BLOCK 0 CLAIM 0 STREAMS k >")[0]
	claim.Waiting = &Waiting{}
	if reply := applyAlone(s, claim); reply != "" {
		t.Fatalf("the first search has passed all deleted entries: %.100q", reply)
	}
	since := s.wait.Since
	for entries := 0; s.finalReply(since) == nil; entries++ {
		dueMs, isDue := s.NextExpiry()
		if !isDue || dueMs > s.now || entries == 10 {
			t.Fatalf("the client still waits after %d entries; next entry: %v, at %d ms", entries, isDue, dueMs)
		}
		applyAlone(s)
	}
	if reply := string(s.finalReply(since)); !strings.Contains(reply, "1000-149999") {
		t.Errorf("the client gets %.100q", reply)
	}
}

// After random commands, CLAIM gets the entries that XPENDING shows as idle. The group is from level 2,
// where the consumer c0 has read the entry 0-1.
func TestClaimAgreesWithPendingEntries(t *testing.T) {
	slow.Test(t)
	commands := []string{
		"XADD s NEW a 1", "XADD s NEW a 1", "XADD s NEW a 1", "XDEL s OLD", "XACK s g OLD", "XTRIM s MAXLEN 6",
		"XREADGROUP GROUP g WHO STREAMS s >", "XREADGROUP GROUP g WHO COUNT 1 STREAMS s OLD", "XGROUP SETID s g OLD",
		"XCLAIM s g WHO 0 OLD FORCE", "XCLAIM s g WHO 0 OLD IDLE 7", "XAUTOCLAIM s g WHO 3 OLD COUNT 2", "XGROUP DELCONSUMER s g WHO",
		"XACKDEL s g IDS 1 OLD", "XDELEX s DELREF IDS 1 OLD", "XGROUP DESTROY s g\nXGROUP CREATE s g 0", "COPY s t REPLACE\nRENAME t s",
		"XREADGROUP GROUP g WHO COUNT 1 CLAIM 4 STREAMS s s > >",
	}
	for seed := range uint64(100) {
		rng, now := rand.New(rand.NewPCG(seed, 0)), int64(1_000_000)
		s := newSession(2, func() int64 { return now })
		list := func(line string) []any {
			found, _ := decodeReply(s.run(t, parseTranscript(t, line))[0]).([]any)
			return found
		}
		s.continueFrom(t, "claim")
		for i := range 60 {
			now += rng.Int64N(3)
			fill := strings.NewReplacer("NEW", strconv.Itoa(i+1), "OLD", strconv.Itoa(i-rng.IntN(min(i+1, 15))), "WHO", "c"+strconv.Itoa(rng.IntN(2)))
			list(fill.Replace(commands[rng.IntN(len(commands))]))
			if rng.IntN(4) > 0 {
				continue
			}
			list("XREADGROUP GROUP g c0 STREAMS s >")
			minIdleMs, count := rng.IntN(9), 1+rng.IntN(4)
			idle := list(fmt.Sprint("XPENDING s g IDLE ", minIdleMs, " - + 100"))
			slices.SortStableFunc(idle, func(a, b any) int { return cmp.Compare(b.([]any)[2].(int64), a.([]any)[2].(int64)) })
			var got, want []any
			for _, p := range idle {
				if id := p.([]any)[0]; len(want) < count && len(list(fmt.Sprintf("XRANGE s %s %[1]s", id))) > 0 {
					want = append(want, id)
				}
			}
			for _, stream := range list(fmt.Sprint("XREADGROUP GROUP g c1 COUNT ", count, " CLAIM ", minIdleMs, " STREAMS s >")) {
				for _, entry := range stream.([]any)[1].([]any) {
					got = append(got, entry.([]any)[0])
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: CLAIM gets %v, want %v", seed, i, got, want)
			}
		}
	}
}

// Streams remove ranges at once and index entries late. Release 0.1.0 did neither. The file has checksums of the
// replies that its simpler code gives.
func TestStreamsReplyLikeSimplerCode(t *testing.T) {
	lines := []string{
		"XREADGROUP GROUP g1|g2 a|b|c COUNT 1|3|200 STREAMS k >|>|#", "XREADGROUP GROUP g1|g2 a|b|c COUNT 1|3|200 STREAMS k >",
		"XREADGROUP GROUP g1|g2 a|b COUNT 0|1|2|9 CLAIM 0|5|20 STREAMS k >", "XACK k g1|g2 # # #", "XDEL k # #",
		"XCLAIM k g1|g2 a|b 0 # # IDLE 0|7|50 FORCE", "XAUTOCLAIM k g1|g2 c 3 # COUNT 5|150", "XGROUP SETID k g1|g2 #",
		"XGROUP DELCONSUMER k g1|g2 a|b|c", "XTRIM k MINID =|~ # KEEPREF|DELREF|ACKED", "XTRIM k MAXLEN # ACKED",
		"XGROUP DESTROY k g2", "XGROUP CREATE k g2 0", "XGROUP CREATE k g2 0", "XINFO STREAM k FULL COUNT 0",
	}
	const n = 600
	full := (&shape{fill: addEntries}).store(n)
	want, err := os.ReadFile("testdata/stream_replies.txt")
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(min(runsOf(80), 80)) {
		rng, s, sum := rand.New(rand.NewPCG(seed, 0)), restored(t, full), xxhash.New()
		effects := checkEffectsOf(t, restored(t, full))
		for step := range 80 {
			c := commandIn(0, randomWords(rng, pickOf(rng, lines...), func() int { return rng.IntN(1 + step*n/80) })...)
			entry := entryOf(int64(1000+step), 1, c)
			sum.Write(s.ApplyBatch(s.Index()+1, entry, []Command{c}, nil).Replies)
			effects.follow(s, entry)
		}
		if !bytes.Contains(want, fmt.Appendf(nil, "seed %d %016x\n", seed, sum.Sum64())) {
			t.Fatalf("seed %d: a reply has changed", seed)
		}
		checkStore(t, s)
		for _, c := range commandsOf("XGROUP DESTROY k g2", "XGROUP DELCONSUMER k g1 a", "XGROUP DELCONSUMER k g1 b", "XGROUP DELCONSUMER k g1 c", "XTRIM k MAXLEN 0") {
			executeAlone(s, c)
		}
		if left := s.space.Bytes() - full.space.Bytes()/2; left > 200 { // the rest is the copy l
			t.Fatalf("seed %d: a stream without entries and consumers takes %d bytes", seed, left)
		}
	}
}

// These commands change a tree a few times for each page, and not for each item.
func TestRangesAreRemovedAtOnce(t *testing.T) {
	const n, list = 4000, "for i=1,n do r('rpush','k',i%2) end"
	const inTurn = "for i=1,n do r('xreadgroup','group','g1','c'..i%2,'count',1,'claim',9,'streams','k','>') end"
	for fill, lines := range map[string]string{
		addEntries + readAll: "XTRIM k MAXLEN 0,XTRIM k MINID 999,XADD k MAXLEN ~ 5 * a b,XGROUP DESTROY k g1," +
			"XTRIM k MAXLEN 9 DELREF,XGROUP DELCONSUMER k g1 c1,XREADGROUP GROUP g1 c2 COUNT 1 CLAIM 0 STREAMS k >",
		addEntries + inTurn:                             "XGROUP DELCONSUMER k g1 c1,XGROUP DESTROY k g1",
		addEntries + "r('xgroup','setid','k','g1','$')": "XTRIM k MAXLEN 9 ACKED,XTRIM k MAXLEN 9 DELREF",
		list:                                 "LTRIM k 5 9,LPOP k 3000,LREM k 0 1",
		"for i=1,n do r('zadd','k',i,i) end": "ZREMRANGEBYRANK k 5 -5,ZPOPMIN k 3999",
	} {
		s := (&shape{fill: fill}).store(n)
		for _, c := range commandsOf(strings.Split(lines, ",")...) {
			f := fork(s)
			executeAlone(f, c)
			if f.space.Changes() == 0 || f.space.Changes() > n/20 {
				t.Errorf("%s makes %d changes", c.Args, f.space.Changes())
			}
		}
	}
}

// Trimming with DELREF works in batches. An entry that was deleted before stays pending.
func TestTrimmingAcknowledgesAllBatches(t *testing.T) {
	const inTurn = "for i=1,n do r('xreadgroup','group','g1','c'..i%2,'count',1,'claim',9,'streams','k','>') end "
	s, run := streamWith(addEntries+inTurn+"r('xdel','k',1500)", 2500)
	if got := run("XTRIM k MAXLEN 1 DELREF"); got != ":2498" {
		t.Errorf("XTRIM replies %s", got)
	}
	if got, want := run("XPENDING k g1"), `[:2 "1500-0" "2500-0" [["c0" "2"]]]`; got != want {
		t.Errorf("XPENDING replies %s, want %s", got, want)
	}
	checkStore(t, s)
}

// streamWith returns a store after a script of a shape, and a function that runs a command on it.
func streamWith(fill string, n int) (*Store, func(line string) string) {
	s := (&shape{fill: fill}).store(n)
	return s, func(line string) string {
		c := commandIn(0, strings.Fields(line)...)
		return showReply(s.ApplyBatch(s.Index()+1, entryOf(1000, 1, c), []Command{c}, nil).Replies)
	}
}

// Other trimming runs to its end. That would be too long here, because each entry needs all groups.
func TestTrimmingWithReferencesIsLimited(t *testing.T) {
	s, run := streamWith(addEntries+"for i=2,n do r('xgroup','create','k','g'..i,'$') end r('xgroup','setid','k','g1','$')", 500)
	s.settings[commandMaxSteps], s.settings[scriptMaxSteps] = 100_000, 1000
	for _, line := range []string{"XTRIM k MAXLEN 0 DELREF", "XTRIM k MAXLEN 0 ACKED", "XADD k ACKED MAXLEN 0 * a b"} {
		if got := run(line); got != "-"+resp.ErrTooManySteps || run("XLEN k") != ":500" {
			t.Errorf("%s: %s, and the length is %s", line, got, run("XLEN k"))
		}
	}
	if got := run("XTRIM k MAXLEN ~ 0 LIMIT 3 ACKED"); got != ":3" {
		t.Errorf("with LIMIT: %s", got)
	}
}

func TestRoughTrimmingPassesFewPendingEntries(t *testing.T) {
	_, run := streamWith(addEntries+readAll+"r('xack','k','g1',1,n)", maxKeptEntries+2)
	if rough, exact := run("XTRIM k MAXLEN ~ 0 ACKED"), run("XTRIM k MAXLEN 0 ACKED"); rough != ":1" || exact != ":1" {
		t.Errorf("with ~ it removes %s, then without it %s", rough, exact)
	}
	if got, last := run("XINFO STREAM k"), strconv.Itoa(maxKeptEntries+2); !strings.Contains(got, `"max-deleted-entry-id" "`+last+`-0"`) {
		t.Errorf("the gap is not noted: %s", got)
	}
}

// TestCompatStreamTrimming: ~ removes the same entries as in Redis, for every node size and
// after any earlier removals. There is one exception: in a stream that was empty in between,
// the nodes begin elsewhere.
func TestCompatStreamTrimming(t *testing.T) {
	slow.Test(t)
	redis, ours := startRedis(t)(2), newSession(2, wallClock)
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	t.Log("seed", seed)
	for _, node := range []string{"100", "7", "1"} {
		redis.pipeline(t, [][][]byte{words("FLUSHALL"), words("CONFIG", "SET", "stream-node-max-entries", node)})
		ours.run(t, [][][]byte{words("FLUSHALL"), words("REDOUBT", "SET", "stream-node-max-entries", node)})
		last := 0
		for range 300 {
			var commands [][][]byte
			for range random.IntN(150) {
				last++
				commands = append(commands, words("XADD", "s", fmt.Sprint(last, "-0"), "a", "1"))
			}
			trim := words("XTRIM", "s", "MAXLEN", "~", fmt.Sprint(1+random.IntN(300)))
			switch random.IntN(4) {
			case 0:
				trim[3] = []byte("=")
			case 1:
				trim[2], trim[4] = []byte("MINID"), fmt.Append(nil, last-random.IntN(300))
			case 2:
				trim = append(trim, words("LIMIT", fmt.Sprint(random.IntN(300)))...)
			}
			commands = append(commands, trim, words("XLEN", "s"))
			theirs, replies := redis.pipeline(t, commands), ours.run(t, commands)
			for i, args := range commands {
				if !bytes.Equal(theirs[i], replies[i]) {
					t.Fatalf("nodes of %s, up to entry %d: to %s Redis replies %q, redoubt %q", node, last, quoteCommand(args), theirs[i], replies[i])
				}
			}
		}
	}
}

// As in Redis. Otherwise a pending entry could have two owners.
func TestRestoreRefusesAStreamWithARepeatedName(t *testing.T) {
	group := func(name string, consumers ...string) rdb.Group {
		g := rdb.Group{Name: []byte(name)}
		for _, name := range consumers {
			g.Consumers = append(g.Consumers, rdb.Consumer{Name: []byte(name)})
		}
		return g
	}
	const refused = "-" + resp.ErrBadDataFormat + "\r\n"
	for _, c := range []struct {
		groups []rdb.Group
		want   string
	}{
		{[]rdb.Group{group("g", "a", "b"), group("h", "a")}, "+OK\r\n"},
		{[]rdb.Group{group("g", "a"), group("g", "b")}, refused},
		{[]rdb.Group{group("g", "a", "a")}, refused},
	} {
		var w rdb.Writer
		w.Stream(&rdb.Stream{Groups: c.groups}, func(func(rdb.StreamID, [][]byte) bool) {})
		if got := applyAlone(newest(Config{}), commandIn(0, "RESTORE", "k", "0", string(w.Payload()))); got != c.want {
			t.Errorf("%+v: %q, want %q", c.groups, got, c.want)
		}
	}
}
