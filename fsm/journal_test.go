package fsm

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

var keyCycleSeeds = flag.Int("key-cycle-seeds", 400, "seeds of TestNoCycleOfKeysFillsTheDisk; a tenth with -short")

// valuesOfKeys have a step in Lua that adds item i with the text v to the key k. The lines change the key K, or make it
// from the key J.
var valuesOfKeys = []struct{ fill, lines string }{
	{"r('append',k,v)", "SETBIT K 1 1,APPEND K x,BITOP NOT K J,SETRANGE K 40000 x,SET K 1,GETEX K EX #"},
	{"r('rpush',k,v)", "LPOP K,LMOVE J K LEFT RIGHT,LTRIM K 130 -1,SORT J BY no STORE K,LSET K 0 x,LREM K 0 x"},
	{"r('hset',k,i,v)", "HEXPIRE K # FIELDS 2 1 1,HDEL K 1,HSET K 1 x,HPERSIST K FIELDS 1 1,HPEXPIRE K 0 FIELDS 1 2"},
	{"r('sadd',k,v)", "SUNIONSTORE K J,SADD K 1,SREM K 1,SDIFFSTORE K J none,SORT J ALPHA STORE K"},
	{"r('zadd',k,i,v)", "ZRANGESTORE K J 0 -1,ZUNIONSTORE K 1 J,ZREMRANGEBYRANK K 0 130,ZADD K # x,ZREM K x"},
	{
		"r('xadd',k,i,'f',v) r('xgroup','create',k,'g',0) r('xreadgroup','group','g','c','streams',k,'>')",
		"XTRIM K MAXLEN 1,XGROUP DESTROY K g,XGROUP CREATE K g 0,XGROUP DELCONSUMER K g c,XDEL K 1," +
			"XAUTOCLAIM K g # 0 0 JUSTID,XGROUP SETID K g 0",
	},
}

const linesOfKeys = "COPY source K REPLACE,COPY source K REPLACE DB 1,COPY J K REPLACE,RENAME J K,MOVE K 1,DEL K," +
	"SWAPDB 1 2,FLUSHDB,EXPIRE K #,PEXPIRE K 0"

// keyCycle is a value, and some commands that one entry repeats on it and on its copies.
type keyCycle struct {
	fill             string
	items, itemBytes int
	steps            []keyStep
	roundsPerScript  int // 0: a transaction has the commands themselves
}

type keyStep struct {
	db   int
	line string
}

func newKeyCycle(random *rand.Rand) keyCycle {
	value := oneOf(random, valuesOfKeys...)
	c := keyCycle{fill: value.fill, itemBytes: oneOf(random, 20, 900, 15_000), roundsPerScript: oneOf(random, 0, 0, 1, 9000)}
	c.items = max(1, oneOf(random, 900, 15_000, 30_000, 200_000)/c.itemBytes)
	for range 2 + random.IntN(3) {
		line := oneOf(random, strings.Split(oneOf(random, value.lines, linesOfKeys), ",")...)
		names := strings.NewReplacer(" K", oneOf(random, " a", " a", " b"), " J", oneOf(random, " a", " b", " source"))
		step := keyStep{oneOf(random, 0, 0, 0, 1), names.Replace(line)}
		if line == "FLUSHDB" { // database 0 has the ballast
			step.db = 1
		}
		c.steps = append(c.steps, step)
	}
	return c
}

func (c *keyCycle) snapshot() []byte {
	const fill = "local r=redis.pcall for db=0,1 do r('select',db) for _,k in ipairs{'a','source'} do " +
		"for i=1,%d do local v=i..('v'):rep(%d) %s end end end"
	s := newest(Config{})
	applyAlone(s, commandIn(0, "SET", "ballast", strings.Repeat("v", 2<<20)))
	applyAlone(s, evalOf(fmt.Sprintf(fill, c.items, c.itemBytes, c.fill)))
	return snapshotOf(s)
}

func (c *keyCycle) transaction() Command {
	const rounds = 3000
	exec := &Exec{}
	if c.roundsPerScript > 0 {
		var body string
		for _, step := range c.steps {
			body += fmt.Sprintf("p('select',%d) p('%s') ", step.db, strings.ReplaceAll(step.line, " ", "','"))
		}
		script := fmt.Sprintf("local p=redis.pcall for n=1,%d do %s end", c.roundsPerScript, body)
		script = strings.ReplaceAll(script, "'#'", "n+9")
		exec.Commands = slices.Repeat([]Command{evalOf(script)}, max(1, rounds/c.roundsPerScript))
		return Command{Proto: 2, Exec: exec}
	}
	for n := range rounds {
		for _, step := range c.steps {
			words := strings.Fields(strings.ReplaceAll(step.line, "#", fmt.Sprint(n+9)))
			exec.Commands = append(exec.Commands, commandIn(step.db, words...))
		}
	}
	return Command{Proto: 2, Exec: exec}
}

