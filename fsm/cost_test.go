package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/lab/commandgen"
	"redoubt/resp"
)

func commandIn(db int, words ...string) Command {
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	spec, text := registry.Commands.Resolve(args)
	if text != "" {
		panic(text)
	}
	return Command{DB: db, Proto: 2, Spec: spec, Args: args}
}

func entryOf(timeMs int64, seed uint64, cmds ...Command) []byte {
	entry := AppendEntry(nil, cmds)
	Stamp(entry, timeMs, seed)
	return entry
}

// The states of a shape differ by this factor.
const growth = 16

// Each command may take this besides its steps. The first change of a key copies the pages that a view shares.
const firstBytes, firstNs = 150 << 10, 100_000

// TestStepsCoverTheWork runs every command of the state machine on a small and a large state of many shapes.
//
//   - Its counts must be the same on a node with other pages, and on a fresh copy of the value.
//   - The counts must cover the memory that it allocates.
//   - Steps and memory must not grow faster than its complexity in the table of commands.
func TestStepsCoverTheWork(t *testing.T) {
	slow.Test(t)
	n, tries := 400, 4
	if testing.Short() {
		n, tries = 100, 1
	}
	isCovered := map[string]bool{}
	for _, sh := range shapes {
		trials := sh.trials(n, tries)
		twins := twinsOf(t, trials[0].large.state)
		for _, tr := range trials {
			tr.checkGrowth(t)
			tr.checkMemory(t, "", tr.large.cost)
			for where, twin := range twins {
				k := measure(fork(twin), tr.large.command)
				if k.counts != tr.large.counts {
					t.Errorf("%s: the counts are %+v, but %+v%s", tr, tr.large.counts, k.counts, where)
				}
				tr.checkMemory(t, where, k)
			}
			if sh.name != "nothing" && !tr.large.isError {
				isCovered[tr.large.command.Spec.Name] = true
			}
		}
	}
	registry.Commands.Each(func(spec *command.Spec) {
		hasLines := registry.OfGroup(spec.Group) == nil // otherwise only random arguments reach it
		if spec.Class != command.Session && !isCovered[spec.Name] && hasLines {
			t.Errorf("%s succeeds on no shape: add a shape, or a line to one", spec.Name)
		}
	})
}

// twinsOf returns states with the same content as s, in other pages.
func twinsOf(t *testing.T, s *Store) map[string]*Store {
	twins := map[string]*Store{" after a restart": restored(t, s)}
	if isAtRest(s) {
		twins[" on a fresh copy"] = restored(t, s)
		executeAlone(twins[" on a fresh copy"], freshCopy)
	}
	return twins
}

var freshCopy = commandIn(0, "COPY", "l", "k", "REPLACE")

// isAtRest reports whether an entry without commands would change nothing, and no client waits.
func isAtRest(s *Store) bool {
	return len(s.waiters.all) == 0 && s.space.SoonestMs() >= s.now && !s.canBackfill()
}

// trial is one command on both states of a shape.
type trial struct {
	shape        *shape
	small, large execution
}

type execution struct {
	state   *Store
	command Command
	cost
}

func (tr trial) String() string {
	args := tr.large.command.Args
	return fmt.Sprintf("%.12q on %s", args[:min(len(args), 9)], tr.shape.name)
}

func (sh *shape) trials(n, tries int) (all []trial) {
	executions := func(n int) (all []execution) {
		s := sh.store(n)
		for _, c := range sh.commands(n, tries) {
			all = append(all, execution{s, c, measure(fork(s), c)})
		}
		return all
	}
	large := executions(growth * n)
	for i, small := range executions(n) {
		all = append(all, trial{sh, small, large[i]})
	}
	return all
}

// counts are what the meters have counted.
type counts struct{ steps, bytes int64 }

// cost is what one execution of a command took.
type cost struct {
	counts
	allocated      int64 // bytes
	inLargeObjects int64 // the part of allocated that is in long slices
	moved          int64 // the bytes of arguments and replies, of served clients, and by which the data changed
	isError        bool
}

// endIfLarge is what a leader does whose heap has only the share of one command.
func (s *Store) endIfLarge() {
	if _, isLarge := s.LargeCommand(); isLarge {
		s.EndCommand(resp.ErrNoMemoryOnLeader)
	}
}

// withFullHeap lets endIfLarge answer each request for room.
func (s *Store) withFullHeap() *Store {
	s.room.makeRoom = func(int, bool) bool {
		s.endIfLarge()
		return true
	}
	return s
}

