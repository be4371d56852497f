package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// TestExpiryOrder: keys are removed in the order of their expiry, at most piecesWithoutBudget in
// one entry. NextExpiry returns the time of the next removal.
func TestExpiryOrder(t *testing.T) {
	s := newest(Config{})
	random := rand.New(rand.NewPCG(1, 2))
	const keys = 3 * piecesWithoutBudget
	var cmds []Command
	for i := range keys {
		at := fmt.Sprint(1000 + random.IntN(keys/32))
		cmds = append(cmds, commandIn(i%3, "SET", fmt.Sprint("key", i), "v", "PXAT", at))
	}
	s.Apply(1, entryOf(1, 1, Command{Proto: 2, Exec: &Exec{Commands: cmds}}), nil)
	twin := restored(t, s) // its index was built in another order
	for left := keys; left > 0; {
		next, ok := s.NextExpiry()
		if !ok {
			t.Fatal("nothing is due")
		}
		if next > s.Now() {
			s.Apply(s.Index()+1, entryOf(next-1, 1), nil)
			if at, _ := s.NextExpiry(); at != next || s.Stats().Keys != left {
				t.Fatalf("keys went before their time %d", next)
			}
		}
		for twin.Index() < s.Index() {
			twin.Apply(twin.Index()+1, entryOf(next-1, 1), nil)
		}
		s.Apply(s.Index()+1, entryOf(max(next, 1200), 1), nil)
		twin.Apply(twin.Index()+1, entryOf(max(next, 1200), 1), nil)
		if s.Hash() != twin.Hash() {
			t.Fatal("other keys went on a restored node")
		}
		gone := left - s.Stats().Keys
		if gone == 0 || gone > piecesWithoutBudget {
			t.Fatalf("%d keys went with one entry", gone)
		}
		if after, ok := s.NextExpiry(); ok && after < next {
			t.Fatalf("keys due at %d went before those due at %d", next, after)
		}
		left -= gone
	}
	checkStore(t, s)
}

// TestExpiredKeysBeforeRemoval: no command can see expired keys that were not removed yet. Their
// removal is not a change for WATCH.
func TestExpiredKeysBeforeRemoval(t *testing.T) {
	s := newest(Config{})
	var cmds []Command
	for i := range piecesWithoutBudget {
		cmds = append(cmds, commandIn(0, "SET", fmt.Sprint("first", i), "v", "PXAT", "1000"))
	}
	cmds = append(cmds, commandIn(0, "SET", "last", "v", "PXAT", "1001"))
	s.Apply(1, entryOf(1, 1, cmds...), nil)

	var watches []Watch
	watch := commandIn(0, "WATCH", "last")
	watch.Watched = &watches
	batch := []Command{
		commandIn(0, "DBSIZE"), commandIn(0, "GET", "last"), commandIn(0, "EXISTS", "last"),
		commandIn(0, "KEYS", "*"), commandIn(0, "RANDOMKEY"), commandIn(0, "TTL", "last"), watch,
	}
	s.Apply(2, entryOf(2000, 1), nil)
	got := s.ReadBatch(batch, 1, nil)
	if want := ":1\r\n$-1\r\n:0\r\n*0\r\n$-1\r\n:-2\r\n+OK\r\n"; string(got) != want {
		t.Fatalf("replies %q, want %q", got, want)
	}
	s.Apply(3, entryOf(2000, 1), nil) // removes it
	exec := Command{Proto: 2, Exec: &Exec{Watches: watches, Commands: []Command{commandIn(0, "DBSIZE")}}}
	if got := s.ReadBatch([]Command{exec}, 1, nil); string(got) != "*1\r\n:0\r\n" {
		t.Fatalf("EXEC replied %q", got)
	}
	if st := s.Stats(); st.ExpiredKeys != piecesWithoutBudget+1 {
		t.Fatalf("%d keys expired", st.ExpiredKeys)
	}
}

