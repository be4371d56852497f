package fsm

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/lab/commandgen"
	"redoubt/resp"
)

const (
	someDateMs = 1_800_000_000_000
	oneYearMs  = 365 * 24 * 3_600_000
)

// dated is a store that is restored from a snapshot before each entry.
type dated struct {
	*Store
	t *testing.T
}

func newDated(t *testing.T, shifts ...int64) *dated {
	d := &dated{newest(Config{}), t}
	for _, ms := range shifts {
		d.applyHeard(d.Index()+1, entryOf(someDateMs+ms, 1), nil)
	}
	return d
}

func (d *dated) at(ms int64, args ...string) []byte {
	d.Store = restored(d.t, d.View())
	c := commandIn(0, args...)
	return d.applyBatchHeard(d.Index()+1, entryOf(someDateMs+ms, 1, c), []Command{c}, nil).Replies
}

func (d *dated) want(ms int64, line, reply string) {
	d.t.Helper()
	if got := showReply(d.at(ms, strings.Fields(line)...)); !strings.HasPrefix(got, reply) {
		d.t.Errorf("at %d ms, %s replied %s, want %s", ms, line, got, reply)
	}
}

// datedChanges writes down the changes with their times.
type datedChanges struct {
	Listener
	text []byte
}

func (l *datedChanges) Changed(c *Change) {
	l.text = fmt.Appendf(l.text, "%d %q\n", c.TimeMs, c.Command)
}
func (l *datedChanges) ChangesEnd() {}

func (l *datedChanges) Missed()                 { panic("the listener has missed reports") }
func (l *datedChanges) HearsChanges() bool      { return true }
func (l *datedChanges) UsersChanged(*acl.Users) {}

// Replies, changes and RDB files do not show that the clock was ahead before.
func TestDatesAfterAClockWasAhead(t *testing.T) {
	right, wrong := newDated(t, 0, 0, 0), newDated(t, 0, oneYearMs, 0)
	ms := int64(0)
	both := func(args ...string) (reply []byte) {
		ms += 10
		var seen [2]datedChanges
		for i, d := range []*dated{right, wrong} {
			d.Listen(&seen[i])
			c := commandIn(0, args...)
			reply = d.applyBatchHeard(d.Index()+1, entryOf(someDateMs+ms, 1, c), []Command{c}, nil).Replies
			seen[i].text = append(seen[i].text, reply...)
			_ = d.WriteRDB(RDBOptions{}, func(piece []byte) error { seen[i].text = append(seen[i].text, piece...); return nil })
		}
		if reply[0] == '-' || !bytes.Equal(seen[0].text, seen[1].text) {
			t.Fatalf("%q:\n got %q\nwant %q", args, seen[1].text, seen[0].text)
		}
		return reply
	}
	for line := range strings.SplitSeq(`SET k v EXAT 1800000100; TTL k; EXPIRETIME k; SET k v EX 9; GETEX k PXAT 1800000200000;
		EXPIREAT k 1800000300 GT; PEXPIRE k 5000; PEXPIRETIME k; SET old v; EXPIREAT old 1799999999; SET soon v PXAT 1800000000200;
		HSETEX h EXAT 1800000100 FIELDS 2 a 1 b 2; HEXPIREAT h 1800000200 FIELDS 1 a; HGETEX h EX 50 FIELDS 1 b;
		HPEXPIRE h 7000 FIELDS 1 b; HTTL h FIELDS 2 a b; HPEXPIRETIME h FIELDS 2 a b; HEXPIRETIME h FIELDS 1 a;
		XADD s * f v; XADD s 1900000000000-0 f v; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >;
		XCLAIM s g d 0 1900000000000-0 TIME 1799999990000; XPENDING s g - + 9; XINFO STREAM s FULL; XINFO CONSUMERS s g;
		COPY h h2; RENAME h2 h3; EVAL return(redis.call('time')) 0; REDOUBT ONCE 1800000000000-a INCR n`, ";") {
		both(strings.Fields(line)...)
	}
	for _, key := range []string{"k", "h", "s"} {
		_, payload, _ := strings.Cut(strings.TrimSuffix(string(both("DUMP", key)), "\r\n"), "\r\n")
		both("RESTORE", key, "1800000400000", payload, "REPLACE", "ABSTTL")
		both("RESTORE", key, "4000", payload, "REPLACE")
	}
}

