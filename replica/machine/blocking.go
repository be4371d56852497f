package machine

import (
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// waiters has what the machine knows about clients in blocking commands. The clients wait in the
// state (see package fsm). If a client disconnects, its node writes an entry that removes it. If a
// node fails, the leader does this for all its clients.
type waiters struct {
	nodes []uint64         // the boot number of each process with waiting clients
	heard map[uint64]int64 // on the leader: when each process sent its last message, in upMs
	// later has a Gone for each client that the state must remove. They leave in one entry, when the batch sent has
	// its answer. With one entry for each, a cluster that is slow would get more entries than it can commit, for ever.
	// And a long value would go to each client of a crowd that has left, and come back.
	later []fsm.Command
	sent  *batch.Batch
	// mayWaitUntilMs is the deadline of the newest blocking command. Until then its client may wait
	// although nodes does not say so yet.
	mayWaitUntilMs int64
}

// GiveUp reports that a client has disconnected that waits since this index.
func (m *Machine) GiveUp(since uint64) {
	gone := fsm.Command{Gone: &fsm.Gone{Since: since}}
	m.waiters.later = append(m.waiters.later, gone)
	m.sendGone()
}

// Replied reports that a client has got the reply of a Served. Its waiter is removed with the next
// tick. An entry at once would begin a round, and the client's next command would wait for its end.
func (m *Machine) Replied(since uint64) {
	m.waiters.later = append(m.waiters.later, fsm.Command{Gone: &fsm.Gone{Since: since}})
}

// sendGone also repeats what was not committed in time, for example because there was no leader.
func (m *Machine) sendGone() {
	w := &m.waiters
	if w.sent != nil && w.sent.Answered() {
		if w.sent.Index == 0 {
			w.later = append(w.later, w.sent.Commands...)
		}
		w.sent = nil
	}
	if w.sent == nil && len(w.later) > 0 {
		w.sent = batch.New()
		w.sent.Commands, w.later = w.later, nil
		w.sent.Prepare()
		m.Submit(w.sent)
	}
}

// submitted records a batch that ends with a blocking command.
func (w *waiters) submitted(b *batch.Batch) {
	if n := len(b.Commands); n > 0 && b.Commands[n-1].Waiting != nil {
		w.mayWaitUntilMs = b.DeadlineMs
	}
}

// waitingBoot returns this process's boot number if clients of it may wait. Each message contains it.
func (m *Machine) waitingBoot() uint64 {
	if m.LacksState() { // it reports no applied entries, so a new leader would not see that it stands still
		return 0
	}
	if slices.Contains(m.waiters.nodes, m.boot) || m.upMs() < m.waiters.mayWaitUntilMs || m.HearsChanges {
		return m.boot
	}
	return 0
}

// heardWaiting records whether clients of the sender wait. Then it needs each commit at once. Otherwise
// it would learn of a push at another node only with the next heartbeat.
//
// A member that stands still counts as silent. It can neither serve its waiters nor remove them, so each would keep an
// element from the clients of other nodes.
func (m *Machine) heardWaiting(msg *peer.Message) {
	if msg.Type == raft.MsgAppendReply {
		m.Core.SetEager(msg.From, msg.Waiting != 0)
	}
	isLeftBehind := m.standsStill(msg.From) && m.caughtUp() // a slow entry may stop the members at different reports
	if msg.Waiting != 0 && !isLeftBehind {
		m.waiters.heard[msg.Waiting] = m.upMs()
	}
}

func (m *Machine) tickWaiters() {
	w := &m.waiters
	if len(w.nodes)+len(w.heard)+len(w.later) == 0 && w.sent == nil {
		return
	}
	m.sendGone()
	// The time without a message counts from when the clients began to wait or this node became the leader.
	maps.DeleteFunc(w.heard, func(boot uint64, _ int64) bool { return !m.Leads() || !slices.Contains(w.nodes, boot) })
	if !m.Leads() {
		return
	}
	for _, boot := range w.nodes {
		heardMs, known := w.heard[boot]
		switch {
		case boot == m.boot:
		case !known:
			w.heard[boot] = m.upMs()
		case m.expiredMs()-heardMs > m.limits.TimeoutMs:
			if _, err := m.append(fsm.AppendEntry(nil, []fsm.Command{{Gone: &fsm.Gone{Boot: boot}}})); err == nil {
				w.heard[boot] = m.upMs()
			}
		}
	}
}
