package memory

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// testGate is a connection behind a gate.
type testGate struct {
	*Gate
	ended chan struct{}
}

func (p *process) newGate(freeBytes int64) testGate {
	ended := make(chan struct{})
	return testGate{NewGate(p.Heap, freeBytes, ended, sync.OnceFunc(func() { close(ended) })), ended}
}

func (g testGate) isEnded() bool {
	select {
	case <-g.ended:
		return true
	default:
		return false
	}
}

func TestOnlyAFewConnectionsHaveATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, passed := newProcess(1000, 0), new(atomic.Int64)
		turns, first := int64(cap(p.gates.turns)), p.newGate(0)
		first.Received(1)
		for range 2 * turns {
			go func() {
				p.newGate(0).Received(1)
				passed.Add(1)
			}()
		}
		for _, step := range []struct {
			name string
			do   func()
			want int64
		}{
			{"at first", func() { p.newGate(100).Received(99) }, turns - 1},
			{"after the end of a turn", first.EndTurn, turns},
			{"after a second end", first.Close, turns},
			{"after the leases", func() { <-time.After(turnLease) }, 2 * turns},
		} {
			step.do()
			synctest.Wait()
			if got := passed.Load(); got != step.want {
				t.Errorf("%s: %d have passed, want %d", step.name, got, step.want)
			}
		}
	})
}

// Each connection keeps a megabyte that nobody counts, after the last byte of its input.
func TestACrowdBehindGatesCannotFillTheHeap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(1300, 0)
		idle, short := p.newGate(0), p.newGate(0)
		idle.Received(mb)
		idle.Finished()
		short.Received(100)
		short.EndTurn()
		var crowd []testGate
		for range 2000 {
			g := p.newGate(0)
			crowd = append(crowd, g)
			go p.keepAMegabyte(t, g)
		}
		<-time.After(time.Minute)
		if idle.isEnded() || short.isEnded() {
			t.Error("a harmless connection is closed")
		}
		for _, g := range crowd {
			g.end()
		}
		<-time.After(time.Minute)
	})
}

func (p *process) keepAMegabyte(t *testing.T, g testGate) {
	defer g.Close()
	g.unfinishedBytes.Store(20_000)
	if !g.Received(1) {
		return
	}
	<-time.After(time.Millisecond) // the collector stops it
	p.mu.Lock()
	p.other += mb
	if p.pages+p.other > p.mostBytes()+p.marginBytes() {
		t.Errorf("the crowd has %d MB", p.other/mb)
	}
	p.mu.Unlock()
	g.EndTurn()
	<-g.ended
	p.mu.Lock()
	defer p.mu.Unlock()
	p.other -= mb
}
