package memory

import (
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/fsm"
	"redoubt/internal/heap"
)

const mb = 1 << 20

// process is the model of a node with a heap of 1,600 MB, of which 100 to 200 are for garbage. Its cache is always full.
type process struct {
	*Heap
	store  fsm.Config
	budget fsm.Budget

	mayRefuse, isDiskFull, askedForDisk bool
	runtimeLimitBytes                   int64

	mu                            sync.Mutex
	pages, cached, other, garbage int64
	usage                         heap.Usage
}

func newProcess(pagesMB, otherMB int64) *process {
	p := &process{pages: pagesMB * mb}
	p.Heap = NewHeap(1600*mb, p)
	p.UseCache(&p.store, p)
	p.budget = p.store.Budget
	p.budget.Pool(p.pages, 0)
	p.onSpill(func() { p.signsOfLife.Add(1) }) // the applier runs, and frees nothing
	p.setOther(otherMB)
	return p
}

func (p *process) onSpill(spill func()) {
	p.Watch(Applier{
		Spill: spill, Asked: func(int, bool) {}, MayRefuse: func() bool { return p.mayRefuse },
		AwaitDisk: func() bool { p.askedForDisk = true; return p.isDiskFull },
	})
}

func (p *process) SetLimit(bytes int64) { p.runtimeLimitBytes = bytes }

// setOther changes the memory that nobody counts. A collection follows.
func (p *process) setOther(megabytes int64) {
	p.mu.Lock()
	p.other = megabytes * mb
	p.mu.Unlock()
	p.Collect()
	p.collected()
}

func (p *process) leaveGarbage(megabytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.garbage += megabytes * mb
}

// spill does what the applier would.
func (p *process) spill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	spilled := max(0, p.pages-p.budget.Pool(p.pages, 0))
	p.pages, p.garbage = p.pages-spilled, p.garbage+spilled
	p.budget.Pool(p.pages, 0)
}

func (p *process) AfterCollection(func()) {}

func (p *process) Collect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.garbage, p.usage.NeededBytes = 0, p.pages+p.cached+p.other
	p.usage.Cycle++
}

func (p *process) Usage() heap.Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.usage.UsedBytes = p.pages + p.cached + p.other + p.garbage
	return p.usage
}

func (p *process) CacheBytes() int64 { return p.cached }

func (p *process) SetCacheBytes(maxBytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.garbage = max(0, p.garbage+p.cached-maxBytes)
	p.cached = maxBytes
}

func TestPoolGetsWhatOthersLeave(t *testing.T) {
	p := newProcess(1000, 0)
	for _, step := range []struct{ otherMB, pagesMB, cachedMB int64 }{
		{100, 1000, 300},
		{150, 1000, 250}, // the cache gives way first
		{500, 975, 25},
		{100, 975, 325},
	} {
		p.setOther(step.otherMB)
		p.spill()
		if p.pages != step.pagesMB*mb || p.cached/mb != step.cachedMB {
			t.Errorf("%+v: the pages have %d MB, and the cache %d", step, p.pages/mb, p.cached/mb)
		}
	}
}

func TestOnlyAnAllocationBeyondTheLimitWaitsForACollection(t *testing.T) {
	for _, test := range []struct {
		megabytes      int
		collects, fits bool
	}{
		{100, false, true},
		{400, true, true},
		{600, true, false},
	} {
		p := newProcess(1000, 100)
		before := p.Usage().Cycle
		if fits := p.MakeRoom(nil, test.megabytes*mb, false); fits != test.fits || p.Usage().Cycle > before != test.collects {
			t.Errorf("%+v: fits is %t after %d collections", test, fits, p.Usage().Cycle-before)
		}
	}
}

func TestAllocationWaitsUntilValuesAreSpilled(t *testing.T) {
	for _, spills := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p, began := newProcess(1300, 50), time.Now()
			if spills {
				p.onSpill(func() { time.AfterFunc(time.Millisecond, p.spill) })
			}
			p.AwaitRoom(300*mb, nil)
			if waited := time.Since(began); waited == 0 || waited < MaxIdleWait != spills || p.MakeRoom(nil, 300*mb, false) != spills {
				t.Errorf("spills is %t: it waits %v", spills, waited)
			}
		})
	}
}