// runCounted executes a command as the only one of an entry on a full heap, and serves the clients that wait.
func runCounted(s *Store, c Command) (_ counts, reply []byte) {
	s.index++
	s.isExpiryBehind = s.space.SoonestMs() < s.now
	s.resetMeters()
	s.beginQuota(0)
	s.guard = guard{}
	beforeBytes, asked := s.room.unaskedBytes, s.room.makeRoom
	var bytes int
	s.room.makeRoom = func(more int, isNeeded bool) bool {
		bytes += more
		s.endIfLarge()
		return asked == nil || asked(more, isNeeded)
	}
	defer func() { s.room.makeRoom = asked }()
	reply, _ = s.applyWrite(&c, &seeds{}, nil)
	return counts{s.quota.steps, int64(bytes + s.room.unaskedBytes - beforeBytes)}, reply
}

func measure(s *Store, c Command) (k cost) {
	var before, after runtime.MemStats
	var reply []byte
	dataBytes := s.space.Bytes()
	runtime.ReadMemStats(&before)
	k.counts, reply = runCounted(s, c)
	runtime.ReadMemStats(&after)
	k.isError = bytes.HasPrefix(reply, []byte("-")) && string(reply) != "-"+resp.ErrNotBusy+"\r\n"
	k.allocated = int64(after.TotalAlloc - before.TotalAlloc)
	k.inLargeObjects = k.allocated
	for i, class := range after.BySize {
		k.inLargeObjects -= int64(class.Size) * int64(class.Mallocs-before.BySize[i].Mallocs)
	}
	k.moved = wordBytes(c.Args...) + int64(len(reply)) + max(s.space.Bytes()-dataBytes, dataBytes-s.space.Bytes())
	for _, since := range s.takeWoken() {
		if w := s.waiters.find(since); w != nil {
			k.moved += int64(w.bytes() + len(w.reply))
		}
	}
	return k
}

// wordBytes returns about the length of words in an entry.
func wordBytes(words ...[]byte) (n int64) {
	for _, word := range words {
		n += 1 + int64(len(word))
	}
	return n
}

// fork returns a copy of s that a command may change.
func fork(s *Store) *Store {
	v := s.View()
	v.waiters = &waiters{}
	for _, w := range s.waiters.all {
		v.waiters.add(w)
	}
	return v
}

// checkMemory allows long slices only for what has a limit in bytes. A script has a limit of its own, and a
// long item may be copied for a moment.
func (tr trial) checkMemory(t *testing.T, where string, k cost) {
	const bytesPerStep = 2 << 10
	const appendFactor = 6 // append allocates five times the final length of a slice
	limited := firstBytes/2 + appendFactor*(k.bytes+k.moved) + 2*int64(tr.large.state.waiters.bytes)
	isUnlimited := k.inLargeObjects > limited && !tr.large.command.RunsScripts() && tr.shape.grows != itemLength
	if isUnlimited || k.allocated > firstBytes+k.steps*bytesPerStep {
		t.Errorf("%s%s: the counts do not cover the memory: %+v", tr, where, k)
	}
}

func (tr trial) checkGrowth(t *testing.T) {
	const fixedSteps = 300 // a small value may be packed, or lack an index
	small, large := tr.small.cost, tr.large.cost
	fixedBytes := firstBytes + small.steps*growth*64
	if exceeds(small.steps, large.steps, fixedSteps, tr.allowedGrowth()) ||
		exceeds(small.allocated, large.allocated, fixedBytes, tr.countedGrowth()) {
		t.Errorf("%s: the cost grows from %+v to %+v; its complexity allows the factor %.1f",
			tr, small, large, tr.allowedGrowth())
	}
}

// exceeds reports whether a cost has grown by more than a factor. It leaves room for logarithms, for other
// encodings, and for slices that double.
func exceeds(small, large, fixed int64, factor float64) bool {
	return float64(large) > float64(fixed)+3*factor*float64(max(small, 1))
}

// countedGrowth returns the factor by which the steps have grown, as far as they may.
func (tr trial) countedGrowth() float64 {
	return min(float64(tr.large.steps)/float64(tr.small.steps), tr.allowedGrowth())
}

// allowedGrowth returns the factor by which the cost may grow. Every command may be linear in what it gets,
// replies, adds or removes.
func (tr trial) allowedGrowth() float64 {
	factor := min(float64(tr.large.moved)/float64(tr.small.moved), growth)
	hasLargerArguments := !slices.EqualFunc(tr.small.command.Args, tr.large.command.Args, bytes.Equal)
	if hasLargerArguments || tr.shape.grows != itemCount {
		factor = growth
	}
	return max(factor, math.Pow(growth, float64(degreeOf(tr.large.command, registry.OfGroup(tr.shape.groups) != nil))))
}

