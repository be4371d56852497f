package chaos

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"redoubt/lab/cluster"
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
	recorder *Recorder
	round    int
	began    int64 // start of the round

	mu                sync.Mutex // held while the clients run
	report            *Report
	ledger            []string // keys whose only write was acknowledged; their value is ledgerValue
	acks              []ack    // acknowledged writes of this round
	unexpectedReplies []string // replies that are never allowed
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
		c.recorder = l.recorder
		op, onlyReads := l.draw(c), c.number >= writers
		for onlyReads && !op.Verb.reads() {
			op = l.draw(c)
		}
		out := c.do(&op)
		if l.note(op, out); onlyReads {
			c.at = c.number // a broken connection has moved it
			return readerPause
		}
		// After an operation without a result, some clients use another node, and others stay.
		failed := out.result == refused || out.result == unknownOutcome
		if c.rng.IntN(50) == 0 || failed && c.rng.IntN(4) == 0 {
			c.next()
		}
		if failed || out.result == unexpectedReply {
			return refusedPause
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
func (l *load) draw(c *client) Operation {
	value := fmt.Sprintf("%d.%d.%d", l.round, c.number, c.steps)
	on := func(family string, keys int, verb Verb, arg string) Operation {
		generation := int(time.Duration(l.recorder.Now()-l.began) / generationLength)
		if verb.reads() && c.rng.IntN(4) == 0 {
			generation = c.rng.IntN(generation + 1)
		}
		return Operation{Verb: verb, Key: fmt.Sprintf("%s:%d:%d:%d", family, l.round, generation, c.rng.IntN(keys)), Arg: arg}
	}
	switch p := c.rng.IntN(100); {
	case p < 20:
		key := ledger + ":" + value
		return Operation{Verb: Set, Key: key, Arg: ledgerValue(key)}
	case p < 35:
		return on(register, 3, Set, value)
	case p < 42:
		return on(register, 3, GetSet, value)
	case p < 48:
		return on(register, 3, Swap, value)
	case p < 65:
		return on(register, 3, Get, "")
	case p < 71:
		return on(growing, 2, Append, value+";")
	case p < 76:
		return on(growing, 2, Get, "")
	case p < 84:
		return on(counter, 2, Incr, "")
	case p < 89:
		return on(counter, 2, Get, "")
	case p < 95:
		return on(pair, 1, Pair, "")
	}
	return on(pair, 1, Both, "")
}

func ledgerValue(key string) string { return "value of " + key }

// note counts an operation, and adds it to the history or the ledger.
func (l *load) note(op Operation, out outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch out.result {
	case acknowledged:
		l.report.Operations.Acknowledged++
		if !op.Verb.reads() {
			l.acks = append(l.acks, ack{op.Call, op.Return})
		}
	case refused:
		l.report.Operations.Refused++
	case unknownOutcome:
		l.report.Operations.Unknown++
	case unexpectedReply:
		l.unexpectedReplies = append(l.unexpectedReplies, fmt.Sprintf("%s %s on %s: %s", op.Verb, op.Key, op.Node, out.why))
	}
	if out.result != acknowledged && out.result != aborted {
		l.report.Errors[out.why]++
	}
	switch inLedger := strings.HasPrefix(op.Key, ledger); {
	case inLedger && out.result == acknowledged:
		l.ledger = append(l.ledger, op.Key)
		l.report.Ledger++
	case !inLedger && (out.result == acknowledged || out.result == unknownOutcome):
		l.recorder.Add(op)
	}
}

// readAll reads each key of the history through each node, and records these operations.
func (l *load) readAll(ctx context.Context, nodes []*cluster.Node, history []Operation) {
	reads := map[string]Verb{} // by key
	for _, op := range history {
		reads[op.Key] = Get
		if strings.HasPrefix(op.Key, pair) {
			reads[op.Key] = Both
		}
	}
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			c := caller{nodes: []*cluster.Node{n}, recorder: l.recorder}
			defer c.disconnect()
			for key, verb := range reads {
				op := Operation{Verb: verb, Key: key}
				if ctx.Err() != nil || retry(ctx, func() error { return c.do(&op).err() }) != nil {
					return
				}
				l.recorder.Add(op)
			}
		})
	}
	wg.Wait()
}