func TestWritesWaitForASnapshotOnlyWhileMemoryIsShort(t *testing.T) {
	for copiedMB, waits := range map[int64]bool{100: false, 500: true} {
		synctest.Test(t, func(t *testing.T) {
			p := newProcess(1000, 0)
			defer p.Views.BeginSnapshot()()
			p.setOther(copiedMB)
			poolBytes := make(chan int64, 1)
			go func() { poolBytes <- p.budget.Pool(1000*mb, mb) }()
			synctest.Wait()
			if len(poolBytes) == 0 != waits {
				t.Errorf("with %d MB of copies, waits is not %t", copiedMB, waits)
			}
			p.Views.SnapshotWrote(snapshotPace * mb)
			if got := <-poolBytes; got < 1000*mb {
				t.Errorf("data that fit are spilled: the pool has %d MB", got/mb)
			}
		})
	}
}

func TestHoldersLetGoLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, calls := newProcess(1000, 0), new(atomic.Int64)
		p.OnExhausted(func() { calls.Add(1); p.setOther(0) })
		p.OnExhausted(func() { t.Error("a holder is called after its end") })()
		for _, step := range []struct{ otherMB, calls int64 }{{400, 0}, {550, 0}, {600, 1}} {
			p.setOther(step.otherMB)
			p.Input.Admit(0, nil)
			if calls.Load() != step.calls {
				t.Errorf("%+v: %d calls", step, calls.Load())
			}
		}
	})
}

func TestACommandThatCannotEndGetsTheMemoryOfHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 450), time.Now()
		p.OnExhausted(func() { p.setOther(0) })
		if p.MakeRoom(nil, 300*mb, false) || !p.MakeRoom(nil, 300*mb, true) || time.Since(began) < holderGrace {
			t.Errorf("after %v the others have %d MB", time.Since(began), p.other/mb)
		}
	})
}

func TestAHeapThatStaysTooFullDoesNotStopTheApplier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1700, 0), time.Now()
		for range 100 {
			p.MakeRoom(nil, mb, true)
		}
		if waited := time.Since(began); waited != MaxIdleWait {
			t.Errorf("it waits %v", waited)
		}
	})
}

// The margin of the heap covers a short allocation, but the kernel would kill the node for a long one.
func TestALongAllocationWaitsAlsoAfterAWaitInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 700)
		if p.MakeRoom(nil, mb, true) {
			t.Fatal("the heap has room")
		}
		p.OnExhausted(func() { p.setOther(0) })
		if !p.MakeRoom(nil, 300*mb, true) {
			t.Errorf("the others still have %d MB", p.other/mb)
		}
	})
}

func TestTheApplierWaitsForALongReadThatEndsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 500)
		end := p.Views.BeginLongRead()
		time.AfterFunc(20*time.Second+time.Millisecond, func() {
			if p.IsShort() {
				p.setOther(0)
			}
			end()
		})
		if !p.MakeRoom(nil, 300*mb, true) {
			t.Error("it passes the limit")
		}
	})
}

func TestShortAllocationsAskTheHoldersAlsoAfterAWaitInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 700)
		if p.MakeRoom(nil, mb, true) {
			t.Fatal("the heap has room")
		}
		p.Input.Admit(0, nil) // until the shortage has ended
		p.OnExhausted(func() { p.setOther(0) })
		p.MakeRoom(nil, mb, true)
		synctest.Wait()
		if !p.MakeRoom(nil, mb, true) {
			t.Errorf("the others still have %d MB", p.other/mb)
		}
	})
}

func TestOnlyGapsThatLastAndGrowCauseADefragmentation(t *testing.T) {
	var w gapWatch
	for _, step := range []struct {
		neededMB, gapMB, collections int64
		isDue                        bool
	}{
		{100, 30, 3, false},
		{100, 10, 9, false},
		{50, 30, 9, false},
		{100, 30, 1, true},
		{100, 30, 9, false}, // it has not helped
		{100, 41, 4, true},
	} {
		for range step.collections {
			w.note(heap.Usage{NeededBytes: step.neededMB * mb, GapBytes: step.gapMB * mb}, 120*mb)
		}
		if w.wantsDefrag() != step.isDue {
			t.Errorf("%+v", step)
		}
	}
}