// The parts of a complexity, such as "O(1); with FULL O(N*log(M)), N being the number of groups and M …".
var (
	optionInComplexity = regexp.MustCompile(`[A-Z]{3,}`)
	bigO               = regexp.MustCompile(`O\(([^()]|\(.\))*\)`)
	logarithm          = regexp.MustCompile(`log(\(.\)| .)`)
	meaningOfLetters   = regexp.MustCompile(`\b([A-Z](?: and [A-Z])?) (?:being )?the ([a-z ]*?)(?:$|,| and )`)
	storedAmount       = regexp.MustCompile(`(size|lengths?) of the|(in|of) all|in the (database|slot)|looked at|` +
		`before the pivot|near the area|clients wait|number of (elements|consumers|groups|functions|scripts|users)$|` +
		`rules of the user|number of (documents|indexes|postings)`)
)

// degreeOf returns 0 if the complexity of a command is constant in the size of the state, 1 if it is linear,
// and 2 if it is quadratic. Logarithms do not count. A clause that names options applies only with one of them,
// and one that names sketches only to registered types.
func degreeOf(c Command, isRegistered bool) (degree int) {
	if strings.HasPrefix(c.Spec.Complexity, "That of") { // the commands that it runs
		return 1
	}
	for clause := range strings.SplitSeq(c.Spec.Complexity, ";") {
		if strings.Contains(clause, "for sketches") && !isRegistered {
			continue
		}
		options := optionInComplexity.FindAllString(clause, -1)
		isOption := func(arg []byte) bool { return wordAmong(arg, options) >= 0 }
		if options == nil || slices.ContainsFunc(c.Args[1:], isOption) {
			degree = max(degree, degreeOfClause(clause))
		}
	}
	return degree
}

func degreeOfClause(clause string) (degree int) {
	var stored []string // the letters that mean an amount of something stored
	for _, match := range meaningOfLetters.FindAllStringSubmatch(clause, -1) {
		if storedAmount.MatchString(match[2]) {
			stored = append(stored, strings.Split(match[1], " and ")...)
		}
	}
	formula := logarithm.ReplaceAllString(strings.Join(bigO.FindAllString(clause, -1), "+"), "")
	for term := range strings.SplitSeq(formula, "+") {
		factors := 0
		for _, letter := range stored {
			factors += strings.Count(term, letter)
		}
		degree = max(degree, factors)
	}
	return degree
}

// TestStepsCoverTheTime measures the CPU time of the same trials.
//
//   - It must not grow faster than the steps.
//   - No command may take more than ten times the median time per step.
//
// With -v it prints the time per step of every command.
func TestStepsCoverTheTime(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes a minute")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var timings []timedTrial
	for _, sh := range shapes {
		for _, tr := range sh.trials(400, 4) {
			tr.checkGrowthOfTime(t)
			timings = append(timings, timedTrial{tr, tr.large.nsPerStep()})
		}
	}
	bySlowness := func(a, b timedTrial) int { return cmp.Compare(b.nsPerStep, a.nsPerStep) }
	slices.SortFunc(timings, bySlowness)
	median := timings[len(timings)/2].nsPerStep
	t.Logf("%d ns per step is the median", median)
	for i := range timings {
		m := &timings[i]
		for try := 1; try < timeTries && m.nsPerStep > 5*median; try++ {
			runtime.GC()
			m.nsPerStep = min(m.nsPerStep, m.large.nsPerStep())
		}
	}
	slices.SortFunc(timings, bySlowness)
	isShown := map[*command.Spec]bool{}
	for _, m := range timings {
		if m.nsPerStep > 10*median {
			t.Errorf("%d ns per step is too slow: %s", m.nsPerStep, m.trial)
		} else if !isShown[m.large.command.Spec] {
			t.Logf("%d ns per step: %s", m.nsPerStep, m.trial)
		}
		isShown[m.large.command.Spec] = true
	}
}

type timedTrial struct {
	trial
	nsPerStep int64
}

// timeTries is how often a slow command is measured. The lowest time counts: other processes slow a command down
// through the caches, and the garbage collector gives it work. Both only add time.
const timeTries = 10

func (tr trial) checkGrowthOfTime(t *testing.T) {
	const cacheFactor = 1.5 // the small state fits into the processor's cache
	smallNs, largeNs := tr.small.firstRunNs(), tr.large.firstRunNs()
	for try := 1; exceeds(smallNs, largeNs, 2*firstNs, cacheFactor*tr.countedGrowth()); try++ {
		if try == timeTries {
			t.Errorf("%s: the time grows from %d to %d ns, but the steps by the factor %.1f",
				tr, smallNs, largeNs, tr.countedGrowth())
			return
		}
		runtime.GC()
		largeNs = min(largeNs, tr.large.firstRunNs())
	}
}

// firstRunNs returns the time on a state that a view shares, with the code of scripts compiled.
func (e *execution) firstRunNs() int64 {
	s := fork(e.state)
	if e.command.RunsScripts() {
		earlier := fork(e.state)
		runCounted(earlier, e.command)
		s.compiler = earlier.compiler
	}
	ns, _ := timeOf(s, e.command)
	return ns
}

