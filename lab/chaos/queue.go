package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"redoubt/lab/cluster"
	"redoubt/resp"
)

// queue is a workload with a list of jobs per round. For each node, one client pushes unique
// elements and others wait for them.
type queue struct {
	seed     uint64
	now      func() int64
	follower *follower

	mu       sync.Mutex
	key      string
	jobs     *jobs
	counts   map[string]int
	mistakes []string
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

func newQueue(seed uint64, now func() int64, f *follower) *queue {
	return &queue{seed: seed, now: now, follower: f, counts: map[string]int{}}
}

func (q *queue) name() string { return "queue" }

func (q *queue) figures() map[string]int { return q.counts }

func isQueue(key string) bool { return strings.HasPrefix(key, "queue:") }

// movedTo is the destination of BLMOVE.
func (q *queue) movedTo() string { return "moved:" + q.key }

func (q *queue) run(ctx context.Context, round int, nodes []*cluster.Node) {
	q.key, q.jobs = fmt.Sprint("queue:", round), newJobs()
	var wg sync.WaitGroup
	client := func(i int, work func(*caller, *rand.Rand)) {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(q.seed, uint64(round)<<16|uint64(i)))
			c := &caller{nodes: nodes, at: i}
			defer c.disconnect()
			for ctx.Err() == nil {
				work(c, rng)
			}
		})
	}
	for i := range nodes {
		client(i, func(c *caller, rng *rand.Rand) {
			q.push(c, rng)
			sleep(ctx, time.Duration(rng.IntN(100))*time.Millisecond)
		})
	}
	for i := range workersPerNode * len(nodes) {
		client(len(nodes)+i, func(c *caller, rng *rand.Rand) {
			if !q.take(c, rng) {
				sleep(ctx, refusedPause)
			}
		})
	}
	wg.Wait()
}

// push adds an element at one of the two ends.
func (q *queue) push(c *caller, rng *rand.Rand) {
	called := q.now()
	element := fmt.Sprintf("%s/%d.%d", q.key, called, rng.Uint32())
	_, out := c.command(replyTimeout, []string{"LPUSH", "RPUSH"}[rng.IntN(2)], q.key, element)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.note(out)
	q.jobs.pushed[element] = push{called, out.result}
	if out.result == acknowledged {
		q.counts["pushed"]++
	}
}

// take waits for an element. It returns false if there was no reply. Some clients disconnect while
// they wait.
func (q *queue) take(c *caller, rng *rand.Rand) bool {
	wait := time.Duration(1 + rng.Int64N(int64(longestWait)))
	seconds := strconv.FormatFloat(wait.Seconds(), 'f', 3, 64)
	command := [][]string{
		{"BLPOP", q.key, seconds}, {"BRPOP", q.key, seconds}, {"BLMOVE", q.key, q.movedTo(), "LEFT", "RIGHT", seconds},
	}[rng.IntN(3)]
	patience := replyTimeout
	if rng.IntN(50) == 0 {
		patience = wait / 2
	}
	called := q.now()
	v, out := c.command(patience, command...)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.note(out)
	isMove := command[0] == "BLMOVE"
	switch {
	case out.result == unknownOutcome && !isMove:
		q.counts["replies lost"]++
		// A node that has died gets no more elements for its clients. There is an exception: after the
		// timeout of the command, the node asks what its client was given, and that request may still be
		// in flight.
		until := q.now()
		if out.why != connectionLost || time.Duration(until-called) >= wait {
			until = Forever
		}
		q.jobs.unanswered = append(q.jobs.unanswered, until)
	case out.result != acknowledged || v.Null:
	case isMove:
		q.counts["moved"]++
		q.jobs.moved = append(q.jobs.moved, v.Str)
	default:
		q.counts["taken"]++
		q.jobs.taken = append(q.jobs.taken, v.Array[1].Str)
	}
	return out.result == acknowledged
}

func (q *queue) note(out outcome) {
	if out.result == unexpectedReply {
		q.mistakes = append(q.mistakes, out.why)
	}
}

// judge searches for each element. It waits for elements that were given to a disconnected client,
// because they come back after some time.
func (q *queue) judge(ctx context.Context, nodes []*cluster.Node, _ []Operation, violate violate) {
	c := &caller{nodes: nodes}
	defer c.disconnect()
	missing, mistakes := q.search(ctx, c)
	for began := time.Now(); missing > 0 && ctx.Err() == nil; missing, mistakes = q.search(ctx, c) {
		if waited := time.Since(began); waited > healTimeout || waited > returnTimeout && len(mistakes) == 0 {
			q.counts["missing with a lost reply"] += missing
			break
		}
		sleep(ctx, 10*refusedPause)
	}
	q.mistakes = append(q.mistakes, mistakes...)
	for _, m := range q.mistakes {
		violate(WrongQueue, "%s", m)
	}
	q.mistakes = nil
}

// search returns the number of missing elements, and all errors.
func (q *queue) search(ctx context.Context, c *caller) (missing int, mistakes []string) {
	left, moved, err := q.lists(ctx, c)
	if missing = len(q.jobs.missing(left, moved)); err == nil && missing > 0 {
		_, err = q.follower.catchUp(ctx, c.nodes)
	}
	if err != nil {
		return 0, []string{err.Error()}
	}
	return missing, q.jobs.judge(left, moved, q.follower.atOnce)
}

// lists reads the queue and the destination of BLMOVE at the same moment.
func (q *queue) lists(ctx context.Context, c *caller) (left, moved []string, err error) {
	values, out := c.insist(ctx, []string{"MULTI"}, []string{"LRANGE", q.key, "0", "-1"}, []string{"LRANGE", q.movedTo(), "0", "-1"}, []string{"EXEC"})
	if out.result != acknowledged {
		return nil, nil, fmt.Errorf("LRANGE: %s", out.why)
	}
	texts := func(v resp.Value) (all []string) {
		for _, element := range v.Array {
			all = append(all, element.Str)
		}
		return all
	}
	both := values[3].Array
	return texts(both[0]), texts(both[1]), nil
}