func TestAShortageHoldsClientsBack(t *testing.T) {
	for _, test := range []struct {
		name               string
		garbageMB, otherMB int64
		spills             bool
		waits              time.Duration
	}{
		{"garbage", 900, 0, false, 0},
		{"values that can leave", 0, 700, true, roundPause},
		{"nothing helps", 0, 700, false, MaxIdleWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := newProcess(1000, 0), time.Now()
			if test.spills {
				p.onSpill(func() { time.AfterFunc(time.Millisecond, p.spill) })
			}
			p.garbage, p.other = test.garbageMB*mb, test.otherMB*mb // no collection has seen them
			for range 10_000 {
				p.Input.Admit(1000, nil)
				synctest.Wait()
			}
			fits := p.Usage().UsedBytes <= p.Plan().HeapBytes
			if waited := time.Since(began); waited != test.waits || fits != (waited < MaxIdleWait) {
				t.Errorf("%s: clients wait %v, and the heap has %d MB", test.name, waited, p.Usage().UsedBytes/mb)
			}
		})
	}
}

func TestAShortageLastsWhileTheApplierStands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 0), time.Now()
		p.onSpill(func() {})
		p.setOther(700)
		time.AfterFunc(time.Minute, p.spill)
		p.Input.Admit(0, nil)
		if waited := time.Since(began); waited < time.Minute || waited > time.Minute+MaxIdleWait {
			t.Errorf("a client waits %v", waited)
		}
	})
}

// Otherwise no operator could ask the node what is wrong.
func TestAShortageEndsWhileTheApplierWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 0), time.Now()
		p.onSpill(func() {})
		p.setOther(700)
		time.AfterFunc(time.Minute, p.spill)
		time.AfterFunc(time.Second, func() { p.HasRoom(0) })
		p.Input.Admit(0, nil)
		if waited := time.Since(began); waited > 2*MaxIdleWait {
			t.Errorf("a client waits %v", waited)
		}
	})
}

func TestOnlyTheApplierWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, who := range []fsm.Requester{{}, {IsView: true}} {
			for _, bytes := range []int{mb, 200 * mb} {
				p := newProcess(1300, 400)
				p.isDiskFull = true
				p.MakeRoom(&who, bytes, true)
				if p.askedForDisk == who.IsView {
					t.Errorf("%+v with %d bytes: waited is %t", who, bytes, p.askedForDisk)
				}
			}
		}
	})
}

func TestACrowdGoesOnInGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 700)
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() { p.Input.Admit(mb, nil) })
		}
		synctest.Wait()
		p.setOther(0)
		before := p.Usage().Cycle
		all.Wait()
		if groups := p.Usage().Cycle - before; groups < 10 {
			t.Errorf("1,000 MB are admitted in %d groups", groups)
		}
	})
}

func TestASpillAboveTheLimitCollectsOnlyWhenThatFreesMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full, began := newProcess(1300, 400), time.Now()
		synctest.Wait() // its shortage begins with a collection
		for garbageMB, collects := range map[int64]bool{1: false, 20: true} {
			full.Collect()
			before := full.Usage().Cycle
			full.leaveGarbage(garbageMB)
			full.budget.Collect()
			if full.Usage().Cycle > before != collects || time.Since(began) > 0 {
				t.Errorf("%d MB of garbage: collects is not %t, or it waited %v", garbageMB, collects, time.Since(began))
			}
		}
		full.Input.Admit(0, nil)
	})
}

func TestAWaitLastsAsLongAsOthersGiveWay(t *testing.T) {
	for name, test := range map[string]struct {
		progress func(*process)
		wantWait time.Duration
	}{
		"nothing happens":   {func(*process) {}, MaxIdleWait},
		"a slow spill":      {func(p *process) { p.spills.Add(1) }, maxWait},
		"a snapshot":        {func(p *process) { p.Views.SnapshotWrote(mb) }, maxWait},
		"a read that hangs": {func(p *process) { p.Views.BeginLongRead() }, maxWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			full, began := newProcess(1300, 400), time.Now()
			full.onSpill(func() {
				full.signsOfLife.Add(1)
				test.progress(full)
			})
			if full.AwaitRoom(mb, nil) || time.Since(began).Round(time.Second) != test.wantWait {
				t.Errorf("%s: the client has waited %v", name, time.Since(began))
			}
			full.Input.Admit(0, nil)
		})
	}
}

func TestACommandThatMayBeRefusedTakesNothingFromOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 450), time.Now()
		p.mayRefuse = true
		p.OnExhausted(func() { t.Error("a holder must let go") })
		if p.MakeRoom(nil, 300*mb, true) || time.Since(began) > 0 {
			t.Errorf("it has room, or has waited %v", time.Since(began))
		}
	})
}

