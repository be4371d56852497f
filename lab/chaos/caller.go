package chaos

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"time"

	"redoubt/lab/cluster"
	"redoubt/resp"
)

const (
	dialTimeout = time.Second
	// replyTimeout is longer than the nodes' --command-timeout. So it is reached only if a node is
	// paused or short of CPU, or its machine has failed.
	replyTimeout = 5 * time.Second
)

// caller executes operations one after the other, on one connection at a time. It never repeats an
// operation.
type caller struct {
	nodes    []*cluster.Node
	at       int // index of the node, modulo their number
	recorder *Recorder

	conn   *resp.Client
	client int // client number in the history; 0 = needs a new one
}

// result is the outcome of an operation.
type result uint8

const (
	acknowledged    result = iota
	refused                // certainly not executed
	unknownOutcome         // may or may not have been executed
	aborted                // a SWAP that failed because the value had changed
	unexpectedReply        // a reply that is never allowed
)

type outcome struct {
	result result
	why    string // error code, or what happened to the connection
}

// err returns nil if the operation was acknowledged.
func (o outcome) err() error {
	if o.result == acknowledged {
		return nil
	}
	return errors.New(o.why)
}

// connectionLost: the other side has closed the connection.
const connectionLost = "connection lost"

// notExecuted are the error codes which guarantee that the command was not executed.
var notExecuted = []string{"CLUSTERDOWN", "TRYAGAIN", "MISCONF", "OOM", "LOADING"}

func (c *caller) node() *cluster.Node { return c.nodes[c.at%len(c.nodes)] }

func (c *caller) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// next continues at the next node.
func (c *caller) next() {
	c.disconnect()
	c.at++
}

// connect opens a connection if there is none.
func (c *caller) connect() outcome {
	if c.conn == nil {
		var err error
		if c.conn, err = c.node().Dial(dialTimeout); err != nil {
			c.next()
			return outcome{refused, "no connection"}
		}
	}
	return outcome{}
}

// do executes the operation and sets its result.
func (c *caller) do(op *Operation) outcome {
	op.Node = c.node().ID
	if out := c.connect(); out.result != acknowledged {
		return out
	}
	if c.client == 0 {
		c.client = c.recorder.NewClient()
	}
	op.Client, op.Call = c.client, c.recorder.Now()
	out := c.send(op)
	op.Return, op.Known = c.recorder.Now(), true
	if out.result == unknownOutcome {
		op.Return, op.Known = Forever, false
		c.client = 0
	}
	return out
}

// send sends the commands of the operation's verb.
func (c *caller) send(op *Operation) outcome {
	args := []string{string(op.Verb), op.Key}
	switch op.Verb {
	case Pair:
		return c.transaction(op, "INCR")
	case Both:
		return c.transaction(op, "GET")
	case Swap:
		return c.swap(op)
	case Set, GetSet, Append:
		args = append(args, op.Arg)
	}
	v, out := c.command(replyTimeout, args...)
	if out.result == acknowledged {
		op.Reply = text(v)
	}
	return out
}

// transaction executes the command for both keys of a pair, in a MULTI.
func (c *caller) transaction(op *Operation, name string) outcome {
	values, out := c.exchange(replyTimeout, multi([]string{name, op.Key + ":left"}, []string{name, op.Key + ":right"})...)
	if out.result != acknowledged {
		return out
	}
	both := values[3].Array
	if len(both) != 2 || both[0].Err() != nil || both[1].Err() != nil {
		return outcome{unexpectedReply, values[3].String()}
	}
	op.Reply = text(both[0]) + " " + text(both[1])
	return out
}

