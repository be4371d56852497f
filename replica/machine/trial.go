package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/resp"
)

// Nobody can refuse an entry that is in the log. So the leader executes a large command before it appends it. That is
// the trial of the command (see fsm/trial.go). A command that the leader cannot finish reaches no log, so no other node
// and no later start meets it.
//
//  1. The leader appends an announcement. It is an entry with only the time. Then it appends nothing for a while.
//  2. Its applier executes the command as the next entry, and tells nobody of the changes (trial_applier.go).
//  3. If that succeeds, the leader appends the entry. Otherwise an empty entry takes its index, and the client gets
//     an error. An entry with the present time follows in both cases, because reads may wait for it.
//  4. When the entry is committed, the applier keeps the state. If the trial is canceled first, it loads the old one.
//
// The other members only apply their log. While that ends with an announcement, their clients do not time out.

const (
	// maxTrialStallMs is how long the cluster waits for an applier that shows no progress.
	maxTrialStallMs = 30_000
	// maxTrialQueueMs is how long the trials from one queue of forwarded writes may take. The other large commands must
	// then be sent again, which their nodes do only if the clients still wait.
	maxTrialQueueMs = 10_000
	// maxLostLeaders keeps a command that ends its leader from ending all members in turn.
	maxLostLeaders = 2
)

// announcementOrigin belongs to no process.
var announcementOrigin = fsm.Origin{Seq: 1}

type trialPhase uint8

const (
	noTrial        trialPhase = iota
	trialAnnounced            // the applier has not got all entries before it
	trialRunning
	trialEnded    // its result waits for the log
	trialAppended // the entry is not committed yet
)

// trials is what the machine knows about trials.
type trials struct {
	isAnnounced bool // by the last entry of the log, and the leader has not sent a later one

	executesUntilMs int64 // until then, the leader is taken to work on a long execution

	// Only used by the leader.
	trial
	isApplierBusy bool   // it has not ended the newest Trial, which may be canceled
	refusedIndex  uint64 // of the newest trial that was not appended; the applier may hang or reload before it

	progress   uint64 // of the applier
	progressMs int64  // when it last changed, or the trial began
}

type trial struct {
	phase   trialPhase
	entry   raft.Entry
	from    raft.NodeID // has the client
	errText string
}

// holdsLog reports whether the next index of the log is reserved.
func (t *trial) holdsLog() bool { return t.phase != noTrial && t.phase != trialAppended }

// announceTrial begins the trial of an entry that a member has proposed.
func (m *Machine) announceTrial(entry []byte, from raft.NodeID) error {
	if m.stagesEntries() || m.trials.isApplierBusy || m.applied < min(m.trials.refusedIndex, m.Core.LastIndex()) {
		return raft.ErrBusy
	}
	index, err := m.announce()
	if err != nil {
		return err
	}
	fsm.Stamp(entry, m.stamp.ms(), m.newSeed())
	m.round.isOwnFirst, m.trials.progressMs = from != m.Core.ID(), m.upMs()
	m.trials.trial = trial{
		phase: trialAnnounced, from: from,
		entry: raft.Entry{Type: raft.EntryCommand, Index: index + 1, Term: m.stamp.term, Data: entry},
	}
	return nil
}

// announce appends an announcement, and returns its index.
func (m *Machine) announce() (uint64, error) {
	announcement := fsm.AppendEntry(nil, nil)
	fsm.SetOrigin(announcement, announcementOrigin)
	return m.append(announcement)
}

// delaysWrites reports whether the leader takes no write now. That lasts until the entry of the trial is committed,
// because the next write may need a trial too.
func (t *trials) delaysWrites() bool { return t.phase != noTrial }

// TrialEnded takes the result of a Trial. errText is "" if the command has passed.
func (m *Machine) TrialEnded(errText string) {
	t := &m.trials
	t.isApplierBusy = false
	if t.phase == trialRunning {
		t.phase, t.errText = trialEnded, errText
	}
}

// continueTrial is called in each turn, before the core is flushed.
func (m *Machine) continueTrial() {
	t := &m.trials
	if progress := m.applied + m.ApplierProgress; progress != t.progress {
		t.progress, t.progressMs = progress, m.upMs()
	}
	if t.phase == noTrial {
		return
	}
	status := m.Core.Status()
	switch {
	case !m.Leads() || status.Term != t.entry.Term:
		m.cancelTrial()
	case t.phase == trialAppended:
	case status.LastIndex+1 != t.entry.Index: // a change of the members has taken the index
		m.cancelTrial()
	case t.phase == trialEnded:
		m.appendTrial()
	case m.upMs()-t.progressMs > maxTrialStallMs:
		m.cancelTrial()
	}
}