// An allocation follows only after the answer. A command may also ask for more than it takes, a million times.
func TestRoomIsPromisedToOneAllocationUntilACollection(t *testing.T) {
	script, other := &fsm.Requester{}, &fsm.Requester{}
	for _, test := range []struct {
		name     string
		first    func(*process) bool
		collects bool
	}{
		{"another one has asked", func(p *process) bool { return p.MakeRoom(other, 150*mb, false) }, true},
		{"a client has asked", func(p *process) bool { return p.AwaitRoom(150*mb, nil) }, true},
		{"there is room for both", func(p *process) bool { return p.MakeRoom(other, 50*mb, false) }, false},
		{"it has asked itself", func(p *process) bool { return p.MakeRoom(script, 150*mb, false) }, false},
		{"nothing follows", func(p *process) bool { return p.store.AwaitFree(150*mb) && p.HasRoom(150*mb) }, false},
	} {
		p := newProcess(1000, 100)
		before := p.Usage().Cycle
		fits := test.first(p) && p.MakeRoom(script, 150*mb, false)
		if !fits || p.Usage().Cycle > before != test.collects {
			t.Errorf("%s: fits is %t after %d collections", test.name, fits, p.Usage().Cycle-before)
		}
	}
}

func TestWaitersOfOneRoundDoNotGetTheSameRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const crowd = 5
		p, answered := newProcess(1000, 450), make(chan time.Time)
		for range crowd {
			go func() {
				p.AwaitRoom(400*mb, nil)
				answered <- time.Now()
			}()
		}
		synctest.Wait()
		p.setOther(100)
		for last := (time.Time{}); p.wantedBytes.Load() > 0; {
			now := <-answered
			if now.Equal(last) {
				t.Error("two get the same room")
			}
			last = now
		}
	})
}

// The cache gives way first. The pages keep leaving the shares of commands and clients.
func TestTheHeapGivesWayToOthersInItsContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 0)
		p.NoteKeys(800*mb, 400*mb)
		for _, step := range []struct{ planMB, leftMB, limitMB, pagesMB int64 }{
			{1600, 1680, 1600, 1000},
			{1600, 1500, 1500, 1000},
			{1600, 1200, 1200, 800},
			{1600, 100, 750, 346}, // the keys need the rest, and the shortage asks for recoveryBytes
			{1600, 1680, 1600, 346},
			{3200, 3360, 3200, 346},
		} {
			p.SetLimits(Limits{PlanBytes: step.planMB * mb, LeftBytes: step.leftMB * mb})
			synctest.Wait()
			p.spill()
			p.setOther(0)
			p.Input.Admit(0, nil)
			usedBytes := p.Usage().NeededBytes
			if p.runtimeLimitBytes/mb != step.limitMB || p.pages/mb != step.pagesMB || usedBytes > p.runtimeLimitBytes {
				t.Errorf("%+v: a limit of %d MB, %d MB of pages, %d MB in all",
					step, p.runtimeLimitBytes/mb, p.pages/mb, usedBytes/mb)
			}
			if p.Plan().KeyBytes != step.planMB*mb/2 {
				t.Errorf("%+v: the keys may take %d MB", step, p.Plan().KeyBytes/mb)
			}
		}
	})
}

func TestHoldersLetGoIfSocketsTakeWhatTheHeapCannotGive(t *testing.T) {
	for _, test := range []struct {
		leftMB, socketMB int64
		letGo            bool
	}{{1500, 180, false}, {100, 0, false}, {100, 1000, true}} {
		synctest.Test(t, func(t *testing.T) {
			p, letGo := newProcess(100, 0), new(atomic.Bool)
			p.OnExhausted(func() { letGo.Store(true) })
			p.SetLimits(Limits{1600 * mb, test.leftMB * mb, test.socketMB * mb})
			p.Input.Admit(0, nil)
			synctest.Wait()
			if letGo.Load() != test.letGo {
				t.Errorf("%+v", test)
			}
		})
	}
}

// The memory of a node is understood only as long as it has few doors.
func TestHeapHasFewMethods(t *testing.T) {
	if n := reflect.TypeFor[*Heap]().NumMethod(); n > 12 {
		t.Errorf("it has %d", n)
	}
}
