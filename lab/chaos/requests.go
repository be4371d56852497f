package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"redoubt/lab/cluster"
)

// requests is a workload that pushes to a list with REDOUBT ONCE. Each round has its own list. A
// client repeats its request at any node until it gets a reply. So each request must be in the list
// exactly once, at the position in its reply.
type requests struct {
	seed uint64

	mu       sync.Mutex
	key      string
	places   map[string]int64 // position in the list by request, from 1
	open     []string         // requests without a reply at the end of the round
	counts   map[string]int
	mistakes []string
}

func newRequests(seed uint64) *requests { return &requests{seed: seed, counts: map[string]int{}} }

func (r *requests) name() string { return "requests" }

func (r *requests) figures() map[string]int { return r.counts }

func (r *requests) run(ctx context.Context, round int, nodes []*cluster.Node) {
	r.key, r.places, r.open = fmt.Sprint("requests:", round), map[string]int64{}, nil
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(r.seed, uint64(round)<<16|uint64(i)))
			c := &caller{nodes: nodes, at: i}
			defer c.disconnect()
			for n := 0; ctx.Err() == nil; n++ {
				id := fmt.Sprintf("%d-%d.%d", time.Now().UnixMilli(), i, n)
				if !r.send(ctx, c, id) {
					r.mu.Lock()
					r.open = append(r.open, id)
					r.mu.Unlock()
				} else if rng.IntN(10) == 0 {
					r.send(ctx, c, id) // must get the same reply
				}
				sleep(ctx, time.Duration(rng.IntN(50))*time.Millisecond)
			}
		})
	}
	wg.Wait()
}

// send repeats a request until it has a reply. It returns false if ctx ends before.
func (r *requests) send(ctx context.Context, c *caller, id string) bool {
	for ctx.Err() == nil {
		v, out := c.command(replyTimeout, "REDOUBT", "ONCE", id, "RPUSH", r.key, id)
		if r.note(id, v.Int, out) {
			return true
		}
		sleep(ctx, refusedPause)
	}
	return false
}

// note records the outcome and returns whether the request has its reply.
func (r *requests) note(id string, place int64, out outcome) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch out.result {
	case refused:
		return false
	case unknownOutcome:
		r.counts["repeated"]++
		return false
	case unexpectedReply:
		r.mistakes = append(r.mistakes, fmt.Sprintf("request %s got the reply %s", id, out.why))
		return true
	}
	if before, known := r.places[id]; known && before != place {
		r.mistakes = append(r.mistakes, fmt.Sprintf("request %s got the reply %d, and later %d", id, before, place))
	}
	r.places[id] = place
	r.counts["answered"]++
	return true
}

// judge sends the requests without a reply again, and then checks all requests.
func (r *requests) judge(ctx context.Context, nodes []*cluster.Node, _ []Operation, violate violate) {
	c := &caller{nodes: nodes}
	defer c.disconnect()
	for _, id := range r.open {
		r.send(ctx, c, id)
	}
	lists, out := c.insist(ctx, []string{"LRANGE", r.key, "0", "-1"})
	if out.result != acknowledged {
		violate(WrongRequest, "LRANGE: %s", out.why)
		return
	}
	var pushed []string
	for _, element := range lists[0].Array {
		pushed = append(pushed, element.Str)
	}
	for _, m := range append(r.mistakes, misplaced(pushed, r.places)...) {
		violate(WrongRequest, "%s", m)
	}
	r.mistakes = nil
}

// misplaced compares the list with the positions in the replies.
func misplaced(pushed []string, places map[string]int64) (mistakes []string) {
	count := map[string]int{}
	for i, id := range pushed {
		if count[id]++; count[id] > 1 {
			mistakes = append(mistakes, fmt.Sprintf("request %s was executed %d times", id, count[id]))
		} else if places[id] != int64(i+1) {
			mistakes = append(mistakes, fmt.Sprintf("request %s is at position %d, but its reply was %d", id, i+1, places[id]))
		}
	}
	for id := range places {
		if count[id] == 0 {
			mistakes = append(mistakes, fmt.Sprintf("request %s has a reply, but was not executed", id))
		}
	}
	slices.Sort(mistakes)
	return mistakes
}