// TestHugeSlot: a snapshot and a scan return a slot with many keys in parts.
func TestHugeSlot(t *testing.T) {
	s := newest(Config{})
	const keys = 20_000
	var cmds []Command
	for i := range keys {
		cmds = append(cmds, commandIn(0, "SET", fmt.Sprintf("{t}%d", i), strings.Repeat("v", 50)))
	}
	cmds = append(cmds, commandIn(1, "MSET", "{t}other", "1", "{t}another", "2"))
	s.Apply(1, entryOf(1, 1, cmds...), nil)
	hash := s.Hash()
	view := s.View()
	snapshot := view.Snapshot()
	var image []byte
	const maxBytes = 1000
	for i, done := 0, false; !done; i++ {
		before := len(image)
		image, done = next(snapshot, image, maxBytes)
		if n := len(image) - before; n > maxBytes {
			t.Fatalf("a part of %d bytes", n)
		}
		switch i {
		case 20: // the same slot of another database
			s.Apply(2, entryOf(1, 1, commandIn(1, "APPEND", "{t}other", "1")), nil)
		case 50:
			s.Apply(3, entryOf(1, 1, commandIn(0, "DEL", "{t}5", "{t}6"), commandIn(0, "FLUSHALL")), nil)
		}
	}
	r, err := Restore(bytes.NewReader(image), Config{})
	if err != nil {
		t.Fatal(err)
	}
	if r.Hash() != hash || r.Stats().Keys != keys+2 || s.Stats().Keys != 0 {
		t.Fatal("the snapshot is not the state at its start")
	}
}

// TestSnapshotExcludesLaterChanges: a snapshot never contains later changes of the keyspace, no
// matter how much of it has been read.
func TestSnapshotExcludesLaterChanges(t *testing.T) {
	for _, line := range []string{
		"SET k1 new", "SET new v", "APPEND k1 more", "SETRANGE k1 2 xx", "INCR n1", "DEL k1 k2 k3",
		"GETDEL k1", "GETEX k1 PX 7", "EXPIRE k1 10", "PEXPIREAT k1 1", "PERSIST t1", "RENAME k1 k2",
		"RENAME k1 new", "COPY k1 new", "COPY k1 k2 REPLACE", "COPY k1 k1 DB 1", "MOVE k1 1",
		"MSET k1 a k2 b", "FLUSHDB", "FLUSHALL", "SWAPDB 0 1", "SWAPDB 0 2", "SWAPDB 2 0|SET k1 v|SWAPDB 1 2",
		"SWAPDB 0 1|FLUSHDB|SET k1 v", "FLUSHALL|SET k1 v|DEL k1", "TICK",
	} {
		for sent := range 6 {
			s := newest(propertyConfig)
			s.Apply(1, entryOf(1000, 1, commandIn(0, "MSET", "k1", "abcdef", "k2", "b", "k3", "c", "n1", "1"),
				commandIn(0, "SET", "t1", "v", "PX", "50"), commandIn(1, "MSET", "k1", "other", "x1", "x")), nil)
			hash := s.Hash()
			snapshot := s.View().Snapshot()
			image, done := next(snapshot, nil, 1+sent*(len(headWithWaiters(s))+120)/4)
			var cmds []Command
			for _, text := range strings.Split(line, "|") {
				if text != "TICK" {
					cmds = append(cmds, commandIn(0, strings.Fields(text)...))
				}
			}
			s.Apply(2, entryOf(5000, 1, cmds...), nil)
			if !done {
				image = finish(snapshot, image)
			}
			r, err := Restore(bytes.NewReader(image), propertyConfig)
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			if r.Hash() != hash {
				t.Fatalf("%s is in a snapshot that began earlier", line)
			}
			r.Apply(2, entryOf(5000, 1, cmds...), nil)
			if r.Hash() != s.Hash() {
				t.Fatalf("%s: the restored node has another outcome", line)
			}
			checkStore(t, s)
		}
	}
}

// TestCommandsOfABlockSeeEarlierChanges: a command sees the changes of the earlier commands of
// its block.
func TestCommandsOfABlockSeeEarlierChanges(t *testing.T) {
	s := newest(Config{})
	var batch []Command
	var want bytes.Buffer
	for i := range 3 * blockCommands {
		key, value := fmt.Sprint("k", i%5), fmt.Sprint(i)
		batch = append(batch,
			commandIn(0, "SET", key, value), commandIn(0, "GET", key), commandIn(0, "RENAME", key, "other"),
			commandIn(0, "GET", key), commandIn(0, "SWAPDB", "0", "1"), commandIn(1, "GETDEL", "other"))
		fmt.Fprintf(&want, "+OK\r\n$%d\r\n%s\r\n+OK\r\n$-1\r\n+OK\r\n$%d\r\n%s\r\n", len(value), value, len(value), value)
	}
	if got := s.ApplyBatch(1, entryOf(1, 1, batch...), batch, nil).Replies; !bytes.Equal(got, want.Bytes()) {
		t.Fatalf("replies %q, want %q", got, want.Bytes())
	}
	checkStore(t, s)
}

