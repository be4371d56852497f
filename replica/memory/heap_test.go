package memory

import (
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
	budget fsm.Budget

	mu                            sync.Mutex
	pages, cached, other, garbage int64
	usage                         heap.Usage
}

func newProcess(pagesMB, otherMB int64) *process {
	p := &process{pages: pagesMB * mb}
	p.Heap = NewHeap(1600*mb, p)
	p.budget = p.UseCache(p)
	p.budget.Pool(p.pages, 0)
	p.Watch(func() { p.poolCalls.Add(1) }) // the applier runs, and frees nothing
	p.setOther(otherMB)
	return p
}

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
func (*process) SetLimit(int64)           {}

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
		if fits := p.MakeRoom(test.megabytes*mb, false); fits != test.fits || p.Usage().Cycle > before != test.collects {
			t.Errorf("%+v: fits is %t after %d collections", test, fits, p.Usage().Cycle-before)
		}
	}
}

func TestAllocationWaitsUntilValuesAreSpilled(t *testing.T) {
	for _, spills := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p, began := newProcess(1300, 50), time.Now()
			if spills {
				p.Watch(func() { go p.spill() })
			}
			p.AwaitRoom(300 * mb)
			if waited := time.Since(began); waited == 0 || waited < maxWait != spills || p.MakeRoom(300*mb, false) != spills {
				t.Errorf("spills is %t: it waits %v", spills, waited)
			}
		})
	}
}

func TestWritesWaitForASnapshotOnlyWhileMemoryIsShort(t *testing.T) {
	for copiedMB, waits := range map[int64]bool{100: false, 500: true} {
		synctest.Test(t, func(t *testing.T) {
			p := newProcess(1000, 0)
			defer p.BeginSnapshot()()
			p.setOther(copiedMB)
			poolBytes := make(chan int64, 1)
			go func() { poolBytes <- p.budget.Pool(1000*mb, mb) }()
			synctest.Wait()
			if len(poolBytes) == 0 != waits {
				t.Errorf("with %d MB of copies, waits is not %t", copiedMB, waits)
			}
			p.SnapshotWrote(snapshotPace * mb)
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
			p.Admit(0, nil)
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
		if p.MakeRoom(300*mb, false) || !p.MakeRoom(300*mb, true) || time.Since(began) < holderGrace {
			t.Errorf("after %v the others have %d MB", time.Since(began), p.other/mb)
		}
	})
}

func TestAHeapThatStaysTooFullDoesNotStopTheApplier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1700, 0), time.Now()
		for range 100 {
			p.MakeRoom(mb, true)
		}
		if waited := time.Since(began); waited != maxWait {
			t.Errorf("it waits %v", waited)
		}
	})
}

// The margin of the heap covers a short allocation, but the kernel would kill the node for a long one.
func TestALongAllocationWaitsAlsoAfterAWaitInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 700)
		if p.MakeRoom(mb, true) {
			t.Fatal("the heap has room")
		}
		p.OnExhausted(func() { p.setOther(0) })
		if !p.MakeRoom(300*mb, true) {
			t.Errorf("the others still have %d MB", p.other/mb)
		}
	})
}

func TestTheApplierWaitsForALongReadThatEndsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 500)
		end := p.BeginLongRead()
		time.AfterFunc(30*time.Second+time.Millisecond, func() {
			if p.IsShort() {
				p.setOther(0)
			}
			end()
		})
		if !p.MakeRoom(300*mb, true) {
			t.Error("it passes the limit")
		}
	})
}

func TestAnOverdrawnApplierWaitsOnlyWhileAReaderRunsAndOnceIfThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 700)
		waited := func() time.Duration {
			began := time.Now()
			p.MakeRoom(0, true)
			return time.Since(began)
		}
		end := p.BeginLongRead()
		if first, second := waited(), waited(); first < maxLongReadWait || second > 0 {
			t.Errorf("it waits %v for a reader that hangs, and then %v", first, second)
		}
		end()
		time.AfterFunc(time.Second, p.BeginLongRead())
		if took := waited(); took < time.Second || took > time.Second+maxWait+2*waitPause {
			t.Errorf("it waits %v for a read of a second", took)
		}
	})
}

