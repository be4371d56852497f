package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/cespare/xxhash/v2"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
)

var (
	sameSeed     = flag.Uint64("same.seed", 0, "the first seed of TestSameLogSameState; 0: a random one")
	sameCommands = flag.Int("same.commands", 20_000, "how many logged commands TestSameLogSameState runs")
)

// tally is a listener that counts.
type tally struct {
	hears           bool
	reports, missed int
}

func (l *tally) Published(*Message) int  { l.reports++; return 0 }
func (l *tally) Changed(*Change)         { l.reports++ }
func (l *tally) HearsChanges() bool      { return l.hears }
func (l *tally) UsersChanged(*acl.Users) {}
func (l *tally) ChangesEnd()             {}
func (l *tally) Missed()                 { l.missed++ }

// figures must be equal on all nodes after each entry.
type figures struct {
	hash, woken                         uint64
	memory, code, requests, nextExpiry  int64
	scriptSteps, steps, waiterSteps     int64
	replyBytes, freeBytes, waitersBytes int64
}

func figuresOf(s *Store) figures {
	next, _ := s.NextExpiry()
	m, woken := &s.meters.writes, uint64(0)
	for _, since := range s.Woken() {
		woken = mix(woken ^ since)
	}
	return figures{s.Hash(), woken, s.MemoryBytes(), s.code.Bytes(), s.requests.Bytes(), next,
		s.ScriptSteps(), m.steps, s.meters.waiters.steps, m.replyBytes, m.freeBytes, int64(s.waiters.bytes + s.waiters.replyBytes)}
}

// busyNode does between the entries everything that only one node does.
type busyNode struct {
	*Store
	view    *Store
	reading sync.WaitGroup
}

func (n *busyNode) endView() {
	n.reading.Wait()
	if n.view != nil {
		n.EndView(n.view)
		n.view = nil
	}
}

func (n *busyNode) work(t *testing.T, c *traffic) {
	switch r := c.rng.IntN(100); {
	case r < 20:
		n.TryReadBatch(c.reads(n.Store), c.rng.Uint64(), pickOf(c.rng, 1, 50, 1000, 1_000_000), nil)
	case r < 22:
		n.endView()
		n.view = n.View()
		batch := c.reads(n.view)
		n.reading.Go(func() {
			n.view.ReadBatch(batch, 1, nil)
			snapshotOf(n.view)
		})
	case r < 26:
		n.endView()
	case r < 34:
		n.Listen(pickOf[Listener](c.rng, nil, &tally{}, &tally{hears: true}, &tally{hears: true}))
	case r == 34:
		n.endView()
		n.Store = restored(t, n.Store)
	}
}

// apply applies an entry as the node of its client, and returns the replies of the writes.
func (n *busyNode) apply(entry []byte, batch []Command) (replies []byte) {
	n.Time(&Stopwatch{NowNs: func() int64 { return 0 }, Scripts: map[int][]ScriptedCommand{}})
	rest := n.ApplyBatch(n.Index()+1, entry, batch, nil)
	for _, c := range batch {
		if c.Gone == nil && len(rest) > 0 {
			_, next := renderReply(rest)
			if c.Class() == command.Write {
				replies = append(replies, rest[:len(rest)-len(next)]...)
			}
			rest = next
		}
	}
	return replies
}

// What only one node does or knows does not change what a log entry does. One store only applies
// the entries. One also serves reads, views and listeners, and restarts. One replays the log as a
// restore does. With the same flags, all processors print the same sum.
func TestSameLogSameState(t *testing.T) {
	seed, commands, sum := *sameSeed, 0, uint64(0)
	if seed == 0 {
		seed = rand.Uint64()
	}
	for ; commands < *sameCommands; seed++ {
		n, hash := compareStores(t, seed)
		commands, sum = commands+n, mix(sum^hash)
	}
	t.Logf("%d logged commands; sum of states, budgets and replies %016x", commands, sum)
}

