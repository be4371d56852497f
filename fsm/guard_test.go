package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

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

func TestALateBatchIsPostponed(t *testing.T) {
	result, _ := inRound(newest(Config{}), RoundOptions{IsLate: true}, commandsOf("INCR a", "INCR b")...)
	if result.Postponed != 2 || len(result.Replies) > 0 {
		t.Errorf("%d are postponed, and the replies are %q", result.Postponed, result.Replies)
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
