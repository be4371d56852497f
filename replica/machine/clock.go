package machine

import (
	"cmp"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// All times of the machine are times of entries. Package fsm calls them dates.

// logTime is a time in the log, and when the node reached it. It counts tenths of a millisecond, so
// that it can run at nine tenths of the speed without rounding.
type logTime struct {
	tenths int64
	upMs   int64
}

// at returns the log time at upMs if no clock is ahead of it.
func (t logTime) at(upMs int64) int64 { return t.tenths + 9*(upMs-t.upMs) }

// clockMs returns what a clock shows at upMs that has shown this time.
func (t logTime) clockMs(upMs int64) int64 { return t.tenths/10 + upMs - t.upMs }

// clockStamp is the newest time that this leader has written into the log.
type clockStamp struct {
	term  uint64
	index uint64
	logTime
}

func (s *clockStamp) ms() int64 { return s.tenths / 10 }

// logClock returns the time for the next entry. Usually this is the clock. But the log may be
// ahead: the clock was set back, or the clock of the earlier leader was ahead. Then the time
// continues a little slower than real time until the clock has caught up. If it stopped instead, no
// key would expire meanwhile. For a large difference see followClock.
func (m *Machine) logClock() logTime {
	least := m.logged.at(m.upMs())
	return logTime{max(10*m.clockMs(), least), m.upMs()}
}

// append adds the time and a random seed to an entry, and stages it.
func (m *Machine) append(entry []byte) (uint64, error) {
	if err := m.followClock(); err != nil {
		return 0, err
	}
	return m.appendAt(entry, m.logClock())
}

func (m *Machine) appendAt(entry []byte, now logTime) (uint64, error) {
	fsm.Stamp(entry, now.tenths/10, m.rng.Uint64())
	index, err := m.stage(entry)
	if err == nil {
		_, term := m.Core.Leader()
		m.stamp = clockStamp{term: term, index: index, logTime: now}
		m.logged = m.stamp
	}
	return index, err
}

// followClock sets the date back if the clock is far behind the log. An entry with the old date comes
// first, so that the time since the last entry counts for the expiry of keys.
func (m *Machine) followClock() error {
	old, now := m.logged.clockMs(m.upMs()), m.clockMs()
	if fsm.DateAfter(old, now) >= old {
		return nil
	}
	for _, ms := range [...]int64{old, now} {
		if _, err := m.appendAt(fsm.AppendEntry(nil, nil), logTime{10 * ms, m.upMs()}); err != nil {
			return err
		}
	}
	m.reportSetBack(old - now)
	return nil
}

// tickDate keeps the date of an idle cluster right.
func (m *Machine) tickDate() {
	m.reportClock()
	if !m.Leads() || m.followClock() != nil {
		return
	}
	if m.aheadMs > fsm.ClockStepMs && m.expiryMs != 0 && m.upMs()-m.logged.upMs > m.aheadMs/4 {
		m.tickClock() // a longer pause would shrink aheadMs, see fsm.Store.AheadMs
	}
}

func (m *Machine) logNowMs() int64 { return m.logClock().tenths / 10 }

// logAheadMs returns how far log time is ahead of this node's wall clock.
func (m *Machine) logAheadMs() int64 { return m.logNowMs() + m.aheadMs - m.NowMs }

// loggedTime records the newest time in entries that this node has found or received.
func (m *Machine) loggedTime(entries []raft.Entry) {
	for _, e := range slices.Backward(entries) {
		if ms, ok := fsm.EntryTime(e.Data); ok && e.Type == raft.EntryCommand {
			if e.Term != m.stamp.term { // otherwise appendAt has recorded it
				m.logged = clockStamp{e.Term, e.Index, logTime{10 * ms, m.upMs()}}
			}
			return
		}
	}
}

// reachedTime records the date of the state after an entry with a time.
func (m *Machine) reachedTime(index uint64, ms int64) {
	if index > m.logged.index { // from a snapshot
		m.logged = clockStamp{index: index, logTime: logTime{10 * ms, m.upMs()}}
	}
}

// Every message contains the clock of its sender. A leader uses its own clock only if the
// other voters confirm it. Votes are messages too, so it knows a majority's clocks from the start.

const (
	// clockToleranceMs is how far a leader's clock may be from the voters' clock.
	clockToleranceMs = 1000
	// clockReportMs is how long a report counts, unless it is needed for a majority.
	clockReportMs = 2000
	// maxDelayMs: a clock that seems to be less far behind may come from a late message. After a pause
	// of this process, messages are older by that pause.
	maxDelayMs = 60_000
	// clockWrongMs is how long a clock must differ before this is a problem.
	clockWrongMs = 3000
	// setBackShownMs is how long a leader shows that it has set the date back.
	setBackShownMs = 60 * 60 * 1000
)

// clocks has what the machine knows about the clocks of the members.
type clocks struct {
	heard     byMember[logTime] // the newest report of each member
	rightUpMs int64             // when this node's clock last agreed with the others
	backUpMs  int64             // when this node last set the date back
}

func (m *Machine) clockToSend() uint64 { return uint64(max(1, m.clockMs())) }

func (m *Machine) heardClock(msg *peer.Message) {
	if msg.ClockMs != 0 { // a refusal has none
		m.clocks.heard.set(msg.From, logTime{10 * int64(msg.ClockMs), m.upMs()})
	}
}

// votersClockMs returns the median of the voters' clocks. If some voters are silent, several clocks
// could be the median. Then it returns the one that is nearest to the time in the log.
func (m *Machine) votersClockMs() int64 {
	reports, voters := make([]logTime, 0, 8), 1
	for _, member := range m.Core.Members() {
		if member.ID == m.Core.ID() || member.Role != raft.Voter && !member.Outgoing {
			continue
		}
		voters++
		if report, known := m.clocks.heard.find(member.ID); known {
			reports = append(reports, report)
		}
	}
	slices.SortFunc(reports, func(a, b logTime) int { return cmp.Compare(b.upMs, a.upMs) })
	times, majority := append(make([]int64, 0, 8), m.NowMs), voters/2+1
	for _, report := range reports {
		if len(times) < majority || m.upMs()-report.upMs <= clockReportMs {
			times = append(times, report.clockMs(m.upMs()))
		}
	}
	slices.Sort(times)
	majority = min(majority, len(times))
	logged := m.logged.clockMs(m.upMs())
	return slices.MinFunc(times[len(times)-majority:majority], func(a, b int64) int {
		return cmp.Compare(distance(a, logged), distance(b, logged))
	})
}

// clockMs returns the wall clock. A leader takes the voters' clock instead, if they differ.
func (m *Machine) clockMs() int64 {
	if !m.Leads() {
		return m.NowMs
	}
	if m.clocksAgree() {
		return m.NowMs
	}
	ms, logged := m.votersClockMs(), m.logged.clockMs(m.upMs())
	if distance(ms, m.NowMs) > clockToleranceMs && logged-ms < maxDelayMs+m.timing.stall.Milliseconds() {
		ms = max(ms, logged)
	}
	if distance(ms, m.NowMs) > clockToleranceMs {
		return ms
	}
	return m.NowMs
}

// clocksAgree reports whether all reports are near this node's clock. Then their median is, too. A
// leader needs its clock for each message, and this is much cheaper than the median.
func (m *Machine) clocksAgree() bool {
	for _, report := range m.clocks.heard {
		if distance(report.value.clockMs(m.upMs()), m.NowMs) > clockToleranceMs {
			return false
		}
	}
	return true
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

// clockOffsetMs returns how far this node's clock is ahead of the voters' clock. A follower hears
// only the leader, so it compares with the clock that the leader uses.
func (m *Machine) clockOffsetMs() int64 {
	if m.Leads() {
		return m.NowMs - m.votersClockMs()
	}
	leader, _ := m.Core.Leader()
	if report, known := m.clocks.heard.find(leader); known {
		return m.NowMs - report.clockMs(m.upMs())
	}
	return 0
}

const (
	problemClock   = "clock_differs"
	problemSetBack = "clock_set_back"
)

func (m *Machine) reportClock() {
	c, offset := &m.clocks, int64(0)
	if !m.clocksAgree() {
		offset = m.clockOffsetMs()
	}
	if distance(offset, 0) <= fsm.ClockStepMs {
		c.rightUpMs = m.upMs()
		m.Resolve(problemClock)
	} else if m.upMs()-c.rightUpMs >= clockWrongMs {
		m.Raise(Problem{Name: problemClock, Text: fmt.Sprintf(
			"the clock of this node differs from the cluster's by %.0f s: check the time service of the machines",
			float64(offset)/1000)})
	}
	if m.upMs()-c.backUpMs > setBackShownMs {
		m.Resolve(problemSetBack)
	}
}

func (m *Machine) reportSetBack(ms int64) {
	m.clocks.backUpMs = m.upMs()
	m.Raise(Problem{Name: problemSetBack, Text: fmt.Sprintf(
		"the cluster's clock went back by %.0f s: if it was ahead, keys have expired too early", float64(ms)/1000)})
}

// expireKeys advances log time when a key expires, if this node is the leader. It also adds the entries for other
// background work. One entry has only a slice of time for that, so more may follow.
func (m *Machine) expireKeys() {
	leader, term := m.Core.Leader()
	if leader == m.Core.ID() && m.missesExpiries() && !m.diskClosed && m.upMs()-m.logged.upMs >= lateApplierMs {
		m.tickClock()
	}
	if leader != m.Core.ID() || !m.hasWorkAt(m.logNowMs()) {
		return
	}
	if m.memory.isExpiryPaused && (m.diskClosed || m.upMs()-m.logged.upMs < fullDiskTickMs) {
		return
	}
	if m.stamp.term != term || m.stamp.ms() < m.expiryMs || m.applied >= m.stamp.index {
		m.tickClock()
		m.expiryEntry = m.stamp
	}
}

// hasWorkAt lets evictions stop where the deletions of clients do.
func (m *Machine) hasWorkAt(dateMs int64) bool {
	const entryBytes = 64 << 10
	return m.expiryMs != 0 && m.expiryMs <= dateMs || m.hasWork && m.disksTake(entryBytes, command.AtOnce)
}

// continueExpiry adds the next entry at once if the applier has left background work, and has applied the
// entry before. So writes of clients come in between. If the data have not changed, it waits for the next tick.
func (m *Machine) continueExpiry(a *applier.Applied) {
	if !m.hasWorkAt(a.DateMs) || uint64(a.MemoryBytes) == m.memory.data.used || !m.Leads() {
		return
	}
	if _, term := m.Core.Leader(); m.expiryEntry.term != term || a.Index >= m.expiryEntry.index {
		m.tickClockNow() // it frees far more than it takes
		m.expiryEntry = m.stamp
	}
}
