package applier

import (
	"fmt"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
)

const (
	lookNs     = 250_000   // each look at the clock of a backgroundNode takes so long
	diskWaitNs = 1_000_000 // and each read of its disk
	jobItems   = 600
)

// slowValues is a disk whose reads move a clock.
type slowValues struct {
	fetchedValues
	nowNs *int64
}

func (v *slowValues) Read(a fsm.Address, keeps bool) ([]byte, error) {
	*v.nowNs += diskWaitNs
	return v.fetchedValues.Read(a, keeps)
}

// backgroundNode is a leader with cold values, whose clock moves only with its work.
type backgroundNode struct {
	*Applier
	t     *testing.T
	nowNs int64
}

// backgroundJob is jobItems pieces of work that begin at the time 2000, after a command.
type backgroundJob struct {
	index, fill, start string // fill has the number of the item in place of %[1]d
	left               func(fsm.Stats) int
}

func backgroundJobs() map[string]backgroundJob {
	const index, document = "FT.CREATE i SCHEMA t TAG", "HSET k%[1]d t %0200[1]d"
	const expiring = "EVAL redis.call('hset',KEYS[1],'t',ARGV[1]);redis.call('pexpireat',KEYS[1],1500) 1 k%[1]d %0200[1]d"
	keys := func(s fsm.Stats) int { return s.Keys }
	return map[string]backgroundJob{
		"keys expire":      {"", expiring, "", keys},
		"documents expire": {index, expiring, "", keys},
		"fields expire": {"", "HSETEX h PXAT 1500 FIELDS 1 %[1]d %0200[1]d", "", func(s fsm.Stats) int {
			return s.Keys * max(1, int(s.MemoryBytes/300))
		}},
		"random eviction": {index, document, "REDOUBT SET maxmemory 1 maxmemory-policy allkeys-random", keys},
		"LRU eviction":    {index, document, "REDOUBT SET maxmemory 1 maxmemory-policy allkeys-lru", keys},
		"a backfill":      {"", document, index, func(s fsm.Stats) int { return jobItems - s.Indexes[0].Documents }},
	}
}

func (j backgroundJob) newNode(t *testing.T) *backgroundNode {
	n := &backgroundNode{t: t}
	values := &slowValues{fetchedValues{cache: map[fsm.Address][]byte{}}, &n.nowNs}
	store := fsm.New(fsm.Config{Values: values, Budget: fsm.Budget{PoolBytes: 1, SpillsAll: true}})
	apply := func(line string) {
		if line != "" {
			entry := entryOf(line)
			fsm.Stamp(entry, 1000, 1)
			store.Apply(store.Index()+1, entry, nil)
		}
	}
	apply(j.index)
	for i := range jobItems {
		apply(fmt.Sprintf(j.fill, i))
	}
	apply(j.start)
	n.Applier = New(store, raft.SnapshotMeta{Index: store.Index()}, 1, Hooks{
		Applied: func(Applied) {}, Executed: func([]*Execution) {},
		NowNs: func() int64 {
			n.nowNs += lookNs
			return n.nowNs
		},
	})
	return n
}

// step executes and commits what the machine would send for background work. It returns how long that has taken.
func (n *backgroundNode) step() (tookNs int64) {
	n.t.Helper()
	beganNs := n.nowNs
	x := &Execution{Entry: raft.Entry{Index: n.index + 1, Type: raft.EntryCommand, Data: fsm.AppendEntry(nil, nil)}}
	fsm.Stamp(x.Entry.Data, 2000, n.index)
	n.round(x)
	x.Entry.Data = x.Effects
	n.round(&ApplyEntry{Entry: x.Entry})
	return n.nowNs - beganNs
}

func (n *backgroundNode) round(item Item) {
	n.t.Helper()
	if err := n.Round([]Item{item}); err != nil {
		n.t.Fatal(err)
	}
}

// A piece reads a few values. The choice of victims comes on top of the saved time, and takes no longer than that.
func TestEachJobKeepsToTheBudget(t *testing.T) {
	for name, job := range backgroundJobs() {
		shares, maxSavedNs := int64(1), int64(sliceNs)
		if name == "LRU eviction" {
			shares, maxSavedNs = 2, victimsSliceNs
		}
		maxStepNs, maxItems := shares*maxSavedNs+5*diskWaitNs, int(maxSavedNs/lookNs+1)
		for _, clientNs := range []int64{0, 4 * diskWaitNs, 100 * maxSavedNs} {
			n, steps, workNs := job.newNode(t), int64(0), int64(0)
			for left := job.left(n.store.Stats()); left > 0; steps++ {
				if clientNs > 0 {
					n.round(LocalRead{batchOf("GET hot")})
					n.nowNs += clientNs
				}
				before, tookNs := left, n.step()
				left, workNs = job.left(n.store.Stats()), workNs+tookNs
				if tookNs > maxStepNs || before-left > maxItems || steps > 2*jobItems {
					t.Fatalf("%s: entry %d takes %d ms for %d of %d items", name, steps, tookNs/1e6, before-left, before)
				}
			}
			switch stepNs := workNs / steps; {
			case clientNs == 0 && stepNs < sliceNs/2:
				t.Errorf("%s: without clients, an entry works only for %d µs", name, stepNs/1000)
			case clientNs > 0 && workNs > shares*(steps*(clientNs+4*lookNs)+maxSavedNs):
				t.Errorf("%s: an entry takes %d µs after clients had %d µs", name, stepNs/1000, clientNs/1000)
			}
		}
	}
}

// A leader adds entries while its applier is late. They must not each get a slice, or it would never catch up.
func TestEntriesBehindASlowPieceDoNoBackgroundWork(t *testing.T) {
	for name, job := range backgroundJobs() {
		n := job.newNode(t)
		n.timeBudget.BeginJob()
		n.nowNs += 3600e9
		n.timeBudget.HasTime()
		before := job.left(n.store.Stats())
		for range 20 {
			n.step()
		}
		if left := job.left(n.store.Stats()); left != before {
			t.Errorf("%s: %d items of %d are left", name, left, before)
		}
		n.nowNs += maxDebtNs
		n.step()
		if job.left(n.store.Stats()) == before {
			t.Errorf("%s: the work does not go on", name)
		}
	}
}