// nsPerStep returns the worst of three times: of the first run, of a transaction that repeats the command, and
// of one that makes a fresh copy before each repetition.
func (e *execution) nsPerStep() int64 {
	const loopSteps = 1000
	worst := (e.firstRunNs() - firstNs) / e.steps
	if e.steps > loopSteps {
		return worst
	}
	for _, round := range [][]Command{{e.command}, {freshCopy, e.command}} {
		s := fork(e.state)
		for _, c := range append(commandsOf(ownValues...), round...) {
			runCounted(s, c)
		}
		// A repetition may take far more steps than the first run, because of the copy, or far fewer.
		once, _ := runCounted(s, Command{Proto: 2, Exec: &Exec{Commands: round}})
		rounds := max(loopSteps/max(once.steps, 1), 20)
		ns, steps := timeOf(s, Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat(round, int(rounds))}})
		worst = max(worst, ns/max(steps, rounds)) // REDOUBT ONCE may end the transaction at once
	}
	return worst
}

// ownValues gives a fork values of its own. COPY leaves a mark on its source, and other forks bear only one.
var ownValues = []string{"COPY l own", "COPY own k REPLACE", "COPY own l REPLACE"}

// timeOf returns the CPU time of this thread. Other threads and processes do not count.
func timeOf(s *Store, c Command) (ns, steps int64) {
	var before, after unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before)
	k, _ := runCounted(s, c)
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)
	return after.Nano() - before.Nano(), k.steps
}

// shape is a state in which some commands have much work. Its value is under the keys k and l.
type shape struct {
	name   string
	grows  dimension
	groups string // of the commands that are generated, besides the generic ones
	// fill is Lua. It may use n, the text long, and r for redis.call. It may call later with a command that
	// another client sends afterwards, and set passedMs to a time that passes afterwards without an entry.
	fill string
	// lines are commands that the generator does not find, separated by commas. A word that ends in … stands
	// for n/10 words, in which # is their number.
	lines string
}

// dimension is what grows in a shape. The table of commands names only the number of items. Each command may be
// linear in the others.
type dimension int

const (
	itemCount dimension = iota
	itemLength
	expiredItems
)

const (
	addFields  = "for i=1,n do r('hset','k',i,i) end "
	addEntries = "for i=1,n do r('xadd','k',i,'a','b') end r('xgroup','create','k','g1',0) "
	readAll    = "r('xreadgroup','group','g1','c1','streams','k','>') "

	createIndexes = `for _,name in ipairs{'i1','i2'} do r('ft.create',name,'prefix',1,'k','schema','a','tag','indexmissing',
		'b','numeric','c','text','d','geo','v','vector','flat',6,'type','int8','dim',4,'distance_metric','l2') end
		r('ft.aliasadd','other','i1') `
	ofIndexes = "FT.SEARCH i1 * LIMIT 0 1000000,FT.SEARCH i1 b WITHSCORES SORTBY a LIMIT 0 1000000,FT.SEARCH i1 * SORTBY b," +
		`FT.SEARCH i1 "b.c",FT.SEARCH i1 %%word%%,FT.SEARCH i1 *rd*|-@a:{t*} SCORER TFIDF,FT.TAGVALS i1 a,FT.INFO i1,` +
		"FT.SEARCH i1 * GEOFILTER d 13 38 9 km INKEYS 2 k1 k2,FT.AGGREGATE i1 * LOAD * SORTBY 2 @c DESC MAX 1000000," +
		"FT.AGGREGATE i1 * GROUPBY 1 @a REDUCE TOLIST 1 @c REDUCE QUANTILE 2 @b 0.5 APPLY split(@a) AS s GROUPBY 1 @s," +
		"FT.MGET i1 k k1 k2,FT.DEL i1 k,FT.SEARCH i1 b HIGHLIGHT SUMMARIZE LIMIT 0 1000000,FT.PROFILE i1 SEARCH QUERY b|word*," +
		"FT.HYBRID i1 SEARCH b VSIM @v $q KNN 2 K 1000000 COMBINE RRF 2 WINDOW 1000000 PARAMS 2 q abcd," +
		"FT.CREATE new SCHEMA f#…,FT.CREATE new SCHEMA a TAG,FT.ALTER i1 SCHEMA ADD e TAG,FT._ALTERIFNX i1 SCHEMA ADD e TAG," +
		"FT.ALIASADD new i1,FT._ALIASADDIFNX new i1,FT.ALIASUPDATE other i2,FT.ALIASDEL other,FT.DROPINDEX i1 DD,FT.DROP i1"

	ofHashes = "HGET k 1,HLEN k,HRANDFIELD k 5,HRANDFIELD k 1000000,HSCAN k 0,HSCAN k 0 COUNT 1000000,HGETALL k"
	ofLists  = "LPOS k a COUNT 0,LTRIM k 1 1,LPOP k 1000000,LRANGE k 0 -1,LREM k 0 a," +
		"SORT k ALPHA,SORT k ALPHA LIMIT 0 5,SORT k BY x LIMIT 1 2,SORT k BY * GET * GET x STORE m"
	ofZsets = "ZADD k 1 new,ZSCAN k 0 COUNT 1000000,ZPOPMIN k 1000000,ZRANGE k 0 -1 WITHSCORES," +
		"ZRANGESTORE m k 0 -1,ZREMRANGEBYRANK k 1 -2,ZLEXCOUNT k [a [b,GEORADIUSBYMEMBER k 1 9000 km," +
		"GEOSEARCH k FROMLONLAT 13 38 BYRADIUS 9000 km ASC WITHCOORD WITHDIST"
	ofStreams = "XRANGE k - +,XREVRANGE k + -,XPENDING k g1,XPENDING k g1 - + 1000000,XINFO STREAM k FULL COUNT 0," +
		"XREADGROUP GROUP g1 c1 STREAMS k 0,XREADGROUP GROUP g1 c1 STREAMS k >," +
		"XREADGROUP GROUP g1 c2 CLAIM 0 STREAMS k >,XREADGROUP GROUP g1 c2 COUNT 1 CLAIM 3600000 STREAMS k >," +
		"XAUTOCLAIM k g1 c2 3600000 0 COUNT 1000000,XAUTOCLAIM k g1 c2 0 0 COUNT 1000000," +
		"XGROUP DELCONSUMER k g1 c1,XGROUP DESTROY k g1,XDELEX k DELREF IDS 3 1 2 3," +
		"XTRIM k MINID ~ 999999 LIMIT 0,XTRIM k MAXLEN 0 ACKED,XTRIM k MAXLEN 0 DELREF"
)

