package replica

import (
	"cmp"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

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

func (m *Machine) heardClock(msg *peer.Message) {
	if msg.ClockMs != 0 { // older versions send none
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
	if !m.leads() {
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
	if m.leads() {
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
			"the clock of this node differs from the cluster's by %.0f s: check the time service of the machines", float64(offset)/1000)})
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
