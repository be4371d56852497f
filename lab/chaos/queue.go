package chaos

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/probe"
)

// queue is a workload with a list of jobs per round. For each node, one client pushes unique
// elements and others wait for them.
type queue struct {
	*notes
	now      func() int64
	follower *follower
	key      string
	jobs     *jobs
}

const (
	workersPerNode = 2
	// longestWait is the maximum timeout of a blocking command.
	longestWait = time.Second
	// returnTimeout limits the time until an element is back in the queue after its client disconnected.
	// It is longer than the nodes' --command-timeout. That grows on a busy machine, so an element
	// counts as lost only after healTimeout.
	returnTimeout = 5 * time.Second
)

func isQueue(key string) bool { return strings.HasPrefix(key, "queue:") }

// movedTo is the destination of BLMOVE.
func (q *queue) movedTo() string { return "moved:" + q.key }

func (q *queue) run(ctx context.Context, all clients) {
	q.key, q.jobs = fmt.Sprint("queue:", all.round), newJobs()
	all.run(ctx, (1+workersPerNode)*len(all.nodes), func(c *client) time.Duration {
		if c.number < len(all.nodes) {
			q.push(c)
			return between(c.rng, 0, 100*time.Millisecond)
		}
		if !q.take(c) {
			return probe.RefusedPause
		}
		return 0
	})
}

// push adds an element at one of the two ends.
func (q *queue) push(c *client) {
	called := q.now()
	element := fmt.Sprintf("%s/%d.%d", q.key, called, c.rng.Uint32())
	_, out := c.Command(probe.ReplyTimeout, []string{"LPUSH", "RPUSH"}[c.rng.IntN(2)], q.key, element)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.note(out)
	q.jobs.pushed[element] = push{called, out.Result}
	if out.Result == probe.Acknowledged {
		q.counts["pushed"]++
	}
}

// take waits for an element. It returns false if there was no reply. Some clients disconnect while
// they wait.
func (q *queue) take(c *client) bool {
	wait := time.Duration(1 + c.rng.Int64N(int64(longestWait)))
	seconds := strconv.FormatFloat(wait.Seconds(), 'f', 3, 64)
	command := [][]string{
		{"BLPOP", q.key, seconds}, {"BRPOP", q.key, seconds}, {"BLMOVE", q.key, q.movedTo(), "LEFT", "RIGHT", seconds},
	}[c.rng.IntN(3)]
	patience := probe.ReplyTimeout
	if c.rng.IntN(50) == 0 {
		patience = wait / 2
	}
	called := q.now()
	v, out := c.Command(patience, command...)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.note(out)
	isMove := command[0] == "BLMOVE"
	switch {
	case out.Result == probe.UnknownOutcome && !isMove:
		q.counts["replies lost"]++
		// A node that has died gets no more elements for its clients. There is an exception: after the
		// timeout of the command, the node asks what its client was given, and that request may still be
		// in flight.
		until := q.now()
		if out.Why != probe.ConnectionLost || time.Duration(until-called) >= wait {
			until = probe.Forever
		}
		q.jobs.unanswered = append(q.jobs.unanswered, until)
	case out.Result != probe.Acknowledged || v.Null:
	case isMove:
		q.counts["moved"]++
		q.jobs.moved = append(q.jobs.moved, v.Str)
	default:
		q.counts["taken"]++
		q.jobs.taken = append(q.jobs.taken, v.Array[1].Str)
	}
	return out.Result == probe.Acknowledged
}

func (q *queue) note(out probe.Outcome) {
	if out.Result == probe.UnexpectedReply {
		q.mistake("%s", out.Why)
	}
}

// verify searches for each element. It waits for elements that were given to a disconnected client,
// because they come back after some time.
func (q *queue) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	var began time.Time
	for {
		missing, mistakes, err := q.search(ctx, c)
		began = cmp.Or(began, time.Now())
		waited := time.Since(began)
		if missing == 0 || ctx.Err() != nil || waited > healTimeout || waited > returnTimeout && len(mistakes) == 0 {
			if missing > 0 {
				q.counts["missing with a lost reply"] += missing
			}
			q.mistakes = append(q.mistakes, mistakes...)
			return err
		}
		_ = await.Time(ctx, 10*probe.RefusedPause)
	}
}

// search returns the number of missing elements, and all mistakes. It reads the queue and the
// destination of BLMOVE at the same moment.
func (q *queue) search(ctx context.Context, c *caller) (missing int, mistakes []string, err error) {
	values, err := c.Retry(ctx, probe.Multi([]string{"LRANGE", q.key, "0", "-1"},
		[]string{"LRANGE", q.movedTo(), "0", "-1"})...)
	if err != nil {
		return 0, nil, fmt.Errorf("LRANGE: %w", err)
	}
	left, moved := probe.Texts(values[3].Array[0]), probe.Texts(values[3].Array[1])
	missing = len(q.jobs.missing(left, moved))
	if missing > 0 {
		if _, err := q.follower.catchUp(ctx, c.Nodes); err != nil {
			return 0, nil, err
		}
	}
	return missing, q.jobs.verify(left, moved, q.follower.atOnce), nil
}