var (
	returnsOne        = string(scriptID([]byte("return 1")))
	emptyFunctionDump = string(newest(Config{}).dumpLibraries())
)

var shapes = append(shapesOfRegisteredTypes(), builtInShapes...)

func shapesOfRegisteredTypes() (all []shape) {
	for _, t := range registry.Types {
		fill := "(function(KEYS, ARGV) " + t.Example + " end)({'k'}, "
		all = append(all,
			shape{"a small " + t.Title, itemCount, t.Group, fill + "{500})", ""},
			shape{"a large " + t.Title, itemCount, t.Group, fill + "{200*n})", ""})
	}
	return all
}

var builtInShapes = []shape{
	{"nothing", itemCount, "all", "", "SETRANGE k 500000000 x,SETBIT k 4000000000 1"},

	{"long string", itemLength, "string bitmap hyperloglog server", "r('set','k',string.rep(long,8))", ""},
	{"zeros", itemLength, "string bitmap", "r('setrange','k',#long*30,'x')", ""},
	{"string", itemCount, "string", "r('set','k',string.rep('ab',n/20))", ""},
	{"huge number", itemCount, "string", "r('set','k','1e4900')", "INCRBYFLOAT k 1e-4900,INCRBYFLOAT m 1e-4900"},
	{"sparse HyperLogLog", itemCount, "hyperloglog", "for i=1,1000 do r('pfadd','k',i) end", "PFMERGE m k"},
	{"dense HyperLogLog", itemCount, "hyperloglog", "for i=1,3000 do r('pfadd','k',i) end", ""},

	{"many keys", itemCount, "all", "for i=1,n do r('set','{k}'..i,i) end",
		"CLUSTER COUNTKEYSINSLOT 7629,SCAN 0 COUNT 1000000 MATCH *1"},
	{"many expired keys", expiredItems, "server",
		"for i=1,n do r('set',i,i,'px',1) end r('set','k',1,'px',1) passedMs=2", ""},
	{"long keys", itemLength, "server cluster", "for i=1,4 do r('set',long..i,i) end", ""},

	{"packed list", itemCount, "list", "for i=1,300 do r('rpush','k','a') end", ofLists},
	{"many elements", itemCount, "list", "for i=1,n do r('rpush','k',i%2==0 and 'a' or i) end", ofLists},
	{"long elements", itemLength, "list", "for i=1,4 do r('rpush','k',long) end", ofLists},

	{"packed hash", itemCount, "hash", "for i=1,150 do r('hset','k',i,1) end", ""},
	{"many fields", itemCount, "hash", addFields + "for i=1,n do r('hexpire','k',9000,'fields',1,i) end", ""},
	{"one expired field", itemCount, "hash", addFields + "r('hpexpire','k',1,'fields',1,1) passedMs=2", ofHashes},
	{"many expired fields", expiredItems, "hash",
		addFields + "for i=1,n,2 do r('hpexpire','k',1,'fields',1,i) end passedMs=2", ofHashes},
	{"only expired fields", expiredItems, "",
		addFields + "for i=1,n do r('hpexpire','k',1,'fields',1,i) end passedMs=2", ofHashes},
	{"long fields", itemLength, "hash", "for i=1,3 do r('hset','k',long..i,1,i,long) end", ""},

	{"packed set", itemCount, "set sorted-set", "for i=1,200 do r('sadd','k',i) end", ""},
	{"many members", itemCount, "set sorted-set", "for i=1,n do r('sadd','k',i) end", ""},
	{"long members", itemLength, "set sorted-set", "for i=1,4 do r('sadd','k',long..i) end", ""},

	{"packed scores", itemCount, "sorted-set geo", "for i=1,60 do r('zadd','k',i/7*1e-300,i) end", ofZsets},
	{"many scores", itemCount, "sorted-set geo", "for i=1,n do r('geoadd','k',13+i/n,38,i) end", ofZsets},
	{"long scored members", itemLength, "sorted-set geo", "for i=1,8 do r('geoadd','k',13,38,long..i) end", ofZsets},
	{"64 long scored members", itemLength, "sorted-set",
		"for i=1,64 do r('zadd','k',i,i..long:sub(n*18)) end", ofZsets},

	{"many entries", itemCount, "stream", addEntries, ofStreams},
	{"many pending entries", itemCount, "stream", addEntries + readAll, ofStreams},
	{"many consumers", itemCount, "stream",
		addEntries + "for i=1,n do r('xreadgroup','group','g1','c'..i,'count',1,'streams','k','>') end", ofStreams},
	{"many groups", itemCount, "stream", "for i=1,n do r('xgroup','create','k','g'..i,0,'mkstream') end", ofStreams},
	{"many entries and groups", itemCount, "",
		addEntries + "for i=2,n/10 do r('xgroup','create','k','g'..i,'$') end " + readAll, ofStreams},
	{"long consumer", itemLength, "stream",
		"n=4 " + addEntries + "r('xreadgroup','group','g1',long,'streams','k','>')", ofStreams},
	{"long group", itemLength, "stream", `for i=1,4 do r('xadd','k',i,'a','b') end
		for _,g in ipairs{'g1',long} do r('xgroup','create','k',g,0) r('xreadgroup','group',g,'c1','streams','k','>') end`,
		ofStreams},
	{"wide entries", itemLength, "stream", `local t={} for i=1,4000 do t[i]='' end
		for i=1,4 do r('xadd','k',i,unpack(t)) end r('xgroup','create','k','g1',0) ` + readAll, ofStreams},

	{"waiters", itemCount, "server",
		"for i=1,n/100 do local t={} for j=1,100 do t[j]=i..' '..j end t[101]=0 later('blpop',unpack(t)) end",
		"SWAPDB 0 1"},
	{"waiters for one list", itemCount, "",
		"for i=1,n/10 do later('blpop','k',0) later('blmove','k','m','left','left',0) end", "RPUSH k a,RPUSH k #…"},
	{"waiters for one lock", itemCount, "",
		"r('set','k','a') for i=1,n/10 do later('redoubt','lock','k',i,9000,'block',0) end",
		"REDOUBT EXTEND k a 9,DEL k"},
	{"waiters for many streams", itemCount, "", `local t={}
		for i=1,n/10 do r('xgroup','create','s'..i,'g1',0,'mkstream') t[i],t[i+n/10]='s'..i,'>' end
		later('xreadgroup','group','g1','c1','block',0,'streams',unpack(t))
		later('xreadgroup','group','g1','c2','block',0,'claim',9000,'streams',unpack(t))`,
		"XREADGROUP GROUP g1 c3 STREAMS s#… >…,XREADGROUP GROUP g1 c3 CLAIM 9000 STREAMS s#… >…," +
			"XREAD STREAMS s#… 0…,XADD s1 * a b,XACK s1 g1 1,EXPIRE s1 9,DEL s#…"},
	{"waiters in many groups", itemCount, "", `for i=1,n/10 do r('xgroup','create','k','g'..i,0,'mkstream')
		for j=1,2 do later('xreadgroup','group','g'..i,'c'..j,'block',0,'claim',9000,'streams','k','>') end end`,
		"XADD k * a b,XACK k g1 1,XREADGROUP GROUP g1 c2 STREAMS k >,XCLAIM k g1 c2 0 1 FORCE," +
			"XGROUP DESTROY k g1,XTRIM k MAXLEN 0"},

	{"many documents", itemCount, "search hash", createIndexes + `for i=1,n do
		r('hset','k'..i,'a','b,t'..i,'b',i%50,'c','b c d word'..i,'d','13,38','v',('%04d'):format(i)) end
		r('hset','k','a','b','c','b c')`, ofIndexes},
	{"a backfill", itemCount, "search", "for i=1,n do r('hset','k'..i,'a','b','b',i,'c','b c d') end " + createIndexes +
		"for i=1,20 do r('ft.create','x'..i,'schema','c','text') end", ofIndexes},
	{"long documents", itemLength, "search hash", createIndexes + `local t={} for i=1,n do t[i]='word'..i end
		r('hset','k','a',long,'c',table.concat(t,' ')) r('hset','k1','a',table.concat(t,','),'c',('b c '):rep(n))`, ofIndexes},
	{"a dictionary", itemCount, "search", createIndexes + "for i=1,n do r('ft.dictadd','p','word'..i) end " +
		"for i=1,n/10 do r('hset','k'..i,'c','b term'..i) end", "FT.DICTADD p w#…,FT.DICTDEL p word1,FT.DICTDUMP p," +
		"FT.SPELLCHECK i1 term|word DISTANCE 4 TERMS INCLUDE p TERMS EXCLUDE p"},
	{"many indexes", itemCount, "search", createIndexes +
		"for i=1,n/10 do r('ft.create','x'..i,'prefix',1,i,'skipinitialscan','schema','c','text') end", "HSET 1 c b"},

	{"functions", itemCount, "scripting", `for i=1,n/100 do later('function','load','#!lua name=l'..i..
		'\nfor j=1,100 do redis.register_function("l'..i..'_"..j, function() end) end') end
		later('function','load','#!lua name=ro\nredis.register_function{'..
		'function_name="ro", callback=function() end, flags={"no-writes"}}')`,
		"FCALL l1_1 0,FCALL_RO ro 0,FUNCTION DELETE l1,FUNCTION RESTORE " + emptyFunctionDump},
	{"scripts", itemCount, "scripting", "for i=1,n/10 do later('script','load','return '..i) end",
		"EVALSHA " + returnsOne + " 0,EVALSHA_RO " + returnsOne + " 0"},
	{"users", itemCount, "server", "for i=1,n/10 do later('acl','setuser','u'..i,'on','~*','+@all') end",
		"ACL DRYRUN u1 GET k,ACL SETUSER u1 off,ACL DELUSER u1,REDOUBT SET maxmemory 100000000"},
	{"many rules", itemCount, "",
		"local t={} for i=1,n/10 do t[i]='~a'..i..'*' end later('acl','setuser','u','+@all',unpack(t))",
		"ACL LIST,ACL GETUSER u,ACL DRYRUN u GET k,ACL SETUSER u off"},
	{"stored replies", itemCount, "", "for i=1,n/10 do later('redoubt','once','1000-'..i,'incr','k') end",
		"REDOUBT ONCE 1000-1 INCR k,REDOUBT ONCE 1000-new INCR k"},
}