// swap changes the value, unless another client changes it in the meantime.
func (c *caller) swap(op *Operation) outcome {
	values, out := c.exchange(replyTimeout, []string{"WATCH", op.Key}, []string{"GET", op.Key})
	if out.result == acknowledged && values[0].Err() != nil {
		out = judge(values[:1])
	}
	if out.result != acknowledged {
		c.disconnect() // this also ends WATCH
		if out.result == unknownOutcome {
			out.result = refused // nothing was written
		}
		return out
	}
	op.Old = text(values[1])
	op.Call = c.recorder.Now()
	values, out = c.exchange(replyTimeout, multi([]string{"SET", op.Key, op.Arg})...)
	if out.result != acknowledged {
		return out
	}
	if values[2].Null {
		return outcome{aborted, "aborted"}
	}
	op.Reply = "OK"
	return out
}

// multi puts commands between MULTI and EXEC.
func multi(commands ...[]string) [][]string {
	return slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
}

// command executes one command. It waits for the reply at most for patience.
func (c *caller) command(patience time.Duration, args ...string) (resp.Value, outcome) {
	values, out := c.exchange(patience, args)
	if len(values) == 0 {
		return resp.Value{}, out
	}
	return values[0], out
}

// insist repeats commands until all of them have a result, or ctx ends. On a busy machine any
// command may fail without a fault. A second execution of the commands must do no harm.
func (c *caller) insist(ctx context.Context, commands ...[]string) ([]resp.Value, error) {
	for {
		at := c.at
		values, out := c.exchange(healTimeout, commands...)
		for i := 0; i < len(values) && out.result == acknowledged; i++ {
			out = judge(values[:i+1])
		}
		if out.result == acknowledged || out.result == unexpectedReply || ctx.Err() != nil {
			return values, out.err()
		}
		c.leave(at)
		sleep(ctx, refusedPause)
	}
}

// leave continues at the next node, unless a broken connection has already led there.
func (c *caller) leave(at int) {
	if c.at == at {
		c.next()
	}
}

// exchange sends all commands together and reads all replies. The last reply determines the
// outcome.
func (c *caller) exchange(patience time.Duration, commands ...[]string) ([]resp.Value, outcome) {
	if out := c.connect(); out.result != acknowledged {
		return nil, out
	}
	c.conn.SetTimeout(patience)
	for _, args := range commands {
		c.conn.Send(args...)
	}
	err := c.conn.Flush()
	var values []resp.Value
	for err == nil && len(values) < len(commands) {
		var v resp.Value
		if v, err = c.conn.Receive(); err == nil {
			values = append(values, v)
		}
	}
	if err != nil {
		c.next()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, outcome{unknownOutcome, "no reply"}
		}
		return nil, outcome{unknownOutcome, connectionLost}
	}
	return values, judge(values)
}

// judge returns the outcome that the last reply means. For EXECABORT, the first error before it
// counts.
func judge(values []resp.Value) outcome {
	last := values[len(values)-1].Err()
	if last == nil {
		return outcome{acknowledged, ""}
	}
	code := last.(resp.ErrorReply).Code()
	if code == "EXECABORT" {
		for _, v := range values {
			if first := v.Err(); first != nil {
				code = first.(resp.ErrorReply).Code()
				break
			}
		}
	}
	switch {
	case code == "UNCERTAIN":
		return outcome{unknownOutcome, code}
	case slices.Contains(notExecuted, code):
		return outcome{refused, code}
	}
	return outcome{unexpectedReply, last.Error()}
}

// text converts a reply to the form that the model uses.
func text(v resp.Value) string {
	switch {
	case v.Null:
		return ""
	case v.Type == ':':
		return strconv.FormatInt(v.Int, 10)
	}
	return v.Str
}

// texts returns the elements of an array.
func texts(v resp.Value) (all []string) {
	for _, element := range v.Array {
		all = append(all, element.Str)
	}
	return all
}

// ask executes a command on a connection of its own. It returns an error reply as an error.
func ask(n *cluster.Node, args ...string) (resp.Value, error) {
	c, err := n.Dial(dialTimeout)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	c.SetTimeout(replyTimeout)
	v, err := c.Do(args...)
	return v, cmp.Or(err, v.Err())
}
