package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
)

// slowDisk has a cache for the 1,000 values that it has read last.
type slowDisk struct {
	keyspace.MemoryValues
	reads  int
	readAt map[Address]int
}

func (d *slowDisk) IsCached(a Address) bool { return d.readAt[a] > max(0, d.reads-1000) }
func (d *slowDisk) Forget(a Address)        { delete(d.readAt, a) }

func (d *slowDisk) Cached(a Address) []byte {
	if !d.IsCached(a) {
		return nil
	}
	return d.MemoryValues.Cached(a)
}

func (d *slowDisk) Read(a Address, _ bool) ([]byte, error) {
	d.Prefetch([]Address{a}, true)
	return d.Cached(a), nil
}

func (d *slowDisk) Prefetch(addresses []Address, _ bool) func() {
	for _, a := range addresses {
		if !d.IsCached(a) {
			d.reads++
			d.readAt[a] = d.reads
		}
	}
	return func() {}
}

func newSlowDisk() *slowDisk { return &slowDisk{readAt: map[Address]int{}} }

func evalOf(script string) Command { return commandIn(0, "EVAL", "local r = redis.call "+script, "0") }

// onSlowDisk returns a store that has spilled what a script has written.
func onSlowDisk(fill string) (*Store, *slowDisk) {
	disk := newSlowDisk()
	s := newest(Config{Values: disk, Budget: Budget{PoolBytes: 1, CommandBytes: 64 << 20}})
	s.Apply(1, entryOf(1, 1, evalOf(fill)), nil)
	for s.Spill() {
	}
	return s, disk
}

const fillJobs = "for i=1,5000 do r('hset','job'..i,'next',i+1,'data',('x'):rep(1500)) r('rpush','wait',i) end"

func TestColdValuesAreReadSideBySide(t *testing.T) {
	slow.Test(t)
	pipeline := func(format string) (batch []Command) {
		for i := range 400 {
			batch = append(batch, commandIn(0, strings.Fields(fmt.Sprintf(format, i*47+1))...))
		}
		return batch
	}
	repeated := func(line string) []Command {
		return slices.Repeat([]Command{commandIn(0, strings.Fields(line)...)}, 400)
	}
	const fillList = "for i=1,1000 do r('rpush','l',('x'):rep(4000)) end"
	const fillHash = "for i=1,20000 do r('hset','h',i,('x'):rep(100)) end"
	for _, test := range []struct {
		name, fill string
		batch      []Command
	}{
		{"a script that needs more than the cache", fillJobs, []Command{evalOf(
			"for _,id in ipairs(r('lrange','wait',0,-1)) do local n = r('hmget','job'..id,'next')[1] r('del','job'..id) end")}},
		{"scripts that take one job each", fillJobs, pipeline("EVAL redis.call('hset','job'..redis.call('lpop','wait'),1,1) 0 %d")},
		{"a script that changes pages", fillHash, []Command{evalOf("for i=1,400 do r('hset','h',i,1) end")}},
		{"LPOP", fillList, repeated("LPOP l")},
		{"RPOP", fillList, repeated("RPOP l")},
		{"XREADGROUP", "for i=1,1000 do r('xadd','s',i,'f',('x'):rep(4000)) end r('xgroup','create','s','g',0)",
			repeated("XREADGROUP GROUP g c COUNT 1 STREAMS s >")},
		{"HSET", fillHash, pipeline("HSET h %d v")},
		{"a transaction", fillHash, []Command{{Proto: 2, Exec: &Exec{Commands: pipeline("HDEL h %d")}}}},
		{"ZADD", "for i=1,20000 do r('zadd','z',i,('%060d'):format(i)) end", pipeline("ZADD z %d0 %060[1]d")},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, disk := onSlowDisk(test.fill)
			inMemory := newest(Config{Values: newSlowDisk()})
			inMemory.Apply(1, entryOf(1, 1, evalOf(test.fill)), nil)
			entry := entryOf(2, 2, test.batch...)
			got, want := s.Apply(2, entry, nil).Replies, inMemory.Apply(2, entry, nil).Replies
			if string(got) != string(want) || s.Hash() != inMemory.Hash() || s.observer.counters != inMemory.observer.counters {
				t.Errorf("the stores differ; replies %.100q, in memory %.100q", got, want)
			}
			if waits := s.space.Waits(); waits*20 > disk.reads || disk.reads < 200 || disk.reads > 5100 {
				t.Errorf("%d waits for %d reads", waits, disk.reads)
			}
			if n := inMemory.DryRuns(); n > 0 {
				t.Errorf("%d dry runs with all data in memory", n)
			}
		})
	}
}

// Each job names the next one, and the script never ends if one is missing.
func TestUselessDryRunsAreRare(t *testing.T) {
	s, _ := onSlowDisk(fillJobs)
	reply := s.Apply(2, entryOf(2, 2, evalOf("local id = 1 repeat id = r('hget','job'..id,'next') or id until id == '200' return id")), nil).Replies
	if string(reply) != "$3\r\n200\r\n" || s.DryRuns() > 3 {
		t.Errorf("reply %q after %d dry runs", reply, s.DryRuns())
	}
}

// Each dry run is cheap, but finds only the next job.
func TestUselessDryRunsGetRarer(t *testing.T) {
	s, _ := onSlowDisk(fillJobs + " r('set','id',1)")
	step := evalOf("r('set','id',r('hget','job'..r('get','id'),'next'))")
	for i := range uint64(500) {
		s.Apply(2+i, entryOf(2, 2, step, step, step, step), nil)
	}
	if s.DryRuns() > 30 {
		t.Errorf("%d dry runs for 2,000 reads", s.DryRuns())
	}
}