func TestClockThatWasBehindExpiresNothing(t *testing.T) {
	d := newDated(t)
	d.want(0, "SET k v PX 9000", "OK")
	d.want(-oneYearMs, "PTTL k", ":9000")
	d.want(-oneYearMs+1000, "PTTL k", ":8000")
	d.want(1000, "PTTL k", ":8000")
	d.want(1000, "PEXPIRETIME k", ":1800000009000")
}

func TestOnceWhileTheClockJumps(t *testing.T) {
	once := func(ms int64) string { return fmt.Sprintf("REDOUBT ONCE %d-a INCR n", someDateMs+ms) }
	d := newDated(t)
	d.want(0, once(0), ":1")
	d.want(oneYearMs, once(oneYearMs), ":2")
	d.want(1000, once(0), "-FORGOTTEN")
	d.want(1000, once(900), ":3")
	d.want(1000, once(900), ":3")
	d.want(oneYearMs+2*onceMs, once(oneYearMs), "-FORGOTTEN")
	d.want(2000, once(900), "-FORGOTTEN")
	d.want(3000, once(3000), ":4")
	d.want(oneYearMs, once(oneYearMs), "-FORGOTTEN")
}

func TestLimitOfNodesStaysAboveTheData(t *testing.T) {
	d := newDated(t)
	d.want(0, "SETRANGE k 9999 v", ":10000")
	for _, step := range []struct{ says, want int64 }{{100, 0}, {1e6, 1e6}, {100, 1e6}, {1e5, 1e5}, {0, 0}} {
		d.Apply(d.Index()+1, MaxMemoryEntry(step.says), nil)
		if got := d.MaxMemoryOfNodes(); got != step.want {
			t.Errorf("after an entry with %d the limit is %d, want %d", step.says, got, step.want)
		}
	}
}

// An entry whose time is a little earlier does not set the date back.
func TestSmallStepBackKeepsTheTime(t *testing.T) {
	d := newDated(t)
	d.want(0, "SET k v PX 9000", "OK")
	d.want(-ClockStepMs, "PTTL k", ":9000")
	d.want(1000, "PTTL k", ":8000")
}

// counterModel describes what a Redis cannot show, for counters in one database: log time, and
// requests that are executed once.
type counterModel struct {
	nowMs    int64 // the highest time of all entries
	writes   int
	counters map[string]modelCounter
	answered map[string]string // replies by request id
}

type modelCounter struct {
	value      int
	deadlineMs int64 // 0: none
	written    int   // number of its last write
}

// advance begins an entry. A key is expired when log time is higher than its deadline.
func (m *counterModel) advance(entryMs int64) {
	m.nowMs = max(m.nowMs, entryMs)
	maps.DeleteFunc(m.counters, func(_ string, c modelCounter) bool { return c.deadlineMs != 0 && m.nowMs > c.deadlineMs })
}

func (m *counterModel) put(key string, value int, deadlineMs int64) {
	m.writes++
	m.counters[key] = modelCounter{value, deadlineMs, m.writes}
}

func (m *counterModel) incr(key string) string {
	c := m.counters[key]
	m.put(key, c.value+1, c.deadlineMs)
	return fmt.Sprintf(":%d\r\n", c.value+1)
}

// next executes a random command on a key, and returns it with its reply.
func (m *counterModel) next(rng *rand.Rand, key string) (c Command, reply string) {
	old, exists := m.counters[key]
	switch ms := 1 + rng.Int64N(20); rng.IntN(6) {
	case 0:
		m.put(key, 7, m.nowMs+ms)
		return commandIn(0, "SET", key, "7", "PX", strconv.FormatInt(ms, 10)), "+OK\r\n"
	case 1:
		return commandIn(0, "INCR", key), m.incr(key)
	case 2:
		id := fmt.Sprint(transcriptAt, "-", key, rng.IntN(20))
		if m.answered[id] == "" {
			m.answered[id] = m.incr(key)
		}
		return commandIn(0, "REDOUBT", "ONCE", id, "INCR", key), m.answered[id]
	case 3:
		delete(m.counters, key)
		return commandIn(0, "DEL", key), map[bool]string{false: ":0\r\n", true: ":1\r\n"}[exists]
	case 4:
		return commandIn(0, "DBSIZE"), fmt.Sprintf(":%d\r\n", len(m.counters))
	}
	leftMs := old.deadlineMs - m.nowMs
	if !exists {
		leftMs = -2
	} else if old.deadlineMs == 0 {
		leftMs = -1
	}
	return commandIn(0, "PTTL", key), fmt.Sprintf(":%d\r\n", leftMs)
}

