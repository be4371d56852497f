package machine

import (
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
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
	sent  *Batch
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
		w.sent = NewBatch()
		w.sent.Commands, w.later = w.later, nil
		w.sent.Prepare()
		m.Submit(w.sent)
	}
}

// submitted records a batch that ends with a blocking command.
func (w *waiters) submitted(b *Batch) {
	if n := len(b.Commands); n > 0 && b.Commands[n-1].Waiting != nil {
		w.mayWaitUntilMs = b.deadlineMs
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

// This file handles batches whose last command is blocked, see fsm.Waiting.

// Served is what an entry has done for a blocking command. A connection that uses Reply must call Node.Replied.
type Served struct {
	Since uint64 // the log index at which the client began to wait
	Index uint64 // of the entry that has served the client
	// Reply is fsm.Store.FinalReply. It belongs to the state; do not change it. nil: send the command again.
	Reply []byte
	// ExpectedBytes is fsm.Woken.ExpectedBytes.
	ExpectedBytes int
}

// waits records whether the last command of a batch is blocked.
func (a *Applier) waits(b *Batch, w *fsm.Wait) {
	if last := b.Commands[len(b.Commands)-1].Waiting; last != nil {
		delete(a.waiting, last.Since)
	}
	b.Wait = waitOf(b, w)
	if b.Wait != nil {
		a.waiting[b.Wait.Since] = b.Wake
	}
}

// waitOf returns how the last command of a batch waits, or nil. w is from the result of the batch.
func waitOf(b *Batch, w *fsm.Wait) *fsm.Wait {
	if len(b.Commands) == 0 || b.Commands[len(b.Commands)-1].Waiting == nil {
		return nil
	}
	return w
}

// waitsLate records a client of this node that waits in the state although it already got an
// answer, because its timeout had ended.
func (a *Applier) waitsLate(entry []byte, w *fsm.Wait) {
	if w != nil {
		if o, _ := fsm.EntryOrigin(entry); o.Boot == a.boot {
			a.unanswered = append(a.unanswered, w.Since)
		}
	}
}

// wakeClient wakes a client, if it waits at this node. It gets nil if there is nothing to tell it.
func (a *Applier) wakeClient(served Served) {
	wake := a.waiting[served.Since]
	delete(a.waiting, served.Since)
	switch {
	case wake == nil:
	case served.Reply == nil && served.ExpectedBytes == 0:
		wake(nil)
	default:
		wake(new(served))
	}
}

// wakeAllAfterSnapshot is called when a snapshot has replaced the state. All waiting clients of this node
// send their commands again. The snapshot may contain other waiters of this node whose clients
// already got an answer. These are added to unanswered.
func (a *Applier) wakeAllAfterSnapshot() {
	for _, since := range a.store.WaitingSince(a.boot) {
		if a.waiting[since] == nil {
			a.unanswered = append(a.unanswered, since)
		}
	}
	for _, since := range slices.Sorted(maps.Keys(a.waiting)) {
		a.waiting[since](nil)
	}
	clear(a.waiting)
}