// handOverTrial is called after the applier has got the committed entries.
func (m *Machine) handOverTrial() {
	switch t := &m.trials; {
	case t.phase == trialAnnounced && m.handed+1 == t.entry.Index:
		t.phase, t.isApplierBusy = trialRunning, true
		m.fx.Apply = append(m.fx.Apply, &Trial{Entry: t.entry, client: m.trialClient()})
	case t.phase == trialAppended && m.handed >= t.entry.Index:
		t.trial = trial{}
	}
}

func (m *Machine) trialClient() *fsm.TrialClient {
	origin, _ := fsm.EntryOrigin(m.trials.entry.Data)
	if b := m.pending[origin.Seq]; b != nil && origin.Boot == m.boot {
		return b.Stopwatch.TrialClient(&b.Commands[0])
	}
	return nil
}

// appendTrial ends the hold on the log. The core refuses that during a transfer of the leadership.
func (m *Machine) appendTrial() {
	t := &m.trials
	data := t.entry.Data
	if t.errText != "" {
		data = m.emptyEntry()
	}
	index, err := m.Core.Propose(data)
	if err != nil {
		return
	}
	// The entry has the time of the announcement. Without this index, reachedTime would set log time back to that.
	m.logged.index = index
	if t.errText != "" {
		m.refuseTrial(refusedInTrial)
		m.tickClockNow()
		return
	}
	t.phase = trialAppended
	m.disk.appendedBytes += loggedBytes(data)
	m.tickClockNow() // reads may wait for an entry with the time, see clockIndex
	m.Core.NotifyCommit(t.from)
}

// emptyEntry returns an entry with the time of the announcement.
func (m *Machine) emptyEntry() []byte {
	entry := fsm.AppendEntry(nil, nil)
	fsm.Stamp(entry, m.stamp.ms(), m.newSeed())
	return entry
}

// cancelTrial gives a trial up. If its entry is in the log, the log decides about it as about any other.
func (m *Machine) cancelTrial() {
	t := &m.trials
	if t.phase != trialAnnounced {
		m.fx.Apply = append(m.fx.Apply, CancelTrial{})
	}
	if t.phase == trialAppended {
		t.trial = trial{}
		return
	}
	m.refuseTrial(refusedForNow)
	for range 2 { // as in step 3
		m.tickClockNow()
	}
}

// refuseTrial ends a trial whose entry was not appended, and tells that to the node of the client.
func (m *Machine) refuseTrial(why uint64) {
	t := m.trials.trial
	m.trials.trial, m.trials.refusedIndex = trial{}, t.entry.Index
	origin, _ := fsm.EntryOrigin(t.entry.Data)
	refusal := forwardRefusal(origin, why)
	if why == refusedInTrial {
		refusal.Data = [][]byte{[]byte(t.errText)}
	}
	m.refuse(t.from, refusal)
}

// noteAnnouncement is called with the entries that go to the log.
func (t *trials) noteAnnouncement(entries []raft.Entry) {
	if n := len(entries); n > 0 {
		origin, _ := fsm.EntryOrigin(entries[n-1].Data)
		t.isAnnounced = origin == announcementOrigin && entries[n-1].Type == raft.EntryCommand
	}
}

// awaitTrial extends the timeouts while the leader works on a command that is not in the log yet.
func (m *Machine) awaitTrial() {
	isHeld := m.trials.isAnnounced || m.isExecuting() || m.upMs() < m.trials.executesUntilMs
	if leader, _ := m.Core.Leader(); leader == "" || !isHeld || m.diskHangs() || m.hasNoRoom() {
		return
	}
	batches := slices.Concat(m.waiting, m.refused, m.long.queue)
	for _, seq := range sortedKeys(m.pending) {
		batches = append(batches, m.pending[seq])
	}
	for _, b := range append(batches, m.reads.batches()...) {
		if !b.isGivenUp(m.upMs()) {
			b.deadlineMs = max(b.deadlineMs, m.upMs()+m.limits.TimeoutMs)
		}
	}
}

// retryAfterLostLeader proposes a batch again whose leader has not committed it.
func (m *Machine) retryAfterLostLeader(b *Batch) {
	if fsm.IsTrialEntry(b.entry) || m.levels.inForce >= fsm.LevelEffects && !b.link.isStagedRead {
		b.lostLeaders++
	}
	if b.lostLeaders == maxLostLeaders {
		b.Fail(resp.ErrLeadersLost)
		return
	}
	m.waiting = append(m.waiting, b)
}