// The times of the entries go forth and a little back. They are far from the clock of this computer.
func TestLogTimeAndRequestsFollowTheModel(t *testing.T) {
	for range 50 {
		seed := rand.Uint64()
		rng := rand.New(rand.NewPCG(seed, 0))
		m := &counterModel{counters: map[string]modelCounter{}, answered: map[string]string{}}
		s, clockMs := newest(Config{}), int64(transcriptAt)
		var watches []Watch
		watched := 0 // the last write of key a at the WATCH; 0: it was missing
		for range 500 {
			clockMs += [...]int64{0, 0, 1, 1, 2, 10, -5}[rng.IntN(7)]
			m.advance(clockMs)
			var c Command
			var want string
			switch {
			case rng.IntN(4) > 0:
				c, want = m.next(rng, string(rune('a'+rng.IntN(3))))
			case watches == nil:
				c, want = commandIn(0, "WATCH", "a"), "+OK\r\n"
				c.Watched, watched = &watches, m.counters["a"].written
			default:
				c, want, watches = Command{Proto: 2, Exec: &Exec{Watches: watches}}, "*0\r\n", nil
				if watched != m.counters["a"].written {
					want = "*-1\r\n"
				}
			}
			got := s.ApplyBatch(s.Index()+1, entryOf(clockMs, rng.Uint64(), c), []Command{c}, nil).Replies
			if string(got) != want || s.Now() != m.nowMs {
				t.Fatalf("seed %d, entry %d, %q: reply %q at %d, want %q at %d", seed, s.Index(), c.Args, got, s.Now(), want, m.nowMs)
			}
			if rng.IntN(50) == 0 {
				s = restored(t, s)
			}
		}
	}
}

// TestRepliesThatShowAnAge runs every read before and after log time has advanced. Nothing
// expires in between. If the replies differ, the command needs the clock. Otherwise its reply
// would stay the same for as long as nobody writes.
func TestRepliesThatShowAnAge(t *testing.T) {
	slow.Test(t)
	keys := []string{"string", "list", "hash", "set", "zset", "stream"}
	var writes []Command
	for _, line := range []string{
		"SET string 1", "RPUSH list a", "HSET hash a 1 b 2", "HEXPIRE hash 9000 FIELDS 2 a b", "SADD set a", "ZADD zset 1 a",
		"XADD stream 1-1 a b", "XGROUP CREATE stream g1 0", "XREADGROUP GROUP g1 c1 STREAMS stream >",
		"REDOUBT SET maxmemory-policy allkeys-lru", // for OBJECT IDLETIME
	} {
		writes = append(writes, commandIn(0, strings.Fields(line)...))
	}
	for _, key := range keys {
		writes = append(writes, commandIn(0, "EXPIRE", key, "9000"))
	}
	for _, form := range registry.Commands.Forms() {
		later := newest(Config{}) // a new one, because an earlier TOUCH would end the idle time
		later.Apply(1, entryOf(1000, 1, writes...), nil)
		earlier := later.View()
		later.Apply(2, entryOf(3_000_000, 1), nil)
		var c Command
		var aging [][]byte
		for _, key := range keys {
			g := commandgen.NewGenerator(rand.New(rand.NewPCG(1, 1)), commandgen.Config{
				Forms: registry.Commands.Forms(), Keys: []string{key}, Databases: 1,
				Value: func() string { return "a" }, DurationMs: func() int64 { return 1 }, MomentMs: func() int64 { return 1 },
			})
			for range 100 {
				c = commandIn(0, texts(g.Make(&form))...)
				if c.Class() != command.Read {
					break
				}
				if batch := []Command{c}; string(earlier.ReadBatch(batch, 1, nil)) != string(later.ReadBatch(batch, 1, nil)) {
					aging = c.Args
				}
			}
		}
		if aging != nil && !c.NeedsClock() {
			t.Errorf("the reply to %q changes with time, but the command does not have NeedsClock", aging)
		}
		if aging == nil && c.NeedsClock() && !c.RunsScripts() {
			t.Errorf("%s has NeedsClock, but no reply has changed with time", form.Name)
		}
	}
}

