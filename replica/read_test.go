package replica

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/replica/batch"
)

// The consistency that a batch asks for takes priority over the node's configuration.
func TestReadsAreAsFreshAsTheirBatchSays(t *testing.T) {
	t.Parallel()
	for _, local := range []bool{false, true} {
		g := newGroup(t, 3, func(c *Config) {
			c.CommandTimeout = 500 * time.Millisecond
			c.LocalReads = local
		})
		last := g.loseMajority()
		for _, tt := range []struct {
			reads batch.Consistency
			want  string
		}{
			{batch.ReadsLocal, "$1\r\n1\r\n"},
			{batch.ReadsLinearizable, "-CLUSTERDOWN "},
			{batch.ReadsAsConfigured, map[bool]string{true: "$1\r\n1\r\n", false: "-CLUSTERDOWN "}[local]},
		} {
			args := [][]byte{[]byte("GET"), []byte("a")}
			spec, _ := registry.Commands.Resolve(args)
			b := batch.New()
			b.Reads, b.Commands = tt.reads, []fsm.Command{{Proto: 2, Spec: spec, Args: args}}
			if err := g.nodes[last].Execute(b); err != nil {
				t.Fatal(err)
			}
			if !strings.HasPrefix(string(b.Reply), tt.want) {
				t.Errorf("LocalReads %v, the batch asks for %d: replied %q, want %q", local, tt.reads, b.Reply, tt.want)
			}
		}
	}
}

// A node that was stopped normally knows the last committed entry that it has shown. So its local
// reads do not wait for other nodes after a restart.
func TestLocalReadsDoNotGoBackAfterARestart(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, func(c *Config) { c.LocalReads = true })
	for range 20 {
		g.want(0, "+OK\r\n:1\r\n", "SET a 0", "INCR a")
	}
	g.want(0, "$1\r\n1\r\n", "GET a")
	g.close(0)
	_, rec, err := g.dirs[0].Inspect()
	if err != nil {
		t.Fatal(err)
	}
	if last := rec.Entries[len(rec.Entries)-1].Index; rec.HardState.Commit != last {
		t.Errorf("it knows that entries up to %d are committed, want %d", rec.HardState.Commit, last)
	}
	g.open(0)
	g.want(0, "$1\r\n1\r\n", "GET a")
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
	t.Parallel()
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
	arrive := func() { g.nodes[leader].raft.inbox.add((*batchEvent)(read)) }
	clocks[leader].inAPause.Store(&arrive)
	await.Until(t, "the answer", read.Answered)
	if byLease() > before {
		t.Error("the leader has used the time from before the pause")
	}
}
