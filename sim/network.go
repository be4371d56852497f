package sim

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"

	"redoubt/peer"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/wal"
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
	if l.lost(k) {
		return l.rng.IntN(2) == 0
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
				n.post(func(m *replica.Machine) { m.Core.PeerDown(gone.id) })
			}
		})
	}
}

// transfer is the transmission of a snapshot file to a follower.
type transfer struct {
	from, to               *node
	fromProcess, toProcess uint64
	run                    uint64 // of the sender's machine
	msg                    peer.Message
	file                   wal.SnapshotFile
	raw                    []byte
	receiver               *wal.SnapshotReceiver
	tries                  int  // consecutive attempts without progress
	over                   bool // finished, or replaced by the transfer of a newer snapshot
}

const transferTries = 5

// sendSnapshot sends the newest snapshot file to a follower, like the replica and package peer.
func (n *node) sendSnapshot(id raft.NodeID, run uint64) {
	_, term := n.machine.Core.Leader()
	t := &transfer{from: n, to: n.w.node(id), fromProcess: n.processNo, run: run}
	ok := n.onDisk(func() error {
		file, exists, err := n.dir.LatestSnapshot()
		if err != nil || !exists {
			return err
		}
		f, err := file.OpenRaw()
		if err != nil {
			return err
		}
		defer f.Close()
		t.file = file
		t.raw, err = io.ReadAll(f)
		return err
	})
	if !ok {
		return
	}
	t.msg.Message = raft.Message{Type: raft.MsgSnapshot, From: n.id, To: id, Term: term, Incarnation: n.identity.Incarnation, Snapshot: &t.file.Meta}
	if t.raw == nil {
		t.finish(false)
		return
	}
	n.w.Marks.SnapshotSent.reach()
	if older := n.sending[t.to.index]; older != nil {
		older.release()
		older.finish(false)
	}
	n.sending[t.to.index] = t
	n.w.tracef("%s sends %s the snapshot of entry %d", n.id, id, t.file.Meta.Index)
	t.dial()
}

// finish reports the result to the sender.
func (t *transfer) finish(ok bool) {
	if t.over {
		return
	}
	t.over = true
	n := t.from
	n.w.tracef("the snapshot from %s to %s has ended, complete: %v", n.id, t.to.id, ok)
	if n.up() && n.processNo == t.fromProcess {
		n.after(0, func() { n.post(func(m *replica.Machine) { m.SnapshotSent(t.msg.To, t.run, ok) }) })
	}
}

// hop runs the next step on the other side, or breaks the connection.
func (t *transfer) hop(from, to *node, step func()) {
	w := from.w
	l := w.net.link(from, to)
	w.after(l.delayUs(&w.plan.Knobs)+exponential(l.rng, w.plan.Knobs.PieceUs), func() {
		if t.over {
			t.release()
			return
		}
		alive := t.from.up() && t.from.processNo == t.fromProcess && t.to.up() && (t.toProcess == 0 || t.to.processNo == t.toProcess)
		if !alive || l.lost(&w.plan.Knobs) || t.to.paused() {
			t.broken()
			return
		}
		step()
	})
}

// broken connects again to continue the transfer.
func (t *transfer) broken() {
	t.release()
	t.tries++
	if t.tries > transferTries {
		t.finish(false)
		return
	}
	t.from.w.Marks.TransferBroken.reach()
	t.from.w.tracef("the stream of the snapshot from %s to %s breaks", t.from.id, t.to.id)
	t.from.w.after(100_000, t.dial)
}

// release closes the receiver's file.
func (t *transfer) release() {
	if t.receiver != nil && t.to.up() && t.to.processNo == t.toProcess {
		t.receiver.Close()
		if t.to.receipt == t {
			t.to.receipt = nil
		}
	}
	t.receiver = nil
}

func (t *transfer) dial() {
	if t.over {
		return
	}
	t.toProcess = 0
	t.hop(t.from, t.to, func() {
		to := t.to
		if t.from.refuses(to.id, to.identity.Incarnation) || to.refuses(t.from.id, t.from.identity.Incarnation) {
			t.finish(false)
			return
		}
		t.toProcess = to.processNo
		if other := to.receipt; other != nil && other != t {
			if other.from != t.from && t.msg.Term <= other.msg.Term {
				t.finish(false)
				return
			}
			other.release()
		}
		var offset int64
		ok := to.onDisk(func() (err error) {
			t.receiver, offset, err = to.dir.ReceiveSnapshot(t.file.ID, t.file.Meta, t.file.Size)
			return t.received(err)
		})
		if !ok || t.receiver == nil {
			t.finish(false)
			return
		}
		to.receipt = t
		if offset > 0 {
			to.w.Marks.TransferResumed.reach()
		}
		t.hop(to, t.from, func() { t.chunk(offset) })
	})
}

// replay sends the message about the snapshot again, as if the answer had been lost.
func (t *transfer) replay() {
	w := t.from.w
	rng := w.net.link(t.from, t.to).rng
	if rng.Int64N(1000) >= 10*w.plan.Knobs.ReplayPermille {
		return
	}
	t.to.after(exponential(rng, 1_000_000), func() {
		w.Marks.SnapshotReplayed.reach()
		t.to.receive(&t.msg)
	})
}

// misplace sends a chunk with a wrong offset before the next correct one.
func (t *transfer) misplace(offset int64) {
	w := t.from.w
	rng := w.net.link(t.from, t.to).rng
	if rng.Int64N(1000) >= w.plan.Knobs.DuplicatePermille {
		return
	}
	at := rng.Int64N(t.file.Size)
	if at == offset {
		return
	}
	w.Marks.ChunkMisplaced.reach()
	if err := t.receiver.Append(t.raw[at:min(t.file.Size, at+int64(w.plan.Knobs.ChunkBytes))], at); !errors.Is(err, wal.ErrSnapshotOffset) {
		w.fail("order of chunks", "%s accepts bytes at offset %d of a snapshot instead of %d: %v", t.to.id, at, offset, err)
	}
}

// received distinguishes a disk failure, which ends the process, from a refused snapshot.
func (t *transfer) received(err error) error {
	if err == nil || errors.Is(err, errInjected) {
		return err
	}
	if t.receiver != nil {
		t.receiver.Close()
		t.receiver = nil
	}
	return nil
}

func (t *transfer) chunk(offset int64) {
	size := min(int64(t.from.w.plan.Knobs.ChunkBytes), t.file.Size-offset)
	t.hop(t.from, t.to, func() {
		to := t.to
		if to.receipt != t {
			t.broken()
			return
		}
		done := false
		ok := to.onDisk(func() error {
			if size > 0 {
				t.misplace(offset)
				if err := t.receiver.Append(t.raw[offset:offset+size], offset); err != nil {
					return t.received(err)
				}
			}
			if done = offset+size == t.file.Size; done {
				_, err := t.receiver.Commit()
				return t.received(err)
			}
			return nil
		})
		switch {
		case !ok:
			t.broken()
		case t.receiver == nil:
			to.receipt = nil
			t.finish(false)
		case done:
			to.receipt = nil
			t.receiver = nil
			to.w.Marks.SnapshotReceived.reach()
			leads, _ := t.from.leads()
			to.w.Marks.TransferAcrossLeaders.reachIf(!leads)
			if to.w.gotSnapshot(to); !to.up() {
				t.broken()
				return
			}
			to.receive(&t.msg)
			t.replay()
			t.hop(to, t.from, func() { t.finish(true) })
		default:
			t.tries = 0
			t.hop(to, t.from, func() { t.chunk(offset + size) })
		}
	})
}
