package fsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"redoubt/fsm/command"
)

// aheadLeader has open rounds, and a follower for each state from the committed one on.
type aheadLeader struct {
	*Store
	t       *testing.T
	traffic *traffic
	shown   int      // reads that have got earlier records
	entries [][]byte // of the open rounds
	states  []*Store // the committed state, and that after each open round
}

func (l *aheadLeader) execute() {
	index := l.Index() + 1
	batch, entry := l.traffic.entry(l.Store)
	for i := range batch {
		batch[i].NeedsView = l.traffic.rng.IntN(20) == 0
	}
	l.BeginRound(index, RoundOptions{})
	l.ApplyBatch(index, entry, batch, nil)
	effects := l.EndRound()
	for _, c := range batch {
		if c.Settled != nil {
			c.Settled.Release()
		}
	}
	next := l.states[len(l.states)-1]
	next = restored(l.t, next)
	if err := next.Play(index, effects, nil); err != nil {
		l.t.Fatalf("%v\n%s", err, describeBatch(batch))
	}
	l.entries, l.states = append(l.entries, effects), append(l.states, next)
}

func (l *aheadLeader) commit() {
	l.Commit(l.states[1].Index(), l.entries[0], nil)
	l.entries, l.states = l.entries[1:], l.states[1:]
}

func (l *aheadLeader) undo() {
	l.UndoRound()
	l.entries, l.states = l.entries[:len(l.entries)-1], l.states[:len(l.states)-1]
	want := l.states[len(l.states)-1]
	if playedFiguresOf(l.Store) != playedFiguresOf(want) || l.Index() != want.Index() ||
		!bytes.Equal(waitersOf(l.Store), waitersOf(want)) {
		l.t.Fatalf("after the undo the leader has %+v, want %+v", playedFiguresOf(l.Store), playedFiguresOf(want))
	}
}

func waitersOf(s *Store) (image []byte) {
	for _, w := range s.waiters.all {
		image = appendStrings(append(w.appendHead(image), w.reply...), w.undo)
		for _, key := range w.keys {
			for _, queue := range s.waiters.byKey.Get(w.waitedKey(key)) {
				image = append(image, byte(slices.Index(queue.waiters, w)))
			}
		}
	}
	return image
}

func showsAccesses(c Command) bool {
	return c.Spec != nil && c.Spec.ShowsAccesses || c.Exec != nil && slices.ContainsFunc(c.Exec.Commands, showsAccesses)
}

// read returns whether it has to wait.
func (l *aheadLeader) read() (waits bool) {
	c := l.traffic.command(l.Store)
	for c.Class() != command.Read || c.Spec != nil && c.Spec.HasScript {
		c = l.traffic.command(l.Store)
	}
	reads := []Command{c}
	awaited := l.AwaitedIndex(reads)
	if awaited > 0 && l.traffic.rng.IntN(4) > 0 && l.ShowCommitted(reads) {
		defer l.ShowNewest()
		awaited = 0
		l.shown++
	}
	seen := l.states[max(0, slices.IndexFunc(l.states, func(s *Store) bool { return s.Index() == awaited }))]
	if got, want := l.ReadBatch(reads, 1, nil), seen.ReadBatch(reads, 1, nil); !bytes.Equal(got, want) && !c.RunsScripts() && !showsAccesses(c) {
		l.t.Fatalf("%s awaits %d of %d, and gets %.300q, want %.300q", describeBatch(reads), awaited, l.Index(), got, want)
	}
	return awaited > 0
}

// An undo restores all of the state, and a read sees no round that it does not wait for.
func TestRoundsAheadOfTheCommit(t *testing.T) {
	first, reads, waits, shown := rand.Uint64()/2, 0, 0, 0
	for seed := first; seed < first+uint64(runsOf(16)); seed++ {
		t.Log("seed", seed)
		config, c := propertyConfig, newTraffic(seed)
		if seed%2 == 0 {
			config = withColdValues(config)
			config.Budget.WantsDefrag = func() bool { return c.rng.IntN(20) == 0 }
		}
		if seed%4 < 2 {
			c.useLongValues()
		}
		l := &aheadLeader{Store: newest(config), t: t, traffic: c, states: []*Store{newest(propertyConfig)}}
		for range 400 {
			switch n := c.rng.IntN(10); {
			case n < 5 || l.OpenRounds() == 0:
				l.execute()
			case n < 9:
				l.commit()
			default:
				for left := c.rng.IntN(l.OpenRounds()); l.OpenRounds() > left; {
					l.undo()
				}
			}
			l.SpillAfterEntry()
			for range 5 {
				reads++
				if l.read() {
					waits++
				}
			}
		}
		checkStore(t, l.Store)
		shown += l.shown
	}
	if waits == 0 || waits > reads*9/10 || shown == 0 {
		t.Errorf("of %d reads, %d wait and %d get earlier records", reads, waits, shown)
	}
}