// store returns a store with this shape. Its collections have n items, and its texts 20×n bytes.
func (sh *shape) store(n int) *Store {
	s := newest(Config{})
	apply := func(c Command) (reply []byte) {
		reply = s.Apply(s.Index()+1, entryOf(1000, 1, c), nil).Replies
		if bytes.HasPrefix(reply, []byte("-")) {
			panic(sh.name + ": " + string(reply))
		}
		return reply
	}
	const script = `local r,n,long,sent,passedMs=redis.call,%d,string.rep('a',%d),{},0
		local function later(...) sent[#sent+1]={...} end
		%s r('copy','k','l') return {sent,passedMs}`
	result := decodeReply(apply(commandIn(0, "EVAL", fmt.Sprintf(script, n, 20*n, sh.fill), "0"))).([]any)
	for _, args := range result[0].([]any) {
		var words []string
		for _, arg := range args.([]any) {
			words = append(words, fmt.Sprint(arg))
		}
		c := commandIn(0, words...)
		if MayWait(c.Spec, c.Args) {
			c.Waiting = &Waiting{}
		}
		apply(c)
	}
	for sh.name != "a backfill" && s.canBackfill() {
		s.Apply(s.Index()+1, entryOf(1000, 1), nil)
	}
	s.now += result[1].(int64)
	return s
}

