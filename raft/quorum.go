package raft

import "slices"

// maxVoters is the number of voters up to which majorityValue needs no heap allocation. More
// voters work, too.
const maxVoters = 9

// quorum returns the size of a majority of n.
func quorum(n int) int { return n/2 + 1 }

// Joint reports whether c is a joint configuration (§6).
func (c *Configuration) Joint() bool {
	return c.size(outgoing) > 0
}

// HasQuorum reports whether the members for which has is true can decide: they must be a
// majority of the voters and, if c is joint, also a majority of the old voters (§6).
func (c *Configuration) HasQuorum(has func(m Member) bool) bool {
	majority := func(voter electorate) bool {
		missing := quorum(c.size(voter))
		for i := 0; missing > 0 && i < len(c.Members); i++ {
			missing -= count(voter(&c.Members[i]) && has(c.Members[i]))
		}
		return missing == 0
	}
	return majority(incoming) && (!c.Joint() || majority(outgoing))
}

// electorate selects the voters of one of the two parts of a joint configuration. Other
// configurations have only the incoming part.
type electorate func(*Member) bool

func incoming(m *Member) bool { return m.Role == Voter }
func outgoing(m *Member) bool { return m.Outgoing }

func (m *Member) votes() bool { return incoming(m) || outgoing(m) }

// size returns the number of voters.
func (c *Configuration) size(voter electorate) int {
	n := 0
	for i := range c.Members {
		n += count(voter(&c.Members[i]))
	}
	return n
}

// quorumValue returns the highest value that a quorum has reached. Voters without a recorded
// incarnation count as 0, because their data directory might be replaced unnoticed (doc.go,
// "Incarnations").
func (c *Configuration) quorumValue(of func(id NodeID) uint64) uint64 {
	value := c.majorityValue(incoming, of)
	if c.Joint() {
		value = min(value, c.majorityValue(outgoing, of))
	}
	return value
}

func (c *Configuration) majorityValue(voter electorate, of func(id NodeID) uint64) uint64 {
	var array [maxVoters]uint64
	values := array[:0]
	for i := range c.Members {
		m := &c.Members[i]
		switch {
		case !voter(m):
		case m.Incarnation == 0:
			values = append(values, 0)
		default:
			values = append(values, of(m.ID))
		}
	}
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)-quorum(len(values))]
}

// outcome is the result of an election so far.
type outcome uint8

const (
	undecided outcome = iota
	won
	lost
)

// election counts votes; a voter that is not in the map has not replied. A joint configuration
// needs both parts to win; losing one part loses the election.
func (c *Configuration) election(votes map[NodeID]bool) outcome {
	result := c.ballot(incoming, votes)
	if !c.Joint() {
		return result
	}
	switch before := c.ballot(outgoing, votes); {
	case result == lost || before == lost:
		return lost
	case result == won && before == won:
		return won
	}
	return undecided
}

// ballot counts the votes of one part of the configuration. A majority wins if the incarnations
// of its voters are recorded (§5.2).
//
// Before the first leader of a new cluster has recorded the incarnations, all voters together
// win as well. Some voters may have lost their data directories, but one of them has every
// committed entry.
func (c *Configuration) ballot(voter electorate, votes map[NodeID]bool) outcome {
	all, recorded := 0, 0       // voters that have granted
	mayAll, mayRecorded := 0, 0 // voters that have granted or not replied
	for i := range c.Members {
		m := &c.Members[i]
		if !voter(m) {
			continue
		}
		granted, heard := votes[m.ID]
		may := granted || !heard
		all += count(granted)
		mayAll += count(may)
		if m.Incarnation != 0 {
			recorded += count(granted)
			mayRecorded += count(may)
		}
	}
	n := c.size(voter)
	switch {
	case n == 0:
		return lost
	case recorded >= quorum(n) || all == n:
		return won
	case mayRecorded < quorum(n) && mayAll < n:
		return lost
	}
	return undecided
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}
