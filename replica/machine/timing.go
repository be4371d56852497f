package machine

import (
	"fmt"
	"math"

	"redoubt/raft"
	"redoubt/replica/peer"
)

// Timeouts adapt to machines that are short of CPU. Each node measures its delay: how late its
// timer is, and how late the replies of a majority are. Followers report their delays. The leader
// announces the delay of the fastest majority, and all election timeouts follow that. So one slow
// node changes nothing for the others, and they replace it if it leads.

// Micros is a time in microseconds.
type Micros int64

const (
	millisecond Micros = 1000
	second             = 1000 * millisecond
)

// Milliseconds returns the time in whole milliseconds.
func (t Micros) Milliseconds() int64 { return int64(t / millisecond) }

const (
	// delaysPerElection is the election timeout in delays. The next delay may be longer than all
	// before it.
	delaysPerElection = 4
	// electionsPerCommand is how much faster the command timeout grows than the election timeout.
	// A command must outlast an election.
	electionsPerCommand = 4
	// A delay loses 1/decayDivisor each second, and so about half in 30 seconds.
	decayDivisor = 44
	// A node is starved if it has lost a third of a period.
	starvedPeriod = 3 * second
	// firstYieldPause is the time between the first two transfers of a starved leader. It doubles,
	// because the work of a leader may be too much for each of the machines.
	firstYieldPause = 3 * second

	// ProblemSlow is the name of the problem of a node whose timer or messages are late.
	ProblemSlow = "slow"
)

// timing has the measurements of a node. Points in time count from the start of the process.
type timing struct {
	timer, replies Micros           // the longest recent delays of this node
	reported       byMember[Micros] // by the other members
	cluster        Micros           // determines the election timeout
	overdueTicks   int              // Core.OverdueTicks at the last tick
	decayed        Micros           // when the delays last decayed

	stall     Micros // the longest recent time in which this process did not run
	stallTick uint64 // when stall stops to count

	period, lost          Micros // start of the current period, and the time lost in it
	nextYield, yieldPause Micros
}

func (t *timing) own() Micros { return max(t.timer, t.replies) }

// Timeouts describes how a node has adapted to delays.
type Timeouts struct {
	Delay             Micros // of this node
	Election, Command Micros // in force
}

// Timeouts returns the current timeouts.
func (m *Machine) Timeouts() Timeouts {
	return Timeouts{
		Delay: m.timing.own(), Election: m.ticksTake(m.Core.ElectionTicks()),
		Command: Micros(m.limits.TimeoutMs)*millisecond + m.commandExtra(),
	}
}

func (m *Machine) ticksTake(ticks int) Micros { return Micros(ticks) * m.limits.Tick }

func (m *Machine) configuredElection() Micros {
	return m.ticksTake(m.Core.ConfiguredElectionTicks())
}

// Stalled reports ticks that were not counted, because the process did not run.
func (m *Machine) Stalled(ticks int) {
	t, late := &m.timing, m.ticksTake(ticks)
	m.noteDelay(&t.timer, late)
	t.lost += min(late, starvedPeriod/6) // one long pause is not a lack of CPU
	if late > t.stall {
		t.stall, t.stallTick = late, m.ticks+uint64(electionsPerCommand*m.Core.ConfiguredElectionTicks())
	}
}

// noteDelay raises a delay to a measured value, but only to about twice of what it was. So a single
// pause or partition does not slow down the next election.
func (m *Machine) noteDelay(delay *Micros, late Micros) {
	step := 2**delay + m.configuredElection()/delaysPerElection
	*delay = max(*delay, min(late, step, max(m.limits.MaxElection/delaysPerElection, m.configuredElection())))
}

// electionExtra returns what a delay adds to the election timeout.
func (m *Machine) electionExtra(delay Micros) Micros {
	return max(0, min(delaysPerElection*delay, m.limits.MaxElection)-m.configuredElection())
}

// commandExtra returns what the delays add to the command timeout. After a stall the node first
// needs time to read the messages that have arrived.
func (m *Machine) commandExtra() Micros {
	t := &m.timing
	extra := electionsPerCommand*m.electionExtra(max(t.own(), t.cluster)) + t.stall
	return min(extra, electionsPerCommand*m.electionExtra(m.limits.MaxElection))
}

// expiredMs returns the latest deadline of a request that has passed.
func (m *Machine) expiredMs() int64 { return m.upMs() - m.commandExtra().Milliseconds() }

