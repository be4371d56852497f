package fsm

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/resp"
)

// keysWith returns the number of keys whose name begins with prefix.
func keysWith(s *Store, prefix string) int {
	reply := string(s.ReadBatch([]Command{commandIn(0, "KEYS", prefix+"*")}, 1, nil))
	var n int
	_, _ = fmt.Sscanf(reply, "*%d", &n)
	return n
}

// TestEviction: each policy evicts only the keys that it applies to, until the data is within
// the limit. A node that was restored from a snapshot evicts the same keys.
func TestEviction(t *testing.T) {
	const perEntry, limit = 100, 200_000
	for _, c := range []struct {
		policy                string
		evictsLasting, refuse bool
	}{
		{"noeviction", false, true},
		{"volatile-ttl", false, false},
		{"volatile-random", false, false},
		{"allkeys-random", true, false},
	} {
		s := newest(Config{})
		s.Apply(1, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "maxmemory", fmt.Sprint(limit), "maxmemory-policy", c.policy)), nil)
		twin := restored(t, s)
		for entry := range uint64(100) {
			var cmds []Command
			for i := range perEntry {
				name := fmt.Sprint(entry, ":", i)
				cmds = append(cmds, commandIn(int(entry%3), "SET", "t"+name, value16, "PX", fmt.Sprint(1_000_000+entry*perEntry-uint64(i))))
				if entry < 10 {
					cmds = append(cmds, commandIn(0, "SET", "lasting"+name, value16))
				}
			}
			for _, node := range []*Store{s, twin} {
				node.Apply(entry+2, entryOf(2, entry, cmds...), nil)
			}
			if entry%10 == 0 {
				twin = restored(t, twin)
			}
			if s.Hash() != twin.Hash() {
				t.Fatalf("%s: two nodes have evicted different keys", c.policy)
			}
		}
		s.Apply(s.Index()+1, entryOf(2, 1), nil)
		st := s.Stats()
		if full := s.MemoryIsFull(); full != c.refuse || !full && st.MemoryBytes > limit {
			t.Errorf("%s: %d bytes, full %v, want %v", c.policy, st.MemoryBytes, full, c.refuse)
		}
		if evicts := st.EvictedKeys > 0; evicts == c.refuse {
			t.Errorf("%s has evicted %d keys", c.policy, st.EvictedKeys)
		}
		if lasting := keysWith(s, "lasting"); (lasting < 10*perEntry) != c.evictsLasting {
			t.Errorf("%s has left %d keys of %d without an expiry", c.policy, lasting, 10*perEntry)
		}
		checkStore(t, s)
	}
}

// TestEvictionIsBounded: after the limit was lowered, the evictions take several entries.
// NextExpiry asks for the next entry immediately, until there is nothing left to evict.
func TestEvictionIsBounded(t *testing.T) {
	s := newest(Config{})
	const keys = 3 * maxEvictedPerEntry
	var cmds []Command
	for i := range keys {
		cmds = append(cmds, commandIn(0, "SET", fmt.Sprint(i), "v", "PX", "1000000"))
	}
	s.Apply(1, entryOf(1, 1, append(cmds, commandIn(0, "SET", "lasting", "v"))...), nil)
	s.Apply(2, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "maxmemory", "1", "maxmemory-policy", "volatile-ttl")), nil)
	for left := keys - maxEvictedPerEntry; left > 0; left -= maxEvictedPerEntry {
		if ms, ok := s.NextExpiry(); !ok || ms != s.Now() || s.MemoryIsFull() {
			t.Fatalf("with %d keys too many the next entry is wanted at %d, %v", left, ms, ok)
		}
		s.Apply(s.Index()+1, entryOf(1, 1), nil)
		if got := s.Stats().Keys; got != left-maxEvictedPerEntry+1 {
			t.Fatalf("%d keys of %d are left after one entry", got, left)
		}
	}
	if _, ok := s.NextExpiry(); ok || !s.MemoryIsFull() {
		t.Error("nothing can be evicted, and NextExpiry wants an entry, or there is room")
	}
}

// TestEvictedKeysAreReported: a key is reported as one change, and so is a field of a hash with
// expiring fields.
func TestEvictedKeysAreReported(t *testing.T) {
	s, h := newest(Config{}), &heard{}
	s.Listen(h)
	s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "k", "v", "PX", "10"), commandIn(0, "HSET", "h", "f", "1", "g", "2"),
		commandIn(0, "HPEXPIRE", "h", "20", "FIELDS", "1", "f")), nil)
	h.changes = nil
	s.Apply(2, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "maxmemory", "1", "maxmemory-policy", "volatile-random")), nil)
	var got []string
	for _, c := range h.changes {
		got = append(got, fmt.Sprintf("%s %s", c.Event, showWords(c.Command)))
	}
	if want := "evicted DEL k, hexpired HDEL h f"; strings.Join(got, ", ") != want {
		t.Errorf("reported %q, want %q", got, want)
	}
}

func showWords(words [][]byte) string {
	var text []string
	for _, w := range words {
		text = append(text, string(w))
	}
	return strings.Join(text, " ")
}

// TestMaxMemory: the limit is the value of CONFIG SET or, if there is none, the value with
// which the nodes were started.
func TestMaxMemory(t *testing.T) {
	s := newest(Config{})
	want := func(bytes int64) {
		t.Helper()
		if got := s.settings.MaxMemoryBytes(); got != bytes {
			t.Errorf("maxmemory is %d, want %d", got, bytes)
		}
	}
	set := func(value string) {
		t.Helper()
		executeAlone(s, commandIn(0, "REDOUBT", "SET", "maxmemory", value))
	}
	want(0)
	s.Apply(1, MaxMemoryEntry(5000), nil)
	want(5000)
	set("1kb")
	want(1024)
	set("0")
	want(0)
	set("auto")
	want(5000)
}

