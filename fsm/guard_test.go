package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// inRound executes a batch of a client of another node, commits it, and returns the replies and the effects.
func inRound(s *Store, o RoundOptions, batch ...Command) (result Result, effects []byte) {
	for i := range batch {
		if batch[i].Exec == nil {
			batch[i].User = s.users.Default().ID
		}
	}
	index := s.Index() + 1
	s.BeginRound(index, o)
	result = s.Apply(index, entryOfClient(1000, batch...), nil)
	effects = s.EndRound()
	s.Commit(index, effects, nil)
	return result, effects
}

// The verdict comes at each poll in turn.
func TestACommandThatTheNodeEndsLeavesNothing(t *testing.T) {
	const loop = "for i = 1, 20000 do redis.pcall('rpush', 'l', i) redis.pcall('publish', 'c', i) end"
	for name, c := range map[string]Command{
		"a script that catches errors": commandIn(0, "EVAL", loop, "0"),
		"a script that only computes":  commandIn(0, "EVAL", "redis.call('del', 'l') for i = 1, 3e6 do end", "0"),
		"a script with an id":          commandIn(0, "REDOUBT", "ONCE", "1000-a", "EVAL", loop, "0"),
		"a transaction":                inTransaction(slices.Repeat(commandsOf("LPUSH l a b c d e f g h", "SORT l ALPHA"), 150)...),
	} {
		for polls, hasEnded := 1, true; hasEnded; polls *= 2 {
			s, left := newest(Config{}), polls
			inRound(s, RoundOptions{}, commandsOf("RPUSH l 1 2 3")...)
			s.OnPoll(func(bool) {
				left--
				if left == 0 {
					s.EndCommand(resp.ErrTooSlowOnLeader)
				}
			})
			before := [...]uint64{s.space.Digest(), s.code.Digest(), s.requests.Digest()}
			result, effects := inRound(s, RoundOptions{}, c)
			hasEnded = left <= 0
			switch isRefused := string(result.Replies) == "-"+resp.ErrTooSlowOnLeader+"\r\n"; {
			case isRefused != hasEnded || polls == 1 && !hasEnded:
				t.Fatalf("%s, ended at poll %d: %.100q", name, polls, result.Replies)
			case hasEnded && (before != [...]uint64{s.space.Digest(), s.code.Digest(), s.requests.Digest()} || len(effects) > 300):
				t.Errorf("%s, ended at poll %d, has left something, or %d bytes of effects", name, polls, len(effects))
			}
			result, _ = inRound(s, RoundOptions{}, commandsOf("SET k v")...)
			if string(result.Replies) != "+OK\r\n" {
				t.Errorf("after %s, the next write gets %q", name, result.Replies)
			}
		}
	}
}

func TestEffectsMustFitTheSmallestMember(t *testing.T) {
	s := storeWithHeap(Config{}, 115, 0)
	inRound(s, RoundOptions{}, commandIn(0, "SET", "k", strings.Repeat("v", 1<<20)))
	for copies, wantsError := range map[int]bool{5: false, 500: true} {
		script := fmt.Sprintf("for i = 1, %d do redis.call('bitop', 'not', 'copy', 'k') end", copies)
		result, effects := inRound(s, RoundOptions{}, commandIn(0, "EVAL", script, "0"))
		if hasError := result.Replies[0] == '-'; hasError != wantsError || int64(len(effects)) > s.plan().MaxCommandBytes() {
			t.Errorf("%d copies give %d bytes of effects, and %.100q", copies, len(effects), result.Replies)
		}
	}
}

// Each follower holds the entry, and then copies each reply and each undo from it.
func TestAWriteThatServesManyWaitersHasAShortEntry(t *testing.T) {
	const waiters, jobBytes = 200, 200_000
	s := storeWithHeap(Config{}, 115, 0)
	for range waiters {
		pop := commandIn(0, "BLPOP", "q", "0")
		pop.Waiting = &Waiting{}
		inRound(s, RoundOptions{}, pop)
		inRound(s, RoundOptions{}, commandIn(0, "RPUSH", "jobs", strings.Repeat("j", jobBytes)))
	}
	_, effects := inRound(s, RoundOptions{}, commandIn(0, "RENAME", "jobs", "q"))
	if served := s.waiters.servedBytes(); served == 0 || int64(len(effects)) > s.plan().MaxEntryBytes() {
		t.Errorf("the entry has %d bytes, and the served waiters %d", len(effects), served)
	}
}

func TestLongEffectsAskForTheirMemory(t *testing.T) {
	const valueBytes = 8 << 20
	asked := 0
	config := Config{MakeRoom: func(_ *Requester, bytes int, _ bool) bool {
		asked += bytes
		return true
	}}
	plain, leader, follower := newest(config), newest(config), newest(config)
	set := commandIn(0, "SET", "k", strings.Repeat("v", valueBytes))
	applyAlone(plain, set)
	withoutEffects := asked
	_, effects := inRound(leader, RoundOptions{}, set)
	if ofEffects := asked - 2*withoutEffects; ofEffects < valueBytes || ofEffects > 3*valueBytes/2 {
		t.Errorf("the leader has asked for %d bytes for its effects", ofEffects)
	}
	asked = 0
	if err := follower.Play(1, effects, nil); err != nil || asked < valueBytes {
		t.Errorf("the follower has asked for %d bytes: %v", asked, err)
	}
}