func TestWhichRoundAReadAwaits(t *testing.T) {
	s := newest(Config{})
	round := func(ms int64, lines ...string) []byte {
		s.BeginRound(s.Index()+1, RoundOptions{})
		s.Apply(s.Index()+1, entryOf(ms, 1, commandsOf(lines...)...), nil)
		return s.EndRound()
	}
	want := func(awaited map[string]uint64) {
		t.Helper()
		for line, index := range awaited {
			if got := s.AwaitedIndex(commandsOf(line)); got != index {
				t.Errorf("after round %d, %s awaits %d, want %d", s.Index(), line, got, index)
			}
		}
	}
	s.Commit(1, round(1, "MSET old v gone v", "SET brief v PX 5"), nil)
	round(2, "SET a v", "DEL gone")
	round(3, "SET b v")
	want(map[string]uint64{
		"GET old": 0, "GET missing": 0, "GET a": 2, "EXISTS gone": 2, "WATCH old a": 2, "MGET a b": 3, "XREAD STREAMS old b 0 0": 3,
		"DBSIZE": 3, "SCAN 0": 3, "TTL old": 3, "SORT_RO old BY *": 3, "EVAL_RO return 1 old": 3, "FT._LIST": 3,
	})
	round(50)
	want(map[string]uint64{"GET brief": 4, "GET old": 0})
	for _, line := range []string{"ACL SETUSER ann", "REDOUBT SET list-max-listpack-size 1", "SWAPDB 0 1", "FLUSHDB"} {
		round(50, line)
		round(50)
		want(map[string]uint64{"GET old": s.Index() - 1})
	}
}

// Whatever a read asks about its keys, nothing of an open round shows.
func TestReadsOfCommittedValuesEqualThoseOfAFollower(t *testing.T) {
	needsValuesInPages(t)
	seed, shown := rand.Uint64(), 0
	t.Log("seed", seed)
	c, leader, follower := newTraffic(seed), newest(propertyConfig), newest(propertyConfig)
	for range 600 {
		batch, entry := c.entry(leader)
		index := leader.Index() + 1
		leader.BeginRound(index, RoundOptions{})
		leader.Apply(index, entry, nil)
		effects := leader.EndRound()

		reads := slices.DeleteFunc(slices.Clone(batch), func(c Command) bool { return c.Class() != command.Read || dependsOnNode(c) })
		for _, write := range batch {
			if write.Spec != nil && write.Spec.FirstKey == 1 && len(write.Args) > 1 {
				key := string(write.Args[1])
				reads = append(reads, commandIn(write.DB, "DUMP", key), commandIn(write.DB, "MEMORY", "USAGE", key))
			}
		}
		for read := range slices.Chunk(reads, 1) {
			if leader.ShowCommitted(read) {
				got := leader.ReadBatch(read, 1, nil)
				leader.ShowNewest()
				if want := follower.ReadBatch(read, 1, nil); !bytes.Equal(got, want) {
					t.Fatalf("%s gets %.200q, want %.200q", describeBatch(read), got, want)
				}
				shown++
			}
		}
		leader.Commit(index, effects, nil)
		if err := follower.Play(index, effects, nil); err != nil {
			t.Fatal(err)
		}
	}
	if shown == 0 {
		t.Error("no read has got a committed value")
	}
}

func TestWhichReadsGetTheCommittedValue(t *testing.T) {
	needsValuesInPages(t) // a read waits if the earlier value is cold
	s := newest(Config{})
	round := func(ms int64, lines ...string) []byte {
		s.BeginRound(s.Index()+1, RoundOptions{})
		s.Apply(s.Index()+1, entryOf(ms, 1, commandsOf(lines...)...), nil)
		return s.EndRound()
	}
	s.Commit(1, round(1, "MSET k 1 gone 1 same 1", "HSET hash f 1", "SET brief 1 PX 5", "SETRANGE long 99999 1"), nil)
	round(2, "INCR k", "DEL gone", "SET new 2", "HSET hash f 2", "SETRANGE long 0 2")
	round(50, "INCR k")
	const waits = ""
	for line, want := range map[string]string{
		"GET k": `"1"`, "MGET gone new same": `["1" nil "1"]`, "HGET hash f": `"1"`, "STRLEN gone": ":1",
		"GET long": waits, "MGET k long": waits, "GET brief": waits, "DBSIZE": waits, "TTL k": waits,
	} {
		got := waits
		if reads := commandsOf(line); s.ShowCommitted(reads) {
			got = showReply(s.ReadBatch(reads, 1, nil))
			s.ShowNewest()
		}
		if got != want {
			t.Errorf("%s gets %s, want %s", line, got, want)
		}
	}
}