// TestValuesAreCopies: the caller may overwrite entries and batches after the call.
func TestValuesAreCopies(t *testing.T) {
	s := newest(Config{})
	batch := []Command{commandIn(0, "SET", "key", "value"), commandIn(0, "APPEND", "key", "more")}
	entry := entryOf(1, 1, batch...)
	s.ApplyBatch(1, entry, batch, nil)
	clear(entry)
	for _, c := range batch {
		for _, arg := range c.Args {
			clear(arg)
		}
	}
	if got := s.ReadBatch([]Command{commandIn(0, "GET", "key")}, 1, nil); string(got) != "$9\r\nvaluemore\r\n" {
		t.Fatalf("GET replied %q", got)
	}
}

// TestOverwritingAllocatesNothing: overwriting and reading a value allocate no memory.
func TestOverwritingAllocatesNothing(t *testing.T) {
	needsValuesInPages(t)
	s := filledWith(1000, value64)
	set := entryOf(1, 1, commandIn(0, "SET", "key:000000000007", value64))
	reads := []Command{commandIn(0, "GET", "key:000000000007"), commandIn(0, "MGET", "key:000000000007", "other")}
	out := make([]byte, 0, 1<<10)
	if n := testing.AllocsPerRun(100, func() {
		s.Apply(s.Index()+1, set, out)
		s.ReadBatch(reads, 1, out)
	}); n > 0 {
		t.Errorf("%v allocations to overwrite a value and to read it", n)
	}
}

func TestOrigin(t *testing.T) {
	entry := AppendEntry(nil, nil)
	if _, ok := EntryOrigin(entry); ok {
		t.Error("an entry without an origin has one")
	}
	SetOrigin(entry, Origin{3, 4})
	if o, ok := EntryOrigin(entry); !ok || o != (Origin{3, 4}) {
		t.Errorf("origin %v, %v", o, ok)
	}
	if _, ok := EntryOrigin(entry[:headerLength-1]); ok {
		t.Error("the origin of half an entry")
	}
}

// TestBrokenInvariantsPanic: a state that only a bug can cause stops the node.
func TestBrokenInvariantsPanic(t *testing.T) {
	set := commandIn(0, "SET", "k", "v")
	for name, f := range map[string]func(s *Store){
		"index goes back":   func(s *Store) { s.Apply(5, entryOf(1, 1), nil); s.Apply(5, entryOf(1, 1), nil) },
		"not an entry":      func(s *Store) { s.Apply(1, []byte("junk"), nil) },
		"cut short":         func(s *Store) { e := entryOf(1, 1, set); s.Apply(1, e[:len(e)-1], nil) },
		"no such database":  func(s *Store) { s.Apply(1, entryOf(1, 1, commandIn(16, "SET", "k", "v")), nil) },
		"fewer writes":      func(s *Store) { s.ApplyBatch(1, entryOf(1, 1), []Command{set}, nil) },
		"more writes":       func(s *Store) { s.ApplyBatch(1, entryOf(1, 1, set), nil, nil) },
		"a write as a read": func(s *Store) { s.ReadBatch([]Command{set}, 1, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			f(newest(Config{}))
		})
	}
}

