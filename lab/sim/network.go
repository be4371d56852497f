package sim

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
)

// network connects the nodes. As in package peer, there are two lanes per direction, and each
// keeps the order of its messages. But depending on the plan, the network also duplicates,
// reorders and repeats messages. The core must tolerate this.
type network struct {
	w     *World
	links [][]link // from, to
	spare []*envelope
}

// link is one direction between two nodes.
type link struct {
	rng          *rand.Rand
	cuts         int // number of faults that cut it
	lossPermille int64
	slowUs       int64
	lanes        [2]int64 // arrival time of the newest message of each lane
	sent         []peer.Message
}

const replayKept = 16 // number of messages per link that may be repeated

func (net *network) link(from, to *node) *link { return &net.links[from.index][to.index] }

func (net *network) init(w *World) {
	net.w = w
	net.links = make([][]link, len(w.nodes))
	for i := range net.links {
		net.links[i] = make([]link, len(w.nodes))
		for j := range net.links[i] {
			net.links[i][j].rng = w.plan.stream(streamLink, i, j)
		}
	}
}

func (w *World) node(id raft.NodeID) *node {
	for _, n := range w.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}

// delayUs returns a random duration for the next transmission.
func (l *link) delayUs(k *Knobs) int64 {
	return k.NetFloorUs + exponential(l.rng, k.NetUs) + l.slowUs
}

// lost reports whether the next transmission is lost.
func (l *link) lost(k *Knobs) bool {
	return l.cuts > 0 || l.rng.Int64N(1000) < k.LossPermille+l.lossPermille
}

// send sets the sender of a message and sends a copy. It returns false if the sender notices a
// failure, because the link is down or the queue is full.
func (net *network) send(from *node, msg *peer.Message) bool {
	w, k := net.w, &net.w.plan.Knobs
	to := w.node(msg.To)
	msg.From, msg.Incarnation = from.id, from.identity.Incarnation
	w.Stats.Messages++
	w.Marks.RemovedAnswered.reachIf(msg.Type == raft.MsgRemoved)
	l := net.link(from, to)
	if l.lost(k) || from.losesAppend(msg) {
		return l.rng.IntN(2) == 0
	}
	if msg.Replica.Type == peer.MsgForward { // a duplicate may arrive when the batch has reused the memory
		msg.Replica.Data = slices.Clone(msg.Replica.Data)
		for i, entry := range msg.Replica.Data {
			msg.Replica.Data[i] = slices.Clone(entry)
		}
	}
	lane := 0
	if msg.Type == raft.MsgAppend || len(msg.Entries)+len(msg.Replica.Data) > 0 {
		lane = 1
	}
	at := w.nowUs + l.delayUs(k)
	if !k.Reorder {
		at = max(at, l.lanes[lane])
	}
	l.lanes[lane] = at
	net.deliver(to, l, msg, at)
	if c := w.copied; c != nil && c.of == to {
		c.overhear(*msg, at-w.nowUs)
	}
	if k.DuplicatePermille > 0 && l.rng.Int64N(1000) < k.DuplicatePermille {
		w.Marks.Duplicate.reach()
		net.deliver(to, l, msg, at+l.delayUs(k))
	}
	if k.ReplayPermille > 0 {
		if len(l.sent) < replayKept {
			l.sent = append(l.sent, *msg)
		} else {
			l.sent[l.rng.IntN(replayKept)] = *msg
		}
		if l.rng.Int64N(1000) < k.ReplayPermille {
			w.Marks.Replay.reach()
			net.deliver(to, l, &l.sent[l.rng.IntN(len(l.sent))], at+exponential(l.rng, 1_000_000))
		}
	}
	return true
}

func (net *network) deliver(to *node, l *link, msg *peer.Message, atUs int64) {
	w := net.w
	var e *envelope
	if k := len(net.spare); k > 0 {
		e, net.spare = net.spare[k-1], net.spare[:k-1]
	} else {
		e = &envelope{net: net}
		e.run = e.arrive
	}
	e.to, e.link, e.incarnation = to, l, to.identity.Incarnation
	e.msg = *msg
	w.after(atUs-w.nowUs, e.run)
}

