package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/resp"
)

const (
	writePause    = 15 * time.Millisecond  // between two writes of a client
	refusedPause  = 100 * time.Millisecond // after a write that was not confirmed
	clientTimeout = 3 * time.Second        // much longer than the nodes' timeouts
	pointLength   = 100 * time.Millisecond // of a point of the curve
	maxPoints     = 1024
	bulkClients   = 64
)

// Load is the clients that write, with the outcome of each write. One goroutine at a time may start and
// stop clients, and any may read the results.
type Load struct {
	began time.Time

	mu      sync.Mutex // guards the following fields, and the ledgers of the writers
	writers []*writer
	running int // number of steady writers that write
	counts  Counts
}

// Counts has the results of the clients.
type Counts struct {
	Confirmed, Refused, Unknown int
	LastAck                     time.Time
	LongestGap                  time.Duration // between two confirmed writes of all clients, since ResetGap
}

// writer is a client. It writes through only one node.
type writer struct {
	name   string // part of its keys
	node   *cluster.Node
	steady bool   // writes all the time; gap, curve and rate count only these clients
	stop   func() // stops it and waits for its last reply; nil = it is stopped
	caller probe.Caller[*cluster.Node]

	ledger    probe.Ledger
	confirmed []time.Duration // when the writes of a steady client were confirmed, since Load.began
}

// writer returns the client with this name. It adds one if there is none.
func (l *Load) writer(name string, n *cluster.Node, steady bool) *writer {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.writers, func(w *writer) bool { return w.name == name }); i >= 0 {
		return l.writers[i]
	}
	w := &writer{name: name, node: n, steady: steady}
	w.caller.Nodes = []*cluster.Node{n}
	l.writers = append(l.writers, w)
	return w
}

// Start starts the client of each node, unless it runs.
func (l *Load) Start(nodes ...*cluster.Node) {
	for _, n := range nodes {
		w := l.writer(n.ID, n, true)
		if w.stop != nil {
			continue
		}
		l.addRunning(1)
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { l.work(ctx, w) })
		w.stop = func() {
			cancel()
			wg.Wait()
		}
	}
}

// Stop stops the clients of these nodes and waits for their last replies.
func (l *Load) Stop(nodes ...*cluster.Node) {
	for _, w := range l.writers {
		if w.stop != nil && slices.Contains(nodes, w.node) {
			w.stop()
			w.stop = nil
			l.addRunning(-1)
		}
	}
}

func (l *Load) addRunning(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running == 0 {
		l.counts.LastAck = time.Now() // a time without clients does not count as a gap
	}
	l.running += n
}

func (l *Load) work(ctx context.Context, w *writer) {
	defer w.caller.Disconnect()
	for ctx.Err() == nil {
		if l.write(w) {
			_ = await.Time(ctx, writePause)
		} else {
			_ = await.Time(ctx, refusedPause)
		}
	}
}

// Bulk writes about count keys through one node as fast as possible, or until ctx ends. It uses
// many clients, because a pipeline of one client would be a single log entry.
func (l *Load) Bulk(ctx context.Context, n *cluster.Node, count int) {
	var wg sync.WaitGroup
	run := len(l.writers)
	for i := range bulkClients {
		w := l.writer(fmt.Sprintf("bulk%d.%d", run, i), n, false)
		wg.Go(func() {
			defer w.caller.Disconnect()
			for range count / bulkClients {
				if ctx.Err() != nil || !l.write(w) {
					return
				}
			}
		})
	}
	wg.Wait()
}

// write writes the next key, and reports whether that was confirmed.
func (l *Load) write(w *writer) bool {
	if w.caller.Connect().Err() != nil {
		return false // no connection, so no write
	}
	key := fmt.Sprintf("demo:%s:%07d", w.name, len(w.ledger))
	_, outcome := w.caller.Command(clientTimeout, "SET", key, probe.LedgerValue(key))
	l.note(w, probe.Write{Key: key, Result: outcome.Result}, time.Now())
	return outcome.Result == probe.Acknowledged
}

// note records a write.
func (l *Load) note(w *writer, write probe.Write, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.ledger = append(w.ledger, write)
	switch c := &l.counts; write.Result {
	case probe.Acknowledged:
		c.Confirmed++
		if w.steady {
			w.confirmed = append(w.confirmed, now.Sub(l.began))
			c.LongestGap, c.LastAck = max(c.LongestGap, now.Sub(c.LastAck)), now
		}
	case probe.Refused:
		c.Refused++
	default:
		c.Unknown++
	}
}

// ResetGap resets the longest gap.
func (l *Load) ResetGap() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts.LongestGap = 0
}

// Counts returns the current results, including the current gap.
func (l *Load) Counts() Counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.counts
	if l.running > 0 {
		c.LongestGap = max(c.LongestGap, time.Since(c.LastAck))
	}
	return c
}

// Rates counts the confirmed writes in each complete tenth of a second, and those of the last second
// by node.
func (l *Load) Rates(now time.Time) (curve []float64, perSecond map[string]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	age := now.Sub(l.began)
	end := age.Truncate(pointLength)
	start := max(0, end-maxPoints*pointLength)
	curve, perSecond = make([]float64, (end-start)/pointLength), map[string]int{}
	for _, w := range l.writers {
		for _, at := range slices.Backward(w.confirmed) {
			if at < start {
				break
			}
			if at < end {
				curve[(at-start)/pointLength]++
			}
			if age-at <= time.Second {
				perSecond[w.node.ID]++
			}
		}
	}
	return curve, perSecond
}

// Verify reads all writes through each node. No client may write during that time. It returns how many
// writes of unknown outcome were executed. The error lists wrong values, or says what could not be read.
func (l *Load) Verify(ctx context.Context, nodes []*cluster.Node) (tookEffect int, err error) {
	var all probe.Ledger
	for _, w := range l.writers {
		all = append(all, w.ledger...)
	}
	audits, errs := make([]probe.Audit, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { audits[i], errs[i] = auditThrough(ctx, n, all) })
	}
	wg.Wait()
	var violations []string
	for i, n := range nodes {
		if errs[i] != nil {
			return 0, fmt.Errorf("reading through %s: %w", n.ID, errs[i])
		}
		for _, text := range audits[i].Violations {
			violations = append(violations, text+", read through "+n.ID)
		}
	}
	if len(violations) > 0 {
		return 0, errors.New(strings.Join(violations, "; "))
	}
	return audits[0].TookEffect, nil
}

func auditThrough(ctx context.Context, n *cluster.Node, ledger probe.Ledger) (probe.Audit, error) {
	conn, err := n.Dial(clientTimeout)
	if err != nil {
		return probe.Audit{}, err
	}
	defer conn.Close()
	return ledger.Audit(func(args ...string) (resp.Value, error) {
		v, err := conn.Call(args...)
		return v, cmp.Or(context.Cause(ctx), err)
	})
}
