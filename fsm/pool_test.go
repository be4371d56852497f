package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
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

// coldShape is a state with about 2 MB of values. Its keys are k1, k2 and so on.
type coldShape struct {
	name        string
	group       string // of its commands
	keys, items int
	// fill is Lua for item i of the key k. It may use r for redis.call, and v(n) for a text of n bytes.
	fill string
	// lines are commands that the generator does not find. K is a key, # an item, and V is v(200) for that item.
	lines string
}

const (
	onLists   = "LPOP K,LSET K # V,LINSERT K BEFORE V V,LPOP K 20,RPOP K 20,LTRIM K 20 -1,LREM K 1 V,LMOVE K K LEFT RIGHT"
	onHashes  = "HSET K # V,HDEL K #,HEXPIRE K 99 FIELDS 1 #,HPERSIST K FIELDS 1 #,HGETDEL K FIELDS 1 #"
	onSets    = "SREM K V,SPOP K 3,SMOVE K K V"
	onZsets   = "ZINCRBY K # V,ZREM K V,ZPOPMIN K 3,ZREMRANGEBYRANK K # #,ZREMRANGEBYSCORE K -inf #"
	onStreams = "XDEL K #,XACK K g #,XCLAIM K g other 0 #,XTRIM K MINID #"

	addEntry = "r('xadd',k,i,'f',v(200)) redis.pcall('xgroup','create',k,'g',0) r('xreadgroup','group','g','c','streams',k,'>')"
)

var coldShapes = []coldShape{
	{"short strings", "string", 2000, 1, "r('set',k,v(900))", ""},
	{"strings of a block", "string", 300, 1, "r('set',k,v(8000))", "SETBIT K # 1"},
	{"strings of a few blocks", "string", 50, 1, "r('set',k,v(50000))", "SETRANGE K #0000 V"},
	{"strings of two full blocks", "string", 70, 1, "r('set',k,v(32000))", "APPEND K x,SETRANGE K 16300 V"},
	{"a long string", "string", 1, 200, "r('append',k,v(10000))", "SETRANGE K #0000 V,SETBIT K #00000 1"},
	{"small lists", "list", 400, 25, "r('rpush',k,v(200))", onLists},
	{"lists", "list", 150, 70, "r('rpush',k,v(200))", onLists},
	{"a list", "list", 1, 10_000, "r('rpush',k,v(200))", "LSET K # V,LPOP K 20"},
	{"a list of long elements", "list", 1, 1000, "r('rpush',k,v(2000))", "LSET K # V"},
	{"small hashes with expiries", "hash", 400, 25, "r('hsetex',k,'ex',999,'fields',1,i,v(200))", onHashes},
	{"listed hashes", "hash", 150, 200, "r('hset',k,i,v(60))", onHashes + ",HSET K # x"},
	{"a hash", "hash", 1, 10_000, "r('hset',k,i,v(200))", onHashes},
	{"sets", "set", 150, 70, "r('sadd',k,v(200))", onSets},
	{"a set", "set", 1, 10_000, "r('sadd',k,v(200))", onSets},
	{"small sorted sets with an index", "sorted-set", 250, 70, "r('zadd',k,i,v(36))", onZsets},
	{"a sorted set", "sorted-set", 1, 5000, "r('zadd',k,i,v(200))", onZsets},
	{"a sorted set of jobs", "sorted-set", 1, 1000, "r('zadd',k,i,v(1200))", onZsets},
	{"streams", "stream", 150, 60, addEntry, onStreams},
	{"a stream", "stream", 1, 8000, addEntry, onStreams},
}

// The budget is far below the values of each shape.
var smallBudget = Budget{PoolBytes: 1, CommandBytes: 64 << 10}

// poolCases are the circumstances of an entry. Each returns how much the heap has grown, and the bound for that.
var poolCases = []struct {
	name string
	run  func(v *watchedValues, s *Store, c *Command) (grownBytes, boundBytes int64)
}{
	{"undone", (*watchedValues).growthOf},
	{"with a view", (*watchedValues).growthWithView},
	{"with the feed", (*watchedValues).growthWithFeed},
	{"after a scrub", (*watchedValues).growthAfterScrub},
	{"replayed", (*watchedValues).growthOfReplay},
	{"after a full disk", (*watchedValues).growthAfterFullDisk},
}

// TestOneEntryStaysWithinThePool repeats each write in one transaction, at random places of each shape. It compares the
// real heap with the bound, during the transaction and during its undo. In the short form, the last cases take turns.
func TestOneEntryStaysWithinThePool(t *testing.T) {
	slow.Nightly(t)
	checkPool(t, coldShapes)
}

func checkPool(t *testing.T, shapes []coldShape) {
	values := &watchedValues{t: t, steps: 300_000, valuesElsewhere: valuesElsewhere{all: make([]byte, 0, 256<<20)}}
	turn := 0
	for _, sh := range shapes {
		values.all = values.all[:0]
		config := Config{Values: values, Budget: smallBudget}
		image, filledBytes, transactions := sh.thinImage(t, config), len(values.all), sh.transactions()
		for _, name := range slices.Sorted(maps.Keys(transactions)) {
			turn++
			for i, c := range poolCases {
				if testing.Short() && i >= 2 && i != 2+turn%9 {
					continue
				}
				values.all, values.name = values.all[:filledBytes], fmt.Sprintf("%s on %s, %s", name, sh.name, c.name)
				s, err := RestoreThin(bytes.NewReader(image), config)
				if err != nil {
					t.Fatal(err)
				}
				grown, bound := c.run(values, s, new(transactions[name]))
				if name == "sort" { // It keeps all elements. It must count them for the command, and not for the pool.
					bound += values.mostTakenBytes
				}
				if grown > bound {
					t.Errorf("%s: the heap grows by %d KB, and may by %d", values.name, grown>>10, bound>>10)
				}
			}
		}
	}
}

