package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
	"redoubt/resp"
)

var garbageSeeds = flag.Int("garbage-seeds", 600, "number of cycles of TestNoCycleOfWritesFillsTheDisk; a tenth with -short")

// writesByType are steps in Lua on the key k and its item i, whose text is v. o is another key, and n counts the rounds.
// The first step of each type adds the item.
var writesByType = [][]string{
	{
		"r('append',k,v)", "r('setrange',k,(i-1)*#v,n)", "r('setbit',k,i*#v,n%2)", "r('bitop','not',o,k)",
		"r('bitfield',k,'incrby','u8',i*#v,1)", "r('getex',k,'ex',n+9)", "r('pfadd',o,n,-n)", "r('getset',k,r('get',k))",
	},
	{
		"r('rpush',k,v)", "r('lset',k,i-1,v)", "r('lmove',k,k,'left','right')", "r('lpop',k) r('lpush',k,v)",
		"r('rpoplpush',k,o) r('rpoplpush',o,k)", "r('linsert',k,'before',v,1) r('lrem',k,1,1)",
		"r('rpush',k,1) r('ltrim',k,0,-2)", "r('sort',k,'by','no','store',o)",
	},
	{
		"r('hset',k,i,v)", "r('hincrby',k,'c'..i,1)", "r('hexpire',k,n+9,'fields',1,i)", "r('hpersist',k,'fields',1,i)",
		"r('hdel',k,i) r('hset',k,i,v)", "r('hgetex',k,'ex',n+9,'fields',1,i)", "r('hincrby',k,v,1)",
	},
	{
		"r('sadd',k,v)", "r('sadd',k,r('spop',k))", "r('smove',k,o,v) r('smove',o,k,v)", "r('sunionstore',o,k)",
		"r('sadd',k,i) r('srem',k,i)",
	},
	{
		"r('zadd',k,n,v)", "r('zincrby',k,i,v)", "r('zadd',k,0,n) r('zpopmin',k)", "r('zrangestore',o,k,0,-1)",
		"r('zadd',k,i+.5,n) r('zremrangebyscore',k,i+.5,i+.5)", "r('zunionstore',k,1,k)",
	},
	{
		"r('xadd',k,n,'f',v) r('xgroup','create',k,'g',0)", "r('xdel',k,r('xadd',k,'*',1,1))",
		"r('xclaim',k,'g',n%9,0,i,'force','justid')", "r('xack',k,'g',i)", "r('xsetid',k,1e6+n)",
		"r('xgroup','setid',k,'g',i) r('xreadgroup','group','g','c','count',3,'streams',k,'>')",
		"r('xautoclaim',k,'g',n%9,0,i,'count',3,'justid')", "r('xgroup','create',k,v,0) r('xgroup','destroy',k,v)",
		"r('xgroup','createconsumer',k,'g',v) r('xgroup','delconsumer',k,'g',v)",
	},
}

var writesOfKeys = []string{
	"r('rename',k,o) r('rename',o,k)", "r('copy',k,o,'replace')", "r('expire',k,n+9)", "r('swapdb',0,1) r('swapdb',0,1)",
	"r('restore',k,0,r('dump',k),'replace')", "r('set','other'..n%500,('x'):rep(900))", "r('del',o)",
}

