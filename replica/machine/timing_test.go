package machine

import (
	"math"
	"testing"

	"redoubt/raft"
	"redoubt/replica/peer"
)

// adapting returns a follower of n2 whose election timeout may grow from 100 ms to 2 s.
func adapting(t *testing.T) *Machine {
	m := followerOf(t)
	m.limits.Tick, m.limits.MaxElection = 10*millisecond, 2*second
	return m
}

// beat lets ticks pass. Before each, the leader announces a delay.
func beat(m *Machine, ticks int, delayMs uint64) {
	leader, term := m.Core.Leader()
	for range ticks {
		deliver(m, leader, term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, DelayMs: delayMs})
		m.UpMicros += 10_000
		m.Tick()
		rest(m)
	}
}

func stall(m *Machine, ticks int) {
	m.UpMicros += int64(ticks) * 10_000
	m.Stalled(ticks)
}

func TestWhenAFollowerStartsAnElection(t *testing.T) {
	for _, c := range []struct {
		name        string
		stalls      int
		announcedMs uint64
		killed      bool
		least, most int // ticks
	}{
		{"all are fast", 0, 0, false, 9, 20},
		{"only this node is slow", 10, 0, false, 9, 20},
		{"a majority is slow", 0, 250, false, 99, 110},
		{"an absurd delay", 0, math.MaxUint64, false, 199, 210},
		{"the slow leader is killed", 10, 250, true, 1, 4},
	} {
		m := adapting(t)
		for range c.stalls {
			stall(m, 50)
		}
		beat(m, 2, c.announcedMs)
		if c.killed {
			m.Core.PeerDown("n2")
		}
		ticks := 0
		for ; m.Core.Status().Role == raft.Follower && ticks < 1000; ticks++ {
			m.Tick()
		}
		if ticks < c.least || ticks > c.most {
			t.Errorf("%s: an election after %d ticks, want %d to %d", c.name, ticks, c.least, c.most)
		}
	}
}

func TestCommandTimeoutGrowsAndReturns(t *testing.T) {
	m := adapting(t)
	want := func(when string, timeout Micros, problem bool) {
		t.Helper()
		if got := m.Timeouts().Command; got != timeout || m.Problems().Has(ProblemSlow) != problem {
			t.Fatalf("%s: the timeout is %v, want %v; problems: %v", when, got, timeout, m.Problems())
		}
	}
	b := batchOf("INCR k")
	m.Submit(b)
	rest(m)
	stall(m, 300)
	beat(m, 20, 0)
	if b.Answered() {
		t.Fatalf("the node answers %q before it has had time to learn the outcome", b.Reply)
	}
	beat(m, 40, 0)
	if !b.Answered() {
		t.Fatal("the write waits for ever")
	}
	want("after one pause", second, false)
	for range 20 {
		stall(m, 1000)
		beat(m, 1, 0)
	}
	want("after many pauses", 8600*millisecond, true)
	beat(m, 15_000, 0)
	want("150 s later", second, false)
}

// The timers of all nodes may be on time while their messages are late.
func TestLateRepliesLengthenTheElectionTimeout(t *testing.T) {
	m := adapting(t)
	lead(t, m)
	for _, silence := range []int{6, 6, 12, 24, 48} {
		for range silence {
			m.Tick()
			rest(m)
		}
		if !m.Leads() {
			t.Fatalf("the leader steps down within %d ticks: %+v", silence, m.Timeouts())
		}
		for range 4 {
			tick(m)
		}
	}
	for range 200 {
		m.Tick()
	}
	if m.Leads() {
		t.Error("a leader without a majority never steps down")
	}
}

func TestPromiseIsShorterThanTheElectionTimeout(t *testing.T) {
	for election, want := range map[Micros]Micros{30 * millisecond: 20 * millisecond, 150 * millisecond: 100 * millisecond, 10 * second: 150 * millisecond} {
		if got := Promise(election); got != want {
			t.Errorf("election timeout %d µs: promise %d µs, want %d", election, got, want)
		}
	}
}
