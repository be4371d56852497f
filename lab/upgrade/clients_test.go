package upgrade

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/resp"
)

const (
	writers = 4
	readers = 4
	// requestsPerNode is the number of requests after which a client changes to the next node, so that
	// all nodes get all kinds of requests.
	requestsPerNode = 100
	pace            = 2 * time.Millisecond
	patience        = time.Minute
)

// client has one request at a time. docs/CONSISTENCY.md and docs/operations/UPGRADE.md
// say what a client may do if it gets no reply.
type client struct {
	addrs    []string
	at       int // index of its node
	requests int // number of requests on this connection
	conn     *resp.Client
	moved    int // how often it had to change to another node
	givesUp  *atomic.Bool
}

// do returns the reply to a command.
func (c *client) do(args ...string) (resp.Value, error) {
	for began := time.Now(); ; c.moved++ {
		v, err := c.try(args)
		if !mayMove(v, err) || time.Since(began) > patience || c.givesUp.Load() {
			return v, err
		}
		c.move()
	}
}

func (c *client) try(args []string) (resp.Value, error) {
	if c.requests == requestsPerNode {
		c.move()
	}
	if c.conn == nil {
		conn, err := resp.Dial(c.addrs[c.at], patience)
		if err != nil {
			return resp.Value{}, err
		}
		c.conn = conn
	}
	c.requests++
	return c.conn.Do(args...)
}

// mayMove reports whether the request was certainly not executed because the node is stopping or
// starting.
func mayMove(v resp.Value, err error) bool {
	if err == nil {
		return v.Err() != nil && strings.HasPrefix(v.Err().Error(), "LOADING ")
	}
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

func (c *client) move() {
	c.close()
	c.at, c.requests = (c.at+1)%len(c.addrs), 0
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// load is clients that write and read until they are stopped.
type load struct {
	stop     chan struct{}
	wg       sync.WaitGroup
	counts   [writers]atomic.Int64 // acknowledged increments
	requests atomic.Int64
	moved    atomic.Int64
	givesUp  atomic.Bool // no node runs

	mu       sync.Mutex
	failures []string
}

func startLoad(addrs []string) *load {
	l := &load{stop: make(chan struct{})}
	for i := range writers {
		l.wg.Go(func() { l.run(addrs, i, func(c *client) error { return l.write(c, i) }) })
	}
	for i := range readers {
		l.wg.Go(func() { l.run(addrs, i, func(c *client) error { return l.read(c, i%writers) }) })
	}
	return l
}

// run repeats an action of a client until it fails.
func (l *load) run(addrs []string, first int, do func(*client) error) {
	c := &client{addrs: addrs, at: first % len(addrs), givesUp: &l.givesUp}
	defer c.close()
	next := time.NewTicker(pace)
	defer next.Stop()
	for {
		select {
		case <-l.stop:
			l.moved.Add(int64(c.moved))
			return
		case <-next.C:
		}
		if err := do(c); err != nil {
			l.mu.Lock()
			l.failures = append(l.failures, fmt.Sprintf("%s at %s: %v", time.Now().Format(time.StampMilli), c.addrs[c.at], err))
			l.mu.Unlock()
			return
		}
		l.requests.Add(1)
	}
}

func counter(i int) string { return fmt.Sprint("counter:", i) }

// write increments a counter that only this client uses. So the reply shows if a write was lost or
// executed twice.
func (l *load) write(c *client, i int) error {
	v, err := c.do("INCR", counter(i))
	if err == nil {
		err = v.Err()
	}
	if want := l.counts[i].Load() + 1; err == nil && v.Int != want {
		err = fmt.Errorf("INCR %s replies %d, not %d", counter(i), v.Int, want)
	}
	if err == nil {
		l.counts[i].Add(1)
	}
	return err
}

// read must return at least the last acknowledged value.
func (l *load) read(c *client, i int) error {
	least := l.counts[i].Load()
	v, err := c.do("GET", counter(i))
	if err == nil {
		err = v.Err()
	}
	if err != nil {
		return err
	}
	if n, _ := strconv.ParseInt(string(v.Str), 10, 64); n < least {
		return fmt.Errorf("GET %s replies %q, but %d was acknowledged before", counter(i), v.Str, least)
	}
	return nil
}

// end stops the clients. The test fails if a request has failed.
func (l *load) end(t *testing.T) {
	t.Helper()
	close(l.stop)
	l.wg.Wait()
	for _, failure := range l.failures {
		t.Error(failure)
	}
	t.Logf("%d requests; clients had to change to another node %d times", l.requests.Load(), l.moved.Load())
}

// interrupt stops the clients when all nodes have ended. The last request of each has an unknown outcome.
func (l *load) interrupt(t *testing.T, endNodes func()) {
	t.Helper()
	l.mu.Lock()
	for _, failure := range l.failures {
		t.Error(failure)
	}
	l.mu.Unlock()
	endNodes()
	l.givesUp.Store(true)
	close(l.stop)
	l.wg.Wait()
}
