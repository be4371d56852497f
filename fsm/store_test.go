package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// TestExpiryOrder: keys are removed in the order of their expiry, at most maxExpiredPerEntry in
// one entry. NextExpiry returns the time of the next removal.
func TestExpiryOrder(t *testing.T) {
	s := newest(Config{})
	random := rand.New(rand.NewPCG(1, 2))
	const keys = 5 * maxExpiredPerEntry
	var cmds []Command
	for i := range keys {
		at := fmt.Sprint(1000 + random.IntN(keys/2))
		cmds = append(cmds, commandIn(i%3, "SET", fmt.Sprint("key", i), "v", "PXAT", at))
	}
	s.Apply(1, entryOf(1, 1, cmds...), nil)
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
		if gone == 0 || gone > maxExpiredPerEntry {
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
	for i := range maxExpiredPerEntry {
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
	if st := s.Stats(); st.ExpiredKeys != maxExpiredPerEntry+1 {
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
			image, done := next(snapshot, nil, 1+sent*(len(s.appendHead(nil))+120)/4)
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
	if got := s.ApplyBatch(1, entryOf(1, 1, batch...), batch, nil); !bytes.Equal(got, want.Bytes()) {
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
