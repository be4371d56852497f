package prove

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/probe"
)

// A full node evicts the keys of others or refuses their writes. And a key that it evicts is lost by its
// configuration and not by a fault. So a run does not begin, or ends at once, if a node is near its limit.
const (
	freeShare     = 0.1     // of maxmemory
	freeBytes     = 4 << 20 // the buffers of our connections count too
	watchInterval = 500 * time.Millisecond
)

// errNoInfo means that a node has not answered this time.
var errNoInfo = errors.New("INFO fails")

// inspect reads INFO of the client's node, and notes its replicas. It returns an error unless it is safe
// to write there.
func (c *client) inspect() error {
	v, out := c.Command(probe.ReplyTimeout, "INFO")
	addr, fields := c.Node().Name(), map[string]string{}
	if out.Result != probe.Acknowledged && !isForbidden(out) {
		return fmt.Errorf("%s: %w: %s", addr, errNoInfo, out.Why)
	}
	for line := range strings.Lines(v.Str) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	number := func(name string) float64 {
		n, _ := strconv.ParseFloat(fields[name], 64) // a missing field is 0
		return n
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if fields["connected_slaves"] != "" {
		c.replicas[addr] = max(c.replicas[addr], countReplicas(fields))
	}
	before, known := c.evicted[addr]
	c.evicted[addr] = number("evicted_keys")
	switch limit := number("maxmemory"); {
	case known && c.evicted[addr] > before:
		return fmt.Errorf("%s has evicted keys", addr)
	case limit > 0 && limit-number("used_memory") < max(freeShare*limit, freeBytes):
		return fmt.Errorf("%s is near its maxmemory", addr)
	case fields["maxmemory_policy"] == "" && !c.config.NoEviction:
		return fmt.Errorf("%s does not show its maxmemory_policy (allow INFO, or use --no-eviction if it evicts nothing and has free memory)", addr)
	}
	return nil
}

// isForbidden reports whether the server never executes the command for this user.
func isForbidden(out probe.Outcome) bool {
	return strings.HasPrefix(out.Why, "NOPERM") || strings.HasPrefix(out.Why, "ERR unknown command")
}

// guard ends the run if the client's node is not safe.
func (c *client) guard() {
	if err := c.inspect(); err != nil && !errors.Is(err, errNoInfo) {
		c.abort(err.Error())
	}
}

// abort stops the clients. The first reason counts.
func (r *run) abort(why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.report.Aborted == "" {
		r.report.Aborted = why
		r.tellLocked("the clients stop, because %s", why)
	}
	r.stop()
}

// watch guards the address at which n has taken a write, until ctx ends. A Sentinel or a redirection may
// have led there.
func (r *run) watch(ctx context.Context, n *node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.watched[n.addr] {
		return
	}
	r.watched[n.addr] = true
	url, config := n.url, r.config
	url.Addr, config.Sentinel = n.addr, ""
	c := &client{run: r}
	c.Nodes = []*node{{url: url, config: &config}}
	r.workers.Go(func() {
		defer c.Disconnect()
		for c.guard(); await.Time(ctx, watchInterval) == nil; {
			c.guard()
		}
		c.guard()
	})
}