// commands generates tries commands of each form for this shape. In most of them, one argument is
// extreme, or the last arguments are repeated many times.
func (sh *shape) commands(n, tries int) (all []Command) {
	source := rand.NewPCG(1, 1)
	random := rand.New(source)
	g := generatorOfShapes(random)
	extremes := []string{
		strconv.Itoa(n), strconv.Itoa(-n / 100), strings.Repeat("1", 900), "*" + strings.Repeat("a", 30) + "b*", "1e-310",
	}
	for _, form := range registry.Commands.Forms() {
		if form.Group != "generic" && sh.groups != "all" && !slices.Contains(strings.Fields(sh.groups), form.Group) {
			continue
		}
		source.Seed(xxhash.Sum64String(sh.name), xxhash.Sum64String(form.Name)) // a new command changes no other
		for try := range tries {
			args := g.Make(&form)
			switch try % 4 {
			case 1, 2:
				args[random.IntN(len(args))] = []byte(extremes[random.IntN(len(extremes))])
			case 3:
				args = append(args, slices.Repeat(args[max(0, len(args)-1-random.IntN(4)):], 20)...)
			}
			if spec, text := registry.Commands.Resolve(args); text == "" && spec.Class != command.Session {
				all = append(all, Command{Proto: 2, Spec: spec, Args: args})
			}
		}
	}
	for line := range strings.FieldsFuncSeq(sh.lines, func(r rune) bool { return r == ',' }) {
		all = append(all, commandIn(0, expandedWords(line, n/10)...))
	}
	return all
}