func TestHistory(t *testing.T) {
	begun := func(cluster string, seed uint64) *Store {
		s := newest(Config{ClusterID: cluster})
		if got := s.History(); got != "" {
			t.Fatalf("an empty state has the history %q", got)
		}
		s.Apply(1, entryOf(1000, seed), nil)
		return s
	}
	s := begun("a", 1)
	id := s.History()
	if want := "53fc547e495f4f4f"; id != want { // clients and backups store it
		t.Errorf("got %s, want %s", id, want)
	}
	if begun("a", 2).History() == id || begun("b", 1).History() == id {
		t.Error("another cluster has the same history")
	}
	s.Apply(2, entryOf(2000, 7, commandIn(0, "FLUSHALL")), nil)
	var file []byte
	for snapshot, last := s.Snapshot(), false; !last; {
		file, last, _ = snapshot.Next(file, 1<<20)
	}
	loaded, err := Restore(bytes.NewReader(file), Config{ClusterID: "a"})
	if err != nil || loaded.History() != id || s.View().History() != id {
		t.Errorf("a later state has another history: %v", err)
	}
}

func TestDiff(t *testing.T) {
	stateAfter := func(lines string) *Store {
		s := newest(Config{})
		for i, line := range strings.Split(lines, ";") {
			c := Command{Proto: 2, Args: bytes.Fields([]byte(line))}
			c.Spec, _ = registry.Commands.Resolve(c.Args)
			entry := AppendEntry(nil, []Command{c})
			Stamp(entry, 1000, 1)
			s.Apply(uint64(i+1), entry, nil)
		}
		return s
	}
	long := strings.Repeat("x", 5000)
	for _, tc := range [][3]string{
		{"RPUSH l a " + long, "RPUSH l a " + long, ""},
		{"RPUSH l a b " + long, "RPUSH l b a " + long, `db 0 key "l": list of 3 | list of 3, first in "a" | "b"`},
		{"ZADD z 1 a", "ZADD z 2 a", `db 0 key "z": zset of 1 | zset of 1, first in 1 "a" | 2 "a"`},
		{"SADD a 1", "HSET b f v", `db 0 key "a": set of 1 | missing;db 0 key "b": missing | hash of 1`},
		{"SET a 1", "SET a 1 PX 5", `db 0 key "a": string of 1 bytes "1" | string of 1 bytes "1", expires at 1005`},
		{"SET a 1;SET b 1", "SET b 1;SET a 1", "the versions of 2 keys with equal values"},
		{"SADD a 1", "SADD a 2;SET later 1", `db 0 key "a": set of 1 | set of 1, first in "1" | "2"`},
		{"EVAL return 0", "EVAL return(1) 0", "scripts or functions"},
	} {
		var got []string
		Diff(stateAfter(tc[0]), stateAfter(tc[1]), func(line string) { got = append(got, line) })
		if strings.Join(got, ";") != tc[2] {
			t.Errorf("%.30s and %.30s: got %q, want %q", tc[0], tc[1], got, tc[2])
		}
	}
}

var allCold = flag.Bool("cold", false, "the stores of the tests spill all values")

// sweptValues lose their garbage at each chance, as long as that is cheap.
type sweptValues struct {
	keyspace.MemoryValues
	appends int64
}

func (v *sweptValues) Append(b []byte) (Address, bool) {
	v.appends++
	return v.MemoryValues.Append(b)
}

func (v *sweptValues) NeedsSweep(bytes int64) bool { return v.appends < 1000 || bytes > 200*v.appends }

func withColdValues(c Config) Config {
	c.Values, c.Budget = &sweptValues{}, Budget{PoolBytes: 1, SpillsAll: true}
	return c
}

// needsValuesInPages is for a test of the form that values have in memory.
func needsValuesInPages(t *testing.T) {
	if *allCold {
		t.Skip("all values are cold")
	}
}

// brokenDisk has no cache, and cannot be read.
type brokenDisk struct{ keyspace.MemoryValues }

var errBroken = errors.New("EIO")

func (*brokenDisk) Cached(Address) []byte              { return nil }
func (*brokenDisk) IsCached(Address) bool              { return false }
func (*brokenDisk) Read(Address, bool) ([]byte, error) { return nil, errBroken }

func (*brokenDisk) ReadMany([]Address, int) ([][]byte, error) { return nil, errBroken }

// onBrokenDisk returns a store with the cold keys k and other.
func onBrokenDisk() *Store {
	c := withColdValues(Config{})
	c.Values = &brokenDisk{}
	s := newest(c)
	s.Apply(1, entryOf(1, 1, commandIn(0, "MSET", "k", "v", "other", "v")), nil)
	return s
}

