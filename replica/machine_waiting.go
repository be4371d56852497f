package replica

import (
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/peer"
)

// waiters has what the machine knows about clients in blocking commands. The clients wait in the
// state (see package fsm). If a client disconnects, its node writes an entry that removes it. If a
// node fails, the leader does this for all its clients.
type waiters struct {
	nodes []uint64          // the boot number of each process with waiting clients
	heard map[uint64]int64  // on the leader: when each process sent its last message, in upMs
	gone  map[uint64]*Batch // disconnected clients by Waiting.Since, until the state has removed them
	// failed has the commands of gone that got no answer in time. retry sends all of them in one entry.
	// With one entry for each, a cluster that is slow would get more entries than it can commit, for ever.
	failed []fsm.Command
	retry  *Batch
}

// GiveUp reports that a client has disconnected that waits since this index.
func (m *Machine) GiveUp(since uint64) {
	m.waiters.gone[since] = m.submitGone([]fsm.Command{{Gone: &fsm.Gone{Since: since}}})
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
			w.failed = append(w.failed, b.Commands...)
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
	if w.retry == nil && len(w.failed) > 0 {
		w.retry, w.failed = m.submitGone(w.failed), nil
	}
}

// waitingBoot returns this process's boot number if clients of it wait. Each message contains it.
func (m *Machine) waitingBoot() uint64 {
	if slices.Contains(m.waiters.nodes, m.boot) {
		return m.boot
	}
	return 0
}

func (m *Machine) heardWaiting(msg *peer.Message) {
	if msg.Waiting != 0 {
		m.waiters.heard[msg.Waiting] = m.upMs()
	}
}

func (m *Machine) tickWaiters() {
	w := &m.waiters
	if len(w.nodes)+len(w.heard)+len(w.gone) == 0 && w.retry == nil {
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
