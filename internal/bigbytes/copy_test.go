package bigbytes

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
)

func TestCopiesEqualTheBuiltInOnes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	random := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
		return b
	}
	for _, n := range []int{0, 1, maxBytes - 1, maxBytes, maxBytes + 1, 3*maxBytes + 7} {
		b := random(n)
		for _, before := range []int{0, 1, 2*maxBytes + 5} {
			for _, spare := range []int{0, 10, 4 * maxBytes} {
				dst := append(make([]byte, 0, before+spare), random(before)...)
				want := append(bytes.Clone(dst), b...)
				if !bytes.Equal(Append(dst, b), want) || !bytes.Equal(Append(dst, string(b)), want) {
					t.Errorf("Append of %d bytes to %d with room for %d", n, before, spare)
				}
			}
		}
		moved := bytes.Clone(b)
		if got := Copy(moved, moved[n/3:]); got != n-n/3 || !bytes.Equal(moved[:got], b[n/3:]) {
			t.Errorf("Copy of %d bytes within a slice", n)
		}
	}
}

func TestManyAdditionsMoveALongSliceOnce(t *testing.T) {
	b := make([]byte, 4*maxBytes)
	moves := 0
	for range 1000 {
		before := cap(b)
		b = Append(b, "0123456789")
		if cap(b) != before {
			moves++
		}
	}
	if moves != 1 {
		t.Errorf("1000 additions of 10 bytes moved the slice %d times, not once", moves)
	}
}

// During one long copy, the garbage collector can stop all goroutines many times. With the
// built-in copy it can do so only before and after it.
func TestLongCopiesCanBeInterrupted(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	const wanted = 6
	var stops atomic.Int64
	interrupted, end := make(chan struct{}), make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		b := make([]byte, 256<<20)
		for {
			before := stops.Load()
			Copy(b, b[1:])
			if stops.Load()-before >= wanted {
				close(interrupted)
				return
			}
			select {
			case <-end:
				return
			default:
			}
		}
	}()
	defer func() { close(end); <-ended }()

	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	deadline := time.After(await.Patience)
	for {
		select {
		case <-interrupted:
			return
		case <-deadline:
			t.Fatalf("waited for a copy within which all goroutines are stopped %d times", wanted)
		case <-tick.C:
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats) // stops all goroutines
			stops.Add(1)
		}
	}
}