// An undo restores all values before it writes the first key. So the write of a key cannot make room for them.
func TestAnUndoOfManyValuesStaysWithinThePool(t *testing.T) {
	slow.Nightly(t)
	const keys = 800
	values := &watchedValues{t: t, steps: 1e9, intervalBytes: 512 << 10}
	values.all = make([]byte, 0, 256<<20)
	for _, sh := range []coldShape{
		{"strings of a block", "", keys, 1, "r('set',k,v(8000))", "SETBIT K 9 0"},
		{"strings of a few blocks", "", keys, 1, "r('set',k,v(40000))", "SETBIT K 9 0"},
		{"lists", "", keys, 70, "r('rpush',k,v(200))", "LSET K 30 x"},
		{"hashes", "", keys, 70, "r('hset',k,i,v(200))", "HDEL K 30"},
		{"sets", "", keys, 70, "r('sadd',k,v(200))", "SPOP K"},
		{"sorted sets", "", keys, 70, "r('zadd',k,i,v(200))", "ZPOPMIN K"},
		{"small sorted sets with an index", "", keys, 70, "r('zadd',k,i,v(36))", "ZPOPMIN K"},
		{"streams", "", keys, 55, addEntry, "XACK K g 30"},
	} {
		values.all, values.name = values.all[:0], sh.name
		config := Config{Values: values, Budget: Budget{PoolBytes: 1, CommandBytes: 256 << 10}}
		s, err := RestoreThin(bytes.NewReader(sh.thinImage(t, config)), config)
		if err != nil {
			t.Fatal(err)
		}
		var lines []string
		for key := range keys {
			lines = append(lines, strings.Replace(sh.lines, " K", fmt.Sprint(" k", 1+key), 1))
		}
		if grown, bound := values.growthOf(s, new(transactionOf(1, lines...))); grown > bound {
			t.Errorf("%s: the heap grows by %d KB, and may by %d", sh.name, grown>>10, bound>>10)
		}
	}
}

// A longer reply ends a command with an undo.
const poolReplyBytes = 2 << 20

// executeAndUndo calls between after the command.
func (v *watchedValues) executeAndUndo(s *Store, c *Command, between func()) {
	s.index++
	s.quota = quota{}
	s.resetMeters()
	s.meters.writes.steps, s.meters.writes.replyBytes = v.steps, poolReplyBytes
	hash := s.Hash()
	var before savepoint
	s.save(&before)
	v.reply, _ = s.applyWrite(c, &seeds{}, v.reply[:0])
	between()
	s.rollBack(&before)
	if s.Hash() != hash {
		v.t.Errorf("%s: the undo has not restored the state", v.name)
	}
}

// slackBytes is for what does not grow with the data, such as the buffers of a walk.
const slackBytes = 128 << 10

// watch returns how much the heap grows at most during work, and the bound for that.
func (v *watchedValues) watch(s *Store, work func()) (grownBytes, boundBytes int64) {
	v.reply = slices.Grow(v.reply[:0], 8*poolReplyBytes)
	v.store, v.readBytes, v.mostBytes, v.mostTakenBytes, v.mostPinnedBytes = s, 0, 0, 0, s.PinnedBytes()
	baseBytes, pinnedBytes := liveBytes(), s.PinnedBytes()
	work()
	v.measure()
	v.store = nil
	runtime.KeepAlive(work) // and so its command
	return v.mostBytes - baseBytes, 4*s.config.Budget.CommandBytes + v.mostPinnedBytes - pinnedBytes + slackBytes
}

func (v *watchedValues) growthOf(s *Store, c *Command) (grownBytes, boundBytes int64) {
	return v.watch(s, func() { v.executeAndUndo(s, c, v.measure) })
}

// A view keeps its own copy of the pinned data.
func (v *watchedValues) growthWithView(s *Store, c *Command) (grownBytes, boundBytes int64) {
	defer runtime.KeepAlive(s.View())
	grownBytes, boundBytes = v.growthOf(s, c)
	return grownBytes, boundBytes + s.PinnedBytes()
}

func (v *watchedValues) growthAfterScrub(s *Store, c *Command) (grownBytes, boundBytes int64) {
	view := s.View()
	defer s.EndView(view)
	view.LetGo()
	return v.growthOf(s, c)
}

// The events have a limit of their own. They may take their length, in buffers that double.
func (v *watchedValues) growthWithFeed(s *Store, c *Command) (grownBytes, boundBytes int64) {
	s.Listen(idleFeed{})
	s.collectEvents()
	v.mostEventBytes = 0
	grownBytes, boundBytes = v.growthOf(s, c)
	return grownBytes, boundBytes + 2*v.mostEventBytes
}

type idleFeed struct{ Listener }

func (idleFeed) HearsChanges() bool      { return true }
func (idleFeed) UsersChanged(*acl.Users) {}

// The second entry finds what the first has left. A decoded entry has a limit of its own.
func (v *watchedValues) growthOfReplay(s *Store, c *Command) (grownBytes, boundBytes int64) {
	entry := entryOf(1, 1, *c)
	s.settings[commandMaxSteps], s.settings[scriptMaxSteps], s.maxReplyBytes = uint64(v.steps), 0, 4*poolReplyBytes
	grownBytes, boundBytes = v.watch(s, func() {
		for range 2 {
			s.Replay(s.index+1, entry, v.reply)
			v.measure()
			s.Spill()
		}
	})
	if grownBytes > boundBytes {
		boundBytes += decodedBytes(entry, s.databases())
	}
	return grownBytes, boundBytes
}

