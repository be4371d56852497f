package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"redoubt/lab/cluster"
	"redoubt/resp"
)

const (
	readBatch = 500 // keys per MGET
	maxWrong  = 10  // listed errors per node
)

// proof is the result of reading the ledger through one node.
type proof struct {
	tookEffect int // how many writes of unknown outcome were executed
	wrong      []string
}

// Verify reads all writes of the ledger through each node. No client may write during that time. It
// returns how many writes of unknown outcome were executed. The error lists wrong values, or says what
// could not be read.
func (l *Load) Verify(ctx context.Context, nodes []*cluster.Node) (tookEffect int, err error) {
	proofs, errs := make([]proof, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { errs[i] = proofs[i].read(ctx, n, l.writers) })
	}
	wg.Wait()
	var wrong []string
	for i, p := range proofs {
		if errs[i] != nil {
			return 0, fmt.Errorf("reading through %s: %w", nodes[i].ID, errs[i])
		}
		wrong = append(wrong, p.wrong...)
	}
	if len(wrong) > 0 {
		return 0, errors.New(strings.Join(wrong, "; "))
	}
	return proofs[0].tookEffect, nil
}

// read reads all keys through one node.
func (p *proof) read(ctx context.Context, n *cluster.Node, writers []*writer) error {
	conn, err := n.Dial(clientTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, w := range writers {
		for from := 0; from < len(w.ledger); from += readBatch {
			keys := make([]string, min(readBatch, len(w.ledger)-from))
			for i := range keys {
				keys[i] = w.key(from + i)
			}
			v, err := conn.Do(append([]string{"MGET"}, keys...)...)
			if err = cmp.Or(context.Cause(ctx), err, v.Err()); err != nil {
				return err
			}
			if len(v.Array) != len(keys) {
				return fmt.Errorf("%d values for %d keys", len(v.Array), len(keys))
			}
			for i, found := range v.Array {
				p.find(n.ID, keys[i], w.ledger[from+i].outcome, found)
			}
		}
	}
	return nil
}

// find compares the value of a key with the outcome of its write.
func (p *proof) find(node, key string, out outcome, v resp.Value) {
	wrong := ""
	switch there := !v.Null; {
	case there && v.Str != valueOf(key):
		wrong = fmt.Sprintf("has %q, which nobody wrote", v.Str)
	case out == confirmed && !there:
		wrong = "was confirmed and is not there"
	case out == refused && there:
		wrong = "was refused and is there"
	case out == unknown && there:
		p.tookEffect++
	}
	if wrong != "" && len(p.wrong) < maxWrong {
		p.wrong = append(p.wrong, fmt.Sprintf("%s %s, read through %s", key, wrong, node))
	}
}
