package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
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

// outcome is the outcome of a write.
type outcome byte

const (
	confirmed outcome = iota
	refused           // certainly not executed
	unknown           // may or may not have been executed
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
	LongestGap                  time.Duration // longest time between two confirmed writes of all clients since Mark
}

// writer is a client. It writes through only one node.
type writer struct {
	name   string // part of its keys
	node   *cluster.Node
	steady bool   // writes all the time; gap, curve and rate count only these clients
	stop   func() // stops it and waits for its last reply; nil = it is stopped
	conn   *resp.Client
	ledger []write // of key number i
}

type write struct {
	outcome outcome
	at      time.Duration // of its reply, since Load.began
}

// writer returns the client with this name. It adds one if there is none.
func (l *Load) writer(name string, n *cluster.Node, steady bool) *writer {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.writers, func(w *writer) bool { return w.name == name }); i >= 0 {
		return l.writers[i]
	}
	w := &writer{name: name, node: n, steady: steady}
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
	defer w.disconnect()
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
			defer w.disconnect()
			for range count / bulkClients {
				if ctx.Err() != nil || !l.write(w) {
					return
				}
			}
		})
	}
	wg.Wait()
}

func (w *writer) key(number int) string { return fmt.Sprintf("demo:%s:%07d", w.name, number) }

func valueOf(key string) string { return "the value of " + key }

// write writes the next key, and reports whether that was confirmed.
func (l *Load) write(w *writer) bool {
	if w.conn == nil {
		w.conn, _ = w.node.Dial(clientTimeout)
		if w.conn == nil {
			return false // no connection, so no write
		}
	}
	key, out := w.key(len(w.ledger)), unknown
	if v, err := w.conn.Do("SET", key, valueOf(key)); err == nil {
		out = judge(v)
	} else {
		w.disconnect()
	}
	l.note(w, out, time.Now())
	return out == confirmed
}

func judge(v resp.Value) outcome {
	switch reply, failed := errors.AsType[resp.ErrorReply](v.Err()); {
	case !failed:
		return confirmed
	case reply.NotExecuted():
		return refused
	}
	return unknown
}

func (w *writer) disconnect() {
	if w.conn != nil {
		_ = w.conn.Close() // all replies were read, or the outcome counts as unknown
		w.conn = nil
	}
}

// note records the outcome of a write.
func (l *Load) note(w *writer, out outcome, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.ledger = append(w.ledger, write{out, now.Sub(l.began)})
	switch c := &l.counts; out {
	case refused:
		c.Refused++
	case unknown:
		c.Unknown++
	case confirmed:
		c.Confirmed++
		if w.steady {
			c.LongestGap, c.LastAck = max(c.LongestGap, now.Sub(c.LastAck)), now
		}
	}
}

// Mark resets the longest gap.
func (l *Load) Mark() {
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
		for i := len(w.ledger) - 1; w.steady && i >= 0 && w.ledger[i].at >= start; i-- {
			done := w.ledger[i]
			if done.outcome == confirmed && done.at < end {
				curve[(done.at-start)/pointLength]++
			}
			if done.outcome == confirmed && age-done.at <= time.Second {
				perSecond[w.node.ID]++
			}
		}
	}
	return curve, perSecond
}
