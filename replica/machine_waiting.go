package replica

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
	nodes []uint64          // the boot number of each process with waiting clients
	heard map[uint64]int64  // on the leader: when each process sent its last message, in upMs
	gone  map[uint64]*Batch // disconnected clients by Waiting.Since, until the state has removed them
	// later has the commands of gone that got no answer in time, and those of Replied. retry sends all of
	// them in one entry. With one entry for each, a cluster that is slow would get more entries than it
	// can commit, for ever.
	later []fsm.Command
	retry *Batch
	// mayWaitUntilMs is the deadline of the newest blocking command. Until then its client may wait
	// although nodes does not say so yet.
	mayWaitUntilMs int64
}

// GiveUp reports that a client has disconnected that waits since this index.
func (m *Machine) GiveUp(since uint64) {
	m.waiters.gone[since] = m.submitGone([]fsm.Command{{Gone: &fsm.Gone{Since: since}}})
}

// Replied reports that a client has got the reply of a Served. Its waiter is removed with the next
// tick. An entry at once would begin a round, and the client's next command would wait for its end.
func (m *Machine) Replied(since uint64) {
	m.waiters.later = append(m.waiters.later, fsm.Command{Gone: &fsm.Gone{Since: since}})
}

func (m *Machine) submitGone(commands []fsm.Command) *Batch {
	b := NewBatch()
	b.Commands = commands
	b.Prepare()
	m.Submit(b)
	return b
}

// retryGone submits again what was not committed in time, for example because there was no leader.
func (m *Machine) retryGone() {
	w := &m.waiters
	isAnswered := func(b *Batch) bool {
		if !b.Answered() {
			return false
		}
		if b.Index == 0 {
			w.later = append(w.later, b.Commands...)
		}
		return true
	}
	for _, since := range sortedKeys(w.gone) {
		if isAnswered(w.gone[since]) {
			delete(w.gone, since)
		}
	}
	if w.retry != nil && isAnswered(w.retry) {
		w.retry = nil
	}
	if w.retry == nil && len(w.later) > 0 {
		w.retry, w.later = m.submitGone(w.later), nil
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
	if slices.Contains(m.waiters.nodes, m.boot) || m.upMs() < m.waiters.mayWaitUntilMs || m.HearsChanges {
		return m.boot
	}
	return 0
}

// heardWaiting records whether clients of the sender wait. Then it needs each commit at once. Otherwise
// it would learn of a push at another node only with the next heartbeat.
func (m *Machine) heardWaiting(msg *peer.Message) {
	if msg.Type == raft.MsgAppendReply {
		m.Core.SetEager(msg.From, msg.Waiting != 0)
	}
	if msg.Waiting != 0 {
		m.waiters.heard[msg.Waiting] = m.upMs()
	}
}

func (m *Machine) tickWaiters() {
	w := &m.waiters
	if len(w.nodes)+len(w.heard)+len(w.gone)+len(w.later) == 0 && w.retry == nil {
		return
	}
	m.retryGone()
	// The time without a message counts from when the clients began to wait or this node became the leader.
	maps.DeleteFunc(w.heard, func(boot uint64, _ int64) bool { return !m.leads() || !slices.Contains(w.nodes, boot) })
	if !m.leads() {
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
