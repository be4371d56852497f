package chaos

import (
	"context"
	"errors"
	"fmt"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

// exchange is a change of the members in a round: one node joins and one leaves. A round has at
// most one exchange.
type exchange struct {
	joining *cluster.Node // added before the round, because that changes the list of nodes
	leaving *cluster.Node // nil = not chosen yet
}

// exitRemoved is the exit code of a node that was removed from the cluster.
const exitRemoved = 3

// isLeaving reports whether the node has left the cluster or is leaving. Such a node is not started
// again.
func (x *injector) isLeaving(n *cluster.Node) bool { return x.exchange.leaving == n }

// exchangeNode makes a new node join and another one leave. That is either the leader, which then
// exits, or a node whose machine has failed permanently.
func (x *injector) exchangeNode(ctx context.Context, f Fault) error {
	leaving, verb := x.cluster.Nodes[f.Nodes[0]], "REPLACE"
	if f.Kind == ReplaceLeader {
		leaving, verb = x.leader(f), "REMOVE"
	}
	x.mu.Lock()
	x.exchange.leaving = leaving
	if f.Kind == ReplaceLeader {
		x.exits[leaving] = append(x.exits[leaving], exitRemoved)
	} else {
		x.exits[leaving] = append(x.exits[leaving], exitKilled)
		leaving.Kill()
	}
	x.mu.Unlock()
	if err := x.start(x.exchange.joining); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, f.Length)
	defer cancel()
	// With other faults it may not be complete by now. completeExchange continues after healing.
	_ = x.changeMembers(limited, verb)
	return nil
}

// changeMembers requests the exchange, or the rest of it, from one node after the other until one
// confirms it. It fails only if ctx ends.
func (x *injector) changeMembers(ctx context.Context, verb string) error {
	args := []string{"REDOUBT", "MEMBER", verb, x.exchange.leaving.ID}
	if verb == "REPLACE" {
		args = append(args, x.exchange.joining.ID, x.exchange.joining.Announced())
	}
	last := errors.New("no node is running")
	for i := 0; ctx.Err() == nil; i++ {
		n := x.cluster.Nodes[i%len(x.cluster.Nodes)]
		if n != x.exchange.leaving && n.Running() {
			_, last = ask(n, args...)
			if last == nil {
				return nil
			}
		}
		_ = await.Time(ctx, probe.RefusedPause)
	}
	return fmt.Errorf("%v: %w; the last error was: %w", args, context.Cause(ctx), last)
}

// completeExchange waits until the exchange is complete, and removes the node that has left.
func (x *injector) completeExchange(ctx context.Context) error {
	gone, come := x.exchange.leaving, x.exchange.joining
	if err := x.changeMembers(ctx, "REMOVE"); err != nil {
		return err
	}
	if err := gone.AwaitExit(ctx); err != nil {
		return err
	}
	if err := x.verifyExit(gone); err != nil {
		return err
	}
	err := retry(ctx, func() error {
		s, err := come.Status()
		if err == nil && s.Role != "leader" && s.Role != "follower" {
			err = fmt.Errorf("its role is %q", s.Role)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%s has not become a voter: %w; the last error was: %w", come.ID, context.Cause(ctx), err)
	}
	x.exchange = exchange{}
	return x.cluster.Forget(gone)
}