func decodedBytes(entry []byte, databases int) int64 {
	beforeBytes := liveBytes()
	_, commands, _ := DecodeEntry(entry, databases)
	defer runtime.KeepAlive(commands)
	return liveBytes() - beforeBytes
}

// The disk gets full in the middle of the command. The result must be the same, and the memory must return afterwards.
func (v *watchedValues) growthAfterFullDisk(s *Store, c *Command) (grownBytes, boundBytes int64) {
	return v.watch(s, func() {
		var want uint64
		v.executeAndUndo(s, c, func() { want = s.Hash() })
		v.maxBytes = len(v.all) + 100<<10
		v.executeAndUndo(s, c, func() {
			if err := s.space.Check(); err != nil || s.Hash() != want {
				v.t.Errorf("%s: the result differs; %v", v.name, err)
			}
		})
		s.Spill()
		v.maxBytes, v.readBytes = 0, 0 // the first read of a spill must not measure what the full disk has left
		for s.Spill() {
		}
	})
}

func liveBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc) // heap.Live is sometimes higher, although nothing is allocated
}

// watchedValues measure the heap while values come in. Like files, they return new memory.
type watchedValues struct {
	valuesElsewhere
	t        *testing.T
	name     string // of the case
	store    *Store // nil: nothing is measured
	reply    []byte
	steps    int64 // that a command may take
	maxBytes int   // of the disk; 0: it has no limit

	intervalBytes int64 // that are read between two measurements; 0: 4 MB

	readBytes, mostBytes, mostTakenBytes, mostEventBytes, mostPinnedBytes int64
}

func (v *watchedValues) measure() {
	v.readBytes, v.mostBytes = 0, max(v.mostBytes, liveBytes())
	v.mostEventBytes = max(v.mostEventBytes, int64(v.store.observer.events.bytes))
	v.mostTakenBytes = max(v.mostTakenBytes, v.store.room.takenBytes)
	v.mostPinnedBytes = max(v.mostPinnedBytes, v.store.PinnedBytes())
}

func (v *watchedValues) Append(b []byte) (Address, bool) {
	if v.maxBytes > 0 && len(v.all) > v.maxBytes {
		return Address{}, false
	}
	return v.valuesElsewhere.Append(b)
}

func (v *watchedValues) Cached(a Address) []byte {
	v.readBytes += int64(a.Length)
	if v.store != nil && v.maxBytes == 0 && v.readBytes > cmp.Or(v.intervalBytes, 4<<20) {
		v.measure()
	}
	return slices.Clone(v.valuesElsewhere.Cached(a))
}

func (v *watchedValues) Hold() Values { return v }

// thinImage returns a snapshot whose values are in those of config.
func (sh *coldShape) thinImage(t *testing.T, config Config) []byte {
	const script = `local r=redis.call for key=1,%d do for i=1,%d do
		local k,v='k'..key,function(n) return ('v'):rep(n-#tostring(i))..i end %s end end`
	whole := newest(Config{})
	if reply := applyAlone(whole, commandIn(0, "EVAL", fmt.Sprintf(script, sh.keys, sh.items, sh.fill), "0")); reply[0] == '-' {
		t.Fatal(sh.name, reply)
	}
	s, err := Restore(bytes.NewReader(snapshotOf(whole)), config)
	if err != nil {
		t.Fatal(err)
	}
	for s.Spill() {
	}
	return finish(s.ThinSnapshot(), nil)
}

// transactions returns one for each line of the shape, and for each write of its group and of all keys.
func (sh *coldShape) transactions() map[string]Command {
	random := rand.New(rand.NewPCG(1, 1))
	key := func() string { return fmt.Sprint("k", 1+random.IntN(sh.keys)) }
	all := map[string]Command{}
	add := func(name string, next func() [][]byte) {
		exec := &Exec{}
		for range 600 {
			args := next()
			if spec, text := registry.Commands.Resolve(args); text == "" && spec.Class == command.Write {
				exec.Commands = append(exec.Commands, Command{Proto: 2, Spec: spec, Args: args})
			}
		}
		if len(exec.Commands) > 0 {
			all[name] = Command{Proto: 2, Exec: exec}
		}
	}
	for line := range strings.SplitSeq(sh.lines+",EXPIRE K 99,RENAME K K", ",") {
		add(line, func() (args [][]byte) {
			item := strconv.Itoa(1 + random.IntN(sh.items))
			for word := range strings.SplitSeq(line, " ") {
				word = cmp.Or(map[string]string{"K": key(), "V": strings.Repeat("v", 200-len(item)) + item}[word], word)
				args = append(args, []byte(strings.ReplaceAll(word, "#", item)))
			}
			return args
		})
	}
	g := commandgen.NewGenerator(random, commandgen.Config{
		Forms: registry.Commands.Forms(), Keys: []string{"K"}, Databases: 2,
		Value:      func() string { return strings.Repeat("w", 200) },
		DurationMs: func() int64 { return 9000 },
		MomentMs:   func() int64 { return 9000 },
	})
	for _, form := range registry.Commands.Forms() {
		isNeeded := form.Group == sh.group && registry.OfGroup(sh.group) != nil // such a shape has no lines
		if !isNeeded && (testing.Short() || form.Group != sh.group && form.Group != "generic") {
			continue
		}
		add(form.Name, func() [][]byte {
			args := g.Make(&form)
			for i := range args {
				if string(args[i]) == "K" {
					args[i] = []byte(key())
				}
			}
			return args
		})
	}
	return all
}

