package chaos

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// heal ends all faults and waits until the cluster has recovered. If it does not, heal records a
// violation and returns false.
func (r *run) heal(ctx context.Context) (bool, error) {
	x := r.inject
	failures := x.failures
	x.failures = nil
	for _, n := range r.cluster.Nodes {
		for _, t := range diskTroubles() {
			failures = append(failures, t.end(n.DataDir))
		}
		failures = append(failures, n.Continue(), x.start(n))
	}
	var ended *cluster.ExitError
	for _, err := range failures {
		switch {
		case errors.As(err, &ended):
			r.violate(NodeEnded, "%v", err)
		case err != nil && ctx.Err() == nil:
			return false, err
		}
	}
	if ended != nil {
		return false, nil
	}
	err := r.awaitRecovery(ctx)
	r.blame(ctx, err)
	return err == nil && ctx.Err() == nil, nil
}

// awaitRecovery waits until each node is ready and has confirmed a write, and the members have
// changed. In a soak, no node may report a problem either.
func (r *run) awaitRecovery(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.config.patience(healTimeout))
	defer cancel()
	for _, n := range r.cluster.Nodes {
		if r.inject.isLeaving(n) {
			continue
		}
		if err := n.AwaitReady(ctx); err != nil {
			return err
		}
		if _, err := askUntilDone(ctx, n, "SET", "probe:"+n.ID, "1"); err != nil {
			return fmt.Errorf("no write through %s was confirmed: %w", n.ID, err)
		}
	}
	if r.inject.exchange.leaving != nil {
		if err := r.inject.completeExchange(ctx); err != nil {
			return err
		}
	}
	if !r.config.Soak { // the workload scripts causes the problem limit_reached on purpose
		return nil
	}
	return retry(ctx, r.findProblem)
}

// findProblem returns an error if a node reports a problem to its operator.
func (r *run) findProblem() error {
	for _, n := range r.cluster.Nodes {
		s, err := n.Status()
		if err != nil {
			return err
		}
		for _, p := range s.Problems {
			if p.Name != "slow" { // all nodes and clients share one machine
				return fmt.Errorf("%s has the problem %s: %s", n.ID, p.Name, p.Text)
			}
		}
	}
	return nil
}

func askUntilDone(ctx context.Context, n *cluster.Node, args ...string) (v resp.Value, err error) {
	err = retry(ctx, func() error {
		v, err = ask(n, args...)
		return err
	})
	return v, err
}

// blame records an error of a cluster without faults as a violation, unless the end of ctx explains it.
func (r *run) blame(ctx context.Context, err error) {
	switch {
	case errors.As(err, new(*cluster.DivergedError)):
		r.violate(Diverged, "%v", err)
	case err == nil || ctx.Err() != nil:
	case errors.As(err, new(*cluster.ExitError)):
		r.violate(NodeEnded, "%v", err)
	default:
		r.violate(NotRecovered, "%v", err)
	}
}

// readBack compares the nodes with each other and with the confirmed writes. It returns reads of
// all keys of the round through all nodes.
func (r *run) readBack(ctx context.Context, history []probe.Operation) []probe.Operation {
	healing, cancel := context.WithTimeout(ctx, r.config.patience(healTimeout))
	defer cancel()
	r.load.readAll(healing, r.cluster.Nodes, history)
	err := r.cluster.AwaitEqualState(healing)
	if err == nil {
		err = r.checkLedger(ctx)
	}
	r.blame(ctx, err)
	return r.load.recorder.Take()
}

// checkLedger reads each confirmed write of the run. Each round uses another node. It returns an
// error if that node does not reply in time.
func (r *run) checkLedger(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.config.patience(compareTimeout))
	defer cancel()
	n := r.cluster.Nodes[r.number%len(r.cluster.Nodes)]
	audit, err := r.load.ledger.Audit(func(args ...string) (resp.Value, error) {
		values, err := askUntilDone(ctx, n, args...)
		return values, cmp.Or(err, ctx.Err())
	})
	if len(audit.Violations) > 0 {
		r.violate(LostWrite, "%s: %s", n.ID, audit.Violations[0]) // one example is enough
	} else if err != nil {
		return fmt.Errorf("%s does not reply to reads of the ledger: %w", n.ID, err)
	}
	return nil
}

// verify checks the history with porcupine. If there is a violation or an undecided key, it saves
// the history. If ctx ends, the remaining keys are not checked.
func (r *run) verify(ctx context.Context, history []probe.Operation) error {
	for _, s := range r.load.unexpectedReplies {
		r.violate(WrongReply, "%s", s)
	}
	j := probe.Check(ctx, history, checkTimeout)
	r.report.HistoryKeys += j.Keys
	r.report.HistoryOperations += len(history)
	for _, key := range j.NotLinearizable {
		r.violate(NotLinearizable, "no order of the operations explains the replies for %s", key)
	}
	r.report.Undecided = append(r.report.Undecided, j.Undecided...)
	if len(r.report.Violations) == 0 && len(j.Undecided) == 0 {
		return nil
	}
	return writeHistory(ctx, r.cluster.Dir, r.number, history, append(j.NotLinearizable, j.Undecided...))
}

// verifyOthers checks the results of the other workloads.
func (r *run) verifyOthers(ctx context.Context, history []probe.Operation) {
	for _, w := range r.others {
		r.check(ctx, w.noted(), func(ctx context.Context, c *caller) error { return w.verify(ctx, c, history) })
	}
}

// check runs a check of a workload, and records its mistakes as violations.
func (r *run) check(ctx context.Context, found *notes, verify func(context.Context, *caller) error) {
	timeout := r.config.patience(compareTimeout)
	if len(r.report.Violations) > 0 {
		timeout = violatedTimeout
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c := &caller{Nodes: r.cluster.Nodes}
	defer c.Disconnect()
	if err := verify(limited, c); err != nil {
		found.mistake("%v", err)
	}
	if ctx.Err() != nil {
		return
	}
	for _, m := range found.mistakes {
		r.violate(found.violation, "%s", m)
	}
	found.mistakes = nil
}

// pictures limits the number of keys whose history is drawn.
const pictures = 5

// writeHistory writes all operations, one per line, and a page for each of the first keys.
func writeHistory(ctx context.Context, dir string, round int, history []probe.Operation, keys []string) error {
	var text bytes.Buffer
	lines := json.NewEncoder(&text)
	for _, op := range history {
		if err := lines.Encode(op); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("round-%d.jsonl", round)), text.Bytes(), 0o666); err != nil {
		return err
	}
	byKey := probe.Split(history)
	for _, key := range keys[:min(pictures, len(keys))] {
		name := fmt.Sprintf("round-%d-%s.html", round, strings.ReplaceAll(key, ":", "-"))
		if err := probe.Visualize(ctx, filepath.Join(dir, name), byKey[key], checkTimeout); err != nil {
			return err
		}
	}
	return nil
}
