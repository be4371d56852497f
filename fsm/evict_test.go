package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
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
	slow.Test(t)
	const perEntry, limit = 100, 200_000
	for _, c := range []struct {
		policy                string
		evictsLasting, refuse bool
	}{
		{"noeviction", false, true},
		{"volatile-ttl", false, false},
		{"volatile-random", false, false},
		{"allkeys-random", true, false},
		{"volatile-lru", false, false},
		{"volatile-lfu", false, false},
		{"volatile-lrm", false, false},
		{"allkeys-lru", true, false},
		{"allkeys-lfu", true, false},
		{"allkeys-lrm", true, false},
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
				node.Apply(node.Index()+1, entryOf(2, entry, cmds...), nil)
			}
			evictAsLeader(s, twin)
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

// splitPages leaves the same keys in other pages.
func splitPages(s *keyspace.Space) {
	for i := range 2000 {
		r := keyspace.Record{Kind: keyspace.String, Key: fmt.Append(nil, "passing", i), Short: make([]byte, 900)}
		s.Put(0, s.Place(r.Key), &r)
	}
	for i := range 2000 {
		key := fmt.Append(nil, "passing", i)
		s.Remove(0, s.Place(key), key)
	}
}

// The pages of two nodes may begin at other keys. No choice of a key may depend on that.
func TestKeysWithTheLatestExpiryAreEvictedAlikeOnAllNodes(t *testing.T) {
	slow.Test(t)
	for _, policy := range policyNames()[1:] {
		c := newCache(t, policy)
		c.each(20_000, "SET lasting# v")
		c.each(300, "SET latest# v PXAT 9223372036854775807")
		c.each(300, "SET soon# v EX 99999#")
		c.do(c.leader, "REDOUBT LOCK soonest owner 60000")
		splitPages(c.follower.space)
		c.limitTo(c.leader.MemoryBytes() - 4000)
		evictAsLeader(c.leader, c.follower)
		if c.leader.Hash() != c.follower.Hash() {
			t.Errorf("%s: two nodes have evicted different keys", policy)
		}
	}
}

// TestEvictionIsBounded: after the limit was lowered, the evictions take several entries.
// The store asks for the next entry immediately, until there is nothing left to evict.
func TestEvictionIsBounded(t *testing.T) {
	s := newest(Config{})
	const keys = 3 * piecesWithoutBudget
	var cmds []Command
	for i := range keys {
		cmds = append(cmds, commandIn(0, "SET", fmt.Sprint(i), "v", "PX", "1000000"))
	}
	s.Apply(1, entryOf(1, 1, append(cmds, commandIn(0, "SET", "lasting", "v"))...), nil)
	s.Apply(2, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "maxmemory", "1", "maxmemory-policy", "volatile-ttl")), nil)
	for left := keys - piecesWithoutBudget; left > 0; left -= piecesWithoutBudget {
		if !s.HasBackgroundWork() || s.MemoryIsFull() {
			t.Fatalf("with %d keys too many, no entry is wanted, or the memory is full", left)
		}
		s.Apply(s.Index()+1, entryOf(1, 1), nil)
		if got := s.Stats().Keys; got != left-piecesWithoutBudget+1 {
			t.Fatalf("%d keys of %d are left after one entry", got, left)
		}
	}
	if s.HasBackgroundWork() || !s.MemoryIsFull() {
		t.Error("nothing can be evicted, and the store wants an entry, or there is room")
	}
}

// TestEvictedKeysAreReported: a key is reported as one change, and so is a field of a hash with
// expiring fields.
func TestEvictedKeysAreReported(t *testing.T) {
	s, h := newest(Config{}), &heard{}
	s.Listen(h)
	s.applyHeard(1, entryOf(1, 1, commandIn(0, "SET", "k", "v", "PX", "10"), commandIn(0, "HSET", "h", "f", "1", "g", "2"),
		commandIn(0, "HPEXPIRE", "h", "20", "FIELDS", "1", "f")), nil)
	h.changes = nil
	s.applyHeard(2, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "maxmemory", "1", "maxmemory-policy", "volatile-random")), nil)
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