func compareStores(t *testing.T, seed uint64) (commands int, sum uint64) {
	c := newTraffic(seed)
	quiet, replay, busy := newest(propertyConfig), newest(propertyConfig), &busyNode{Store: newest(propertyConfig)}
	quiet.Listen(&tally{})
	var batch []Command
	var entry []byte
	defer func() {
		busy.endView()
		if batch != nil {
			t.Logf("-same.seed %d, entry %d:\n%s", seed, quiet.Index(), describeBatch(batch))
		}
	}()
	for index := uint64(1); index <= 500; index++ {
		busy.work(t, c)
		batch, entry = c.entry(quiet)
		want, got := quiet.Apply(index, entry, nil), busy.apply(entry, batch)
		replay.Replay(index, entry, nil)
		f := figuresOf(quiet)
		if a, b := figuresOf(busy.Store), figuresOf(replay); a != f || b != f || !bytes.Equal(got, want) {
			t.Fatalf("the stores differ:\nquiet  %+v\nbusy   %+v\nreplay %+v\nquiet %.2000q\nbusy  %.2000q", f, a, b, want, got)
		}
		sum = mix(sum ^ f.hash ^ uint64(f.steps) ^ xxhash.Sum64(want))
		commands += len(singleCommands(slices.DeleteFunc(batch, func(c Command) bool { return c.Class() != command.Write })))
	}
	batch = batch[:0]
	checkStore(t, busy.Store)
	batch = nil
	return commands, sum
}

// singleCommands replaces transactions by their commands.
func singleCommands(batch []Command) (all []Command) {
	for _, c := range batch {
		if c.Exec != nil {
			all = append(all, c.Exec.Commands...)
		} else {
			all = append(all, c)
		}
	}
	return all
}

func describeBatch(batch []Command) (text string) {
	for _, c := range singleCommands(batch) {
		text += fmt.Sprintf("user %d, db %d: %.1500q\n", c.User, c.DB, c.Args)
	}
	return text
}

// Scripts at their limits have the same effect with and without a listener. The listener misses nothing.
func TestListenersDoNotCount(t *testing.T) {
	for _, script := range []string{
		"redis.call('rpush','l',3,1,2) redis.call('sort','l','store','m') redis.call('set','t',os.clock())",
		"for i=1,20 do redis.call('set','a',string.rep('x',1e5)) end",
		"redis.call('set','a',1) for i=1,20 do redis.call('publish','a',string.rep('x',1e5)) end",
		"redis.call('set','a',string.rep('x',4e5)) for i=1,180 do redis.call('copy','a','a','db',1,'replace') end",
	} {
		for _, events := range []string{"", "KEA"} {
			l, with, without := &tally{hears: true}, newest(Config{}), newest(Config{})
			with.Listen(l)
			entry := entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "script-max-memory", "1mb", "notify-keyspace-events", events), commandIn(0, "EVAL", script, "0"))
			if a, b := with.Apply(1, entry, nil), without.Apply(1, entry, nil); !bytes.Equal(a, b) || figuresOf(with) != figuresOf(without) {
				t.Errorf("events %q: the listener changes %s: %q, %q", events, script, a, b)
			}
			if l.missed > 0 {
				t.Errorf("the listener misses %d times: %s", l.missed, script)
			}
		}
	}
}

// A sorted set that has shrunk has an index until it is loaded from a snapshot. No script sees it.
func TestIndexOfASortedSetIsInvisible(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "EVAL", "for i=1,99 do redis.call('zadd','z',i,string.rep('m',30)..i) end redis.call('zpopmin','z',50)", "0")), nil)
	entry := entryOf(1, 1, commandIn(0, "EVAL", "return {redis.call('zadd','z',0,'a'), redis.call('zscan','z',0), os.clock()*1e9}", "0"))
	if a, b := restored(t, s).Apply(2, entry, nil), s.Apply(2, entry, nil); !bytes.Equal(a, b) {
		t.Errorf("after a restart the reply is %.200q, otherwise %.200q", a, b)
	}
}