// executeLine runs a command as a client would, and returns its reply or its panic.
func executeLine(s *Store, line string) (reply string, cause any) {
	return executeWords(s, strings.Fields(line))
}

func executeWords(s *Store, words []string) (reply string, cause any) {
	defer func() { cause = recover() }()
	c := commandIn(0, words...)
	if c.Class() != command.Write {
		return string(s.ReadBatch([]Command{c}, 1, nil)), nil
	}
	return string(s.applyHeard(s.Index()+1, entryOf(2, 2, c), nil).Replies), nil
}

func TestCommandsThatReadNoValue(t *testing.T) {
	for _, line := range []string{
		"SET k w", "SET k w NX", "SET k w XX KEEPTTL", "SETNX k w", "SETEX k 1 w", "PSETEX k 1 w", "MSET k w", "MSETNX k w",
		"MSETEX 1 k w", "RESTORE k 0 x", "DEL k", "UNLINK k", "EXISTS k", "TOUCH k", "TYPE k", "TTL k", "PTTL k",
		"EXPIRETIME k", "PEXPIRETIME k", "WATCH k", "MEMORY USAGE k", "SCAN 0 TYPE string", "KEYS *", "RANDOMKEY",
		"STRLEN k", "FLUSHALL", "SWAPDB 0 1", "REDOUBT SET maxmemory 1 maxmemory-policy allkeys-random",
	} {
		s := onBrokenDisk()
		s.NoteBatch([]Command{commandIn(0, strings.Fields(line)...)})
		if reply, cause := executeLine(s, line); cause != nil || s.ReadFailure() != nil || s.Missing() > 0 {
			t.Errorf("%s: %q, %v; prefetches: %t", line, reply, cause, s.Missing() > 0)
		}
	}
}

// Other nodes can read the value. So a write must not go on, not even with an error.
func TestFailedReadIsNeverSwallowed(t *testing.T) {
	for line, isWrite := range map[string]bool{
		"GET k": false, "EVAL_RO return(redis.pcall('get','k')) 0": false,
		"APPEND k x": true, "EXPIRE k 9": true, "RENAME k other": true, "EVAL pcall(redis.call,'get','k') 0": true,
	} {
		s := onBrokenDisk()
		reply, cause := executeLine(s, line)
		if !errors.Is(s.ReadFailure(), errBroken) || (cause != nil) != isWrite || !isWrite && reply[0] != '-' {
			t.Errorf("%s: %q, %v, %v", line, reply, cause, s.ReadFailure())
		}
	}
}

func TestReadThatMayNotWaitIsPostponed(t *testing.T) {
	for _, line := range []string{"GET k", "EVAL_RO return(redis.pcall('get','k')) 0", "EVAL_RO pcall(redis.call,'get','k') 0"} {
		s := onBrokenDisk()
		s.OnFailure(func(f Failure) { t.Errorf("%s: %v", line, f.Cause) })
		batch := []Command{commandIn(0, "GET", "missing"), commandIn(0, strings.Fields(line)...)}
		reply := s.ReadPart(batch, 1, ReadLimits{Steps: MaxReadSteps, MayNotWait: true}, nil).Replies
		if len(reply) > 0 || s.postponed != 2 || s.Missing() == 0 || s.ReadFailure() != nil || s.Stats().KeyspaceMisses > 0 {
			t.Errorf("%s: %q, %d are postponed, %v", line, reply, s.postponed, s.ReadFailure())
		}
	}
}

// valuesElsewhere keeps values in one buffer that never grows, so they do not change the size of the heap.
type valuesElsewhere struct {
	keyspace.MemoryValues
	all []byte
}

func (v *valuesElsewhere) Append(b []byte) (Address, bool) {
	v.all = append(v.all, b...)
	return Address{Offset: uint64(len(v.all)), Length: len(b)}, true
}

func (v *valuesElsewhere) Cached(a Address) []byte {
	return v.all[int(a.Offset)-a.Length : a.Offset : a.Offset]
}

func (v *valuesElsewhere) ReadMany(addresses []Address, _ int) (parts [][]byte, err error) {
	for _, a := range addresses {
		parts = append(parts, v.Cached(a))
	}
	return parts, nil
}

func (v *valuesElsewhere) Read(a Address, _ bool) ([]byte, error) { return v.Cached(a), nil }

