package chaos

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

const (
	// writersPerNode is the number of clients per node that write and read. On a node that is cut off, they
	// soon wait in a write. So each node has one more client, which only reads and does not move.
	writersPerNode = 2
	// generationLength is how long a set of keys is written. Only short histories can be checked in time.
	// Reads also use keys of earlier generations.
	generationLength = 300 * time.Millisecond
	// pause is the time between two operations of a client.
	pause = 2 * time.Millisecond
	// readerPause is that of a client that only reads.
	readerPause = 10 * time.Millisecond
)

// ack has the times at which an acknowledged write was sent and its reply received.
type ack struct{ call, ret int64 }

// load is the clients whose histories are checked, with their results.
type load struct {
	recorder *probe.Recorder
	round    int
	began    int64 // start of the round

	mu                sync.Mutex // held while the clients run
	report            *Report
	ledger            probe.Ledger // has only acknowledged writes
	acks              []ack        // acknowledged writes of this round
	unexpectedReplies []string     // replies that are never allowed
}

// Operations counts the outcomes of operations.
type Operations struct {
	Acknowledged int `json:"acknowledged"`
	Refused      int `json:"refused"` // certainly not executed
	Unknown      int `json:"unknown"` // may or may not have been executed
}

// run runs all clients until ctx ends. Each round has new keys.
func (l *load) run(ctx context.Context, all clients) {
	l.round, l.began, l.acks, l.unexpectedReplies = all.round, l.recorder.Now(), nil, nil
	writers := writersPerNode * len(all.nodes)
	all.run(ctx, writers+len(all.nodes), func(c *client) time.Duration {
		c.Recorder = l.recorder
		op, onlyReads := l.draw(c), c.number >= writers
		for onlyReads && !op.Verb.Reads() {
			op = l.draw(c)
		}
		out := c.Do(&op)
		l.note(op, out)
		if onlyReads {
			c.At = c.number // a broken connection has moved it
			return readerPause
		}
		// After an operation without a result, some clients use another node, and others stay.
		failed := out.Result == probe.Refused || out.Result == probe.UnknownOutcome
		if c.rng.IntN(50) == 0 || failed && c.rng.IntN(4) == 0 {
			c.Next()
		}
		if failed || out.Result == probe.UnexpectedReply {
			return probe.RefusedPause
		}
		return pause
	})
}

// Families of keys.
const (
	register = "register"
	growing  = "string"
	counter  = "counter"
	pair     = "pair"
	ledger   = "ledger" // each key is written once, and is not in the history
)

// draw returns the next operation of a client. No client has written its value before.
func (l *load) draw(c *client) probe.Operation {
	value := fmt.Sprintf("%d.%d.%d", l.round, c.number, c.steps)
	on := func(family string, keys int, verb probe.Verb, arg string) probe.Operation {
		generation := int(time.Duration(l.recorder.Now()-l.began) / generationLength)
		if verb.Reads() && c.rng.IntN(4) == 0 {
			generation = c.rng.IntN(generation + 1)
		}
		return probe.Operation{
			Verb: verb,
			Key:  fmt.Sprintf("%s:%d:%d:%d", family, l.round, generation, c.rng.IntN(keys)),
			Arg:  arg,
		}
	}
	switch p := c.rng.IntN(100); {
	case p < 20:
		key := ledger + ":" + value
		return probe.Operation{Verb: probe.Set, Key: key, Arg: probe.LedgerValue(key)}
	case p < 35:
		return on(register, 3, probe.Set, value)
	case p < 42:
		return on(register, 3, probe.GetSet, value)
	case p < 48:
		return on(register, 3, probe.Swap, value)
	case p < 65:
		return on(register, 3, probe.Get, "")
	case p < 71:
		return on(growing, 2, probe.Append, value+";")
	case p < 76:
		return on(growing, 2, probe.Get, "")
	case p < 84:
		return on(counter, 2, probe.Incr, "")
	case p < 89:
		return on(counter, 2, probe.Get, "")
	case p < 95:
		return on(pair, 1, probe.Pair, "")
	}
	return on(pair, 1, probe.Both, "")
}

// note counts an operation, and adds it to the history or the ledger.
func (l *load) note(op probe.Operation, out probe.Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch out.Result {
	case probe.Acknowledged:
		l.report.Operations.Acknowledged++
		if !op.Verb.Reads() {
			l.acks = append(l.acks, ack{op.Call, op.Return})
		}
	case probe.Refused:
		l.report.Operations.Refused++
	case probe.UnknownOutcome:
		l.report.Operations.Unknown++
	case probe.UnexpectedReply:
		l.unexpectedReplies = append(l.unexpectedReplies, fmt.Sprintf("%s %s on %s: %s",
			op.Verb, op.Key, op.Node, out.Why))
	}
	if out.Result != probe.Acknowledged && out.Result != probe.Aborted {
		l.report.Errors[out.Why]++
	}
	switch inLedger := strings.HasPrefix(op.Key, ledger); {
	case inLedger && out.Result == probe.Acknowledged:
		l.ledger = append(l.ledger, probe.Write{Key: op.Key, Result: out.Result})
		l.report.Ledger++
	case !inLedger && (out.Result == probe.Acknowledged || out.Result == probe.UnknownOutcome):
		l.recorder.Add(op)
	}
}

// readAll reads each key of the history through each node, and records these operations.
func (l *load) readAll(ctx context.Context, nodes []*cluster.Node, history []probe.Operation) {
	reads := map[string]probe.Verb{} // by key
	for _, op := range history {
		reads[op.Key] = probe.Get
		if strings.HasPrefix(op.Key, pair) {
			reads[op.Key] = probe.Both
		}
	}
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			c := caller{Nodes: []*cluster.Node{n}, Recorder: l.recorder}
			defer c.Disconnect()
			for key, verb := range reads {
				op := probe.Operation{Verb: verb, Key: key}
				if ctx.Err() != nil || retry(ctx, func() error { return c.Do(&op).Err() }) != nil {
					return
				}
				l.recorder.Add(op)
			}
		})
	}
	wg.Wait()
}