func TestShortAllocationsAskTheHoldersAlsoAfterAWaitInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1000, 700)
		if p.MakeRoom(mb, true) {
			t.Fatal("the heap has room")
		}
		p.Admit(0, nil) // until the shortage has ended
		p.OnExhausted(func() { p.setOther(0) })
		p.MakeRoom(mb, true)
		synctest.Wait()
		if !p.MakeRoom(mb, true) {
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
		{"values that can leave", 0, 700, true, waitPause},
		{"nothing helps", 0, 700, false, maxWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := newProcess(1000, 0), time.Now()
			if test.spills {
				p.Watch(func() { go p.spill() })
			}
			p.garbage, p.other = test.garbageMB*mb, test.otherMB*mb // no collection has seen them
			for range 10_000 {
				p.Admit(1000, nil)
				synctest.Wait()
			}
			fits := p.Usage().UsedBytes <= p.plan.HeapBytes
			if waited := time.Since(began); waited != test.waits || fits != (waited < maxWait) {
				t.Errorf("%s: clients wait %v, and the heap has %d MB", test.name, waited, p.Usage().UsedBytes/mb)
			}
		})
	}
}

func TestAShortageLastsWhileTheApplierStands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 0), time.Now()
		p.Watch(func() {})
		p.setOther(700)
		time.AfterFunc(time.Minute, p.spill)
		p.Admit(0, nil)
		if waited := time.Since(began); waited < time.Minute || waited > time.Minute+maxWait {
			t.Errorf("a client waits %v", waited)
		}
	})
}

// Otherwise no operator could ask the node what is wrong.
func TestAShortageEndsWhileTheApplierWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 0), time.Now()
		p.Watch(func() {})
		p.setOther(700)
		time.AfterFunc(time.Minute, p.spill)
		time.AfterFunc(time.Second, func() { p.StillLacksRoom(0) })
		p.Admit(0, nil)
		if waited := time.Since(began); waited > 2*maxWait {
			t.Errorf("a client waits %v", waited)
		}
	})
}

func TestOnlyTheApplierWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, who := range []fsm.Requester{{}, {IsView: true}} {
			for _, bytes := range []int{mb, 200 * mb} {
				p, hasWaited := newProcess(1300, 400), false
				p.OnOverdraft(func() bool { hasWaited = true; return true })
				p.MakeRoomFor(&who, bytes, true)
				if hasWaited == who.IsView {
					t.Errorf("%+v with %d bytes: waited is %t", who, bytes, hasWaited)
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
			all.Go(func() { p.Admit(mb, nil) })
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

func TestGoroutinesStartAfterAShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 700), time.Now()
		var all sync.WaitGroup
		for range 100 {
			all.Add(1)
			p.Go(1000, func() {
				defer all.Done()
				if waited := time.Since(began); waited != maxWait {
					t.Errorf("one starts after %v", waited)
				}
			})
		}
		all.Wait()
	})
}

func TestOnlyANeededAllocationPassesTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if newProcess(1000, 0).AllocateIfFits(mb) == nil {
			t.Error("there is room, but no buffer")
		}
		full := newProcess(1300, 400)
		if full.AllocateIfFits(mb) != nil || full.Allocate(mb) == nil {
			t.Error("a full heap must give only the needed buffer")
		}
	})
}

func TestOnlyAnOpenClientWithinTheSharePassesTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := newProcess(1300, 400)
		shareBytes := int(full.InFlightBytes())
		for _, c := range []struct {
			bytes            int
			isClosed, getsIt bool
		}{{mb, false, true}, {mb, true, false}, {shareBytes + 1, false, false}} {
			if b := full.AllocateForClient(c.bytes, func() bool { return c.isClosed }); (b != nil) != c.getsIt {
				t.Errorf("%+v: the buffer has %d bytes", c, len(b))
			}
		}
		if ended := full.Shortage(); ended != nil {
			<-ended
		}
	})
}

