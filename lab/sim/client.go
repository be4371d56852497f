package sim

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"redoubt/resp"
)

// client is a user of the cluster. It has one connection, sends pipelines of commands and waits
// for the replies. It never sends a command twice.
type client struct {
	w      *World
	index  int
	rng    *rand.Rand
	work   workload
	node   *node
	number int // of the connection
	s      *session

	waiting []*operation // sent, but not answered
	ran     []execution  // executed commands whose replies have not arrived, in order
	conn    connection
	replies []byte
	last    [2]int64 // arrival time of the newest bytes, to the server and back
	done    bool
	outcome outcome // of the newest operation
}

// operation is one command of a client.
type operation struct {
	user     int
	args     [][]byte
	reply    []byte
	outcome  outcome
	executed bool  // with this reply, although the client did not receive it
	call     int64 // moment at which it was sent
	ret      int64 // moment at which it was answered
}

type outcome uint8

const (
	outcomePending outcome = iota
	outcomeDone
	outcomeUnknown // may have been executed, or may be executed later
	outcomeNever   // certainly not executed
)

func (c *client) start() { c.w.after(c.rng.Int64N(1_000_000), c.think) }

// again continues after a pause.
func (c *client) again() {
	if beatUs := c.w.plan.Knobs.ThinkUs; c.w.plan.Lockstep {
		c.w.after(beatUs-c.w.nowUs%beatUs, c.think)
		return
	}
	c.w.after(exponential(c.rng, c.w.plan.Knobs.ThinkUs)+1, c.think)
}

// think connects if necessary and sends the next pipeline.
func (c *client) think() {
	if c.w.healed || c.done {
		c.done = true
		return
	}
	if c.w.nowUs < c.w.idleUntilUs {
		c.w.after(100_000, c.think)
		return
	}
	if c.s == nil || c.rng.IntN(20) == 0 {
		c.connect()
		return
	}
	c.send()
}

func (c *client) connect() {
	c.disconnect()
	n := pick(c.rng, c.w.nodes...)
	if c.w.plan.Lockstep && c.rng.IntN(4) > 0 {
		n = c.w.nodes[c.w.plan.Seed%uint64(c.w.plan.Nodes)]
	}
	c.w.after(c.delayUs(), func() {
		if !n.up() || n.paused() {
			c.again()
			return
		}
		c.open(n)
		c.send()
	})
}

// open begins a connection to a node that is running.
func (c *client) open(n *node) {
	c.number++
	c.node, c.replies, c.ran, c.conn = n, nil, nil, connection{}
	c.work.connected()
	c.s = n.open(c, c.number)
}

// disconnect closes the connection on the client's side.
func (c *client) disconnect() {
	if s := c.s; s != nil {
		c.s = nil
		s.disconnect()
	}
}

// disconnected is called when the connection is closed.
func (c *client) disconnected(s *session) {
	if c.s == s {
		c.s = nil
	}
	if len(c.waiting) > 0 && s.number == c.number {
		c.w.Marks.HungUpWithReplies.reach()
		for i, op := range c.waiting {
			if i < len(c.ran) { // executed, but the reply was lost
				op.reply, op.executed = c.ran[i].reply, classify(c.ran[i].reply) == outcomeDone
			}
			c.settle(op, outcomeUnknown)
		}
		c.waiting = nil
		c.again()
	}
}

func (c *client) delayUs() int64 { return exponential(c.rng, c.w.plan.Knobs.ClientUs) + 1 }

// send writes the next pipeline.
func (c *client) send() {
	if c.s == nil {
		c.again()
		return
	}
	ops := c.work.next(c.rng)
	if len(ops) == 0 {
		c.done = true
		return
	}
	var out []byte
	for _, args := range ops {
		out = resp.AppendCommand(out, args...)
		c.waiting = append(c.waiting, &operation{user: c.index, args: args, call: c.w.moment()})
	}
	if c.w.plan.Overlap {
		c.trickle(ops)
	} else {
		c.write(out)
	}
	s := c.s
	c.w.after(c.w.plan.Knobs.ClientTimeoutMs*1000, func() {
		if c.s == s && len(c.waiting) > 0 {
			c.timeout(s)
		}
	})
}

// write sends bytes, which arrive after the earlier ones.
func (c *client) write(out []byte) {
	s, at := c.s, max(c.w.nowUs+c.delayUs(), c.last[0])
	c.last[0] = at
	c.w.after(at-c.w.nowUs, func() { c.deliver(s, out) })
}

// deliver passes bytes to the server, in one or two pieces.
func (c *client) deliver(s *session, out []byte) {
	if c.w.plan.Knobs.SplitReads && len(out) > 1 && c.rng.IntN(2) == 0 {
		cut := 1 + c.rng.IntN(len(out)-1)
		first, rest := out[:cut], out[cut:]
		c.last[0] = max(c.last[0], c.w.nowUs+1)
		c.w.after(0, func() {
			s.node.inProcess(s.processNo, func() { s.input(first); s.input(rest) })
		})
		return
	}
	s.node.inProcess(s.processNo, func() { s.input(out) })
}

// timeout stops waiting for replies.
func (c *client) timeout(s *session) {
	c.w.Marks.ClientTimeout.reach()
	c.disconnect()
	if len(c.waiting) > 0 {
		c.disconnected(s)
	}
}

// receiveLater delivers bytes of the server to the client after a delay.
func (c *client) receiveLater(s *session, b []byte) {
	b = bytes.Clone(b)
	at := max(c.w.nowUs+c.delayUs(), c.last[1])
	c.last[1] = at
	c.w.after(at-c.w.nowUs, func() {
		if c.s == s {
			c.receive(b)
		}
	})
}

func (c *client) receive(b []byte) {
	c.replies = append(c.replies, b...)
	for len(c.waiting) > 0 {
		reply, rest, complete := resp.CutReply(c.replies)
		if !complete {
			return
		}
		op := c.waiting[0]
		c.waiting = c.waiting[1:]
		op.reply = slices.Clip(reply)
		c.compare(op)
		c.replies = rest
		c.settle(op, classify(op.reply))
	}
	if len(c.replies) > 0 {
		c.w.fail("session", "client %d received %q, for which it sent no command", c.index, c.replies)
	}
	c.again()
}

func (c *client) settle(op *operation, o outcome) {
	op.outcome, op.ret, c.outcome = o, c.w.moment(), o
	if o == outcomeDone {
		c.w.Stats.Operations++
	}
	if c.w.plan.Registers {
		c.w.oracle.history = append(c.w.oracle.history, op)
	}
}

// moment returns the number of the current step. It orders events more finely than the clock.
func (w *World) moment() int64 { return int64(w.Stats.Events) }

// classify returns the outcome that a reply states.
func classify(reply []byte) outcome {
	switch {
	case bytes.HasPrefix(reply, []byte("-UNCERTAIN")):
		return outcomeUnknown
	case bytes.HasPrefix(reply, []byte("-")) && resp.ErrorReply(reply[1:]).NotExecuted():
		return outcomeNever
	}
	return outcomeDone
}