// Even if a large value is requested many times, the reply stays bounded. That of a read is detected as
// truncated, and a transaction is refused. The node that made the entry and the other nodes have the same
// hash.
func TestRepliesAreBounded(t *testing.T) {
	const limit, valueBytes, times = 1 << 20, 48 << 10, 60
	value := make([]byte, valueBytes)
	resolved := func(args ...[]byte) Command {
		spec, text := registry.Commands.Resolve(args)
		if text != "" {
			t.Fatal(text)
		}
		return Command{Proto: 2, Spec: spec, Args: args}
	}
	origin, follower := newest(Config{}), newest(Config{})
	origin.maxReplyBytes, follower.maxReplyBytes = limit, limit
	set := AppendEntry(nil, []Command{resolved([]byte("set"), []byte("k"), value)})
	origin.Apply(1, set, nil)
	follower.Apply(1, set, nil)

	mget := [][]byte{[]byte("mget")}
	var writes []Command
	for range times {
		mget = append(mget, []byte("k"))
		writes = append(writes, resolved([]byte("getex"), []byte("k"), []byte("persist")))
	}
	if n := len(origin.ReadBatch([]Command{resolved(mget...)}, 0, nil)); n <= limit || n > limit+2*valueBytes {
		t.Errorf("MGET: %d bytes for a limit of %d", n, limit)
	}
	check := func(what string, reply []byte) {
		t.Helper()
		if len(reply) > limit+2*valueBytes {
			t.Errorf("%s: %d bytes for a limit of %d", what, len(reply), limit)
		}
	}
	entry := AppendEntry(nil, writes)
	check("GETEX in a pipeline", origin.ApplyBatch(2, entry, writes, nil).Replies)
	check("GETEX on a follower", follower.Apply(2, entry, nil).Replies)
	transaction := []Command{{Proto: 2, Exec: &Exec{Commands: writes}}}
	entry = AppendEntry(nil, transaction)
	for _, reply := range [][]byte{origin.ApplyBatch(3, entry, transaction, nil).Replies, follower.Apply(3, entry, nil).Replies} {
		if string(reply) != "-"+resp.ErrReplyTooLong+"\r\n" {
			t.Errorf("GETEX in a transaction: %.100q", reply)
		}
	}
	if origin.Hash() != follower.Hash() {
		t.Error("the hashes of origin and follower differ")
	}
}

// TestEntryHasNoUnusedCapacity: the log keeps entries in memory, so unused capacity would be
// wasted.
func TestEntryHasNoUnusedCapacity(t *testing.T) {
	for _, length := range []int{0, 1, 60, 127, 128, 20_000} {
		for _, count := range []int{1, 2, 17, 300} {
			set := commandIn(0, "set", strings.Repeat("k", length), "value")
			exec := Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{set}, count), Watches: []Watch{{Key: set.Args[1]}}}}
			for what, commands := range map[string][]Command{"commands": slices.Repeat([]Command{set}, count), "a transaction": {exec}} {
				entry := AppendEntry(nil, commands)
				if spare := cap(entry) - len(entry); spare > 64+len(entry)/4 {
					t.Errorf("%s: %d with keys of %d bytes: %d unused bytes after an entry of %d", what, count, length, spare, len(entry))
				}
			}
		}
	}
}

// TestLongReadsAreAborted: reads that take more steps than allowed reply nothing. This applies
// to reads of many keys, of a long value, and to the comparison of two strings.
func TestLongReadsAreAborted(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "long", strings.Repeat("x", 200<<10)),
		commandIn(0, "MSET", "a", strings.Repeat("a", 900), "b", strings.Repeat("b", 900))), nil)
	for i := range 300 {
		s.Apply(uint64(i+2), entryOf(1, 1, commandIn(0, "SET", fmt.Sprint("key", i), "v")), nil)
	}
	for _, test := range []struct {
		text  string
		short bool
	}{
		{"GET key1", true},
		{"GET a", true},
		{"SCAN 0 COUNT 50", true},
		{"SCAN 0 COUNT 250", false},
		{"KEYS nothing", false},
		{"GET long", false},
		{"BITCOUNT long", false},
		{"LCS a b", false},
	} {
		batch := []Command{commandIn(0, "GET", "key2"), commandIn(0, strings.Fields(test.text)...)}
		got := s.ReadPart(batch, 1, ReadLimits{Steps: 100}, []byte("before")).Replies
		want, ok := []byte("before"), s.postponed == 0
		if ok {
			want = s.ReadBatch(batch, 1, want)
		}
		if ok != test.short || !bytes.Equal(got, want) {
			t.Errorf("%s: done %v, want %v; replies %.100q", test.text, ok, test.short, got)
		}
	}
}

// TestAbortedReadsCountOnce: an aborted read runs again. So its statistics and its WATCH
// must be recorded only once.
func TestAbortedReadsCountOnce(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "long", strings.Repeat("x", 200<<10))), nil)
	noted := []Watch{{Key: []byte("before")}}
	batch := []Command{
		commandIn(0, "GET", "missing"), commandIn(0, "WATCH", "a", "b"), commandIn(0, "GET", "long"), commandIn(0, "WATCH", "c"),
	}
	batch[1].Watched, batch[3].Watched = &noted, &noted
	before := s.Stats()
	s.ReadPart(batch, 1, ReadLimits{Steps: 100}, nil)
	if s.postponed < len(batch) {
		t.Fatal("the batch was not given up")
	}
	if len(noted) != 1 || fmt.Sprint(s.Stats()) != fmt.Sprint(before) {
		t.Errorf("watched are %v, counted is %+v, before it was %+v", noted, s.Stats(), before)
	}
}