// A job that trims a sorted set would fail for ever if it had failed once, because its range only grows.
func TestRemovalOfARangeWritesTheIndexOnce(t *testing.T) {
	slow.Test(t)
	const heapBytes, members = 4 << 20, 20_000
	values := &valuesElsewhere{}
	s := newest(Config{Values: values, Budget: smallBudget})
	applyAlone(s, commandIn(0, "EVAL", "for i=1,ARGV[1] do redis.call('zadd','z',i,('%036d'):format(i)) end", "0", fmt.Sprint(members)))
	for s.Spill() {
	}
	s.settings[maxPinned], s.settings[maxMemory] = heapBytes/2, uint64(2*s.space.Bytes())
	before := len(values.all)
	reply := applyAlone(s, commandIn(0, "ZREMRANGEBYSCORE", "z", "0", fmt.Sprint(members/4)))
	if written := len(values.all) - before; strings.HasPrefix(reply, "-") || int64(written) > s.space.Bytes() {
		t.Errorf("%q, and %d bytes are written for %d", reply, written, s.space.Bytes())
	}
}

func TestLongMembersAndShortValuesAreNotPinned(t *testing.T) {
	for command, warmBytes := range map[string]int64{
		"'zadd','z',i,('j'):rep(1200)..i": 2_572_319,
		"'set',i,('v'):rep(100)":          133_893,
	} {
		s := newest(Config{Values: &keyspace.MemoryValues{}, Budget: smallBudget})
		applyAlone(s, commandIn(0, "EVAL", "for i=1,1000 do redis.call("+command+") end", "0"))
		for s.Spill() {
		}
		restored, err := Restore(bytes.NewReader(snapshotOf(s)), Config{})
		if err != nil {
			t.Fatal(err)
		}
		for _, each := range []*Store{s, s.View(), restored} {
			if pinned := each.space.PinnedBytes(); pinned > warmBytes/2 || each.ColdBytes() < warmBytes/2 {
				t.Errorf("%s: %d bytes are pinned, and %d are cold", command, pinned, each.ColdBytes())
			}
		}
	}
}

// Pinned data cannot leave the memory, so the undo must not need a second copy of them.
func TestAChangeOfAllKeysNeedsNoSecondCopy(t *testing.T) {
	slow.Test(t)
	const (
		keys    = "for i=1,30000 do r('set',i,v(40)) end "
		list    = "for i=1,30000 do r('rpush','k',v(900)) end "
		setList = "for i=0,29000,4 do r('lset','k',i,v(900)) end "
		strings = "for i=1,1000 do r('set','s'..i,v(1100)) end "
	)
	values := &watchedValues{t: t, steps: 1e9, valuesElsewhere: valuesElsewhere{all: make([]byte, 0, 256<<20)}}
	script := func(text string) Command {
		return commandIn(0, "EVAL", "local r,v=redis.call,function(n) return ('v'):rep(n) end "+text, "0")
	}
	for _, tt := range []struct {
		name, fill, change string
		scripts            int
		isInMemory         bool // the values fill the pool
	}{
		{"new values", keys, keys, 1, false},
		{"removals", keys, "for i=1,30000 do r('del',i) end", 1, false},
		{"a swap", keys, "r('swapdb',1,2) " + keys, 1, false},
		{"a flush", keys, "r('flushdb') " + keys, 1, false},
		{"long values", keys + strings, strings + keys, 1, true},
		{"values that grow", strings, "for i=1,1000 do r('append','s'..i,v(9000)) end", 1, true},
		{"long fields", keys, "for i=1,300 do r('hset','h',1,v(20000)) end " + keys, 2, false},
		{"a list", list, setList, 1, false},
		{"a trimmed list", list, "r('ltrim','k',200,-1) " + setList, 1, false},
		{"a replaced list", list, "r('del','k') " + list, 1, false},
		{"a renamed list", list, "r('rename','k','l') r('rename','l','k') " + setList, 1, false},
		{"many trims", list, "r('ltrim','k',130,-1)", 200, false},
	} {
		values.all, values.name = values.all[:0], tt.name
		s := newest(Config{Values: values, Budget: smallBudget})
		if tt.isInMemory {
			s.space.UseValues(values, Budget{})
		}
		applyAlone(s, script(tt.fill))
		if tt.isInMemory {
			s.space.UseValues(values, Budget{PoolBytes: s.MemoryBytes(), CommandBytes: smallBudget.CommandBytes})
		}
		for s.Spill() {
		}
		c := Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{script(tt.change)}, tt.scripts)}}
		grown, bound := values.growthOf(s, &c)
		if tt.fill == keys {
			again, _ := values.growthAfterScrub(s, &c)
			grown = max(grown, again)
		}
		if grown > bound || bytes.Contains(values.reply, []byte("ERR")) {
			t.Errorf("%s: %.80q; the heap grows by %d KB, and may by %d", tt.name, values.reply, grown>>10, bound>>10)
		}
	}
}

