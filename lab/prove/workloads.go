package prove

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/probe"
)

const (
	// pause is the time between two operations of a client, and failedPause that after a failure.
	pause       = 10 * time.Millisecond
	failedPause = 100 * time.Millisecond
	// stay is how long a client keeps a connection. So all nodes are used, and a client learns of a new
	// primary as soon as a library that listens to Sentinel.
	stay = time.Second
	// keyLife is how long a register or a lock is the newest one. Only short histories can be checked in time.
	keyLife = 100 * time.Millisecond
	// recentKeys is the number of older registers and locks that clients still use.
	recentKeys = 100
)

// Verbs besides those of package probe.
const (
	lock probe.Verb = "SETNX"
	push probe.Verb = "LPUSH"
	take probe.Verb = "RPOPLPUSH" // the job stays in another list, so a lost reply loses no job
)

// Names of keys, after the prefix.
const (
	writeKey    = "write:" // each is written once
	registerKey = "register:"
	lockKey     = "lock:"
	queueKey    = "queue"
	takenKey    = "taken"
	readerKey   = "reader" // shows that the node of a reader is no replica
	markerKey   = "marker" // shows that a node confirms writes
)

// workload is a kind of client.
type workload struct {
	next func(*client) probe.Operation
	// stays: the client does not leave its node, so that it is there when the node is cut off.
	stays bool
}

func workloads() []workload {
	return []workload{
		{next: (*client).writeOnce}, {next: (*client).writeRegister}, {next: (*client).readRegister, stays: true},
		{next: (*client).tryLock}, {next: (*client).pushOrTake},
	}
}

// value returns a value that no operation had before.
func (c *client) value() string { return fmt.Sprintf("%d.%d", c.number, c.steps) }

// age lets the keys grow older when a node takes a write. They do not age during an outage, so that the
// clients return to the keys from just before it.
func (r *run) age(now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now > r.aged {
		r.keyTime, r.aged = r.keyTime+min(now-r.aged, int64(keyLife)), now
	}
}

// recent returns the newest key of a family, or sometimes an older one.
func (c *client) recent(family string, alsoOlder bool) string {
	c.mu.Lock()
	number := c.keyTime / int64(keyLife)
	c.mu.Unlock()
	if alsoOlder && rand.IntN(4) == 0 {
		number -= rand.Int64N(min(number, recentKeys) + 1)
	}
	return fmt.Sprint(c.prefix, family, number)
}

func (c *client) writeOnce() probe.Operation {
	return probe.Operation{Verb: probe.Set, Key: c.prefix + writeKey + c.value(), Arg: c.value()}
}

func (c *client) writeRegister() probe.Operation {
	return probe.Operation{Verb: probe.Set, Key: c.recent(registerKey, false), Arg: c.value()}
}

// readRegister reads between two writes. A primary can become a replica and keep its connections.
func (c *client) readRegister() probe.Operation {
	if !c.writable || c.read != nil {
		return probe.Operation{Verb: probe.Set, Key: c.prefix + readerKey, Arg: c.value()}
	}
	return probe.Operation{Verb: probe.Get, Key: c.recent(registerKey, true)}
}

func (c *client) tryLock() probe.Operation {
	return probe.Operation{Verb: lock, Key: c.recent(lockKey, true), Arg: c.value()}
}

func (c *client) pushOrTake() probe.Operation {
	if c.steps%2 == 0 {
		return probe.Operation{Verb: push, Key: c.prefix + queueKey, Arg: "job-" + c.value()}
	}
	return probe.Operation{Verb: take, Key: c.prefix + queueKey, Arg: c.prefix + takenKey}
}

func (r *run) clientsPerWorkload() int { return max(3, len(r.config.Servers)) }

// startClients starts all clients. They stop when ctx ends.
func (r *run) startClients(ctx context.Context) {
	each := r.clientsPerWorkload()
	for kind, w := range workloads() {
		for i := range each {
			r.workers.Go(func() { r.newClient(kind*each+i).work(ctx, w) })
		}
	}
}

func (c *client) work(ctx context.Context, w workload) {
	defer c.Disconnect()
	stays := w.stays && c.config.Sentinel == ""
	for wait := time.Duration(0); await.Time(ctx, wait) == nil; c.steps++ {
		if !stays && time.Since(c.arrived) > stay {
			c.Next()
			c.arrived, c.writable = time.Now(), false
		}
		wait = pause
		if !c.perform(ctx, w.next(c)) {
			wait = failedPause
		}
		if stays {
			c.At = c.number
		}
	}
}