func TestOnlyShortDisksLowerTheLimitBelowTheDataOfACache(t *testing.T) {
	for _, test := range []struct {
		settings string
		entry    []byte
		isTaken  bool
	}{
		{"maxmemory-policy allkeys-random", MaxMemoryOfDisksEntry(1), true},
		{"maxmemory-policy allkeys-random", MaxMemoryEntry(1), false},
		{"maxmemory-policy noeviction", MaxMemoryOfDisksEntry(1), false},
		{"maxmemory-policy allkeys-random maxmemory 1gb", MaxMemoryOfDisksEntry(1), false},
	} {
		s := New(Config{})
		s.Apply(1, entryOf(1, 1, commandsOf("SET k v", "REDOUBT SET "+test.settings)...), nil)
		s.Apply(2, test.entry, nil)
		if isTaken := s.MaxMemoryOfNodes() == 1; isTaken != test.isTaken || isTaken != (s.Stats().Keys == 0) {
			t.Errorf("%+v: the limit is %d, with %d keys", test, s.MaxMemoryOfNodes(), s.Stats().Keys)
		}
	}
}

func BenchmarkEvict(b *testing.B) {
	for _, policy := range policyNames()[1:] {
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

func TestRefusalInAScriptNamesItsLimit(t *testing.T) {
	s := newest(Config{})
	s.Apply(s.Index()+1, MaxPinnedEntry(s.PinnedBytes()+1), nil)
	executeLine(s, "SET a 1")
	reply, _ := executeLine(s, "EVAL return(redis.pcall('set','b','x').err) 0")
	if !strings.HasSuffix(reply, "\n"+resp.ErrOOMByPinned+"\r\n") {
		t.Errorf("got %q", reply)
	}
}

func victimsEntry(s *Store, seed uint64) []byte { return s.WithVictims(entryOf(0, seed)) }

// evictAsLeader lets the first node name victims until there is room, and applies these entries on all nodes.
func evictAsLeader(nodes ...*Store) {
	for leader := nodes[0]; leader.NeedsVictims(); {
		entry, evicted := victimsEntry(leader, leader.Index()), leader.evicted
		for _, s := range nodes {
			s.Apply(s.Index()+1, entry, nil)
		}
		if leader.evicted == evicted {
			panic("the victims stay")
		}
	}
}

// cache is a leader and a follower. Each command takes 10 ms.
type cache struct {
	t                *testing.T
	leader, follower *Store
	nowMs            int64
}

func newCache(t *testing.T, policy string) *cache {
	c := &cache{t: t, leader: newest(Config{}), follower: newest(Config{}), nowMs: 1_800_000_000_000}
	c.do(c.leader, "REDOUBT SET maxmemory-policy "+policy)
	return c
}

// send executes a batch of a client of one node. The other node gets its report, but no victims are named.
func (c *cache) send(at *Store, batch ...Command) string {
	c.nowMs += 10
	other := c.leader
	if at == c.leader {
		other = c.follower
	}
	entry := entryOf(c.nowMs, uint64(c.nowMs), batch...)
	replies := at.ApplyBatch(at.Index()+1, entry, batch, nil).Replies
	other.Replay(other.Index()+1, entry, nil)
	at.RecordAccesses()
	other.MergeAccesses(at.AccessReport())
	if at.postponed > 0 || at.Hash() != other.Hash() {
		c.t.Fatalf("%d commands are postponed; the hashes are %x and %x", at.postponed, at.Hash(), other.Hash())
	}
	return string(replies)
}

func (c *cache) do(at *Store, lines ...string) string { return c.send(at, commandsOf(lines...)...) }

// each sends a command n times to the follower, with the numbers from 0 in place of #.
func (c *cache) each(n int, line string) {
	lines := make([]string, n)
	for i := range lines {
		lines[i] = strings.ReplaceAll(line, "#", fmt.Sprint(i))
	}
	c.do(c.follower, lines...)
}

func (c *cache) limitTo(bytes int64) { c.do(c.leader, fmt.Sprint("REDOUBT SET maxmemory ", bytes)) }

// Only the follower is read. The limit has room for a quarter of the keys.
func TestVictimsAreTheColdKeys(t *testing.T) {
	slow.Test(t)
	for policy, survivors := range map[string]string{
		"allkeys-lru": "recent", "volatile-lru": "recent", "allkeys-lfu": "frequent", "volatile-lfu": "frequent",
		"allkeys-lrm": "written", "volatile-lrm": "written",
	} {
		c := newCache(t, policy)
		for _, name := range []string{"recent", "frequent"} {
			c.each(200, "SET "+name+"# v EX 9999")
		}
		c.each(3000, "SET {cold}# v EX 9999")
		c.each(200, "SET written# v EX 9999")
		for range 60 {
			c.each(200, "GET frequent#")
		}
		for _, line := range []string{"GET {cold}#", "EXISTS {cold}#", "TYPE {cold}#", "TTL {cold}#"} {
			c.each(3000, line)
			c.nowMs += 1000
			if line == "GET {cold}#" {
				c.each(200, "GET recent#")
			}
		}
		c.limitTo(c.leader.MemoryBytes() / 4)
		evictAsLeader(c.leader, c.follower)
		if n := keysWith(c.follower, survivors); n < 196 || c.follower.excessBytes() > 0 {
			t.Errorf("%s: %d %s keys of 200 are left, with %d bytes too many", policy, n, survivors, c.follower.excessBytes())
		}
	}
}

// New keys have the lowest counters. They must stay long enough to be read.
func TestLFUGivesNewKeysTime(t *testing.T) {
	c := newCache(t, "allkeys-lfu")
	c.each(3000, "SET old# v")
	c.each(3000, "GET old#")
	c.nowMs += 1000
	c.each(200, "SET new# v")
	c.limitTo(c.leader.MemoryBytes() / 2)
	evictAsLeader(c.leader, c.follower)
	if n := keysWith(c.follower, "new"); n < 196 {
		t.Errorf("%d new keys of 200 are left", n)
	}
}

// Something happens between the choice of the victims and their entry.
func TestVictimsAreOnlyAdvice(t *testing.T) {
	for line, evicted := range map[string]uint64{
		"GET k":                     1,
		"SET k new":                 0,
		"REDOUBT EXTEND k v 9000":   0,
		"REDOUBT SET maxmemory 1mb": 0,
		"REDOUBT SET maxmemory-policy noeviction":   0,
		"REDOUBT SET maxmemory-policy volatile-lru": 0,
		"REDOUBT SET import-mode yes":               0,
		"SWAPDB 0 1":                                0,
	} {
		c := newCache(t, "allkeys-lru")
		c.do(c.leader, "SET k v")
		c.limitTo(1)
		entry := victimsEntry(c.leader, 1)
		c.do(c.leader, "SET later v", line)
		c.follower.Apply(c.follower.Index()+1, entry, nil)
		if c.follower.evicted != evicted {
			t.Errorf("after %s, %d keys are evicted", line, c.follower.evicted)
		}
	}
}

func TestAnyListOfVictimsIsValid(t *testing.T) {
	c := newCache(t, "allkeys-lru")
	c.each(2, "SET k# v")
	c.limitTo(1)
	entry := victimsEntry(c.leader, 1)
	for end := headerLength; end <= len(entry); end++ {
		damaged := append(slices.Clone(entry[:end]), tagVictims, 0xff, 0xff)
		if err := CheckEntry(damaged, DefaultDatabases); err != nil || HasCommands(damaged) {
			t.Fatalf("%q: %v", damaged, err)
		}
		restored(t, c.leader).Apply(c.leader.Index()+1, damaged, nil)
	}
}

// The leader names no victims. Then the data passes the limit by a bounded amount, and no write is refused.
func TestEntriesEvictWhenTheLeaderIsLate(t *testing.T) {
	const limit, valueBytes = 4 << 20, 500_000
	c := newCache(t, "allkeys-lru")
	c.send(c.leader, commandsOf(fmt.Sprint("REDOUBT SET maxmemory-nodes ", limit))...)
	for i := range 80 {
		c.do(c.leader, fmt.Sprint("SETRANGE k", i, " ", valueBytes, " x"))
		written, excess := int64(i+1)*(valueBytes+valueBytes/10), c.leader.excessBytes()
		if c.leader.MemoryIsFull() || excess > minOvershootBytes || c.leader.evicted > 0 && written < limit+minOvershootBytes {
			t.Fatalf("after %d values: %d bytes too many, %d evicted", i+1, excess, c.leader.evicted)
		}
	}
	evicted := c.leader.evicted
	c.limitTo(1)
	if c.leader.evicted > evicted || !c.leader.NeedsVictims() {
		t.Errorf("a lower limit evicts %d random keys, or needs no victims", c.leader.evicted-evicted)
	}
}

// With every policy, all other keys go, however rare they are among the locks. Then the memory is full.
func TestLocksAreNeverEvicted(t *testing.T) {
	for _, policy := range policyNames()[1:] {
		c := newCache(t, policy)
		c.each(500, "REDOUBT LOCK lock# owner 60000")
		c.do(c.leader, "SET lock-extended owner PX 9000", "REDOUBT EXTEND lock-extended owner 60000",
			"REDOUBT LOCK overwritten owner 60000", "SET overwritten x KEEPTTL",
			"SET late v PXAT 9223372036854775807", "SET later v EX 99999")
		c.follower = restored(t, c.follower)
		c.limitTo(1)
		evictAsLeader(c.leader, c.follower)
		c.send(c.leader, transactionOf(1, "SETRANGE large 20000000 x", "EXPIRE large 99999"))
		evictAsLeader(c.leader, c.follower)
		if s := c.follower; keysWith(s, "lock") != 501 || keysWith(s, "") != 501 || !s.MemoryIsFull() {
			t.Errorf("%s: %d locks and %d keys are left", policy, keysWith(s, "lock"), keysWith(s, ""))
		}
		checkStore(t, c.follower)
	}
}

// The follower's client sends the commands 100 s after the key was written. Both nodes are asked 10 s later.
func TestWhatCountsAsAnAccess(t *testing.T) {
	const idle, freq = "OBJECT IDLETIME k", "OBJECT FREQ k"
	restore := func(option, value string) []Command {
		return []Command{commandIn(0, "RESTORE", "k", "0", dumpOfString("v"), "REPLACE", option, value)}
	}
	noTouch := func(line string) []Command {
		batch := commandsOf(line)
		batch[0].NoTouch = true
		return batch
	}
	for i, tt := range []struct {
		policy string
		batch  []Command
		ask    string
		want   int
	}{
		{"allkeys-lru", commandsOf("GET k"), idle, 10},
		{"allkeys-lru", commandsOf("SETNX k w"), idle, 10},
		{"allkeys-lru", commandsOf("MGET a k"), idle, 10},
		{"allkeys-lru", []Command{commandIn(0, "EVAL", "return redis.call('get','k')", "0")}, idle, 10},
		{"allkeys-lru", []Command{transactionOf(1, "SET a 1", "STRLEN k")}, idle, 10},
		{"allkeys-lru", []Command{commandIn(1, "GET", "k")}, idle, 110},
		{"allkeys-lru", commandsOf("TYPE k", "EXISTS k", "PTTL k", "OBJECT ENCODING k", "MEMORY USAGE k", "SCAN 0"), idle, 110},
		{"allkeys-lru", noTouch("GET k"), idle, 110},
		{"allkeys-lru", noTouch("SETNX k w"), idle, 110},
		{"allkeys-lru", noTouch("TOUCH k"), idle, 10},
		{"allkeys-lru", restore("IDLETIME", "1000"), idle, 1010},
		{"allkeys-lru", restore("FREQ", "100"), idle, 10},
		{"allkeys-lrm", commandsOf("GET k"), idle, 110},
		{"allkeys-lrm", commandsOf("TOUCH k"), idle, 10},
		{"allkeys-lrm", restore("IDLETIME", "1000"), idle, 1010},
		{"allkeys-lfu", commandsOf("TYPE k"), freq, 4},
		{"allkeys-lfu", commandsOf("GET k"), freq, 6},
		{"allkeys-lfu", commandsOf("SET k w"), freq, 6},
		{"allkeys-lfu", commandsOf("DEL k", "SET k w"), freq, 5},
		{"allkeys-lfu", commandsOf("REDOUBT SET lfu-log-factor 0 lfu-decay-time 0", "GET k", "GET k", "GET k"), freq, 8},
		{"allkeys-lfu", restore("FREQ", "100"), freq, 100},
	} {
		c := newCache(t, tt.policy)
		c.do(c.leader, "SET k v")
		c.nowMs += 100_000
		c.send(c.follower, tt.batch...)
		c.nowMs += 10_100
		c.send(c.leader)
		ask, want := commandsOf(tt.ask), fmt.Sprintf(":%d\r\n", tt.want)
		for name, s := range map[string]*Store{"leader": c.leader, "follower": c.follower, "view": c.leader.ViewFor(ask)} {
			if got := string(s.ReadBatch(ask, 1, nil)); got != want {
				t.Errorf("row %d, %s: %s replies %q, want %d", i, name, tt.ask, got, tt.want)
			}
		}
	}
}

func dumpOfString(value string) string {
	s := newest(Config{})
	reply := applyAlone(s, commandIn(0, "SET", "k", value), commandIn(0, "DUMP", "k"))
	_, payload, _ := strings.Cut(strings.TrimPrefix(reply, "+OK\r\n"), "\r\n")
	return strings.TrimSuffix(payload, "\r\n")
}

// A script stores what OBJECT says. Only the leader knows of the reads.
func TestEntriesDoNotSeeAccesses(t *testing.T) {
	for policy, subcommand := range map[string]string{"allkeys-lrm": "IDLETIME", "allkeys-lfu": "FREQ"} {
		c := newCache(t, policy)
		c.do(c.leader, "SET k v")
		c.nowMs += 5000
		c.send(c.leader)
		c.leader.ReadBatch(commandsOf("GET k", "TOUCH k"), 1, nil)
		script := commandIn(0, "EVAL", "redis.call('set','seen',redis.call('object',ARGV[1],'k'))", "0", subcommand)
		if got := c.send(c.leader, script, commandsOf("GET seen")[0]); got != "$-1\r\n$1\r\n5\r\n" {
			t.Errorf("%s: got %q", policy, got)
		}
	}
}

// A job deletes idle keys. It must not take one that was just read at any node, however it asks.
func TestIdleTimeIsRightOrAnError(t *testing.T) {
	const keys = 5000 // so that some buckets of the table overflow
	for _, policy := range policyNames() {
		if strings.HasSuffix(policy, "lrm") { // there it is the time since the last change, as in Redis
			continue
		}
		c := newCache(t, policy)
		c.send(c.leader, commandIn(0, "EVAL", "for i=0,ARGV[1] do redis.call('set',i,1) end", "0", fmt.Sprint(keys)))
		c.nowMs += 100_000
		c.send(c.leader)
		for range 2 { // the table grows during the first pass
			for i := range keys {
				c.do([]*Store{c.leader, c.follower}[i%2], fmt.Sprint("GET ", i))
			}
			c.nowMs += 100
		}
		const sinceReadSeconds = keys*10/1000 + 1
		wrong := map[string]int{}
		for i := range keys {
			ask := commandsOf(fmt.Sprint("OBJECT IDLETIME ", i))
			script := commandIn(0, "EVAL", "redis.call('set','w',1) return redis.call('object','idletime',ARGV[1])", "0", fmt.Sprint(i))
			view, nowMs := c.follower.ViewFor(ask), c.nowMs
			replies := map[string]string{"view": string(view.ReadBatch(ask, 1, nil))}
			c.follower.EndView(view)
			replies["leader"], replies["follower"] = string(c.leader.ReadBatch(ask, 1, nil)), string(c.follower.ReadBatch(ask, 1, nil))
			if i%100 == 0 {
				replies["script"] = string(c.leader.ApplyBatch(c.leader.Index()+1, entryOf(nowMs, 1, script), []Command{script}, nil).Replies)
			}
			for way, reply := range replies {
				seconds, isNumber := resp.ParseInt([]byte(strings.Trim(reply, ":\r\n")))
				if isNumber != (strings.HasSuffix(policy, "lru") && way != "script") || seconds > sinceReadSeconds {
					wrong[way]++
				}
			}
		}
		if len(wrong) > 0 {
			t.Errorf("%s: wrong replies for %d keys: %v", policy, keys, wrong)
		}
	}
}

// Nobody writes, so log time stands still.
func TestAccessesHaveTheTimeOfTheNode(t *testing.T) {
	c := newCache(t, "allkeys-lru")
	c.do(c.leader, "MSET a 1 b 1 c 1")
	c.leader.SetUptime(60_000)
	c.leader.ReadBatch(commandsOf("GET a"), 1, nil)
	view := c.leader.View()
	view.ReadBatch(commandsOf("GET b"), 1, nil)
	c.leader.EndView(view)
	c.leader.RecordAccesses()
	installed := restored(t, c.leader)
	installed.InheritAccesses(c.leader)
	c.leader, c.nowMs = installed, c.nowMs+70_100
	if got := c.do(c.leader, "OBJECT IDLETIME a", "OBJECT IDLETIME b", "OBJECT IDLETIME c"); got != ":10\r\n:10\r\n:70\r\n" {
		t.Errorf("the keys are idle for %q", got)
	}
}

// withExpired returns a store at time 1000, with keys that expire at 1500.
func withExpired(keys int) *Store {
	return (&shape{fill: "for i=1,n do r('set','old'..i,'v','pxat',1500) end"}).store(keys)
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
	for policy := range policies {
		s := restored(t, full)
		s.settings[maxMemory], s.settings[maxMemoryOfNodes] = uint64(s.MemoryBytes()), uint64(s.MemoryBytes())
		s.settings[maxMemoryPolicy] = uint64(policy)
		value := strings.Repeat("x", int(s.MemoryBytes()/4))
		for i := range 3 {
			s.Apply(s.Index()+1, entryOf(2000, 1, commandIn(0, "SET", fmt.Sprint(i), value, "EX", "100")), nil)
			if s.MemoryIsFull() || s.evicted > 0 {
				t.Fatalf("%s, value %d: full %v, %d evicted", policies[policy].name, i, s.MemoryIsFull(), s.evicted)
			}
		}
	}
}

func TestLockIsHandedOverBehindExpiredKeys(t *testing.T) {
	s, waits := withExpired(3*piecesWithoutBudget), commandsOf("REDOUBT LOCK l second 9000 BLOCK 0")[0]
	waits.Waiting = &Waiting{}
	applyAlone(s, commandsOf("REDOUBT LOCK l first 600")...)
	applyAlone(s, waits)
	for _, step := range []struct{ ms, woken int }{{1600, 0}, {1601, 1}} {
		s.Apply(s.Index()+1, entryOf(int64(step.ms), 1), nil)
		if woken := len(s.takeWoken()); woken != step.woken || !s.hasExpired() {
			t.Errorf("at %d, %d clients are woken; other expired keys stay: %v", step.ms, woken, s.hasExpired())
		}
	}
}

// As in Redis, maxmemory 0 turns eviction off. The limit for pinned data then refuses writes.
func TestNoEvictionWithoutMaxMemory(t *testing.T) {
	full := (&shape{fill: "for i=1,n do r('set',i,'v','ex',999) end"}).store(1000)
	for number, policy := range policies {
		for _, tt := range []struct {
			limit, ofNodes uint64
			evicts         bool
		}{
			{0, 1 << 30, false},
			{1<<64 + automatic, 0, false},
			{1 << 30, 0, true},
			{1<<64 + automatic, 1 << 30, true},
		} {
			s := fork(full)
			s.settings[maxMemoryPolicy], s.settings[maxPinned] = uint64(number), uint64(s.PinnedBytes()/2)
			s.settings[maxMemory], s.settings[maxMemoryOfNodes] = tt.limit, tt.ofNodes
			applyAlone(s)
			tickWhileDue(s)
			if evicts := tt.evicts && policy.order != evictsNothing; (s.evicted > 0) != evicts || s.MemoryIsFull() == evicts {
				t.Errorf("%s, %+v: %d keys are evicted; full: %t", policy.name, tt, s.evicted, s.MemoryIsFull())
			}
		}
	}
}

// A crash after a change of the policy leaves the file of an earlier stop.
func TestASavedTableOfAnotherPolicyIsDropped(t *testing.T) {
	old := newest(Config{})
	applyAlone(old, commandsOf("REDOUBT SET maxmemory-policy allkeys-lfu", "SET k v", "TOUCH k")...)
	old.RecordAccesses()
	var file bytes.Buffer
	if err := old.AccessesToSave()(&file); err != nil {
		t.Fatal(err)
	}
	for line, times := range map[string]int{"TOUCH k": 2, "DEL other": 2 * maxEntriesBeforePolicy} {
		var saved SavedAccesses
		if err := saved.Load(bytes.NewReader(file.Bytes())); err != nil {
			t.Fatal(err)
		}
		s := newest(Config{})
		s.TakeAccesses(&saved)
		applyAlone(s, commandsOf("REDOUBT SET maxmemory-policy allkeys-lru", "SET k v")...)
		for range times {
			applyAlone(s, commandsOf(line)...)
			s.RecordAccesses()
		}
		if s.observer.saved.table != nil {
			t.Errorf("the table still waits after %s", line)
		}
	}
}

// The leader names no victims here. Tiny keys must make room for each other, and long ones may be refused.
func TestTheKeysOfACacheStayNearTheirLimit(t *testing.T) {
	slow.Nightly(t)
	const keyBytes = 8 << 20
	for _, policy := range []string{"allkeys-lru", "allkeys-random"} {
		for _, tt := range []struct{ nameBytes, keys int }{{1, 20_000}, {1100, 2000}} {
			s := storeWithKeyLimit(newest(Config{}), keyBytes, 0)
			applyAlone(s, commandsOf("REDOUBT SET maxmemory-policy "+policy)...)
			for round := range 60 {
				args := []string{"MSET"}
				for i := range tt.keys {
					args = append(args, fmt.Sprintf("%0*x", tt.nameBytes, round*tt.keys+i), "v")
				}
				reply := applyAlone(s, commandIn(0, args...))
				isRefused := reply[0] == '-' && (tt.nameBytes == 1 || round == 0)
				if isRefused || s.PinnedBytes() > keyBytes+keyOvershootBytes(keyBytes)+2*quotaBytes {
					t.Fatalf("%s, %+v: %d KB are pinned after %d writes: %.30q", policy, tt, s.PinnedBytes()>>10, round, reply)
				}
			}
		}
	}
}

func TestTinyKeysGiveWayToLongOnesAndHaveASmallTable(t *testing.T) {
	slow.Test(t)
	const keyBytes = 8 << 20
	s := storeWithKeyLimit(newest(Config{}), keyBytes, 0)
	applyAlone(s, commandsOf("REDOUBT SET maxmemory-policy allkeys-lru")...)
	write := func(round, keys, nameBytes int) (reply string) {
		args := []string{"MSET"}
		for i := range keys {
			args = append(args, fmt.Sprintf("%0*x", nameBytes, round*keys+i), "")
			s.observer.accesses.Touch(s.accessHash(0, []byte(args[len(args)-2])))
		}
		defer s.RecordAccesses()
		return applyAlone(s, commandIn(0, args...))
	}
	for round := range 25 {
		write(round, 20_000, 1)
	}
	if bytes := s.AccessTableBytes(); bytes == 0 || bytes > s.settings.leastPlan().MaxAccessTableBytes() {
		t.Errorf("the table has %d KB", bytes>>10)
	}
	for round := range 20 {
		if reply := write(round, 500, 1000); reply[0] == '-' {
			t.Fatalf("round %d: %.50q", round, reply)
		}
	}
}

// The values of the evicted keys free as many bytes as the new names take, but they were not pinned.
func TestLongNamesEvictUntilThePinnedBytesAreFree(t *testing.T) {
	slow.Test(t)
	const keyBytes = 8 << 20
	s := storeWithKeyLimit(newest(Config{}), keyBytes, 0)
	applyAlone(s, commandsOf("REDOUBT SET maxmemory-policy allkeys-lru")...)
	write := func(round, keys, nameBytes, valueBytes int) {
		args := []string{"MSET"}
		for i := range keys {
			args = append(args, fmt.Sprintf("%0*x", nameBytes, round*keys+i), strings.Repeat("v", valueBytes))
		}
		reply := applyAlone(s, commandIn(0, args...))
		if reply[0] == '-' || s.PinnedBytes() > keyBytes+keyOvershootBytes(keyBytes)/2 {
			t.Fatalf("names of %d bytes, round %d: %.50q with %d KB of keys", nameBytes, round, reply, s.PinnedBytes()>>10)
		}
	}
	for round := 0; s.PinnedBytes() < keyBytes; round++ {
		write(round, 5000, 1, 100)
	}
	for round := range 20 {
		write(round, 500, 1000, 0)
	}
}

func TestACacheRefusesWritesWhileItsKeysAreFarAboveTheirLimit(t *testing.T) {
	const keyBytes = 8 << 20
	s := storeWithKeyLimit(newest(Config{}), 4*keyBytes, 0)
	applyAlone(s, commandsOf("REDOUBT SET maxmemory-policy allkeys-lru")...)
	for i := 0; s.PinnedBytes() < 3*keyBytes; i++ {
		applyAlone(s, commandIn(0, "SET", fmt.Sprintf("%0*x", 100_000, i), ""))
	}
	for limit, want := range map[uint64]bool{keyBytes: true, 3*keyBytes - 1<<20: false} {
		s.settings[maxPinned] = limit
		if s.MemoryIsFull() != want {
			t.Errorf("with %d MB of keys and a limit of %d MB, full is %t", s.PinnedBytes()>>20, limit>>20, !want)
		}
	}
}

// As in Redis, only the state before EXEC decides. Otherwise a transfer could take the money and not give it.
func TestATransactionThatCrossesMaxmemoryRunsAllItsScripts(t *testing.T) {
	const give = "return(redis.call('incrby','b',10))"
	for name, script := range map[string]Command{
		"a script":            commandIn(0, "EVAL", give, "0"),
		"a script with flags": commandIn(0, "EVAL", "#!lua\n"+give, "0"),
		"a function":          commandIn(0, "FCALL", "give", "0"),
	} {
		for _, first := range []string{"DECRBY a 10", "REDOUBT ONCE 1-1"} {
			s := newest(Config{})
			applyAlone(s, commandIn(0, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('give', function() "+give+" end)"))
			s.settings[maxMemory] = uint64(s.MemoryBytes()) + 1<<20
			commands := append(commandsOf(first, "SETRANGE blob 3000000 x"), script)
			if reply := applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: commands}}); !strings.HasSuffix(reply, ":10\r\n") {
				t.Errorf("%s after %s: %q", name, first, reply)
			}
			if reply := applyAlone(s, script); !strings.Contains(reply, "OOM") {
				t.Errorf("%s on the full node: %q", name, reply)
			}
		}
	}
}