// envelope is a message that is being transmitted. There are many, so they are reused.
type envelope struct {
	net  *network
	to   *node
	link *link
	msg  peer.Message
	run  func()
	// incarnation is that of the receiver when the connection was made.
	incarnation uint64
}

func (e *envelope) arrive() {
	if e.link.cuts == 0 && e.to.up() && e.to.identity.Incarnation == e.incarnation {
		e.to.receive(&e.msg)
	}
	e.net.spare = append(e.net.spare, e)
}

// refuses reports whether the handshake with a peer fails because the peer is known with
// another incarnation.
func (n *node) refuses(id raft.NodeID, incarnation uint64) bool {
	m, known := n.machine.Core.Member(id)
	return known && m.Incarnation != 0 && m.Incarnation != incarnation
}

// isReplaced reports whether the node runs, and its own log has another incarnation for it.
func (n *node) isReplaced() bool { return n.up() && n.machine.Core.Status().Replaced }

// refusedAs stops the node for ever, if it still runs with this incarnation.
func (n *node) refusedAs(incarnation uint64) {
	n.w.Marks.RefusedIncarnation.reach()
	if n.identity.Incarnation == incarnation && n.up() {
		n.lost = true
		n.end("refused by the cluster")
	}
}

// callBack makes the handshake with a caller that this node does not know, as package peer does with
// a guest. This needs no message of the node.
func (n *node) callBack(caller *node) {
	k, l := &n.w.plan.Knobs, n.w.net.link(n, caller)
	if _, known := n.machine.Core.Member(caller.id); known || l.lost(k) {
		return
	}
	n.after(l.delayUs(k), func() {
		if caller.up() && caller.refuses(n.id, n.identity.Incarnation) {
			n.refusedAs(n.identity.Incarnation)
		}
	})
}

// receive processes a message from a peer. The data of messages of package replica are copied, as
// if package peer had decoded them.
func (n *node) receive(msg *peer.Message) {
	w, r := n.w, &msg.Replica
	if r.Type != 0 {
		w.trace.mix(uint64(r.Type), uint64(n.index), msg.Term, r.Result, 0, uint64(len(r.Data)))
	} else {
		w.trace.mix(uint64(msg.Type), uint64(n.index), msg.Term, msg.Index, msg.LogIndex, uint64(len(msg.Entries)))
	}
	from := w.node(msg.From)
	if n.refuses(from.id, msg.Incarnation) {
		from.refusedAs(msg.Incarnation)
		return
	}
	// The handshake refuses each removed node. Here the core answers them. But it gets no message of a stale node, and
	// a replaced node ignores the answer.
	if n.machine.Core.Removed(from.id) && (r.Type == peer.MsgRejoin || from.isReplaced()) {
		from.endAsRemoved()
		return
	}
	if from.up() && from.refuses(n.id, n.identity.Incarnation) {
		n.callBack(from)
	}
	if r.Type != peer.MsgHashes { // these are frequent, and the receiver only reads them
		r.Data = slices.Clone(r.Data)
		for i := range r.Data {
			r.Data[i] = bytes.Clone(r.Data[i])
		}
	}
	if w.tracing() && r.Type != peer.MsgHashes && msg.Type != raft.MsgHeartbeat && msg.Type != raft.MsgHeartbeatReply {
		w.tracef("%s -> %s %s", msg.From, n.id, describe(msg))
	}
	n.inbox = slices.Grow(n.inbox, 1)[:len(n.inbox)+1] // append would copy the large item twice
	item := &n.inbox[len(n.inbox)-1]
	item.event = nil
	item.msg = *msg
	n.wakeLoop()
}

// processEnded tells the other nodes that a process has ended. The kernel closes its sockets,
// unless the network is cut or the whole machine is down.
func (net *network) processEnded(gone *node) {
	for _, n := range net.w.nodes {
		if n == gone {
			continue
		}
		l := net.link(gone, n)
		if l.cuts > 0 || l.rng.IntN(4) == 0 {
			continue
		}
		net.w.after(l.delayUs(&net.w.plan.Knobs), func() {
			if n.up() {
				n.post(func(m *machine.Machine) { m.Core.PeerDown(gone.id) })
			}
		})
	}
}