// A full node takes deletions, so they must not bring much into the memory. It must take writes again when a tenth
// of its keys is gone.
func TestDeletionsRaiseThePinnedBytesLittle(t *testing.T) {
	for _, lines := range []string{
		"HSET key f V,HSET key g W,HDEL key g",
		"HSETEX key EX 99 FIELDS 1 f V,HSET key g W,HDEL key g",
		"HSETEX key EX 99 FIELDS 2 f V g W,HDEL key g",
		"HSETEX key EX 99 FIELDS 2 V 1 W 1,HDEL key W",
		"HSETEX key EX 99 FIELDS 5 f V g V h V i V j V,HDEL key g h i j",
		"HSETEX key EX 99 FIELDS 1 f V,HPERSIST key FIELDS 1 f",
		"SADD key V W,SREM key W",
		"RPUSH key V W,RPOP key",
		"ZADD key 1 V 2 W,ZPOPMAX key",
		"XADD key 1 f V,XADD key 2 f W,XDEL key 2",
	} {
		for length := 1; length < 3000; length += 1 + length/16 {
			texts := strings.NewReplacer(" V", " "+strings.Repeat("v", length), " W", " "+strings.Repeat("w", 900))
			s, before := newest(Config{}), int64(0)
			for _, c := range commandsOf(strings.Split(texts.Replace(lines), ",")...) {
				before = s.space.PinnedBytes()
				applyAlone(s, c)
			}
			if after := s.space.PinnedBytes(); after > before*11/10 {
				t.Errorf("%s with %d bytes: %d are pinned, then %d", lines, length, before, after)
			}
		}
	}
}

func TestAScriptMayWriteAfterItsFlush(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandIn(0, "SET", "k", strings.Repeat("v", 2<<20)))
	s.settings[maxMemory] = 1 << 20
	if reply := applyAlone(s, commandIn(0, "EVAL", "redis.call('flushall') return redis.call('set','k',1)", "0")); reply[0] != '+' {
		t.Error(reply)
	}
}

// The names alone are larger than the memory for a command.
func TestCommandsCountTheNamesThatTheyCollect(t *testing.T) {
	slow.Test(t)
	const deliver = "r('xadd',k,i,'f',1) redis.pcall('xgroup','create',k,'g',0) r('xreadgroup','group','g',v(12000),'streams',k,'>')"
	const lines = "XINFO GROUPS k1,XINFO STREAM k1 FULL,XINFO CONSUMERS k1 g,XPENDING k1 g,XPENDING k1 g - + 9999," +
		"XDELEX k1 DELREF IDS 1 1,XTRIM k1 MAXLEN 0 ACKED,XTRIM k1 MAXLEN 0 DELREF"
	values := &watchedValues{t: t, valuesElsewhere: valuesElsewhere{all: make([]byte, 0, 256<<20)}}
	for _, sh := range []coldShape{
		{name: "groups", keys: 1, items: 3000, fill: "r('xadd',k,i,'f',1) r('xgroup','create',k,v(12000),0)"},
		{name: "consumers", keys: 1, items: 1500, fill: deliver},
	} {
		values.all = values.all[:0]
		config := Config{Values: values, Budget: smallBudget}
		image, maxHeapBytes := sh.thinImage(t, config), int64(0)
		var s *Store
		config.MakeRoom = func(_ *Requester, bytes int, _ bool) bool {
			fits := liveBytes()+int64(bytes) <= maxHeapBytes
			if !fits && s != nil {
				s.endIfLarge()
			}
			return fits
		}
		for line := range strings.SplitSeq(lines, ",") {
			var err error
			s, err = RestoreThin(bytes.NewReader(image), config)
			if err != nil {
				t.Fatal(err)
			}
			s.Apply(s.Index()+1, MaxPinnedEntry(s.PinnedBytes()), nil)
			grownBytes, _ := values.watch(s, func() {
				maxHeapBytes = liveBytes() + s.plan().MaxCommandBytes()
				executeWords(s, strings.Fields(line))
			})
			if grownBytes > s.plan().MaxCommandBytes()*3/2 {
				t.Errorf("%s with many %s: the heap grows by %d MB", line, sh.name, grownBytes>>20)
			}
		}
	}
}

// A few bytes of Lua keep 100 MB in these ways.
func TestAllThatLuaKeepsIsCounted(t *testing.T) {
	const loop = "local s = 'x' for i=1,18 do s = s..s end for i=1,400 do "
	library := func(name, code string) Command {
		return commandIn(0, "FUNCTION", "LOAD", "#!lua name="+name+"\n"+loop+code+" end")
	}
	for name, test := range map[string]struct {
		command Command
		want    string
	}{
		"descriptions": {library("l", "redis.register_function{function_name='f'..i, callback=function() end, description=s..i}"), "memory"},
		"callbacks":    {library("l", "local u = s..i redis.register_function('f'..i, function() return u end)"), "memory"},
		"the name":     {library(strings.Repeat("l", 250_000), "redis.register_function('f'..i, function() end)"), resp.ErrNoMemoryOnLeader},
		"an error":     {library("l", "local v = redis[s]"), "registering"},
		"stacks": {evalOf("local t = {} " + loop +
			"t[i] = coroutine.wrap(function() local a, b = 1, s..i coroutine.yield(function() return a end) end)() end"), "memory"},
	} {
		s := newest(Config{})
		s.settings[maxPinned] = 46 << 20
		reply := string(s.withFullHeap().Apply(1, entryOf(1, 1, test.command), nil).Replies)
		if !strings.Contains(reply, test.want) || len(reply) > 1000 {
			t.Errorf("%s: the reply is %.200q", name, reply)
		}
	}
}

