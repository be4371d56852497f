package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Supervise restarts each node that ends, after the delay, unless its exit code is one of final. It
// returns when ctx ends. Several goroutines call tell with what happens.
func (c *Cluster) Supervise(ctx context.Context, delay time.Duration, final []int, tell func(format string, args ...any)) {
	var wg sync.WaitGroup
	for _, n := range c.Nodes {
		wg.Go(func() { n.supervise(ctx, delay, final, tell) })
	}
	wg.Wait()
	<-ctx.Done()
}

func (n *Node) supervise(ctx context.Context, delay time.Duration, final []int, tell func(format string, args ...any)) {
	for n.AwaitExit(ctx) == nil {
		code := n.ExitCode()
		if slices.Contains(final, code) {
			tell("%s ended with code %d and is not restarted; its log is %s", n.ID, code, n.LogFile)
			return
		}
		tell("%s %s; it restarts in %v", n.ID, ending(code, n.LogFile), delay)
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}
		if err := n.Start(); err != nil {
			tell("%v", err)
			return
		}
		if n.AwaitReady(ctx) == nil { // otherwise the node or ctx has ended
			tell("%s runs again, pid %d", n.ID, n.Pid())
		}
	}
}

// ending describes the end of a process that will be restarted.
func ending(code int, log string) string {
	if code < 0 {
		return "was killed"
	}
	return fmt.Sprintf("ended with code %d (its log is %s)", code, log)
}