// The pinned data may take half of the heap. So the estimate must not be much too low for any shape.
func TestPinnedBytesAreNearTheHeap(t *testing.T) {
	slow.Test(t)
	itemsPerKey := []int{1, 4000, 4, 70}
	if testing.Short() {
		itemsPerKey = itemsPerKey[:2]
	}
	values := &valuesElsewhere{all: make([]byte, 0, 64<<20)}
	for _, line := range []string{
		"APPEND KEY VALUE", "SET VALUE KEY", "RPUSH KEY VALUE", "SADD KEY VALUE", "ZADD KEY 1 VALUE", "XADD KEY * f VALUE",
		"HSET KEY N VALUE", "HSET KEY VALUE N", "HSETEX KEY EX 9999 FIELDS 1 N VALUE", "HSETEX KEY EX 9999 FIELDS 1 VALUE N",
		"XGROUP CREATE KEY VALUE 0 MKSTREAM", "SADD VALUE KEY", "HSETEX KEY EX 9999 FIELDS 2 N VALUE N short",
	} {
		for _, length := range []int{8, 80, 150, 500, 900, 1500} {
			for _, perKey := range itemsPerKey {
				values.all = values.all[:0]
				s := newest(Config{Values: values, Budget: Budget{PoolBytes: 1}})
				for i := range 4000 {
					words := strings.Fields(line)
					for at, word := range words {
						switch word {
						case "KEY":
							words[at] = fmt.Sprint("key:", i/perKey)
						case "N":
							words[at] = fmt.Sprint(i)
						case "VALUE":
							words[at] = fmt.Sprintf("%*d", length, i)
						}
					}
					executeWords(s, words)
					s.Spill()
				}
				for s.Spill() {
				}
				pinned, taken := s.space.PinnedBytes(), liveBytes()
				s.space.Flush(0)
				taken -= liveBytes()
				if taken > pinned*8/5+16<<10 {
					t.Errorf("%s with %d bytes, %d for each key: %d in memory, %d pinned", line, length, perKey, taken, pinned)
				}
				runtime.KeepAlive(s)
			}
		}
	}
}

// storeWithHeap has a string of some megabytes under the key k, and members with this heap.
func storeWithHeap(c Config, heapMB int64, valueMB int) *Store {
	return storeWithKeyLimit(newest(c), PlanMemory(heapMB<<20).KeyBytes, valueMB)
}

func storeWithKeyLimit(s *Store, keyBytes int64, valueMB int) *Store {
	s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "k", strings.Repeat("v", valueMB<<20))), nil)
	s.Apply(2, MaxPinnedEntry(keyBytes), nil)
	s.Apply(3, MaxMemoryEntry(1<<30), nil)
	s.Apply(4, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "script-max-memory", "auto")), nil)
	return s
}

func TestLimitsOfCommandsFollowASmallHeap(t *testing.T) {
	slow.Test(t)
	for _, test := range []struct {
		args      []string
		isRefused bool
	}{
		{[]string{"GETEX", "k", "PERSIST"}, true},
		{[]string{"GETRANGE", "k", "0", "19000000"}, false},
		{[]string{"EVAL", "return #string.rep('x', 9e6)", "0"}, false},
		{[]string{"EVAL", "return #string.rep('x', 11e6)", "0"}, true},
	} {
		if reply, _ := executeWords(storeWithHeap(Config{}, 80, 21), test.args); (reply[0] == '-') != test.isRefused {
			t.Errorf("%q: %.100q", test.args, reply)
		}
	}
}

func TestHGETEXStopsFarAboveTheLimitForPinnedData(t *testing.T) {
	slow.Test(t)
	s := storeWithHeap(Config{}, 20, 0)
	const keys = 30_000
	for _, line := range []string{"HSET %d f v", "HGETEX %d EX 9999 FIELDS 1 f"} {
		for i := range keys {
			executeWords(s, strings.Fields(fmt.Sprintf(line, i)))
		}
	}
	if s.PinnedBytes() > 13<<20 {
		t.Errorf("%d bytes are pinned", s.PinnedBytes())
	}
	for _, line := range []string{"HGETEX 0 EX 99 FIELDS 1 f", "HGETEX 29999 FIELDS 1 f", "HGETEX 29999 PERSIST FIELDS 1 f"} {
		if reply, _ := executeWords(s, strings.Fields(line)); reply[0] == '-' {
			t.Errorf("%s: %q", line, reply)
		}
	}
}