// delayToSend returns Message.DelayMs.
func (m *Machine) delayToSend() uint64 {
	if m.Leads() {
		return uint64(m.timing.cluster.Milliseconds())
	}
	return uint64(m.timing.own().Milliseconds())
}

func (m *Machine) heardDelay(msg *peer.Message) {
	if msg.Replica.Type == 0 && msg.Type != raft.MsgSnapshot { // not all of the others have the number
		m.timing.reported.set(msg.From, Micros(min(msg.DelayMs, math.MaxInt32))*millisecond)
	}
}

// tickTiming measures, and sets the election timeout.
func (m *Machine) tickTiming() {
	t, now := &m.timing, Micros(m.UpMicros)
	overdue := m.Core.OverdueTicks()
	if overdue < t.overdueTicks { // a wait counts when it is over; otherwise it would extend itself
		m.noteDelay(&t.replies, m.ticksTake(t.overdueTicks))
	}
	t.overdueTicks = overdue
	if m.ticks >= t.stallTick {
		t.stall = 0
	}
	if now-t.decayed >= second {
		t.timer, t.replies, t.decayed = t.timer-t.timer/decayDivisor, t.replies-t.replies/decayDivisor, now
		m.showDelay()
	}
	if leader, _ := m.Core.Leader(); leader == "" || m.Leads() {
		t.cluster = max(m.majorityDelay(), t.replies)
	} else {
		t.cluster = t.reported.get(leader)
	}
	m.Core.SetExtraTicks(int(m.electionExtra(t.cluster) / max(m.limits.Tick, 1)))
	if now-t.period >= starvedPeriod {
		if t.lost >= starvedPeriod/3 && now >= t.nextYield && m.transferIfStarved() {
			t.yieldPause = min(max(2*t.yieldPause, firstYieldPause), 3600*second)
			t.nextYield = now + t.yieldPause
		}
		t.period, t.lost = now, 0
	}
}

// majorityDelay returns the delay of the fastest majority that is up. If this node knows no such
// majority, it returns its own delay.
func (m *Machine) majorityDelay() Micros {
	const unknown = Micros(math.MaxInt64)
	delay := func(id raft.NodeID) Micros {
		if id == m.Core.ID() {
			return m.timing.own()
		}
		silence := m.ticksTake(int(m.ticks - m.heard.get(id)))
		if d, ok := m.timing.reported.find(id); ok && silence <= m.limits.MaxElection {
			return d
		}
		return unknown
	}
	config, least := m.Core.Config(), unknown
	for _, member := range config.Members {
		if d := delay(member.ID); d < least && config.HasQuorum(func(o raft.Member) bool { return delay(o.ID) <= d }) {
			least = d
		}
		if least == 0 {
			break
		}
	}
	if least == unknown {
		return m.timing.own()
	}
	return least
}

// transferIfStarved transfers the leadership of a starved node, if a majority is much faster. Stalls that are
// too short for an election still delay the clients of all nodes.
func (m *Machine) transferIfStarved() bool {
	fast := m.majorityDelay()
	if delaysPerElection*fast > m.timing.timer || m.electionExtra(m.timing.timer) == 0 {
		return false
	}
	isFast := func(id raft.NodeID) bool { return m.timing.reported.get(id) <= fast }
	return m.transferLeadership("it is short of CPU", isFast)
}

// showDelay raises the problem when the delay exceeds half of the configured election timeout, and
// resolves it when that timeout is sufficient again.
func (m *Machine) showDelay() {
	switch t, election := &m.timing, m.configuredElection(); {
	case t.own() <= election/delaysPerElection:
		m.Resolve(ProblemSlow)
	case t.own() > election/2 || m.problems.Has(ProblemSlow):
		now := m.Timeouts()
		m.Raise(Problem{Name: ProblemSlow, Text: fmt.Sprintf(
			"the machine is short of CPU, or the network is slow: timers are %d ms late and replies %d ms; "+
				"the election timeout is %d ms, the command timeout %d ms",
			t.timer.Milliseconds(), t.replies.Milliseconds(), now.Election.Milliseconds(), now.Command.Milliseconds())})
	}
}

// MaxPromise is the longest time for which a follower promises not to vote. Every node waits this
// long after a start before it votes, because it may have had other settings before. No later version
// may promise more: an operator may go back to this one.
const MaxPromise = 150 * millisecond

// Promise returns how long a follower with leases promises not to vote. This is less than the election
// timeout, so it does not delay the election after a leader has become silent.
func Promise(electionTimeout Micros) Micros { return min(electionTimeout*2/3, MaxPromise) }
