package sim

import "math/rand/v2"

// oneWrite is a client that writes once.
type oneWrite struct{ sent bool }

func (o *oneWrite) connected() {}

func (o *oneWrite) next(*rand.Rand) [][][]byte {
	if o.sent {
		return nil
	}
	o.sent = true
	// No plan sends an entry of this length in pieces. They would take longer than a round of lastWrites.
	return [][][]byte{words("SET", "z", "1")}
}

// newWriter returns a client of a node that sends nothing by itself. Writers of different kinds have
// different sources of random numbers.
func (w *World) newWriter(n *node, kind int) *client {
	c := &client{w: w, index: len(w.users), rng: w.plan.stream(streamClient, kind+n.index, 0), node: n, done: true}
	w.users = append(w.users, c)
	return c
}

// writeOnce sends a write on a new connection.
func (c *client) writeOnce() {
	c.disconnect()
	c.work = &oneWrite{}
	c.open(c.node)
	c.send()
}

// lastWrites sends a write to every member that is up. A cluster that agrees but accepts no
// writes is not healthy. The outcome of a write may be unknown once, if a snapshot replaced its
// entry, but not repeatedly.
type lastWrites struct {
	writers []*client
	rounds  int
}

// done reports whether all members have accepted a write. If not, it sends the missing writes
// again.
func (l *lastWrites) done(w *World) bool {
	if l.rounds == 0 {
		for _, n := range w.nodes {
			if w.isMember(n.id) && n.up() {
				l.writers = append(l.writers, w.newWriter(n, 1<<18))
			}
		}
	}
	all := true
	for _, c := range l.writers {
		if c.outcome == outcomeDone || !c.node.up() {
			continue
		}
		all = false
		if l.rounds == 3 {
			w.fail("liveness", "%s does not accept a write, although there are no faults", c.node.id)
			return false
		}
		c.writeOnce()
	}
	l.rounds++
	return all
}
