package chaos

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"redoubt/lab/cluster"
	"redoubt/resp"
)

// heal ends all faults and waits until the cluster has recovered: each node must be ready and have
// acknowledged a write. If that fails, it records a violation and returns false.
func (r *run) heal(ctx context.Context, round int) (bool, error) {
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
			r.violate(round, NodeEnded, "%v", err)
		case err != nil && ctx.Err() == nil:
			return false, err
		}
	}
	if ended != nil {
		return false, nil
	}
	healing, cancel := context.WithTimeout(ctx, healTimeout)
	defer cancel()
	for _, n := range r.cluster.Nodes {
		if x.isLeaving(n) {
			continue
		}
		err := n.AwaitReady(healing)
		if err == nil {
			err = r.awaitWrite(healing, n)
		}
		switch {
		case ctx.Err() != nil:
			return false, nil
		case errors.As(err, &ended):
			r.violate(round, NodeEnded, "%v", err)
			return false, nil
		case err != nil:
			r.violate(round, NotRecovered, "%v", err)
			return false, nil
		}
	}
	if x.exchange.leaving == nil {
		return true, nil
	}
	err := x.completeExchange(healing)
	switch {
	case ctx.Err() != nil:
		return false, nil
	case errors.As(err, &ended):
		r.violate(round, NodeEnded, "%v", err)
	case err != nil:
		r.violate(round, NotRecovered, "%v", err)
	}
	return err == nil, nil
}

// awaitWrite writes through the node until a write is acknowledged.
func (r *run) awaitWrite(ctx context.Context, n *cluster.Node) error {
	c := caller{nodes: []*cluster.Node{n}, recorder: r.load.recorder}
	defer c.disconnect()
	for {
		op := Operation{Verb: Set, Key: "probe:" + n.ID, Arg: "1"}
		if c.do(&op).result == acknowledged {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("no write through %s was acknowledged: %w", n.ID, ctx.Err())
		}
		sleep(ctx, refusedPause)
	}
}

// readBack compares the nodes with each other and with the acknowledged writes. It returns reads of
// all keys of the round through all nodes.
func (r *run) readBack(ctx context.Context, round int, history []Operation) []Operation {
	healing, cancel := context.WithTimeout(ctx, healTimeout)
	defer cancel()
	r.load.readAll(healing, history)
	err := r.cluster.AwaitEqualState(healing)
	if err == nil {
		err = r.checkLedger(ctx, round)
	}
	var diverged *cluster.DivergedError
	switch {
	case errors.As(err, &diverged):
		r.violate(round, Diverged, "%v", err)
	case err != nil && ctx.Err() == nil:
		r.violate(round, NotRecovered, "%v", err)
	}
	return r.load.recorder.Take()
}

// ledgerBatch is the number of keys per MGET.
const ledgerBatch = 500

// checkLedger reads each acknowledged write of the run. Each round uses another node. It returns an
// error if that node does not reply in time.
func (r *run) checkLedger(ctx context.Context, round int) error {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	n := r.cluster.Nodes[round%len(r.cluster.Nodes)]
	r.load.mu.Lock()
	keys := r.load.ledger
	r.load.mu.Unlock()
	for len(keys) > 0 && ctx.Err() == nil {
		some := keys[:min(ledgerBatch, len(keys))]
		values, err := readSome(n, some)
		if err != nil {
			sleep(ctx, refusedPause)
			continue
		}
		for i, key := range some {
			if v := values[i]; v.Null || v.Str != ledgerValue(key) {
				r.violate(round, LostWrite, "%s: SET %s was acknowledged, but GET returns %v", n.ID, key, v)
				return nil // one example is enough
			}
		}
		keys = keys[len(some):]
	}
	if len(keys) > 0 {
		return fmt.Errorf("%s does not reply to reads of the ledger", n.ID)
	}
	return nil
}

func readSome(n *cluster.Node, keys []string) ([]resp.Value, error) {
	c, err := n.Dial(dialTimeout)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.SetTimeout(replyTimeout)
	v, err := c.Do(append([]string{"MGET"}, keys...)...)
	if err == nil {
		err = v.Err()
	}
	if err == nil && len(v.Array) != len(keys) {
		err = fmt.Errorf("MGET of %d keys: %d values", len(keys), len(v.Array))
	}
	return v.Array, err
}

// judge checks the history with porcupine. If there is a violation or an undecided key, it saves
// the history. If ctx ends, the remaining keys are not checked.
func (r *run) judge(ctx context.Context, round int, history []Operation) error {
	r.load.mu.Lock()
	for _, s := range r.load.unexpectedReplies {
		r.violate(round, WrongReply, "%s", s)
	}
	r.load.unexpectedReplies = nil
	r.load.mu.Unlock()
	j := Check(ctx, history, checkTimeout)
	r.report.HistoryKeys += j.Keys
	r.report.HistoryOperations += len(history)
	for _, key := range j.NotLinearizable {
		r.violate(round, NotLinearizable, "no order of the operations explains the replies for %s", key)
	}
	r.report.Undecided = append(r.report.Undecided, j.Undecided...)
	if len(r.report.Violations) == 0 && len(j.Undecided) == 0 {
		return nil
	}
	return writeHistory(ctx, r.cluster.Dir, round, history, append(j.NotLinearizable, j.Undecided...))
}

// judgeOthers checks the results of the other workloads.
func (r *run) judgeOthers(ctx context.Context, round int, history []Operation) {
	limited, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	for _, w := range r.others {
		w.judge(limited, r.cluster.Nodes, history, func(kind, format string, args ...any) {
			if ctx.Err() == nil {
				r.violate(round, kind, format, args...)
			}
		})
	}
}

// pictures limits the number of keys whose history is drawn.
const pictures = 5

// writeHistory writes all operations, one per line, and a page for each of the first keys.
func writeHistory(ctx context.Context, dir string, round int, history []Operation, keys []string) error {
	f, err := os.Create(filepath.Join(dir, fmt.Sprintf("round-%d.jsonl", round)))
	if err != nil {
		return err
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	lines := json.NewEncoder(w)
	for _, op := range history {
		if err := lines.Encode(op); err != nil {
			return err
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	byKey := Split(history)
	for _, key := range keys[:min(pictures, len(keys))] {
		name := fmt.Sprintf("round-%d-%s.html", round, strings.ReplaceAll(key, ":", "-"))
		if err := Picture(ctx, filepath.Join(dir, name), byKey[key], checkTimeout); err != nil {
			return err
		}
	}
	return nil
}