// TestViewIsReadWhileTheStoreChanges: a view returns the state of the time of its creation. The
// race detector checks the accesses.
func TestViewIsReadWhileTheStoreChanges(t *testing.T) {
	s := newest(Config{})
	long := strings.Repeat("0123456789", 10_000)
	write := func(words ...string) {
		s.Apply(s.Index()+1, entryOf(1, 1, commandIn(0, words...)), nil)
	}
	write("SET", "long", long)
	for i := range 2000 {
		write("SET", fmt.Sprint("key", i), "value")
	}
	reads := []Command{commandIn(0, "KEYS", "*"), commandIn(0, "GET", "long"), commandIn(0, "DBSIZE")}
	for round := range 20 {
		view := s.View()
		want := s.ReadBatch(reads, 1, nil)
		done := make(chan []byte)
		go func() { done <- view.ReadBatch(reads, 1, nil) }()
		for i := range 200 {
			write("SET", fmt.Sprint("key", i*7), fmt.Sprint(round))
			write("SETRANGE", "long", fmt.Sprint(i*400), "changed")
			write("DEL", fmt.Sprint("key", round*100+i%100))
		}
		if got := <-done; !bytes.Equal(got, want) {
			t.Fatal("a view replies with another state")
		}
		s.EndView(view)
		checkStore(t, s)
	}
}

// A batch that is too long takes back only the keys that its WATCH commands have recorded.
func TestLongReadWithRefusedWatch(t *testing.T) {
	l := newLimited(t, "many elements")
	l.apply(commandsOf("ACL SETUSER default resetkeys ~k")...)
	for earlier := range 2 {
		watched := make([]Watch, earlier)
		batch := commandsOf("WATCH k", "WATCH secret", "LRANGE k 0 -1")
		batch[0].Watched, batch[1].Watched = &watched, &watched
		l.origin.ReadPart(batch, 1, ReadLimits{Steps: 100}, nil)
		if ok := l.origin.postponed < len(batch); ok || len(watched) != earlier {
			t.Errorf("answered: %v; %d keys are watched, want %d", ok, len(watched), earlier)
		}
	}
}

// One store gets blocks of commands, and prefetches their keys. The other gets one command at a time.
func TestPrefetchChangesNoReply(t *testing.T) {
	var batch []Command
	for i := range 3 * minPrefetchBytes / 900 {
		key := fmt.Sprint("key", i*7%(2*minPrefetchBytes/900))
		batch = append(batch, commandIn(0, "SET", key, strings.Repeat("v", 900+i%50)), commandIn(i%2, "STRLEN", key),
			commandIn(0, "APPEND", fmt.Sprint("key", i/2), "x"), commandIn(0, "COPY", key, fmt.Sprint("copy", i%9), "REPLACE"),
			commandIn(0, "DEL", fmt.Sprint("key", i*i)), commandIn(0, "EXISTS", key, "copy1"))
	}
	inBlocks, plain := newest(Config{}), newest(Config{})
	got, want := inBlocks.ApplyBatch(1, entryOf(1, 1, batch...), batch, nil).Replies, []byte(nil)
	for i := range batch {
		want = plain.ApplyBatch(uint64(1+i), entryOf(1, 1, batch[i]), batch[i:i+1], want).Replies
	}
	if !inBlocks.NeedsPrefetch() || string(got) != string(want) || inBlocks.space.Digest() != plain.space.Digest() {
		t.Errorf("with %d bytes of keys, the replies or the keys differ", inBlocks.space.Bytes())
	}
}

