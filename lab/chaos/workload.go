package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

// workload is a kind of clients besides those whose histories are checked. To add one, embed notes,
// write run and verify, and add it to newWorkloads.
type workload interface {
	// run runs the clients until ctx ends. Faults happen during that time.
	run(ctx context.Context, all clients)
	// verify compares the replies of the round with the current data, which it reads through c. There are
	// no faults and no other clients during that time. An error counts as a mistake.
	verify(ctx context.Context, c *caller, history []probe.Operation) error
	noted() *notes
}

func newWorkloads(seed uint64, now func() int64) []workload {
	f := newFollower(seed)
	return []workload{
		&requests{notes: newNotes("requests", WrongRequest)},
		&pipelines{notes: newNotes("pipelines", WrongPipeline)},
		&scripts{notes: newNotes("scripts", WrongScript)},
		&documents{notes: newNotes("documents", WrongSearch)},
		&listeners{newNotes("listeners", WrongMessage)},
		&queue{notes: newNotes("queue", WrongQueue), now: now, follower: f},
		f, // last, because the queue uses it
	}
}

// notes are what a workload adds to the report.
type notes struct {
	name      string
	violation string // kind of violation that a mistake is

	mu     sync.Mutex     // held by a workload while several of its clients run, also for its other fields
	counts map[string]int // since the start of the run

	mistakesMu sync.Mutex // held while several clients may add one
	mistakes   []string   // of this round
}

func newNotes(name, violation string) *notes {
	return &notes{name: name, violation: violation, counts: map[string]int{}}
}

func (n *notes) noted() *notes { return n }

func (n *notes) mistake(format string, args ...any) {
	n.mistakesMu.Lock()
	defer n.mistakesMu.Unlock()
	n.mistakes = append(n.mistakes, fmt.Sprintf(format, args...))
}

// count adds to a count, and returns it. It takes the lock.
func (n *notes) count(name string, more int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts[name] += more
	return n.counts[name]
}

// isAcknowledged also records a reply that is never allowed.
func (n *notes) isAcknowledged(out probe.Outcome) bool {
	if out.Result == probe.UnexpectedReply {
		n.mistake("%s", out.Why)
	}
	return out.Result == probe.Acknowledged
}

// closeWorkloads kills the processes of workloads.
func (r *run) closeWorkloads() {
	for _, w := range r.others {
		if c, ok := w.(interface{ close() }); ok {
			c.close()
		}
	}
}

// clients are the clients of a round.
type clients struct {
	seed  uint64
	round int
	nodes []*cluster.Node // including the one that joins and the one that leaves
}

// client is one of them. It begins at the node with its number.
type client struct {
	caller
	number int
	rng    *rand.Rand
	steps  int // makes its values unique
}

// run runs count clients until ctx ends. Each repeats step, and then waits for the time that step has
// returned.
func (all clients) run(ctx context.Context, count int, step func(*client) time.Duration) {
	var wg sync.WaitGroup
	for i := range count {
		c := &client{
			caller: caller{Nodes: all.nodes, At: i},
			number: i,
			rng:    rand.New(rand.NewPCG(all.seed, uint64(all.round)<<16|uint64(i))),
		}
		wg.Go(func() {
			defer c.Disconnect()
			for ; ctx.Err() == nil; c.steps++ {
				_ = await.Time(ctx, step(c))
			}
		})
	}
	wg.Wait()
}

// retry calls try until it succeeds or ctx ends. It returns the last error.
func retry(ctx context.Context, try func() error) error {
	for {
		if err := try(); err == nil || ctx.Err() != nil {
			return err
		}
		_ = await.Time(ctx, probe.RefusedPause)
	}
}
