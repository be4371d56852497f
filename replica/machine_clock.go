package replica

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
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
	if m.levels.inForce < fsm.Level2 { // the highest time counts, and not the newest
		least = m.reached.at(m.upMs())
		if _, term := m.Core.Leader(); m.stamp.term == term { // entries of an earlier term may be lost
			least = max(least, m.stamp.at(m.upMs()))
		}
	}
	return logTime{max(10*m.clockMs(), least), m.upMs()}
}

// append adds the time and a random seed to an entry, and appends it to the log.
func (m *Machine) append(entry []byte) (uint64, error) {
	if err := m.followClock(); err != nil {
		return 0, err
	}
	return m.appendAt(entry, m.logClock())
}

func (m *Machine) appendAt(entry []byte, now logTime) (uint64, error) {
	fsm.Stamp(entry, now.tenths/10, m.rng.Uint64())
	index, err := m.Core.Propose(entry)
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
	if m.levels.inForce < fsm.Level2 || fsm.DateAfter(old, now) >= old {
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
	if !m.leads() || m.followClock() != nil {
		return
	}
	if m.aheadMs > fsm.ClockStepMs && m.expiryMs != 0 && m.upMs()-m.logged.upMs > m.aheadMs/4 {
		m.tickClock() // see fsm.Store.AheadMs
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
	if 10*ms > m.reached.at(m.upMs()) {
		m.reached = logTime{10 * ms, m.upMs()}
	}
}