// The keys of one command and those of the effects are found together, although the first ones move the later ones.
func TestPrefetchOfArgumentsAndEffectsChangesNoResult(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng, s, want := rand.New(rand.NewPCG(seed, 0)), newest(Config{}), map[string]string{}
	check := checkEffectsOf(t, s)
	run := func(words ...string) []byte {
		return check.apply(s.Index()+1, entryOf(1, 1, commandIn(0, words...))).Replies
	}
	run("SETRANGE", "ballast", fmt.Sprint(minPrefetchBytes), "x")
	for range 100 {
		write, read := []string{"MSET"}, []string{"MGET"}
		for range 1 + rng.IntN(40) {
			key, value := fmt.Sprint("key", rng.IntN(300)), strings.Repeat("v", rng.IntN(900))
			write, want[key] = append(write, key, value), value
			read = append(read, key)
		}
		run(write...)
		replies := resp.AppendArray(nil, len(read)-1)
		for _, key := range read[1:] {
			replies = resp.AppendBulkString(replies, want[key])
		}
		if got := s.ReadBatch([]Command{commandIn(0, read...)}, 1, nil); !bytes.Equal(got, replies) {
			t.Fatalf("%q replies %.300q", read, got)
		}
	}
	if !check.followers[0].NeedsPrefetch() {
		t.Error("the keyspace is too small for the test")
	}
}

// Otherwise they would run again on a view, and need a buffer that no connection keeps.
func TestAPipelineOfLongRepliesIsReadInQuickParts(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandsOf("SETRANGE k 40000 x")...)
	batch := slices.Repeat(commandsOf("GET k"), 100)
	result := s.ReadPart(batch, 1, ReadLimits{Steps: MaxReadSteps}, nil)
	if result.Postponed == 0 || result.Postponed == len(batch) || len(result.Replies) > longBytes {
		t.Errorf("%d bytes are replied, and %d commands are postponed", len(result.Replies), result.Postponed)
	}
}

func TestPrefetchAcceptsDamagedEffects(t *testing.T) {
	s := newest(Config{})
	_, entries := someEffects(t)
	for _, entry := range entries {
		for i := effectsHeaderLength; i < len(entry); i++ {
			damaged := slices.Clone(entry)
			damaged[i] ^= 1 << (i % 8)
			for _, records := range [][]byte{damaged[effectsHeaderLength:], entry[effectsHeaderLength:i]} {
				s.player.hints = nil
				s.eachOperations(records, s.queueOperations)
				s.Prefetch()
			}
		}
	}
	if s.Hash() != newest(Config{}).Hash() {
		t.Error("the state has changed")
	}
}

// The clock of this test advances by 10 ms with each reading. So the list of slow commands
// shows when the stopwatch has read the clock.
func TestStopwatch(t *testing.T) {
	many := "MGET" + strings.Repeat(" k", 10)
	for _, test := range []struct {
		commands, want string
	}{
		{"GET k", "get 10ms"},
		{"SET k v", "set 10ms"},
		{"FLUSHALL, FLUSHDB", "flushall 10ms, flushdb 10ms"},
		// Fast commands share the time, so none of them is slow.
		{"GET k, GET k", ""},
		{"SET k v, SET k w", ""},
		// The time of a slow command does not count for the fast reads before it.
		{"GET k, KEYS *, GET k", "keys 10ms, get 10ms"},
		{"GET k, " + many, "mget 10ms"},
		{"GET k, GET long", "get 10ms"},
		// Each command of a transaction has its own time.
		{"GET k, exec FLUSHALL; GET k; FLUSHDB, GET k", "flushall 10ms, flushdb 10ms, get 10ms"},
		{"GET k, changed SET k v; INCR n, SET k v", "get 10ms, set 10ms"},
		{"literal, SET k v", "set 10ms"},
	} {
		const lookNs = 10e6
		nowNs := int64(0)
		w := &Stopwatch{LeastNs: lookNs, NowNs: func() int64 { nowNs += lookNs; return nowNs }}
		s := newest(Config{})
		s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "long", strings.Repeat("x", 2*quickReplyBytes))), nil)
		s.Time(w)
		batch := timedBatch(test.commands)
		if hasWrites(batch) {
			s.ApplyBatch(2, entryOf(1, 1, batch...), batch, nil)
		} else {
			s.ReadBatch(batch, 1, nil)
		}
		var got []string
		w.Take(batch, func(c *Command, tookNs int64) {
			if c.Spec != nil {
				got = append(got, fmt.Sprint(c.Spec.Name, " ", time.Duration(tookNs)))
			}
		})
		if got := strings.Join(got, ", "); got != test.want {
			t.Errorf("%s: slow were %q, want %q", test.commands, got, test.want)
		}
	}
}

