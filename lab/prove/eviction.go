package prove

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"redoubt/await"
)

// A server that evicts keys loses them by its configuration and not by a fault. Our writes would also
// push out the keys of others. So a run does not begin, or ends at once, if a node is near its limit.
const (
	nearlyFull       = 0.9 // share of maxmemory
	evictionInterval = 500 * time.Millisecond
)

// checkEviction reads INFO of the client's node. It returns an error if the node evicts keys or soon
// will.
func (c *client) checkEviction() error {
	v, err := c.ask("INFO")
	if err != nil {
		return nil // Report.EvictionUnknown says if no node ever answers
	}
	fields := map[string]string{}
	for line := range strings.Lines(v.Str) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	number := func(name string) float64 {
		n, _ := strconv.ParseFloat(fields[name], 64) // a missing field is 0
		return n
	}
	addr, policy := c.Node().Name(), fields["maxmemory_policy"]
	c.mu.Lock()
	defer c.mu.Unlock()
	if policy != "" {
		c.report.EvictionUnknown = false
	}
	before, known := c.evicted[addr]
	c.evicted[addr] = number("evicted_keys")
	switch limit := number("maxmemory"); {
	case known && c.evicted[addr] > before:
		return fmt.Errorf("%s has evicted keys", addr)
	case policy != "noeviction" && limit > 0 && number("used_memory") > nearlyFull*limit:
		return fmt.Errorf("%s is near its maxmemory, and its policy %s evicts keys", addr, policy)
	}
	return nil
}

// watchEviction calls stop if the node with this index evicts keys or soon will.
func (r *run) watchEviction(ctx context.Context, index int, stop func()) {
	c := r.newClientAt(index)
	for ended := false; !ended; {
		ended = await.Time(ctx, evictionInterval) != nil
		err := c.checkEviction()
		c.Disconnect() // Sentinel may name another primary
		if err != nil {
			r.mu.Lock()
			r.report.Eviction = err.Error()
			r.mu.Unlock()
			stop()
			return
		}
	}
}