// The server counts the whole buffer, and its clients may have a quarter of the heap.
func TestTheBufferOfAReplyStaysWithinTheLimit(t *testing.T) {
	s := storeWithHeap(Config{}, 40, 0)
	for count := 500; count <= 1000; count += 100 {
		for range count {
			executeWords(s, []string{"RPUSH", "list", strings.Repeat("e", 10_000)})
		}
		reply := s.Apply(s.Index()+1, entryOf(2, 2, commandIn(0, "LPOP", "list", fmt.Sprint(count))), nil).Replies
		if reply[0] != '*' || cap(reply) > 10<<20 {
			t.Errorf("%d elements: %.50q in a buffer of %d bytes", count, reply, cap(reply))
		}
	}
}

// Attempts run beside each other. Only the one long read of a node may take much memory.
func TestAttemptTakesLittleMemory(t *testing.T) {
	for _, args := range [][]string{{"GET", "k"}, {"DUMP", "k"}, {"EVAL_RO", "return #string.rep('x', 6e6)", "0"}} {
		for heapMB, isPostponed := range map[int64]bool{80: true, 800: false} {
			s := storeWithHeap(Config{}, heapMB, 6)
			reply := s.ReadPart([]Command{commandIn(0, args...)}, 1, ReadLimits{Steps: 1e7, RepliesAreFree: true}, nil).Replies
			if s.postponed > 0 != isPostponed || bytes.HasPrefix(reply, []byte("-")) {
				t.Errorf("%q with a heap of %d MB: %.100q", args, heapMB, reply)
			}
		}
	}
}

// Whether an allocation fits depends on the node. So it must not change what an entry does.
func TestOnlyReadsFailWithoutRoom(t *testing.T) {
	for _, test := range []struct {
		args      []string
		isRefused bool
	}{
		{[]string{"GET", "k"}, true},
		{[]string{"DUMP", "k"}, true},
		{[]string{"GETDEL", "k"}, false},
		{[]string{"EVAL", "return redis.call('set', 'copy', redis.call('get', 'k'))", "0"}, false},
		{[]string{"EVAL", "return #string.rep('x', 3e6)", "0"}, false},
	} {
		asked := 0
		s := storeWithHeap(Config{MakeRoom: func(*Requester, int, bool) bool { asked++; return false }}, 800, 3)
		asked = 0
		reply, _ := executeWords(s, test.args)
		if strings.HasPrefix(string(reply), "-"+resp.ErrNoMemoryForRead) != test.isRefused || asked == 0 {
			t.Errorf("%q asks %d times for room: %.100q", test.args, asked, reply)
		}
	}
}

// The deletion of the long field makes a hash count more.
func TestReplacedKeysDoNotRaiseThePinnedBytesWithoutEnd(t *testing.T) {
	slow.Test(t)
	const keyBytes = 8 << 20
	const create = `for i = ARGV[1], ARGV[1] + 47 do
		redis.call('hsetex', i, 'ex', 9999, 'fields', 3, 'a', ('v'):rep(85), 'c', ('v'):rep(60), 'b', ('v'):rep(420)) end `
	const remove = "for i = ARGV[2], ARGV[2] + 39 do redis.call('del', i) end "
	for _, replace := range []string{remove + create, "redis.call('del', ARGV[2]) " + create + remove} {
		s := storeWithKeyLimit(newest(Config{}), keyBytes, 0)
		first, next := 0, 0
		for range 2000 {
			script := create
			if s.MemoryIsFull() {
				script = replace
			}
			if applyAlone(s, commandIn(0, "EVAL", script, "0", fmt.Sprint(next), fmt.Sprint(first)))[0] == '-' {
				break
			}
			if script == replace {
				first += 40
			}
			for end := next + 48; next < end; next++ {
				applyAlone(s, commandIn(0, "HDEL", fmt.Sprint(next), "b"))
			}
		}
		if limit := keyBytes + keyOvershootBytes(keyBytes); first == 0 || s.PinnedBytes() > limit+quotaBytes/4 {
			t.Errorf("after %d replaced keys, %d KB are pinned", first, s.PinnedBytes()>>10)
		}
		if reply := applyAlone(s, commandIn(0, "EVAL", remove, "0", "0", fmt.Sprint(first))); reply[0] == '-' {
			t.Errorf("a script that only deletes: %q", reply)
		}
	}
}