func TestLateElementsAndNumbersAreCounted(t *testing.T) {
	slow.Test(t)
	const short, long = "for i=1,60000 do r('rpush','l','z') end ", "for i=1,60000 do r('rpush','l',('a'):rep(900)) end"
	for _, test := range []struct {
		fill, line string
		times      int
	}{
		{short + long, "SORT l ALPHA LIMIT 29000 1", 1},
		{short + "r('hset','hz','f',('a'):rep(900),'g',('a'):rep(9e6))", "SORT l BY h*->f ALPHA", 1},
		{short, "LPOS l z COUNT 0", 100},
		{"r('xadd','s',1,1,1) r('xgroup','create','s',('g'):rep(3e6),0)", "XTRIM s MAXLEN 0 DELREF", 1},
		{"for i=1,250000 do r('geoadd','z',i/1e5,0,i) end", "GEOSEARCH z FROMLONLAT 0 0 BYRADIUS 999 km COUNT 125000", 1},
	} {
		s := newest(Config{})
		s.Apply(1, entryOf(1, 1, evalOf(test.fill)), nil)
		s.settings[maxPinned] = 12 << 20
		commands := append(slices.Repeat([]Command{commandIn(0, strings.Fields(test.line)...)}, test.times), commandIn(0, "DEL", "k"))
		reply := string(s.withFullHeap().Apply(2, entryOf(2, 2, Command{Proto: 2, Exec: &Exec{Commands: commands}}), nil).Replies)
		if !strings.Contains(reply, resp.ErrNoMemoryOnLeader) && !strings.Contains(reply, resp.ErrReplyTooLong) {
			t.Errorf("%s: the reply is %.100q", test.line, reply)
		}
	}
}

func TestOneCommandPassesMaxmemoryOnlyIfTheDiskHasRoom(t *testing.T) {
	slow.Test(t)
	for _, test := range []struct {
		roomMB     int64
		line, want string
	}{{900, "COPY l m", ":1"}, {8, "COPY l m", "-" + resp.ErrNoDiskOnLeader}, {8, "RPUSH l e", ":"}, {8, "RENAME l m", "+OK"}} {
		s := newest(Config{})
		s.Apply(1, entryOf(1, 1, evalOf("for i=1,20000 do r('rpush','l',('e'):rep(900)) end")), nil)
		s.settings[maxPinned], s.settings[maxMemoryOfNodes] = 200<<20, 20<<20
		s.useDisk(test.roomMB << 20)
		reply := s.Apply(2, entryOf(2, 2, commandIn(0, strings.Fields(test.line)...)), nil).Replies
		if !bytes.HasPrefix(reply, []byte(test.want)) {
			t.Errorf("%+v: the reply is %q", test, reply)
		}
	}
}

func TestShortEntriesTogetherAddOnlyWhatTheDisksTake(t *testing.T) {
	slow.Test(t)
	bitop := func(i int) Command { return commandIn(0, "BITOP", "NOT", fmt.Sprint(i), "source") }
	for name, commandOf := range map[string]func(i int) Command{
		"a command":  bitop,
		"a copy":     func(i int) Command { return commandIn(0, "COPY", "source", fmt.Sprint(i)) },
		"a consumer": func(i int) Command { return evalOf(fmt.Sprintf("r('lpop','queue') r('copy','source',%d)", i)) },
		"small keys": func(i int) Command { return evalOf(fmt.Sprintf("for j=1,9000 do r('set','%d:'..j,j) end", i)) },
		"a command that may block": func(i int) Command {
			c := commandIn(0, "XREADGROUP", "GROUP", fmt.Sprint(i), "c", "BLOCK", "10", "STREAMS", "stream", ">")
			c.Waiting = &Waiting{}
			return c
		},
		"a transaction": func(i int) Command {
			return Command{Proto: 2, Exec: &Exec{Commands: []Command{bitop(i), bitop(-i)}}}
		},
	} {
		s := newest(Config{})
		s.Apply(1, entryOf(1, 1, evalOf(`r('setrange','source',999999,'x')
			for i=1,8000 do r('rpush','queue',i) r('xadd','stream','*','f',i) end
			for i=1,30 do r('xgroup','create','stream',i,0) end`)), nil)
		s.settings[maxPinned], s.settings[maxMemoryOfNodes] = 200<<20, 900<<20
		apply := func(c Command) string {
			s.disk = DiskRoom{WriteBytes: 8 << 20, GrowthBytes: max(0, 8<<20-s.space.Bytes())}
			return string(s.Apply(s.index+1, entryOf(int64(s.index)*1000, 2, c), nil).Replies)
		}
		var reply string
		for i := range 30 {
			reply = apply(commandOf(i + 1))
		}
		maxBytes, hasEnded := int64(8<<20), reply == "-"+resp.ErrMisconf+"\r\n"
		if name == "a command that may block" { // it delivers only what any entry may add
			maxBytes, hasEnded = maxBytes+30*pageBytes, reply[0] == '*' && len(reply) < pageBytes
		}
		if bytes := s.space.Bytes(); bytes < 6<<20 || bytes > maxBytes || !hasEnded {
			t.Errorf("%s: the data have %d bytes, and the last reply is %.100q", name, bytes, reply)
		}
		const countAll = "return r('llen','queue') + r('dbsize')"
		if got := apply(evalOf(countAll)); name == "a consumer" && got != ":8003\r\n" {
			t.Errorf("each copy must have taken one item, but %q gives %q", countAll, got)
		}
		for _, passes := range [][]string{
			{"SET", "long", strings.Repeat("v", 5<<20)}, {"SET", "k", "v"}, {"RENAME", "source", "other"}, {"DEL", "k"},
		} {
			if reply := apply(commandIn(0, passes...)); reply[0] == '-' {
				t.Errorf("%s: %.20q gets %q", name, passes, reply)
			}
		}
	}
}

