package memory

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/fsm"
)

// newBudget has 100 MB besides the reserves. The sizes in these tests are megabytes.
func newBudget() *Budget { return NewBudget(NewHeap(0, nil), func() int64 { return 134 * mb }) }

func TestPermitsWaitForEachOther(t *testing.T) {
	for _, test := range []struct {
		name    string
		clients int
		bytes   int
		takes   time.Duration // each client, until it releases its permit
		isBusy  bool
		waits   time.Duration // the last one
	}{
		{"clients within the capacity do not wait", 10, 10, time.Minute, false, 0},
		{"one client passes the capacity", 11, 10, time.Minute, false, 0},
		{"others get their turns, however many they are", 101, 500, time.Second / 10, false, 10 * time.Second},
		{"the lease of a slow client expires", 2, 500, time.Minute, false, time.Second},
		{"many slow clients stop nobody for long", 100, 500, time.Minute, false, maxStall},
		{"a slow node gets no more requests", 3, 500, time.Minute, true, 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, began := newBudget(), time.Now()
			var clients sync.WaitGroup
			for range test.clients {
				clients.Go(func() {
					var permit Permit
					s.Acquire(&permit, Long, test.bytes*mb, nil)
					permit.SetBusy(test.isBusy)
					<-time.After(test.takes)
					permit.Release()
				})
			}
			clients.Wait()
			if waited := time.Since(began) - test.takes; waited != test.waits || s.queues[Long].usedBytes != 0 {
				t.Errorf("%s: the last one waits %v, and %d bytes stay", test.name, waited, s.queues[Long].usedBytes)
			}
		})
	}
}

func TestAnExpiredPermitWaitsAgainAfterRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newBudget()
		var slow, second, third Permit
		asks := func(p *Permit) bool { return s.Request(p, Long, 500*mb, func() {}) }
		s.Acquire(&slow, Long, 200*mb, nil)
		s.Acquire(&second, Long, 200*mb, nil)
		if asks(&third) || !asks(&slow) {
			t.Fatal("only the client whose lease has ended must go on")
		}
		slow.Renew()
		if asks(&slow) {
			t.Fatal("it passes the capacity")
		}
		second.Release()
		if asks(&third) || !asks(&slow) {
			t.Error("it holds memory, and must come first")
		}
		third.Release()
	})
}

// No lease ends here, so a deadlock would last.
func TestPermitsThatGrowStayWithinTheCapacityAndEnd(t *testing.T) {
	const steps, maxStepBytes, capacityBytes = 5, 40, 300
	seed := rand.Uint64()
	t.Log("seed", seed)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s := NewBudget(NewHeap(0, nil), func() int64 {
			return capacityBytes * mb >> (time.Since(began) / time.Second % 4)
		})
		var clients sync.WaitGroup
		for i := range uint64(300) {
			clients.Go(func() {
				var permit Permit
				random, bytes := rand.New(rand.NewPCG(seed, i)), 0
				patience, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				for range steps {
					moreBytes := 1 + random.IntN(maxStepBytes)
					bytes += moreBytes
					if !s.Acquire(&permit, Long, bytes*mb, patience.Done()) {
						t.Error("a client waits for ever")
					}
					permit.SetBusy(true)
					s.mu.Lock()
					if held := s.queues[Long].usedBytes / mb; held > capacityBytes+steps*maxStepBytes {
						t.Errorf("the clients hold %d MB", held)
					}
					s.mu.Unlock()
					<-time.After(time.Duration(random.IntN(50)) * time.Millisecond)
				}
				permit.Release()
			})
		}
		clients.Wait()
	})
}

// A crowd of quick reports may wait behind a few slow ones, and would take the memory if it went on at once.
func TestSlowWorkLetsNoCrowdIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newBudget(), time.Now()
		var clients sync.WaitGroup
		for range 21 {
			clients.Go(func() { s.Acquire(new(Permit), Own, 500*mb, nil) })
		}
		clients.Wait()
		if waited := time.Since(began); waited != 20*time.Second {
			t.Errorf("the last one waits %v, want one lease for each before it", waited)
		}
	})
}

// The crowd may have left long ago. The new clients never pause, and still the crowd needs only twice its time.
func TestNewClientsAndAStaleCrowdTakeTurns(t *testing.T) {
	const crowdClients, turn = 1000, time.Second / 10
	synctest.Test(t, func(t *testing.T) {
		s, began := newBudget(), time.Now()
		work := func() (waited time.Duration) {
			var permit Permit
			defer permit.Release()
			asked := time.Now()
			s.Acquire(&permit, Long, 500*mb, nil)
			<-time.After(turn)
			return time.Since(asked) - turn
		}
		var crowd, others sync.WaitGroup
		for range crowdClients {
			crowd.Go(func() { work() })
		}
		synctest.Wait()
		if waited := work(); waited < staleAfter || waited > staleAfter+time.Second {
			t.Errorf("a client behind a new crowd waits %v, want a little more than %v", waited, staleAfter)
		}
		if waited := work(); waited > 2*turn {
			t.Errorf("a client behind a stale crowd waits %v", waited)
		}
		busy, stop := context.WithTimeout(t.Context(), time.Hour)
		for range 3 {
			others.Go(func() {
				for busy.Err() == nil {
					work()
				}
			})
		}
		crowd.Wait()
		if took := time.Since(began); took > 2*crowdClients*turn {
			t.Errorf("the crowd takes %v", took)
		}
		stop()
		others.Wait()
	})
}

// Each kind has taken all that it can get. Then the others still get their reserves, and together they keep the budget.
func TestEachKindOfWorkHasAReserveWithinTheBudget(t *testing.T) {
	const permitBytes = 64 << 10
	for first := range kinds {
		synctest.Test(t, func(t *testing.T) {
			b := NewBudget(NewHeap(1600*mb, nil), func() int64 { return 0 })
			b.AddConnection(1000, fsm.ConnectionBytes)
			b.AddBuffers(50 * mb)
			leftBytes := b.LeftForBuffers() - b.BufferBytes()
			for i := range kinds {
				kind, permit := (first+i)%kinds, new(Permit)
				for ; b.Request(permit, kind, permitBytes, func() {}); permit = new(Permit) {
					leftBytes -= permitBytes
				}
				permit.Release()
				if bytes := b.queues[kind].usedBytes; bytes == 0 || kind != Long && bytes < 50*mb {
					t.Errorf("after kind %d, kind %d gets %d MB", first, kind, bytes/mb)
				}
			}
			if leftBytes < -int64(kinds)*permitBytes {
				t.Errorf("after kind %d, they pass the budget by %d KB", first, -leftBytes>>10)
			}
		})
	}
}

func TestConnectionsGetWhatTheKeysLeave(t *testing.T) {
	h := NewHeap(fsm.HeapBytesOf(fsm.MinNodeBytes), nil)
	b := NewBudget(h, func() int64 { return 0 })
	empty := b.MaxConnections()
	h.NoteKeys(h.Plan().KeyBytes, h.Plan().KeyBytes)
	full := b.MaxConnections()
	b.AddConnection(10, 6*fsm.ConnectionBytes)
	if dear := b.MaxConnections(); empty < 3500 || full < 1500 || full > empty || dear != full/6 {
		t.Errorf("%d without keys, %d with all, %d with TLS", empty, full, dear)
	}
}