// writeCycle is a state, and some writes that one command repeats on it.
type writeCycle struct {
	keys, items, itemBytes int
	fill, steps            string
	scripts                int  // of the transaction
	isUndone               bool // after large new values have taken the memory
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

func newWriteCycle(random *rand.Rand) writeCycle {
	writes := oneOf(random, writesByType...)
	c := writeCycle{fill: writes[0], itemBytes: oneOf(random, 20, 200, 900, 3000, 20_000), scripts: oneOf(random, 1, 1, 3000)}
	valueBytes := max(c.itemBytes, oneOf(random, 1000, 10_000, 25_000, 60_000, 200_000, 900_000))
	c.items, c.keys = valueBytes/c.itemBytes, max(1, oneOf(random, 0, 200_000, 900_000)/valueBytes)
	for range 1 + random.IntN(2) {
		c.steps += oneOf(random, oneOf(random, writes, writes, writesOfKeys)...) + " "
	}
	c.isUndone = random.IntN(2) == 0
	return c
}

// script runs steps for each n from first to last. key and item are expressions.
func (c *writeCycle) script(steps, first, last, key, item string) Command {
	const text = "local r,pad=redis.pcall,('v'):rep(%d) for n=%s,%s do " +
		"local k,i='k'..%s,%s local o,v=k..'o',i..pad %s end"
	return commandIn(0, "EVAL", fmt.Sprintf(text, c.itemBytes, first, last, key, item, steps), "0")
}

func (c *writeCycle) snapshot() []byte {
	s := newest(Config{})
	applyAlone(s, commandIn(0, "SET", "ballast", strings.Repeat("v", 2<<20))) // so the data may be cold
	for key := range c.keys {
		applyAlone(s, c.script(c.fill, "1", fmt.Sprint(c.items), fmt.Sprint(key+1), "n"))
	}
	return snapshotOf(s)
}

func (c *writeCycle) transaction() Command {
	const rounds = 9000
	key, item := fmt.Sprint("1+n%", c.keys), fmt.Sprint("1+(n+n%11)*7919%", c.items)
	script, exec := c.script(c.steps, "ARGV[1]+1", fmt.Sprint("ARGV[1]+", rounds/c.scripts), key, item), &Exec{}
	for i := range c.scripts {
		script.Args = append(slices.Clone(script.Args[:3]), fmt.Append(nil, i*rounds/c.scripts))
		exec.Commands = append(exec.Commands, script)
	}
	if c.isUndone {
		large := evalOf("for i=1,12 do r('set','large'..i,('v'):rep(1e5)) end")
		exec.Commands = append(exec.Commands, large, c.script(c.steps, "1", "40", key, item))
		exec.Commands = append(exec.Commands, slices.Repeat(commandsOf("GET ballast"), 20)...) // the reply is too long
	}
	return Command{Proto: 2, Exec: exec}
}

func seedsOfCycles() []int {
	seeds := []int{149, 238, 481, 798, 930, 1046, 1069, 1086, 1453} // each has failed once
	for seed := range *garbageSeeds {
		if !testing.Short() || seed < *garbageSeeds/10 {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// Whatever a command repeats, it and its undo must end within the room that the leader has given it.
func TestNoCycleOfWritesFillsTheDisk(t *testing.T) {
	slow.Nightly(t)
	var cycles []writeCycle
	for _, seed := range seedsOfCycles() {
		cycles = append(cycles, newWriteCycle(rand.New(rand.NewPCG(uint64(seed), 0))))
	}
	checkCycles(t, cycles)
}

// scatteredWrites are single commands that change thousands of items or keys, see scattered.
var scatteredWrites = []struct {
	keys, items int
	fill, lines string
}{
	{1, 20_000, "r('setrange',k,n*100,v)", "BITFIELD k1 [SET u8 #@00 1]"},
	{1, 20_000, "r('hset',k,n,v)", "HSET k1 [@ v],HDEL k1 [@],HEXPIRE k1 99 FIELDS N [@],HGETDEL k1 FIELDS N [@]"},
	{1, 20_000, "r('sadd',k,v..pad)", "SADD k1 [@],SREM k1 [@" + strings.Repeat("v", 40) + "],SPOP k1 N"},
	{1, 20_000, "r('zadd',k,n,n..'m')", "ZADD k1 [@ new@],ZADD k1 [1 @m],ZREM k1 [@m],ZPOPMIN k1 N"},
	{1, 20_000, "r('zadd',k,n%2*1e6+n,n%2==0 and n<600 and v:rep(650) or n)", "ZADD k1 [%.5 @]"},
	{1, 4000, "r('hset',k,n%8==0 and v:rep(650) or n,1)", "HSET k1 [new@ v]"},
	{1, 20_000, readsEach("'c'") + "if n%2==0 then r('xack',k,'g',n) end", "XCLAIM k1 g c 0 [@] FORCE JUSTID"},
	{1, 20_000, readsEach("n*7919%2000"), "XCLAIM k1 g c 0 [@] JUSTID,XACK k1 g [@],XDEL k1 [@],XACKDEL k1 g IDS N [@]," +
		"XDELEX k1 DELREF IDS N [@],XAUTOCLAIM k1 g c 0 0 COUNT N JUSTID,XREADGROUP GROUP g c CLAIM 0 STREAMS k1 >"},
	{300, 250, readsEach("'c'") + addsBacklog, readsAllStreams},
	{300, 1, readsEach("'c'") + "for _,g in ipairs{'f','h'} do g=g:rep(7600) r('xgroup','create',k,g,0) " +
		"r('xreadgroup','group',g,'c','streams',k,'>') end " + addsBacklog, readsAllStreams},
}

const (
	addsBacklog     = "if n==1 then r('xreadgroup','group','g','c','claim',1e9,'streams',k,'>') end r('xadd',k,n..'-1',1,1)"
	readsAllStreams = "XREADGROUP GROUP g c COUNT 1 STREAMS [k%] [>]"
)

func readsEach(consumer string) string {
	return "r('xadd',k,n,'f',1) r('xgroup','create',k,'g',0) " +
		"r('xreadgroup','group','g'," + consumer + ",'count',1,'streams',k,'>') "
}

// A single command must end within its room, in whatever order it writes. No sweep helps it here.
func TestNoCommandWithScatteredItemsFillsTheDisk(t *testing.T) {
	slow.Nightly(t)
	for _, test := range scatteredWrites {
		cycle := writeCycle{keys: test.keys, items: test.items, itemBytes: 20, fill: test.fill}
		snapshot := cycle.snapshot()
		for line := range strings.SplitSeq(test.lines+",RESTORE new 0", ",") {
			s, disk := onShortDisk(t, snapshot)
			s.settings[maxPinned] = 16 << 20
			words := scattered(line)
			if words[0] == "RESTORE" {
				words = append(words, payloadOfKey(s, "k1"))
			}
			s.settings[maxPinned], disk.sweepBytes = 2<<20, 1<<40
			reply := applyAlone(s, commandIn(0, words...))
			if reply[0] == '-' && reply != "-"+resp.ErrNoDiskOnLeader+"\r\n" {
				t.Errorf("%s replies %q", line, reply)
			}
			if disk.peakBytes > 2*s.disk.WriteBytes+entryCopies*s.quota.entryBytes {
				t.Errorf("%s takes %d KB of the disk after %s", line, disk.peakBytes>>10, test.fill)
			}
		}
	}
}

// A command removes the expired fields that it names, also if it changes nothing else.
func TestNoRemovalOfExpiredFieldsFillsTheDisk(t *testing.T) {
	slow.Test(t)
	const fill = "r('hset',k,i,pad) if i%4==0 then r('hpexpire',k,1,'fields',1,i) end"
	for _, items := range []int{12, 200, 1000} { // small hashes, hot ones, and cold ones
		cycle := writeCycle{keys: 16_000 / items, items: items, itemBytes: 900, fill: fill}
		snapshot := cycle.snapshot()
		for _, steps := range []string{"r('hdel',k,i)", "r('hpersist',k,'fields',1,i)"} {
			s, disk := onShortDisk(t, snapshot)
			s.now += 10
			key, item := fmt.Sprint("1+n%", cycle.keys), fmt.Sprintf("4+4*math.floor(n/%d)", cycle.keys)
			reply := applyAlone(s, cycle.script(steps, "0", "3999", key, item))
			if reply[0] != '-' || disk.peakBytes > 3*s.disk.WriteBytes {
				t.Errorf("%s on hashes of %d fields takes %d KB of the disk: %q", steps, items, disk.peakBytes>>10, reply)
			}
		}
	}
}

// A small hash that a script has written is garbage only once.
func TestAScriptMayRemoveManyExpiredFieldsOfSmallHashes(t *testing.T) {
	const fill = "r('hset',k,i,pad) if i>1 then r('hpexpire',k,1,'fields',1,i) end"
	cycle := writeCycle{keys: 20, items: 100, itemBytes: 100, fill: fill}
	s, _ := onShortDisk(t, cycle.snapshot())
	s.now += 10
	if reply := applyAlone(s, cycle.script("r('hdel',k,i)", "0", "1979", "1+n%20", "2+math.floor(n/20)")); reply[0] == '-' {
		t.Errorf("the reply is %q", reply)
	}
}

// Each value alone would stay in memory. They all get the same name, one after the other.
func TestNoValueHidesItsChangesBehindAnotherOne(t *testing.T) {
	slow.Test(t)
	const values, changes = 15, "for i=1,400,4 do r('hset','h',i,0) end"
	s := newest(Config{Databases: values + 1})
	applyAlone(s, evalOf("for n=1,15 do r('select',n) for i=1,400 do r('hset','h',i,('v'):rep(900)) end "+
		"r('copy','h','k'..n,'db',0) end"))
	for _, bring := range []string{
		"r('swapdb',0,n)",
		"r('rename','k'..n,'h')",
		"r('copy','k'..n,'h','replace')",
		"r('del','h') r('select',n) r('move','h',0) r('select',0)",
	} {
		s, disk := onShortDisk(t, snapshotOf(s))
		reply := applyAlone(s, evalOf(fmt.Sprintf("for n=1,%d do %s %s end", values, bring, changes)))
		if disk.peakBytes > 2*s.disk.WriteBytes {
			t.Errorf("%s takes %d KB of the disk: %q", bring, disk.peakBytes>>10, reply)
		}
	}
}

// Each batch of entries changes the leaves of all groups, but a sweep frees the earlier versions.
func TestAStreamWithManyGroupsIsTrimmedAndRestoredOnAShortDisk(t *testing.T) {
	slow.Test(t)
	const groups = "r('xadd',k,n,'f',1) if n==2e4 then for g=1,%d do r('xgroup','create',k,g,0) %s end end"
	for fill, line := range map[string]string{
		fmt.Sprintf(groups, 100, "for i=1,2e4,100 do r('xclaim',k,g,'c',0,i,'force') end"): "XTRIM k1 MAXLEN 0 DELREF",
		fmt.Sprintf(groups, 2000, ""):                                   "XADD k1 DELREF MINID 3 * f v",
		fmt.Sprintf(groups, 2000, "r('xgroup','createconsumer',k,1,g)"): "RESTORE new 0",
	} {
		cycle := writeCycle{keys: 1, items: 20_000, fill: fill}
		s, disk := onShortDisk(t, cycle.snapshot())
		words := strings.Fields(line)
		if words[0] == "RESTORE" {
			words = append(words, payloadOfKey(s, "k1"))
		}
		disk.sweepBytes = 500 << 10
		s.useDisk(3 << 20)
		if reply := applyAlone(s, commandIn(0, words...)); reply[0] == '-' || disk.peakBytes > 4<<20 {
			t.Errorf("%s takes %d KB of the disk: %q", line, disk.peakBytes>>10, reply)
		}
	}
}

// The entries that a group reads again lie between the pending entries of deleted ones.
func TestNoDeliveryBetweenPendingEntriesFillsTheDisk(t *testing.T) {
	slow.Test(t)
	const leavesFew = "if n%10==0 then r('xack',k,'g',n) else r('xdel',k,n) end if n==3e4 then r('xgroup','setid',k,'g',0) end"
	cycle := writeCycle{keys: 1, items: 30_000, fill: readsEach("('c'):rep(300)") + leavesFew}
	s, disk := onShortDisk(t, cycle.snapshot())
	s.settings[maxPinned] = 16 << 20
	reply := applyAlone(s, commandsOf("XREADGROUP GROUP g c STREAMS k1 >")...)
	if !strings.HasPrefix(reply, "*1\r\n") || disk.peakBytes > 2*s.disk.WriteBytes {
		t.Errorf("the command takes %d KB of the disk: %.100q", disk.peakBytes>>10, reply)
	}
}

// A worker names all its streams in each read. It must get some entries, however many streams have them.
func TestAConsumerOfManyColdStreamsGetsItsEntriesInParts(t *testing.T) {
	slow.Test(t)
	const streams = 300
	cycle := writeCycle{keys: streams, items: 250, itemBytes: 20, fill: readsEach("'c'") + addsBacklog}
	s, _ := onShortDisk(t, cycle.snapshot())
	s.settings[maxPinned] = 4 << 20
	read := expandedWords("XREADGROUP GROUP g c COUNT 1 STREAMS k#… >…", streams)
	reply := applyAlone(s, commandIn(0, read...))
	if served := strings.Count(reply, "\r\nk"); served == 0 || served == streams {
		t.Errorf("%d streams are served: %.100q", served, reply)
	}
}

// scattered repeats each part of a line in brackets N times. In each repetition, @ is another even number up to
// 20,000, and % another number up to 300.
func scattered(line string) (words []string) {
	const n = 5000
	line = strings.Replace(line, " N", fmt.Sprint(" ", n), 1)
	for i, part := range strings.Split(strings.ReplaceAll(line, "]", "["), "[") {
		for j := range 1 + i%2*(n-1) {
			numbers := strings.NewReplacer("@", fmt.Sprint(2+2*(j*7919%10_000)), "%", fmt.Sprint(1+j*7%300))
			words = append(words, strings.Fields(numbers.Replace(part))...)
		}
	}
	return words
}

// A value spills while it is built, also if no key gets it.
func TestNoValueThatIsNeverStoredFillsTheDisk(t *testing.T) {
	slow.Test(t)
	var cycles []writeCycle
	for i, own := range []string{
		"r('lcs',k,o)", "r('sort',k,'alpha','limit',0,1)", "r('hrandfield',k,2)",
		"r('sintercard',2,k,k) r('sdiff',k,k)", "r('zunion',1,k)", "r('xinfo','stream',k)",
	} {
		for _, step := range []string{own, "r('copy',k,'ballast')", "r('restore',o,1,r('dump',k),'absttl')"} {
			for _, items := range []int{30, 200} {
				steps := "r('set',n,pad) " + step
				cycles = append(cycles, writeCycle{1, items, 900, writesByType[i][0], steps, 1, false})
			}
		}
	}
	checkCycles(t, cycles)
}

// shortDisk counts the room that the values of the newest entry take.
type shortDisk struct {
	keyspace.MemoryValues
	sweepBytes           int64
	usedBytes, peakBytes int64
	used                 []Address // since the test has begun
}

func (d *shortDisk) Append(b []byte) (Address, bool) {
	d.usedBytes += int64(len(b))
	d.peakBytes = max(d.peakBytes, d.usedBytes)
	a, ok := d.MemoryValues.Append(b)
	d.used = append(d.used, a)
	return a, ok
}

func (d *shortDisk) NeedsSweep(bytes int64) bool { return bytes >= d.sweepBytes }

func (d *shortDisk) Sweep(from uint64, mark func(visit func(Address))) (int64, error) {
	isNeeded := map[Address]bool{}
	mark(func(a Address) { isNeeded[a] = true })
	d.used = slices.DeleteFunc(d.used, func(a Address) bool {
		isFreed := a.Offset >= from && !isNeeded[a]
		if isFreed {
			d.usedBytes -= int64(a.Length)
		}
		return isFreed
	})
	return d.MemoryValues.Sweep(from, mark)
}

// onShortDisk loads a snapshot into a Store that has no memory for values.
func onShortDisk(t *testing.T, snapshot []byte) (*Store, *shortDisk) {
	return withPoolOnShortDisk(t, snapshot, 0)
}

func withPoolOnShortDisk(t *testing.T, snapshot []byte, valueBytes int64) (*Store, *shortDisk) {
	disk := &shortDisk{sweepBytes: 3 << 18} // an eighth of the free space, of which a command gets a third
	config := Config{Values: disk, Budget: Budget{PoolBytes: 1 + valueBytes, CommandBytes: 128 << 10}}
	var s *Store
	config.Budget.Pool = func(countedBytes, _ int64) int64 { // a measurement corrects the count
		if s == nil {
			return 1 + valueBytes
		}
		return valueBytes + countedBytes - s.space.Bytes() + s.ColdBytes() + s.PinnedBytes()
	}
	s, err := Restore(bytes.NewReader(snapshot), config)
	if err != nil {
		t.Fatal(err)
	}
	disk.used, disk.usedBytes, disk.peakBytes = nil, 0, 0
	s.settings[maxPinned], s.settings[scriptMaxSteps] = 2<<20, 5e6
	s.useDisk(2 << 20)
	return s, disk
}

// useDisk gives each entry so much room, as the leader does for a round.
func (s *Store) useDisk(bytes int64) { s.disk = DiskRoom{WriteBytes: bytes, GrowthBytes: bytes} }

func TestAScriptMayChangeASmallValueAgainAndAgain(t *testing.T) {
	slow.Test(t)
	const takesTheMemory = "for i=1,5 do r('set','large'..i,('v'):rep(1e5)) end "
	s := newest(Config{})
	applyAlone(s, commandIn(0, "SET", "ballast", strings.Repeat("v", 2<<20)))
	applyAlone(s, evalOf("r('set','bits',('v'):rep(12e3)) for i=1,500 do r('hset','hash',i,0) end"))
	for _, step := range []string{"r('pfadd','set',i)", "r('setbit','bits',i,1)", "r('hincrby','hash',1+i%500,1)"} {
		loop := "for i=1,5e3 do " + step + " end "
		for script, want := range map[string]string{
			takesTheMemory + loop:                            "$-1",
			loop + takesTheMemory + "return #('x'):rep(4e8)": "-ERR the script used too much memory",
		} {
			s, disk := onShortDisk(t, snapshotOf(s))
			if reply := applyAlone(s, evalOf(script)); !strings.HasPrefix(reply, want) || disk.peakBytes > 4<<20 {
				t.Errorf("%s takes %d MB of the disk: %q", script, disk.peakBytes>>20, reply)
			}
		}
	}
}

func checkCycles(t *testing.T, cycles []writeCycle) {
	for _, c := range cycles {
		s, disk := onShortDisk(t, c.snapshot())
		checkCycle(t, s, disk, &c)
	}
}

func checkCycle(t *testing.T, s *Store, disk *shortDisk, c *writeCycle) {
	applyAlone(s, c.transaction())
	mostBytes := quotaBytes + 2*s.disk.WriteBytes + entryCopies*s.quota.entryBytes
	if disk.peakBytes > mostBytes {
		t.Errorf("%d MB are on the disk, %d MB may: %+v", disk.peakBytes>>20, mostBytes>>20, *c)
	}
}

// Each batch of the trim finds one pending entry in each group, and each of these in another leaf.
func TestNoTrimOfScatteredPendingEntriesFillsTheDisk(t *testing.T) {
	slow.Test(t)
	const groups = "r('xadd',k,n,'f',1) if n==7e4 then for g=1,16 do r('xgroup','create',k,g,0) for b=1,60 do " +
		"local c=b..('c'):rep(300) r('xclaim',k,g,c,0,b*1024,'force') " +
		"for j=1,10 do r('xclaim',k,g,c,0,65000+10*b+j,'force') end end end end"
	cycle := writeCycle{keys: 1, items: 70_000, fill: groups}
	s, disk := onShortDisk(t, cycle.snapshot())
	s.useDisk(1 << 20)
	if reply := applyAlone(s, commandsOf("XTRIM k1 MINID 64000 DELREF")...); reply[0] != '-' || disk.peakBytes > 2<<20 {
		t.Errorf("the trim takes %d KB of the disk: %q", disk.peakBytes>>10, reply)
	}
}

// Cold values take time that no step counts. Expired fields may be cold too, and a look at their times reads them.
func TestColdReadsMakeTheLeaderLookAtItsClock(t *testing.T) {
	const fields, fieldBytes = 8000, 900
	cycle := writeCycle{keys: 1, items: fields, itemBytes: fieldBytes, fill: "r('hsetex',k,'px',n>1 and 1 or 1e6,'fields',1,n,pad)"}
	snapshot := cycle.snapshot()
	for _, line := range []string{"EXISTS k1", "HLEN k1"} {
		s, _ := onShortDisk(t, snapshot)
		s.now += 10
		disk, looks := &readCounter{Values: s.config.Values}, 0
		s.space.UseValues(disk, s.config.Budget)
		s.space.BeginEntry()
		s.OnPoll(func(bool) { looks++ })
		_, reply := runCounted(s, transactionOf(30, line))
		if disk.bytes == 0 || int64(looks) < max(1, disk.bytes>>23) {
			t.Errorf("%s reads %d KB with %d looks: %.100q", line, disk.bytes>>10, looks, reply)
		}
	}
}

type readCounter struct {
	Values
	bytes int64
}

func (r *readCounter) Cached(a Address) []byte {
	r.bytes += int64(a.Length)
	return r.Values.Cached(a)
}

// repeatedItems change one item many times in one command. t has its name 30 times.
var repeatedItems = []string{
	"r('hexpire',k,n+9,'fields',#t,unpack(t))",
	"r('hgetex',k,'ex',n+9,'fields',#t,unpack(t))",
	"t[#t+1]='force' t[#t+1]='justid' r('xclaim',o,'g',pad,0,unpack(t))",
	"for j=1,30,2 do t[j],t[j+1]=n+j,v end r('zadd','z',unpack(t))",
}

// The journal goes to the disk long before any value is cold: as soon as the memory has no room for a clone.
func TestNoCycleOfWritesToHotDataFillsTheDisk(t *testing.T) {
	slow.Test(t)
	const poolBytes, keyBytes, roomBytes = 5 << 20, 8 << 20, 2 << 20
	longNames := func(bytes int) string { return fmt.Sprintf("k=k..('k'):rep(%d) o=k..'o' ", bytes) }
	cycles := []writeCycle{
		{1, 1, 16_000, writesByType[0][0], writesOfKeys[0], 1, false},
	}
	for _, step := range repeatedItems {
		const fill = "r('hset',k,i,v) r('xadd',o,i,1,1) r('xgroup','create',o,'g',0) r('zadd','z',i,v)"
		const repeat = "local t={} for j=1,30 do t[j]=i end "
		for _, itemBytes := range []int{5000, 30_000} {
			cycles = append(cycles, writeCycle{1, 2, itemBytes, fill, repeat + step, 3000, false})
		}
	}
	for _, seed := range seedsOfCycles() {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		c, names := newWriteCycle(random), longNames(oneOf(random, 0, 0, 900, 20_000))
		c.keys, c.fill, c.steps = min(c.keys, 20), names+c.fill, names+c.steps
		cycles = append(cycles, c)
	}
	for _, c := range cycles {
		s, disk := withPoolOnShortDisk(t, c.snapshot(), poolBytes)
		s.settings[maxPinned] = keyBytes
		s.useDisk(roomBytes)
		checkCycle(t, s, disk, &c)
	}
}