// Its first command frees memory, so a full node runs the script.
func TestAWorkerCannotGrowTheDataBeyondAShortDisk(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, evalOf("for i=1,500 do r('rpush','l',i) end")), nil)
	s.settings[maxPinned], s.settings[maxMemoryOfNodes] = 200<<20, 8<<20
	for range 500 {
		s.disk = DiskRoom{WriteBytes: 1 << 20, GrowthBytes: max(0, 9<<20-pageBytes-s.space.Bytes())}
		s.Apply(s.index+1, entryOf(2, 2, evalOf("r('set',r('lpop','l'),('v'):rep(50000))")), nil)
	}
	if bytes := s.space.Bytes(); bytes < 8<<20 || bytes > 9<<20 {
		t.Errorf("the data have %d bytes", bytes)
	}
}

func TestAFunctionLeavesNoVariablesBehind(t *testing.T) {
	s, before := newest(Config{}), liveBytes()
	for i := range 20 {
		name := fmt.Sprint("f", i)
		code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() local s = ('x'):rep(2e6) return 1 end)", name)
		entry := entryOf(1, 1, commandIn(0, "FUNCTION", "LOAD", code), commandIn(0, "FCALL", name, "0"))
		if reply := s.Apply(s.index+1, entry, nil).Replies; !bytes.HasSuffix(reply, []byte(":1\r\n")) {
			t.Fatalf("%q", reply)
		}
	}
	if grownBytes := liveBytes() - before; grownBytes > 10<<20 {
		t.Errorf("the heap has grown by %d bytes", grownBytes)
	}
	runtime.KeepAlive(s)
}

func TestADenialIsShort(t *testing.T) {
	d := acl.Denial{Reason: acl.NoCommand, User: strings.Repeat("u", 60_000)}
	if text := NoPermission(d, registry.Commands.Lookup([]byte("set"))); len(text) > 400 {
		t.Errorf("it has %d bytes", len(text))
	}
}

// measuredConfig is that of a node that measures a pool of a fixed size, and finds room for each command.
func measuredConfig(poolBytes int64) (Config, *valuesElsewhere) {
	values := &valuesElsewhere{all: make([]byte, 0, 256<<20)}
	pool := func(int64, int64) int64 { return poolBytes }
	return Config{Values: values, Budget: Budget{PoolBytes: poolBytes, CommandBytes: 128 << 10, Pool: pool}}, values
}

// scatteredChanges make a value of 1 to 2 MB, or change a part of it.
var scatteredChanges = []string{
	"r('hset','k',i,('v'):rep(200)..n)",
	"r('zadd','k',math.random(1e9),('m'):rep(100)..i)",
	"r('srem','k',('m'):rep(200)..i) r('sadd','k',('m'):rep(200)..i)",
	"r('setrange','k',i*300,n)",
}

func TestALoadSpillsOnlyWhatDoesNotFit(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t) // what is cold in an image stays cold
	for _, change := range scatteredChanges {
		s := newest(Config{})
		applyAlone(s, evalOf("for i=1,10000 do local n = i "+change+" end"))
		image := snapshotOf(s)
		for poolBytes, mostBytes := range map[int64]int64{s.MemoryBytes() * 5 / 4: 0, 1: s.MemoryBytes() * 5 / 4} {
			config, values := measuredConfig(poolBytes)
			if _, err := Restore(bytes.NewReader(image), config); err != nil || int64(len(values.all)) > mostBytes {
				t.Errorf("%s: a pool of %d KB spills %d KB: %v", change, poolBytes>>10, len(values.all)>>10, err)
			}
		}
	}
}

// The values of the first database fill the pool. What must stay in memory comes afterwards, in one leaf.
func TestALoadMakesRoomForWhatIsPinned(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t)
	const poolBytes = 16 << 20
	for _, fill := range []string{
		"r('sadd','k',('m'):rep(1e7))",
		"r('set',('k'):rep(1e7),1)",
		"for i=1,10 do r('hset','k',('f'):rep(1e6)..i,1) end",
		"for i=1,70 do r('zadd','k',i,('m'):rep(7e4)..i) end",
	} {
		s := newest(Config{})
		applyAlone(s, evalOf("for i=1,5000 do r('set',i,('v'):rep(4000)) end r('select',1) "+fill))
		image := snapshotOf(s)
		config, _ := measuredConfig(poolBytes)
		beforeBytes, mostBytes := liveBytes(), int64(0)
		in := &watchedReader{Reader: bytes.NewReader(image), look: func() { mostBytes = max(mostBytes, liveBytes()) }}
		if _, err := Restore(in, config); err != nil || mostBytes-beforeBytes > poolBytes*9/8 {
			t.Errorf("%s: the load takes %d MB: %v", fill, (mostBytes-beforeBytes)>>20, err)
		}
		runtime.KeepAlive(s)
	}
}

// watchedReader calls look near its end.
type watchedReader struct {
	*bytes.Reader
	look func()
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.Len() < 256<<10 {
		r.look()
	}
	return n, err
}

// No meter counts expiry and eviction, and only a snapshot frees the leaves that they replace.
func TestRemovalsOfColdFieldsFitOnTheDisk(t *testing.T) {
	slow.Test(t)
	const rewriteBytes = 2 << 20
	for name, test := range map[string]struct {
		laterMs int64
		line    string
	}{
		"expiry after a write": {1e10, "DEL" + strings.Repeat(" none", 20_000)},
		"expiry alone":         {1e10, ""},
		"eviction":             {0, "REDOUBT SET maxmemory 1mb maxmemory-policy volatile-ttl"},
	} {
		config, values := measuredConfig(1)
		s := newest(Config{})
		applyAlone(s, evalOf("for i=1,30000 do r('hsetex','k','ex',9+math.random(1e6),'fields',1,i,('v'):rep(200)) end"))
		s, err := Restore(bytes.NewReader(snapshotOf(s)), config)
		if err != nil {
			t.Fatal(err)
		}
		s.settings[maxPinned] = 4 << 20
		s.useDisk(rewriteBytes)
		var commands []Command
		if test.line != "" {
			commands = commandsOf(test.line)
		}
		fileBytes, dataBytes := len(values.all), s.MemoryBytes()
		s.Apply(s.Index()+1, entryOf(s.Now()+test.laterMs, 1, commands...), nil)
		if spilled := len(values.all) - fileBytes; spilled > rewriteBytes || s.MemoryBytes() >= dataBytes {
			t.Errorf("%s spills %d KB, and removes %d bytes", name, spilled>>10, dataBytes-s.MemoryBytes())
		}
	}
}