// The undo may write a value as a whole each time that a key loses it.
func TestNoCycleOfKeysFillsTheDisk(t *testing.T) {
	slow.Test(t)
	const roomBytes = 2 << 20
	var cycles []keyCycle
	for _, value := range valuesOfKeys {
		cycles = append(cycles, keyCycle{value.fill, 1, 15_000, []keyStep{{0, "COPY source a DB 1"}, {1, "FLUSHDB"}}, 0})
	}
	for seed := range *keyCycleSeeds {
		if !testing.Short() || seed%10 == 0 {
			cycles = append(cycles, newKeyCycle(rand.New(rand.NewPCG(uint64(seed), 2))))
		}
	}
	for _, c := range cycles {
		for keyBytes, valueBytes := range map[uint64]int64{2 << 20: 0, 8 << 20: 5 << 20} {
			s, disk := withPoolOnShortDisk(t, c.snapshot(), valueBytes)
			s.settings[maxPinned] = keyBytes
			s.useDisk(roomBytes)
			reply := applyAlone(s, c.transaction())
			if disk.peakBytes > quotaBytes+2*roomBytes+s.MemoryBytes() {
				t.Errorf("%d MB are on the disk, with %d MB for values: %+v: %.30q", disk.peakBytes>>20, valueBytes>>20, c, reply)
			}
		}
	}
}

// Each of these entries would write many times as much as its data.
func TestNoEntryWritesMoreThanItsRoom(t *testing.T) {
	slow.Test(t)
	const (
		roomBytes = 2 << 20
		values    = "for i=1,%d do r('set',n..':'..i,('v'):rep(%d)) end"
		spills    = "for i=1,1500 do r('swapdb',1,2) end "
		changes   = "for i=1,60 do r('setbit','0:'..i,1,1) r('incr','n') end"
	)
	scripts := func(script string) []Command {
		return []Command{{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{evalOf(script)}, 40)}}}
	}
	var pipeline []Command
	for i := range 30 * 60 {
		pipeline = append(pipeline, commandIn(0, "SETBIT", fmt.Sprint(i/60, ":1"), fmt.Sprint(i%60<<17), "1"))
	}
	for name, test := range map[string]struct {
		fill     string // runs so many times, with n
		times    int
		commands []Command
	}{
		"images for each script": {fmt.Sprintf(values, 60, 30_000), 1, scripts(spills + changes)},
		"stubs for each script":  {fmt.Sprintf(values, 60, 15_000), 1, scripts(changes + " " + spills)},
		"a pipeline":             {fmt.Sprintf(values, 1, 1_000_000), 30, pipeline},
		"the end of a block": {
			fmt.Sprintf(values, 100, 32_767), 10,
			[]Command{evalOf("for n=0,9 do for i=1,100 do r('append',n..':'..i,'x') end end")},
		},
		"a new encoding": {
			"for k=1,10 do for i=1,500 do r('hset',n*10+k,i..('k'):rep(60),('v'):rep(64)) end end", 20,
			[]Command{evalOf("for k=1,200 do r('hset',k,'x',('v'):rep(65)) end")},
		},
	} {
		s := newest(Config{})
		for n := range test.times {
			applyAlone(s, evalOf(fmt.Sprint("local n=", n, " ", test.fill)))
		}
		s, disk := onShortDisk(t, snapshotOf(s))
		s.settings[maxPinned] = 8 << 20
		s.useDisk(roomBytes)
		if reply := applyAlone(s, test.commands...); disk.peakBytes > quotaBytes+2*roomBytes {
			t.Errorf("%s: %d MB are on the disk: %.30q", name, disk.peakBytes>>20, reply)
		}
	}
}

func TestATransactionOfConsumersMayTrimALargeQueue(t *testing.T) {
	slow.Test(t)
	s := newest(Config{})
	for range 3 {
		applyAlone(s, evalOf("for i=1,20000 do r('rpush','q',('v'):rep(1000)) end"))
	}
	s.settings[maxPinned] = 128 << 20
	for script, times := range map[string]int{"r('lpop','q',200)": 20, "for i=1,50 do r('ltrim','q',128,-1) end": 1} {
		reply := applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{evalOf(script)}, times)}})
		if reply[0] == '-' {
			t.Errorf("%s: %q", script, reply)
		}
	}
}

func TestAPipelineOnOneSmallValueNeedsOneEntry(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, evalOf("r('setrange','ballast',2e7,1) r('set','k',('v'):rep(1e6))"))
	s.settings[maxPinned] = 16 << 20
	applyAlone(s, slices.Repeat(commandsOf("SETBIT k 1 1"), 1000)...)
	if s.quota.commands != 1000 {
		t.Errorf("the entry ends after %d commands", s.quota.commands)
	}
}
