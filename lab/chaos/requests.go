package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/probe"
)

// requests is a workload that pushes to a list with REDOUBT ONCE. Each round has its own list. A
// client repeats its request at any node until it gets a reply. So each request must be in the list
// exactly once, at the position in its reply.
type requests struct {
	*notes
	key    string
	places map[string]int64 // position in the list by request, from 1
	open   []string         // requests without a reply at the end of the round
}

func (r *requests) run(ctx context.Context, all clients) {
	r.key, r.places, r.open = fmt.Sprint("requests:", all.round), map[string]int64{}, nil
	all.run(ctx, len(all.nodes), func(c *client) time.Duration {
		id := fmt.Sprintf("%d-%d.%d", time.Now().UnixMilli(), c.number, c.steps)
		if !r.send(ctx, &c.caller, id) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.open = append(r.open, id)
		} else if c.rng.IntN(10) == 0 {
			r.send(ctx, &c.caller, id) // must get the same reply
		}
		return between(c.rng, 0, 50*time.Millisecond)
	})
}

// send repeats a request until it has a reply. It returns false if ctx ends before.
func (r *requests) send(ctx context.Context, c *caller, id string) bool {
	for ctx.Err() == nil {
		v, out := c.Command(probe.ReplyTimeout, "REDOUBT", "ONCE", id, "RPUSH", r.key, id)
		if r.note(id, v.Int, out) {
			return true
		}
		_ = await.Time(ctx, probe.RefusedPause)
	}
	return false
}

// note records the outcome and returns whether the request has its reply.
func (r *requests) note(id string, place int64, out probe.Outcome) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch out.Result {
	case probe.Refused:
		return false
	case probe.UnknownOutcome:
		r.counts["repeated"]++
		return false
	case probe.UnexpectedReply:
		r.mistake("request %s got the reply %s", id, out.Why)
		return true
	}
	if before, known := r.places[id]; known && before != place {
		r.mistake("request %s got the reply %d, and later %d", id, before, place)
	}
	r.places[id] = place
	r.counts["answered"]++
	return true
}

// verify sends the requests without a reply again, and then checks all requests.
func (r *requests) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	for _, id := range r.open {
		r.send(ctx, c, id)
	}
	lists, err := c.Retry(ctx, []string{"LRANGE", r.key, "0", "-1"})
	if err != nil {
		return fmt.Errorf("LRANGE: %w", err)
	}
	r.mistakes = append(r.mistakes, misplaced(probe.Texts(lists[0]), r.places)...)
	return nil
}

// misplaced compares the list with the positions in the replies.
func misplaced(pushed []string, places map[string]int64) (mistakes []string) {
	count := map[string]int{}
	for i, id := range pushed {
		count[id]++
		if count[id] > 1 {
			mistakes = append(mistakes, fmt.Sprintf("request %s was executed %d times", id, count[id]))
		} else if places[id] != int64(i+1) {
			mistakes = append(mistakes, fmt.Sprintf("request %s is at position %d, but its reply was %d",
				id, i+1, places[id]))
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
