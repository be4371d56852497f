package replica

import (
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
)

func TestPromiseIsShorterThanTheElectionTimeout(t *testing.T) {
	for election, want := range map[Micros]Micros{30 * millisecond: 20 * millisecond, 150 * millisecond: 100 * millisecond, 10 * second: 150 * millisecond} {
		if got := Promise(election); got != want {
			t.Errorf("election timeout %d µs: promise %d µs, want %d", election, got, want)
		}
	}
}

// pausingClock is a lease clock that can simulate a pause of its process directly after a reading.
type pausingClock struct {
	began    time.Time
	paused   time.Duration
	inAPause atomic.Pointer[func()]
}

func (c *pausingClock) read() time.Duration {
	now := time.Since(c.began) + c.paused
	if f := c.inAPause.Swap(nil); f != nil {
		c.paused += time.Hour
		(*f)()
	}
	return now
}

func TestReadThatArrivesInAPauseUsesNoOldLease(t *testing.T) {
	var clocks []*pausingClock
	g, regs := measured(t, 3, func(c *Config) {
		patient(c)
		clock := &pausingClock{began: time.Now()}
		c.LeaseClock, clocks = clock.read, append(clocks, clock)
	})
	var leader int
	byLease := func() float64 {
		return figure(t, regs[g.config.Members[leader].ID], "redoubt_raft_read_index_duration_seconds", "lease")
	}
	await.Until(t, "a read by a lease", func() bool {
		leader = g.leader()
		return g.do(leader, "GET a") == "$-1\r\n" && byLease() > 0
	})
	before, read := byLease(), batchOf("GET a")
	arrive := func() { g.nodes[leader].inbox.add((*batchEvent)(read)) }
	clocks[leader].inAPause.Store(&arrive)
	await.Until(t, "the answer", read.Answered)
	if byLease() > before {
		t.Error("the leader has used the time from before the pause")
	}
}