func BenchmarkEvict(b *testing.B) {
	for _, policy := range policyNames[1:] {
		b.Run(policy, func(b *testing.B) {
			s := newest(Config{})
			var cmds []Command
			for i := range 500_000 {
				cmds = append(cmds, commandIn(0, "SET", fmt.Sprint("key:", i), value16, "PX", fmt.Sprint(1_000_000+i*7919%1_000_000)))
			}
			s.Apply(1, entryOf(1, 1, cmds...), nil)
			s.settings[maxMemory], s.settings[maxMemoryPolicy] = 1, uint64(policyIndex(policy))
			seeds := seeds{1}
			for b.Loop() {
				if s.space.Len(0) < 1000 {
					b.Skip("too few keys")
				}
				s.evictOne(&seeds)
			}
		})
	}
}

func policyIndex(name string) int64 {
	n, _ := parseSetting(maxMemoryPolicy, name)
	return n
}

// TestScriptsWithoutMemory: a script must not add data when memory is full. But it may continue
// if it has already written something, or if its flags allow it.
func TestScriptsWithoutMemory(t *testing.T) {
	s := newSession(2, wallClock)
	s.expect(t, "default", "SET a 1", "OK")
	s.expect(t, "default", "REDOUBT SET maxmemory 1", "OK")
	const set = `return redis.call('set', 'b', 'x')" 0`
	if reply := s.say(t, "default", `EVAL "`+set); !strings.HasPrefix(reply, "-"+resp.ErrOOM) {
		t.Errorf("a script that adds data: %s", reply)
	}
	s.expect(t, "default", `EVAL "redis.call('del', 'a') `+set, "OK")
	s.expect(t, "default", `EVAL "#!lua\n`+set, "-"+resp.ErrOOM)
	s.expect(t, "default", `EVAL "#!lua flags=allow-oom\n`+set, "OK")
}

// withExpired returns a store at time 1000, with keys that expire at 1500.
func withExpired(keys int) *Store {
	return (&shape{fill: "for i=1,n do r('set','old'..i,'v','pxat',1500) end"}).store(HighestLevel, keys)
}

// However writes create keys and fields with a short life, each entry removes at least as many.
func TestExpiryKeepsUpWithWrites(t *testing.T) {
	const perEntry = 1000
	for name, batchOf := range map[string]func(round int) []Command{
		"pipeline": func(round int) (batch []Command) {
			for i := range perEntry {
				batch = append(batch, commandIn(0, "SET", fmt.Sprint(round, ":", i), "v", "PX", "1"))
			}
			return batch
		},
		"script": func(round int) []Command {
			return []Command{commandIn(0, "EVAL", "for i=1,1000 do redis.call('psetex',ARGV[1]..':'..i,1,'v') end", "0", fmt.Sprint(round))}
		},
		"fields": func(round int) []Command {
			words := []string{"HSETEX", fmt.Sprint(round), "PX", "1", "FIELDS", fmt.Sprint(perEntry)}
			for i := range perEntry {
				words = append(words, fmt.Sprint(i), "v")
			}
			return []Command{commandIn(0, words...)}
		},
	} {
		s := newest(Config{})
		for round := range 10 {
			s.Apply(s.Index()+1, entryOf(int64(1000+2*round), 1, batchOf(round)...), nil)
			if s.hasExpired() {
				t.Fatalf("%s: expired keys stay after entry %d", name, round)
			}
		}
	}
}

// No write is refused and no live key is evicted while expired keys take the memory.
func TestExpiredKeysMakeRoom(t *testing.T) {
	full := withExpired(20_000)
	for policy := range policyNames {
		s := restored(t, full)
		s.settings[maxMemory], s.settings[maxMemoryOfNodes] = uint64(s.MemoryBytes()), uint64(s.MemoryBytes())
		s.settings[maxMemoryPolicy] = uint64(policy)
		value := strings.Repeat("x", int(s.MemoryBytes()/4))
		for i := range 3 {
			s.Apply(s.Index()+1, entryOf(2000, 1, commandIn(0, "SET", fmt.Sprint(i), value, "EX", "100")), nil)
			if s.MemoryIsFull() || s.evicted > 0 {
				t.Fatalf("%s, value %d: full %v, %d evicted", policyNames[policy], i, s.MemoryIsFull(), s.evicted)
			}
		}
	}
}

func TestLockIsHandedOverBehindExpiredKeys(t *testing.T) {
	s, waits := withExpired(3*maxExpiredPerTick), commandsOf("REDOUBT LOCK l second 9000 BLOCK 0")[0]
	waits.Waiting = &Waiting{}
	applyAlone(s, commandsOf("REDOUBT LOCK l first 600")...)
	applyAlone(s, waits)
	for _, step := range []struct{ ms, woken int }{{1600, 0}, {1601, 1}} {
		s.Apply(s.Index()+1, entryOf(int64(step.ms), 1), nil)
		if woken := len(s.Woken()); woken != step.woken || !s.hasExpired() {
			t.Errorf("at %d, %d clients are woken; other expired keys stay: %v", step.ms, woken, s.hasExpired())
		}
	}
}