func TestImagesInTheJournalFitOnTheDisk(t *testing.T) {
	const rewriteBytes = 4 << 20
	const fails = " for i=1,3000 do r('set','a',('v'):rep(20)) end return #('x'):rep(4e8)"
	for _, script := range []string{
		"for i=1,500 do r('rename','cold','b') r('rename','b','cold') end",
		"r('flushall')" + fails,
		"r('del','pinned')" + fails,
	} {
		config, values := measuredConfig(1)
		s := newest(config)
		applyAlone(s, evalOf("for i=1,1000 do r('hset','cold',i,('v'):rep(200)) end"))
		applyAlone(s, evalOf("for i=1,180 do r('hset','pinned',('f'):rep(17000)..i,1) end"))
		for s.Spill() {
		}
		s.settings[maxPinned] = 4 << 20
		s.useDisk(rewriteBytes)
		before := len(values.all)
		applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{evalOf(script)}, 10)}})
		if spilled := len(values.all) - before; spilled > 2*rewriteBytes {
			t.Errorf("%s spills %d KB", script, spilled>>10)
		}
	}
}

// The pool of a node follows the real heap, so bytes that only the count has would make it too large.
func TestZerosCountAsNoMemory(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t)
	s := newest(Config{})
	applyAlone(s, commandIn(0, "RPUSH", "list", strings.Repeat("\x00", 4<<20)))
	for _, step := range []struct {
		command Command
		wantMB  int64
	}{
		{commandIn(0, "SETBIT", "k", "80000000", "1"), 0},
		{commandIn(0, "SETRANGE", "k", "0", strings.Repeat("v", 3<<20)), 3},
		{evalOf("r('append','k',('v'):rep(1e6)) r('setrange','k',5e6,('v'):rep(1e6)) while true do end"), 3}, // is undone
		{commandIn(0, "SETRANGE", "k", "0", strings.Repeat("\x00", 2<<20)), 1},
	} {
		applyAlone(s, step.command)
		restored, err := Restore(bytes.NewReader(snapshotOf(s)), Config{})
		if err != nil || s.HotBytes()>>20 != step.wantMB || restored.HotBytes() != s.HotBytes() {
			t.Errorf("after %s, %d KB count: %v", step.command.Args[0], s.HotBytes()>>10, err)
		}
	}
}

// An import believes this count.
func TestWhatHasLeftTheMemoryDoesNotCount(t *testing.T) {
	slow.Test(t)
	shapes := append([]coldShape{
		{"bitmaps with a short last block", "", 500, 1, "r('setbit',k,131072,1)", ""},
		{"zeros under long keys", "", 500, 1, "r('setbit',k..v(1001),131000,0)", ""},
		{"a very long string", "", 1, 300, "r('append',k,v(100000))", ""},
		{"a very long bitmap", "", 1, 1, "r('setbit',k,8e8,1)", ""},
		{"a list of very long elements", "", 1, 100, "r('rpush',k,v(200000))", ""},
		{"a list of zeros", "", 1, 500, `r('rpush',k,('\0'):rep(16000))`, ""},
	}, coldShapes...)
	for _, shape := range shapes {
		config, _ := measuredConfig(1)
		s, err := RestoreThin(bytes.NewReader(shape.thinImage(t, config)), config)
		if err != nil {
			t.Fatal(err)
		}
		if s.HotBytes() > s.PinnedBytes()*5/4 {
			t.Errorf("%s: %d bytes count, but only %d are pinned", shape.name, s.HotBytes(), s.PinnedBytes())
		}
	}
}

// A command that ends in the middle of a change has moved parts of its value, and has not stored its key.
func TestTheCountOfColdBytesSurvivesARefusal(t *testing.T) {
	slow.Test(t)
	words := strings.NewReplacer(" K", " k1", "#", "1", " V", " "+strings.Repeat("v", 199)+"1")
	for _, shape := range coldShapes {
		config, _ := measuredConfig(1)
		image := shape.thinImage(t, config)
		config.Budget = Budget{}
		load := func(image []byte) *Store {
			s, err := RestoreThin(bytes.NewReader(image), config)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		for line := range strings.FieldsFuncSeq(shape.lines, func(r rune) bool { return r == ',' }) {
			swapped := commandsOf("SWAPDB 0 1", words.Replace(line))
			swapped[1].DB = 1
			for steps := int64(1); steps < 1<<10; steps *= 2 {
				s, v := load(image), &watchedValues{t: t, steps: steps}
				v.executeAndUndo(s, &Command{Proto: 2, Exec: &Exec{Commands: swapped}}, func() {})
				if want := load(finish(s.ThinSnapshot(), nil)).ColdBytes(); s.ColdBytes() != want {
					t.Errorf("%s on %s with %d steps: %d bytes count as cold, want %d", line, shape.name, steps, s.ColdBytes(), want)
				}
			}
		}
	}
}