// A client that is blocked already must be able to leave.
func TestALateBatchIsPostponed(t *testing.T) {
	pop := func(w Waiting) []Command {
		c := commandIn(0, "BLPOP", "q", "0")
		c.Waiting = &w
		return []Command{c}
	}
	for i, test := range []struct {
		batch     []Command
		postponed int
	}{
		{commandsOf("INCR a", "INCR b"), 2},
		{pop(Waiting{}), 1},
		{pop(Waiting{Since: 1}), 1},
		{pop(Waiting{Since: 1, Stop: true}), 0},
		{[]Command{{Gone: &Gone{Since: 1}}}, 0},
	} {
		result, _ := inRound(newest(Config{}), RoundOptions{IsLate: true}, test.batch...)
		if result.Postponed != test.postponed || len(result.Replies) > 0 {
			t.Errorf("batch %d: %d are postponed, and the replies are %q", i, result.Postponed, result.Replies)
		}
	}
}

func TestAWriteThroughAFollowerIsTimedAndTouchesItsKeys(t *testing.T) {
	leader, follower := newest(Config{}), newMember(Config{})
	nowNs := int64(0)
	leader.Time(&Stopwatch{LeastNs: 1, Scripts: map[int][]ScriptedCommand{}, NowNs: func() int64 {
		nowNs += 1000
		return nowNs
	}})
	own := &Stopwatch{LeastNs: 1, Scripts: map[int][]ScriptedCommand{}, NowNs: func() int64 { return 0 }}
	follower.Time(own)
	send := func(batch ...Command) {
		follower.batches[Origin{7, 1}] = &OwnBatch{Commands: batch}
		_, effects := inRound(leader, RoundOptions{}, batch...)
		follower.play(t, leader.Index(), effects)
	}
	send(commandsOf("REDOUBT SET maxmemory-policy allkeys-lfu lfu-log-factor 0", "SET n 1")...)
	batch := []Command{commandIn(0, "GET", "other"), commandIn(0, "EVAL", "return redis.call('incr', KEYS[1])", "1", "n")}
	send(batch...)
	var slow []string
	own.Take(batch, func(c *Command, _ int64) { slow = append(slow, c.Spec.Name) })
	if called := fmt.Sprintf("%s", own.Scripts[1][0].Args); !slices.Equal(slow, []string{"eval"}) || called != "[incr n]" {
		t.Errorf("%q are slow, and the script has called %s", slow, called)
	}
	follower.RecordAccesses()
	if got := follower.ReadBatch(commandsOf("OBJECT FREQ n"), 1, nil); string(got) != ":6\r\n" {
		t.Errorf("the frequency is %q", got)
	}
}

// One wait for each value would keep a follower behind a leader that reads them side by side.
func TestAFollowerFindsTheColdValuesOfEffectsInAdvance(t *testing.T) {
	const keys = 200
	leader := newest(Config{})
	follower := newest(Config{Values: newSlowDisk(), Budget: Budget{PoolBytes: 1, CommandBytes: 64 << 20}})
	follow := func(script string) (effects []byte) {
		_, effects = inRound(leader, RoundOptions{}, commandIn(0, "EVAL", fmt.Sprintf("for i = 1, %d do %s end", keys, script), "0"))
		return effects
	}
	if err := follower.Play(1, follow("redis.call('hset', i, 'a', ('v'):rep(50), 'b', ('w'):rep(50))"), nil); err != nil {
		t.Fatal(err)
	}
	for follower.Spill() {
	}
	changes := follow("redis.call('hset', i, 'c', 1)")
	follower.NoteEntry(changes)
	if missing := follower.Missing(); missing != keys {
		t.Errorf("%d of %d values are named", missing, keys)
	}
	follower.ForgetMissing()
	if err := follower.Play(2, changes, nil); err != nil {
		t.Fatal(err)
	}
	if reads := follower.space.ColdReads(); reads.Unforeseen > keys/10 {
		t.Errorf("the reads are %+v", reads)
	}
}

// entryOfClient returns an entry with an origin.
func entryOfClient(timeMs int64, batch ...Command) []byte {
	entry := entryOf(timeMs, 1, batch...)
	SetOrigin(entry, Origin{7, 1})
	return entry
}

// coldHashes returns the smallest node, with more data than it can keep in memory.
func coldHashes() *Store {
	s := storeWithHeap(Config{}, 115, 0)
	for range 12 {
		fill := "for i = 1, 1000 do redis.call('hset', 'h', redis.call('incr', 'n'), ('v'):rep(3000)) end"
		applyAlone(s, commandIn(0, "EVAL", fill, "0"))
	}
	return s
}