// The meter shows which writes have done little work.
func TestStopwatchNamesTheSlowWrite(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, strings.Fields("RPUSH list"+strings.Repeat(" x", 1000))...)), nil)
	dump := string(s.ReadBatch([]Command{commandIn(0, "DUMP", "list")}, 1, nil))
	_, dump, _ = strings.Cut(strings.TrimSuffix(dump, "\r\n"), "\r\n")
	for i, slow := range []Command{
		commandIn(0, "LREM", "list", "0", "y"),
		commandIn(0, "RESTORE", "copy", "0", dump),
		commandIn(0, "SET", "k", strings.Repeat("x", 100_000)),
		commandIn(0, "EVAL", "return 1", "1", "k"),
		commandIn(0, "FLUSHALL"),
	} {
		const lookNs = 10e6
		nowNs := int64(0)
		w := &Stopwatch{LeastNs: lookNs, NowNs: func() int64 { nowNs += lookNs; return nowNs }}
		s.Time(w)
		quick := timedBatch("SET a b, INCR n, HSET h f v, GET a")
		batch := slices.Concat(quick, []Command{slow}, quick)
		s.ApplyBatch(uint64(2+i), entryOf(1, 1, batch...), batch, nil)
		var got []string
		w.Take(batch, func(c *Command, _ int64) { got = append(got, c.Spec.Name) })
		if !slices.Equal(got, []string{slow.Spec.Name}) || nowNs != 3*lookNs {
			t.Errorf("slow were %q after %d readings of the clock, want %s after 3", got, nowNs/lookNs, slow.Spec.Name)
		}
	}
}

// timedBatch reads commands between commas; those of a transaction are between semicolons.
func timedBatch(text string) (batch []Command) {
	for _, words := range strings.Split(text, ", ") {
		kind, queue, _ := strings.Cut(words, " ")
		exec := &Exec{}
		switch kind {
		case "literal":
			batch = append(batch, Command{Literal: []byte("+PONG\r\n")})
			continue
		case "changed":
			exec.Watches = []Watch{{Key: []byte("long"), Version: 1}}
		case "exec":
		default:
			batch = append(batch, commandIn(0, strings.Fields(words)...))
			continue
		}
		for _, queued := range strings.Split(queue, "; ") {
			exec.Commands = append(exec.Commands, commandIn(0, strings.Fields(queued)...))
		}
		batch = append(batch, Command{Proto: 2, Exec: exec})
	}
	return batch
}

func hasWrites(batch []Command) bool {
	for i := range batch {
		if batch[i].Class() == command.Write {
			return true
		}
	}
	return false
}

// In a pipeline of fast reads, the clock is read only once for 16 of them.
func TestStopwatchReadsTheClockRarely(t *testing.T) {
	looks := 0
	w := &Stopwatch{LeastNs: 1, NowNs: func() int64 { looks++; return 0 }}
	s := newest(Config{})
	s.Time(w)
	s.ReadBatch(timedBatch(strings.Repeat("GET k, ", 159)+"GET k"), 1, nil)
	if looks != 11 {
		t.Errorf("160 GETs have read the clock %d times, want 11", looks)
	}
}

// The commands that a batch records for MONITOR take bounded memory.
func TestScriptedCommandsAreBounded(t *testing.T) {
	for name, batch := range map[string][]Command{
		"long arguments": {commandIn(0, "EVAL_RO", "local s = string.rep('x', 100000) for i = 1, 40 do redis.call('exists', s) end", "0")},
		"many arguments": {commandIn(0, "EVAL_RO", "local t = {} for i = 1, 1000 do t[i] = '' end for i = 1, 90 do redis.call('exists', unpack(t)) end", "0")},
		"many scripts":   slices.Repeat([]Command{commandIn(0, "EVAL_RO", "redis.call('exists', string.rep('x', 100000))", "0")}, 40),
	} {
		s, w := newest(Config{}), &Stopwatch{NowNs: func() int64 { return 0 }, Scripts: map[int][]ScriptedCommand{}}
		s.Time(w)
		for range 2 {
			s.ReadBatch(batch, 1, nil)
			recorded := 0
			for _, commands := range w.Scripts {
				for _, c := range commands {
					recorded += bytesOf(c.Args)
				}
			}
			if recorded == 0 || recorded > maxScriptedBytes {
				t.Errorf("%s: %d bytes are recorded", name, recorded)
			}
		}
	}
}

