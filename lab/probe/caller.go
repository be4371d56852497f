package probe

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
)

const (
	// DialTimeout limits the time for a new connection.
	DialTimeout = time.Second
	// ReplyTimeout is longer than the nodes' --command-timeout. So it is reached only if a node is
	// paused or short of CPU, or its machine has failed.
	ReplyTimeout = 5 * time.Second
	// RefusedPause is the time that a client waits after a refused operation.
	RefusedPause = 10 * time.Millisecond
	// retryTimeout limits one attempt of Retry.
	retryTimeout = time.Minute
)

// Node is a server that a Caller can use.
type Node interface {
	Name() string
	Dial(timeout time.Duration) (*resp.Client, error)
}

// Caller executes operations one after the other, on one connection at a time. It never repeats an
// operation.
type Caller[N Node] struct {
	Nodes    []N
	At       int       // index of the node, modulo their number; it grows when the connection breaks
	Recorder *Recorder // only for Do

	conn   *resp.Client
	client int // client number in the history; 0 = needs a new one
}

// Result is the outcome of an operation.
type Result uint8

const (
	Acknowledged    Result = iota
	Refused                // certainly not executed
	UnknownOutcome         // may or may not have been executed
	Aborted                // a SWAP that failed because the value had changed
	UnexpectedReply        // a reply that is never allowed
)

// Outcome is a result with its reason.
type Outcome struct {
	Result Result
	Why    string // error code, or what happened to the connection
}

// Err returns nil if the operation was acknowledged.
func (o Outcome) Err() error {
	if o.Result == Acknowledged {
		return nil
	}
	return errors.New(o.Why)
}

// ConnectionLost: the other side has closed the connection.
const ConnectionLost = "connection lost"

// Node returns the node that gets the next command.
func (c *Caller[N]) Node() N { return c.Nodes[c.At%len(c.Nodes)] }

// Disconnect closes the connection, if there is one.
func (c *Caller[N]) Disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// Next continues at the next node.
func (c *Caller[N]) Next() {
	c.Disconnect()
	c.At++
}

// Connect opens a connection if there is none.
func (c *Caller[N]) Connect() Outcome {
	if c.conn == nil {
		var err error
		if c.conn, err = c.Node().Dial(DialTimeout); err != nil {
			c.Next()
			return Outcome{Refused, "no connection"}
		}
	}
	return Outcome{}
}

// Do executes the operation and sets its result.
func (c *Caller[N]) Do(op *Operation) Outcome {
	op.Node = c.Node().Name()
	if out := c.Connect(); out.Result != Acknowledged {
		return out
	}
	if c.client == 0 {
		c.client = c.Recorder.NewClient()
	}
	op.Client, op.Call = c.client, c.Recorder.Now()
	out := c.send(op)
	op.Return, op.Known = c.Recorder.Now(), true
	if out.Result == UnknownOutcome {
		op.Return, op.Known = Forever, false
		c.client = 0
	}
	return out
}

// send sends the commands of the operation's verb.
func (c *Caller[N]) send(op *Operation) Outcome {
	args := []string{string(op.Verb), op.Key}
	switch op.Verb {
	case Pair:
		return c.transaction(op, "INCR")
	case Both:
		return c.transaction(op, "GET")
	case Swap:
		return c.swap(op)
	}
	if op.Arg != "" {
		args = append(args, op.Arg)
	}
	v, out := c.Command(ReplyTimeout, args...)
	if out.Result == Acknowledged {
		op.Reply = text(v)
	}
	return out
}

// transaction executes the command for both keys of a pair, in a MULTI.
func (c *Caller[N]) transaction(op *Operation, name string) Outcome {
	left, right := []string{name, op.Key + ":left"}, []string{name, op.Key + ":right"}
	values, out := c.Exchange(ReplyTimeout, Multi(left, right)...)
	if out.Result != Acknowledged {
		return out
	}
	both := values[3].Array
	if len(both) != 2 || both[0].Err() != nil || both[1].Err() != nil {
		return Outcome{UnexpectedReply, values[3].String()}
	}
	op.Reply = text(both[0]) + " " + text(both[1])
	return out
}

// swap changes the value, unless another client changes it in the meantime.
func (c *Caller[N]) swap(op *Operation) Outcome {
	values, out := c.Exchange(ReplyTimeout, []string{"WATCH", op.Key}, []string{"GET", op.Key})
	if out.Result == Acknowledged && values[0].Err() != nil {
		out = classify(values[:1])
	}
	if out.Result != Acknowledged {
		c.Disconnect() // this also ends WATCH
		if out.Result == UnknownOutcome {
			out.Result = Refused // nothing was written
		}
		return out
	}
	op.Old = text(values[1])
	op.Call = c.Recorder.Now()
	values, out = c.Exchange(ReplyTimeout, Multi([]string{"SET", op.Key, op.Arg})...)
	if out.Result != Acknowledged {
		return out
	}
	if values[2].Null {
		return Outcome{Aborted, "aborted"}
	}
	op.Reply = "OK"
	return out
}

// Multi puts commands between MULTI and EXEC.
func Multi(commands ...[]string) [][]string {
	return slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
}

// Command executes one command. It waits for the reply at most for timeout.
func (c *Caller[N]) Command(timeout time.Duration, args ...string) (resp.Value, Outcome) {
	values, out := c.Exchange(timeout, args)
	if len(values) == 0 {
		return resp.Value{}, out
	}
	return values[0], out
}

// Retry repeats commands until all of them have a result, or ctx ends. On a busy machine any
// command may fail without a fault. A second execution of the commands must do no harm.
func (c *Caller[N]) Retry(ctx context.Context, commands ...[]string) ([]resp.Value, error) {
	for {
		at := c.At
		values, out := c.Exchange(retryTimeout, commands...)
		for i := 0; i < len(values) && out.Result == Acknowledged; i++ {
			out = classify(values[:i+1])
		}
		if out.Result == Acknowledged || out.Result == UnexpectedReply || ctx.Err() != nil {
			return values, out.Err()
		}
		c.Leave(at)
		_ = await.Time(ctx, RefusedPause) // the next attempt is the last if ctx has ended
	}
}

// Leave continues at the next node, unless a broken connection has already led there.
func (c *Caller[N]) Leave(at int) {
	if c.At == at {
		c.Next()
	}
}

// Exchange sends all commands together and reads all replies. The last reply determines the
// outcome.
func (c *Caller[N]) Exchange(timeout time.Duration, commands ...[]string) ([]resp.Value, Outcome) {
	if out := c.Connect(); out.Result != Acknowledged {
		return nil, out
	}
	c.conn.SetTimeout(timeout)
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
		c.Next()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, Outcome{UnknownOutcome, "no reply"}
		}
		return nil, Outcome{UnknownOutcome, ConnectionLost}
	}
	return values, classify(values)
}

// classify returns the outcome that the last reply means. For EXECABORT, the first error before it
// counts.
func classify(values []resp.Value) Outcome {
	last := values[len(values)-1].Err()
	if last == nil {
		return Outcome{Acknowledged, ""}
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
		return Outcome{UnknownOutcome, code}
	case resp.ErrorReply(code).NotExecuted():
		return Outcome{Refused, code}
	}
	return Outcome{UnexpectedReply, last.Error()}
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

// Texts returns the elements of an array.
func Texts(v resp.Value) (all []string) {
	for _, element := range v.Array {
		all = append(all, element.Str)
	}
	return all
}
