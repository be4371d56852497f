package memory

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSemaphore(t *testing.T) {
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
			s, began := NewHeap(0, nil).NewSemaphore(time.Second, func() int64 { return 100 }), time.Now()
			var clients sync.WaitGroup
			for range test.clients {
				clients.Go(func() {
					var permit Permit
					permit.Acquire(s, test.bytes, nil)
					permit.SetBusy(test.isBusy)
					<-time.After(test.takes)
					permit.Release()
				})
			}
			clients.Wait()
			if waited := time.Since(began) - test.takes; waited != test.waits || s.usedBytes != 0 {
				t.Errorf("%s: the last one waits %v, and %d bytes stay", test.name, waited, s.usedBytes)
			}
		})
	}
}

func TestAnExpiredPermitWaitsAgainAfterRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewHeap(0, nil).NewSemaphore(time.Second, func() int64 { return 100 })
		var slow, second, third Permit
		asks := func(p *Permit) bool { return p.Request(s, 500, func() {}) }
		slow.Acquire(s, 200, nil)
		second.Acquire(s, 200, nil)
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
		s := NewHeap(0, nil).NewSemaphore(time.Second, func() int64 {
			return capacityBytes >> (time.Since(began) / time.Second % 4)
		})
		var clients sync.WaitGroup
		var heldBytes atomic.Int64
		for i := range uint64(300) {
			clients.Go(func() {
				var permit Permit
				random, bytes := rand.New(rand.NewPCG(seed, i)), 0
				patience, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				for range steps {
					moreBytes := 1 + random.IntN(maxStepBytes)
					bytes += moreBytes
					if !permit.Acquire(s, bytes, patience.Done()) {
						t.Error("a client waits for ever")
					}
					permit.SetBusy(true)
					if held := heldBytes.Add(int64(moreBytes)); held > capacityBytes+2*steps*maxStepBytes {
						t.Errorf("the clients hold %d bytes", held)
					}
					<-time.After(time.Duration(random.IntN(50)) * time.Millisecond)
				}
				heldBytes.Add(-int64(bytes))
				permit.Release()
			})
		}
		clients.Wait()
	})
}

// A crowd of quick reports may wait behind a few slow ones, and would take the memory if it went on at once.
func TestSlowWorkLetsNoCrowdIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := NewHeap(0, nil).NewSemaphore(time.Second, func() int64 { return 100 }), time.Now()
		s.IsForWork = true
		var clients sync.WaitGroup
		for range 21 {
			clients.Go(func() { new(Permit).Acquire(s, 500, nil) })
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
		s, began := NewHeap(0, nil).NewSemaphore(time.Second, func() int64 { return 100 }), time.Now()
		work := func() (waited time.Duration) {
			var permit Permit
			defer permit.Release()
			asked := time.Now()
			permit.Acquire(s, 500, nil)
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