func scrubPass(s *Store) error {
	for {
		view := s.View()
		part, ok := s.NextScrub(view, 100)
		var err error
		if ok {
			err = part.Run(func() bool { return false })
		}
		s.EndView(view)
		if !ok || err != nil {
			return err
		}
	}
}

func TestDamageIsFoundAndNotExported(t *testing.T) {
	needsValuesInPages(t)
	const library = `FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 'AMOUNT-100' end)"`
	for write, isExported := range map[string]bool{
		"SET k AMOUNT-100":                  true,
		"SELECT 1\nHSET k f AMOUNT-100":     true,
		library:                             true,
		`SCRIPT LOAD "return 'AMOUNT-100'"`: false,
	} {
		session := fixedSession()
		expectReplies(t, session, "SET other v\n"+write)
		s := session.origin
		if err := scrubPass(s); err != nil {
			t.Fatalf("%s: %v", write, err)
		}
		for _, space := range s.spaces() {
			for db := range space.Databases() {
				space.Walk(db, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
					if at := bytes.Index(r.Short, []byte("AMOUNT-100")); at >= 0 {
						r.Short[at+7] = '9'
					}
					return true
				})
			}
		}
		if err := scrubPass(s); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: the scrub says %v", write, err)
		}
		sent := 0
		err := s.WriteRDB(RDBOptions{}, func(piece []byte) error { sent += len(piece); return nil })
		if isExported && (!errors.Is(err, ErrDamaged) || sent > 0) {
			t.Errorf("%s: %d bytes of the RDB file, and %v", write, sent, err)
		}
	}
}

func headWithWaiters(s *Store) []byte {
	b := binary.LittleEndian.AppendUint64(s.users.AppendTo(s.appendHead(nil)), s.waiters.imageBytes())
	for _, w := range s.waiters.all {
		b = appendWaiter(w, b)
	}
	return b
}

func appendWaiter(w *waiter, dst []byte) []byte {
	for i := range w.parts() {
		own, data := w.appendPart(dst, i)
		dst = append(own, data...)
	}
	return dst
}

func TestAPauseHidesExpiredFieldsAndRemovesOnlyKeys(t *testing.T) {
	s := newest(Config{})
	apply := func(timeMs int64, lines ...string) string {
		return string(s.Apply(s.Index()+1, entryOf(timeMs, 1, commandsOf(lines...)...), nil).Replies)
	}
	apply(1, "SET first v PX 5", "HSET h a 1 b 2", "HPEXPIRE h 10 FIELDS 1 a", "SET last v PX 20")
	s.Apply(s.Index()+1, FieldExpiryPauseEntry(1), nil)
	apply(100)
	if got := string(s.ReadBatch(commandsOf("HLEN h", "EXISTS first last"), 1, nil)); got != ":1\r\n:0\r\n" {
		t.Errorf("in the pause: %q", got)
	}
	if !s.hasExpired() || s.expired != 2 {
		t.Errorf("in the pause %d keys are removed, and something is due is %t", s.expired, s.hasExpired())
	}
	s.Apply(s.Index()+1, FieldExpiryPauseEntry(0), nil)
	apply(101)
	if s.hasExpired() {
		t.Error("the expiry does not continue")
	}
}

func TestAPauseEvictsOnlyKeys(t *testing.T) {
	for _, policy := range []string{"volatile-ttl", "volatile-random", "volatile-lru"} {
		s := newest(Config{})
		applyAlone(s, commandsOf("HSETEX h EX 100 FIELDS 2 a 1 b 2", "SET k v EX 200")...)
		s.Apply(s.Index()+1, FieldExpiryPauseEntry(1), nil)
		applyAlone(s, commandsOf("REDOUBT SET maxmemory 1 maxmemory-policy "+policy)...)
		if victims := victimsEntry(s, 1); len(victims) > headerLength {
			s.Apply(s.Index()+1, victims, nil)
		}
		applyAlone(s)
		got := string(s.ReadBatch(commandsOf("HLEN h", "EXISTS k"), 1, nil))
		if dueMs, _ := s.NextExpiry(); got != ":2\r\n:0\r\n" || !s.MemoryIsFull() || dueMs <= s.Now() ||
			s.HasBackgroundWork() {
			t.Errorf("%s: %q, and the next entry is due in %d ms", policy, got, dueMs-s.Now())
		}
	}
}