func expandedWords(line string, repeats int) (words []string) {
	for word := range strings.SplitSeq(line, " ") {
		pattern, isRepeated := strings.CutSuffix(word, "…")
		if !isRepeated {
			words = append(words, word)
			continue
		}
		for i := range repeats {
			words = append(words, strings.ReplaceAll(pattern, "#", strconv.Itoa(i+1)))
		}
	}
	return words
}

func generatorOfShapes(random *rand.Rand) *commandgen.Generator {
	return commandgen.NewGenerator(random, commandgen.Config{
		Forms: registry.Commands.Forms(), Keys: []string{"k", "l"}, Databases: 2,
		Value:      func() string { return "a" },
		DurationMs: func() int64 { return 9000 },
		MomentMs:   func() int64 { return 9000 },
	})
}

const value16 = "0123456789abcdef"

var value64 = strings.Repeat(value16, 4)

// filled returns a store with n keys of 16 bytes with values of 16 bytes.
func filled(n int) *Store { return filledWith(n, value16) }

func filledWith(n int, value string) *Store {
	s := newest(Config{})
	var out []byte
	const perEntry = 100
	for i := 0; i < n; i += perEntry {
		var cmds []Command
		for j := i; j < min(i+perEntry, n); j++ {
			cmds = append(cmds, commandIn(0, "SET", fmt.Sprintf("key:%012d", j), value))
		}
		out = s.Apply(s.Index()+1, entryOf(1, 1, cmds...), out[:0]).Replies
	}
	return s
}

func BenchmarkMemoryPerKey(b *testing.B) {
	const keys = 1_000_000
	for b.Loop() {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		s := filled(keys)
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/keys, "B/key")
		b.ReportMetric(float64(s.Stats().MemoryBytes)/keys, "estimatedB/key")
		runtime.KeepAlive(s)
	}
}

// BenchmarkBatch runs batches of commands on random keys with values of 64 bytes. The keyspace
// either fits into the second-level cache or does not. The benchmark reuses one entry or batch
// and only overwrites the keys. So, as on a real node, the commands are in the cache and the
// keyspace is not.
func BenchmarkBatch(b *testing.B) {
	for _, keys := range []int{1000, 100_000, 1_000_000} {
		b.Run(fmt.Sprintf("keys=%d", keys), func(b *testing.B) {
			s := filledWith(keys, value64)
			for _, words := range [][]string{
				{"GET", "key:000000000000"},
				{"SET", "key:000000000000", value64},
				{"INCR", "num:000000000000"},
				{"EXPIRE", "key:000000000000", "1000000"},
			} {
				for _, size := range []int{1, 16} {
					b.Run(fmt.Sprintf("%s/batch=%d", words[0], size), func(b *testing.B) {
						benchmarkBatch(b, s, keys, size, words)
					})
				}
			}
		})
	}
}

func benchmarkBatch(b *testing.B, s *Store, keys, size int, words []string) {
	var batch []Command
	for range size {
		batch = append(batch, commandIn(0, words...))
	}
	entry := entryOf(1, 1, batch...)
	var numbers [][]byte // the digits of the keys in the batch and in the entry
	for i := range entry {
		if bytes.HasPrefix(entry[i:], []byte(words[1])) {
			numbers = append(numbers, entry[i:i+len(words[1])])
		}
	}
	for i := range batch {
		numbers = append(numbers, batch[i].Args[1])
	}
	isRead := batch[0].Class() == command.Read
	if isRead {
		numbers = numbers[len(numbers)-size:]
	} else {
		numbers = numbers[:size]
	}
	random := rand.New(rand.NewPCG(1, 2))
	var out []byte
	b.ReportAllocs()
	n := 0
	for b.Loop() {
		for _, number := range numbers {
			writeNumber(number, random.Uint32N(uint32(keys)))
			n++
		}
		if isRead {
			out = s.ReadBatch(batch, 1, out[:0])
		} else {
			out = s.Apply(s.Index()+1, entry, out[:0]).Replies
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/command")
}

// writeNumber overwrites the 12 digits at the end of a key.
func writeNumber(key []byte, n uint32) {
	for i := len(key) - 1; i >= len(key)-12; i-- {
		key[i] = byte('0' + n%10)
		n /= 10
	}
}