func TestWhichCommandsAreLarge(t *testing.T) {
	changes := func(n int) Command { return evalOf(fmt.Sprintf("for i = 1, %d do r('hset', 'h', i, 'x') end", n)) }
	queued := func(n int, c Command) Command {
		return Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{c}, n)}}
	}
	ofNode := changes(50_000)
	ofNode.User = acl.Node
	once := commandIn(0, "REDOUBT", "ONCE", "1000-1")
	once.Args = append(once.Args, changes(50_000).Args...)
	for name, test := range map[string]struct {
		command Command
		isLarge bool
	}{
		"a thousand changes of items":   {changes(1000), false},
		"fifty thousand of them":        {changes(50_000), true},
		"the same with an id":           {once, true},
		"the same from the node itself": {ofNode, false},
		"the same in a transaction":     {queued(50_000, commandIn(0, "HSET", "h", "1", "x")), true},
		"the same in many scripts":      {queued(500, changes(100)), true},
		"a script that catches errors":  {evalOf("for i = 1, 50000 do pcall(redis.pcall, 'hset', 'h', i, 'x') end"), true},
		"many changes of one small key": {evalOf("for i = 1, 300000 do r('incr', 'n') end"), true},
		"many copies":                   {evalOf("r('setrange', 's', 1e6, 'x') for i = 1, 20 do r('bitop', 'not', 't', 's') end"), true},
		"a long reply":                  {Command{Proto: 2, Exec: &Exec{Commands: append(slices.Repeat(commandsOf("HGET h 1"), 5000), changes(1))}}, true},
		"a long value":                  {commandIn(0, "SET", "k", strings.Repeat("v", 9<<20)), false},
		"a long computation":            {evalOf("for i = 1, 1e7 do end r('incr', 'n')"), false},
		"the deletion of a large value": {commandIn(0, "DEL", "h"), false},
		"the deletion of all data":      {commandIn(0, "FLUSHALL"), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, c := coldHashes(), test.command
			if c.Exec == nil && name != "the same from the node itself" {
				c.User = s.users.Default().ID
			}
			reply := string(s.Apply(s.Index()+1, entryOfClient(1000, commandIn(0, "INCR", "before"), c), nil).Replies)
			if _, isLarge := s.LargeCommand(); isLarge != test.isLarge || strings.Contains(reply, "\n-") {
				t.Errorf("it is large: %v; the replies are %.100q", isLarge, reply)
			}
		})
	}
}

// A command may have taken the share of keys that the next snapshot needs again.
func TestAStoreWithoutKeysKeepsNothingOfItsLastCommand(t *testing.T) {
	needsValuesInPages(t) // the disk of cold values is a part of the heap
	slow.Test(t)
	const maxKeptBytes = 1 << 20
	repeated := func(n int, words ...string) Command {
		return Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{commandIn(0, words...)}, n)}}
	}
	for name, last := range map[string]func() Command{
		"reply":    func() Command { return repeated(16, "GET", "a") },
		"reports":  func() Command { return repeated(16, "COPY", "a", "b", "DB", "1", "REPLACE") },
		"messages": func() Command { return evalOf("for i = 1, 16 do r('publish', 'c', r('get', 'a')) end") },
		"undo":     func() Command { return evalOf("for i = 1, 2e5 do r('set', i, i) end r('flushall') r('set', 'k', 1)") },
		"variables": func() Command {
			return evalOf("local t = {} for i = 1, 16 do t[i] = r('get', 'a') .. i end r('del', 'a')")
		},
		"arguments": func() Command { return commandIn(0, "SET", "k", strings.Repeat("v", 16<<20)) },
	} {
		asks := 0
		for _, endsAt := range []string{"its end", "its last ask for memory"} {
			before, leftAsks := liveBytes(), -1
			s := newest(Config{MakeRoom: func(*Requester, int, bool) bool {
				leftAsks--
				if leftAsks == 0 {
					panic(Interruption("no memory"))
				}
				return true
			}})
			applyAlone(s, commandIn(0, "SET", "a", strings.Repeat("v", 1<<20)))
			s.Listen(idleFeed{})
			c := last()
			if c.Exec != nil {
				c.Exec.Commands = append(c.Exec.Commands, commandIn(0, "SET", "k", "v"))
			}
			leftAsks = asks
			hasEnded := false
			func() {
				defer func() { _ = recover() }()
				s.BeginRound(s.Index()+1, RoundOptions{HasCommands: true})
				s.Apply(s.Index()+1, entryOfClient(s.Now(), c), nil)
				s.EndRound()
				hasEnded = true
			}()
			if hasEnded != (asks == 0) {
				t.Errorf("%s, at %s: the round has ended: %v", name, endsAt, hasEnded)
			}
			asks, c = -leftAsks, Command{}
			s.DropKeys()
			if keptBytes := liveBytes() - before; keptBytes > maxKeptBytes {
				t.Errorf("%s, at %s: %d KB are left", name, endsAt, keptBytes>>10)
			}
			runtime.KeepAlive(s)
		}
	}
}