func TestASpillAboveTheLimitCollectsOnlyWhenThatFreesMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full, began := newProcess(1300, 400), time.Now()
		for garbageMB, collects := range map[int64]bool{1: false, 20: true} {
			full.Collect()
			before := full.Usage().Cycle
			full.leaveGarbage(garbageMB)
			full.budget.Collect()
			if full.Usage().Cycle > before != collects || time.Since(began) > 0 {
				t.Errorf("%d MB of garbage: collects is not %t, or it waited %v", garbageMB, collects, time.Since(began))
			}
		}
		full.Admit(0, nil)
	})
}

func TestAClientWaitsAsLongAsValuesGiveWay(t *testing.T) {
	for name, test := range map[string]struct {
		progress func(*process)
		wantWait time.Duration
	}{
		"nothing happens": {func(*process) {}, maxWait},
		"a slow spill":    {func(p *process) { p.budget.Collect() }, maxClientWait},
		"a snapshot":      {func(p *process) { p.SnapshotWrote(mb) }, maxClientWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			full, began := newProcess(1300, 400), time.Now()
			isClosed := func() bool { test.progress(full); return false }
			if full.AwaitRoomForClient(mb, isClosed) || time.Since(began).Round(time.Second) != test.wantWait {
				t.Errorf("%s: the client has waited %v", name, time.Since(began))
			}
			full.Admit(0, nil)
		})
	}
}

// A command allocates only after MakeRoom has returned.
func TestTwoCommandsDoNotGetTheSameRoom(t *testing.T) {
	for _, test := range []struct {
		name               string
		megabytes          int
		allocates, bothFit bool
	}{
		{"there is room for one", 400, true, false},
		{"there is room for both", 200, true, true},
		{"the first one takes nothing", 400, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, bytes := newProcess(1000, 100), test.megabytes*mb
			if !p.MakeRoom(bytes, false) {
				t.Fatalf("%s: the first one has no room", test.name)
			}
			secondFits := make(chan bool, 1)
			go func() { secondFits <- p.MakeRoom(bytes, false) }()
			synctest.Wait()
			if test.allocates {
				p.mu.Lock()
				p.other, p.usage.AllocatedBytes = p.other+int64(bytes), int64(bytes)
				p.mu.Unlock()
			}
			if fits := <-secondFits; fits != test.bothFit {
				t.Errorf("%s: fits is %t for the second one", test.name, fits)
			}
		})
	}
}

// The first request is never used. Each of the others needs a moment between its answer and its allocation.
func TestACrowdBehindAnUnusedRequestGetsItsRoomInTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const crowd = 5
		p, answered := newProcess(1000, 100), make(chan time.Time)
		p.MakeRoom(400*mb, false)
		for range crowd {
			go func() {
				p.AwaitRoom(400 * mb)
				answered <- time.Now()
			}()
		}
		last := <-answered
		for range crowd - 1 {
			now := <-answered
			if now.Sub(last) < maxReservationPauses*reservationPause/2 {
				t.Errorf("two get the same room within %v", now.Sub(last))
			}
			last = now
		}
	})
}

// A command may ask for more than it takes, a million times.
func TestARequesterWaitsOnlyForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, script, other := newProcess(1000, 100), &fsm.Requester{}, &fsm.Requester{}
		began := time.Now()
		for range 10 {
			p.MakeRoomFor(script, 400*mb, false)
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("it has waited %v for itself", waited)
		}
		p.MakeRoomFor(other, 400*mb, false)
		if time.Since(began) == 0 {
			t.Error("another one has not waited")
		}
	})
}

func TestNobodyWaitsForMemoryThatOnlyHadToBeFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newProcess(1000, 100), time.Now()
		fits := p.AwaitFree(400*mb) && p.AwaitFree(399*mb) && p.MakeRoom(400*mb, false)
		if waited := time.Since(began); !fits || waited > 0 {
			t.Errorf("fits is %t after %v", fits, waited)
		}
	})
}