func TestADryRunCopiesFewPages(t *testing.T) {
	s, _ := onSlowDisk("for i=1,40000 do r('set',i,('x'):rep(100)) end")
	s.settings[maxPinned] = 8 << 20
	words := []string{"DEL"}
	for i := range 3000 {
		words = append(words, fmt.Sprint(i))
	}
	s.dryRuns.entry, s.quota = entryOf(2, 2, commandIn(0, words...)), quota{}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s.dryRun(quotaSteps)
	runtime.ReadMemStats(&after)
	if bytes := int64(after.TotalAlloc - before.TotalAlloc); bytes > 2*s.plan().MaxDryRunBytes() {
		t.Errorf("the dry run allocates %d bytes", bytes)
	}
}

// After a snapshot, the files may lack a value that the dry run has expected in vain.
func TestAViewEndsTheForecast(t *testing.T) {
	s, _ := onSlowDisk(fillJobs)
	s.OnDryRun(func(yield func(uint64, []byte) bool) { yield(3, entryOf(3, 3, evalOf("r('hlen','job3')"))) })
	s.Apply(2, entryOf(2, 2, evalOf("r('hlen','job1') r('del','job1')")), nil)
	before := s.space.ForecastLen()
	s.EndView(s.View())
	if after := s.space.ForecastLen(); before != 1 || after != 0 {
		t.Errorf("the forecast has %d addresses, and %d after a view", before, after)
	}
}

func TestAReadBetweenWritesWaitsForTheDiskOnAView(t *testing.T) {
	const script = "for i=1,900 do redis.call('hlen','job'..i) end return 7"
	for _, maxSteps := range []uint64{1e5, 1e8} {
		s, disk := onSlowDisk(fillJobs)
		s.settings[scriptMaxSteps] = maxSteps
		batch := []Command{commandIn(0, "EVAL_RO", script, "0"), commandIn(0, "SET", "k", "v")}
		reply := s.ApplyBatch(2, entryOf(2, 1, batch...), batch, nil).Replies
		if disk.reads > 100 || s.postponed != 2 {
			t.Fatalf("all clients wait for %d reads, and the reply is %q", disk.reads, reply)
		}
		if reply := s.ReadBatch(batch, 1, nil); string(reply) != ":7\r\n+OK\r\n" {
			t.Errorf("the replies are %q", reply)
		}
	}
}

// A dry run searches in the same keyspace, and only on some nodes.
func TestADryRunChangesNoCount(t *testing.T) {
	stepsLeft := func(hasDryRun bool) int64 {
		s := newest(Config{})
		applyAlone(s, evalOf("for i=1,25000 do r('hset','h',i,('x'):rep(200)) end"))
		s.settings[maxPinned] = 2 << 20
		if hasDryRun {
			s.beforeLogged = func() { s.dryRun(MaxReadSteps) }
		}
		s.Apply(s.Index()+1, entryOf(1000, 1, commandsOf("HINCRBY h new 1")...), nil)
		return s.meters.writes.steps
	}
	if got, want := stepsLeft(true), stepsLeft(false); got != want {
		t.Errorf("%d steps are left after a dry run, and %d without", got, want)
	}
}

func TestADryRunKeepsFewLibraries(t *testing.T) {
	s := newest(Config{})
	s.settings[maxPinned] = 48 << 20
	for i := range 25 {
		name := fmt.Sprint("l", i)
		code := fmt.Sprintf("#!lua name=%s\nlocal s=('x'):rep(3e6) redis.register_function('%[1]s', function() end)", name)
		applyAlone(s, commandIn(0, "FUNCTION", "LOAD", code))
		s.dryRuns.entry, s.quota = entryOf(2, 2, commandIn(0, "FCALL", name, "0")), quota{}
		s.dryRun(quotaSteps)
	}
	kept := len(s.compiler.ofDryRuns.libraries)
	if kept < 1 || kept > 5 {
		t.Errorf("with few keys, %d libraries of 3 MB are kept", kept)
	}
	applyAlone(s, commandIn(0, "SET", strings.Repeat("k", 4<<20), "1"))
	s.settings[maxPinned] = 4 << 20
	applyAlone(s, commandIn(0, "DEL", "other"))
	if kept := len(s.compiler.ofDryRuns.libraries); kept > 1 {
		t.Errorf("with keys at their limit, %d libraries are kept", kept)
	}
}

func TestADryRunKeepsNoLibraryThatIsGone(t *testing.T) {
	for name, drop := range map[string]func(s *Store){
		"a deletion":       func(s *Store) { applyAlone(s, commandIn(0, "FUNCTION", "DELETE", "l")) },
		"a lack of memory": (*Store).dropBuffers,
		"a snapshot":       (*Store).DropKeys,
	} {
		s := newest(Config{})
		applyAlone(s, commandIn(0, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)"))
		s.dryRuns.entry, s.quota = entryOf(2, 2, commandIn(0, "FCALL", "f", "0")), quota{}
		s.dryRun(quotaSteps)
		before := len(s.compiler.ofDryRuns.libraries)
		drop(s)
		if c := s.compiler.ofDryRuns; before != 1 || c != nil && len(c.libraries) > 0 {
			t.Errorf("%d libraries were kept before %s, and %+v after it", before, name, c)
		}
	}
}
