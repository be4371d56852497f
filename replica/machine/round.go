package machine

import (
	"errors"
	"slices"
	"unsafe"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// A leader writes in rounds. Writes that arrive during a round wait for the next one. So several
// writes share one fsync, one message to each follower and one wake-up of the applier.
//
// A round ends when its entries are committed and on the local disk. If the followers are far away,
// the disk would be idle for most of that time. Then a round ends when its entries are on the local
// disk.

// farAway: the followers are far away if a commit takes more than farAway times as long as a write
// to the local disk.
const farAway = 4

type round struct {
	forwarded      []peer.Message // from followers, for the next round
	forwardedBytes int64
	isOwnFirst     bool     // see startRound
	write          uint64   // the newest write that needs an fsync
	far            bool     // the followers are far away
	probe          struct { // measures the time of one write
		seq         uint64 // 0 = no measurement
		last        uint64 // index of its last entry
		beganMicros int64
		diskMicros  int64 // time of the disk; 0 = not finished
	}
}

// queueForward keeps the writes of a follower for the next round. If stalled disks delay that, their clients time out
// and send new ones. So the oldest are dropped, as if the network had lost them.
func (m *Machine) queueForward(msg peer.Message) {
	r := &m.round
	r.forwarded = append(r.forwarded, msg)
	r.forwardedBytes += forwardBytes(&msg)
	if m.limits.MaxPinnedBytes == 0 {
		return
	}
	plan := fsm.PlanForKeys(int64(m.limits.MaxPinnedBytes)).WithKeys(int64(m.memory.pinned.used))
	for len(r.forwarded) > 1 && r.forwardedBytes > plan.MaxForwardedBytes() {
		r.forwardedBytes -= forwardBytes(&r.forwarded[0])
		r.forwarded[0] = peer.Message{}
		r.forwarded = r.forwarded[1:]
	}
}

// forwardBytes includes the refusals, because one turn may refuse all entries.
func forwardBytes(msg *peer.Message) int64 {
	const messageBytes = int64(unsafe.Sizeof(*msg))
	bytes := messageBytes
	for _, entry := range msg.Replica.Data {
		bytes += max(loggedBytes(entry), messageBytes)
	}
	return bytes
}

// startRound proposes all waiting writes. On the leader they wait for the applier, and only their effects wait for the
// end of the round. Waiting reads continue as soon as there is a leader. Behind long executions writes are postponed,
// so own and forwarded ones take turns to be the first.
func (m *Machine) startRound() {
	if m.Leads() && (m.staging.awaitsApplier() || m.pausesWrites()) {
		return
	}
	if m.round.isOwnFirst {
		m.proposeWaiting()
		m.appendForwarded()
	} else {
		m.appendForwarded()
		m.proposeWaiting()
	}
}

func (m *Machine) appendForwarded() {
	r := &m.round
	for i := range r.forwarded {
		m.forwarded(&r.forwarded[i])
	}
	r.forwarded, r.forwardedBytes = emptied(r.forwarded), 0
}

func (m *Machine) proposeWaiting() {
	if leader, _ := m.Core.Leader(); len(m.waiting) == 0 || leader == "" {
		return
	}
	// The reads go first, so that a write finds those of its chain.
	waiting := slices.DeleteFunc(dissolveBundles(m.waiting), func(b *batch.Batch) bool {
		if isRead(b) {
			m.reads.queue = append(m.reads.queue, b)
		}
		return isRead(b)
	})
	if m.holdsWrites() || m.awaitsPostponed() {
		m.waiting = waiting
		return
	}
	m.waiting = nil
	sortPostponedFirst(waiting)
	m.proposeAll(waiting)
}

func (m *Machine) roundOver() bool {
	hasClosedWindows := m.roomInWindows(0, command.AtOnce) != nil
	if hasClosedWindows || m.diskFull && errors.Is(m.Core.Room(), raft.ErrNoRoom) {
		return true // the round may never end, and the next one only refuses writes, or has a flush
	}
	r := &m.round
	return r.write <= m.persisted && (r.far || m.Core.AllCommitted())
}

// written records that a write was sent to the disk.
func (r *round) written(w *raft.Write, nowMicros int64) {
	if w.MustSync {
		r.write = w.Seq
	}
	if n := len(w.Entries); n > 0 && r.probe.seq == 0 {
		r.probe.seq, r.probe.last, r.probe.beganMicros, r.probe.diskMicros = w.Seq, w.Entries[n-1].Index, nowMicros, 0
	}
}

// durable records that write seq and all before it are on the disk.
func (r *round) durable(seq uint64, nowMicros int64) {
	if p := &r.probe; p.seq != 0 && p.seq <= seq && p.diskMicros == 0 {
		p.diskMicros = max(1, nowMicros-p.beganMicros)
	}
}

// committed records that the entries up to index are committed and on the disk. If that ends a measurement, it
// returns how much longer the commit has taken than the disk.
func (r *round) committed(index uint64, nowMicros int64) (micros int64, ok bool) {
	p := &r.probe
	if p.seq == 0 || p.diskMicros == 0 || p.last > index {
		return 0, false
	}
	p.seq, r.far = 0, nowMicros-p.beganMicros > farAway*p.diskMicros
	return nowMicros - p.beganMicros - p.diskMicros, true
}
