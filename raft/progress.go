package raft

import "slices"

// The states of a member's progress, as in PeerStatus.State.
const (
	StateProbe     = "probe"
	StateReplicate = "replicate"
	StateSnapshot  = "snapshot"
)

// progress is what a leader knows about another member. Its state is one of:
//
//	probe:     it is not known where the logs agree; one message at a time
//	replicate: the logs agree up to match; entries are sent without waiting, within a window
//	snapshot:  the log no longer has what the member lacks; no entries until the snapshot is sent
//
// A refusal makes the leader forget its window, although these appends may still be on their way. Each
// of them may cause another refusal. If each refusal sent a window again, the messages would multiply.
// So after a refusal the member is throttled until its next heartbeat: it gets one append at a time,
// and its refusals do not count. This bounds the appends, whatever the network does with the replies:
// a window for each heartbeat, and those that an acknowledgement of new entries has made room for.
// A lost append is still found, because the heartbeat ends the throttle before it verifies.
type progress struct {
	state string
	match uint64 // highest index known to be durable there
	next  uint64 // next index to send; match < next

	probing   bool   // a probe was sent and not answered
	probeTick uint64 // when it was sent

	fetchBuffer    fetchBuffer
	window         []inflight // unacknowledged appends, oldest first
	windowBytes    int
	maxWindowBytes int // lowers Config.MaxInflightBytes for this member; 0: no lower limit
	throttled      bool

	// If match does not move from one heartbeat to the next, the appends in the window may be
	// lost. An empty append (verify) then finds out.
	beatMatch uint64
	beatTick  uint64
	verify    bool

	commitSent uint64 // highest commit index sent to the member
	notify     uint64 // send the commit index immediately when it reaches this value
	eager      bool   // the member gets each new commit index at once

	announced     uint64 // the member may commit up to here by itself, see follower_commit.go
	announcedSent uint64
	durable       uint64 // as in a reply to round; 0: unknown

	round          uint64 // highest read round that the member has confirmed
	roundSent      uint64
	leaseEndMicros uint64 // the member does not vote before this time of the leader's clock

	heardTick uint64
	down      bool // the connection broke, and no message has arrived since
	lowDisk   bool // as in its last reply
	behind    bool // its state machine is far behind, or has no room

	// Catching up of a Joining member is measured in rounds (thesis §4.2.1): the entries up to
	// goal must arrive within an election timeout after goalTick.
	goal     uint64
	goalTick uint64
}

type inflight struct {
	last  uint64
	bytes int
	tick  uint64 // when it was sent
}

func newProgress(next, now uint64) *progress {
	return &progress{state: StateProbe, next: next, heardTick: now, beatTick: now}
}

func (p *progress) probe(next uint64) {
	p.state = StateProbe
	p.next = max(next, p.match+1)
	p.probing = false
	p.verify = false
	p.window, p.windowBytes = nil, 0
}

// waitForContact delays the next probe until the member sends a message.
func (p *progress) waitForContact(now uint64) {
	p.probing, p.probeTick = true, now
}

func (p *progress) replicate() {
	p.probe(p.match + 1)
	p.state = StateReplicate
}

func (p *progress) beginSnapshot() {
	p.probe(p.match + 1)
	p.state = StateSnapshot
}

// fits reports whether the window has room for another append. An empty window has room for any.
func (p *progress) fits(bytes, maxWindowBytes int) bool {
	return len(p.window) == 0 || !p.throttled && p.windowBytes+bytes <= maxWindowBytes
}

func (p *progress) sent(last uint64, bytes int, now uint64) {
	p.next = last + 1
	p.window = append(p.window, inflight{last, bytes, now})
	p.windowBytes += bytes
}

// acked records that the member has all entries up to index. Old or repeated reports change
// nothing.
func (p *progress) acked(index, base uint64) {
	if index < p.match {
		return
	}
	p.match = index
	p.next = max(p.next, index+1)
	n := 0
	for n < len(p.window) && p.window[n].last <= index {
		p.windowBytes -= p.window[n].bytes
		n++
	}
	p.window = slices.Delete(p.window, 0, n)
	if p.state == StateProbe || p.state == StateSnapshot && p.match >= base {
		p.replicate()
	}
}

// refused records that the member does not have entry (rejected, its term). next is the index
// to try instead. Only the reply to the latest probe counts.
func (p *progress) refused(rejected, next uint64) {
	switch p.state {
	case StateProbe:
		if rejected != p.next-1 {
			return
		}
		if rejected <= p.match {
			// The member has lost entries that it had acknowledged. This happens in a crash if
			// fsync is off. Starting again from 0 is safe.
			p.match = 0
		}
		p.probe(min(next, rejected))
	case StateReplicate:
		if rejected > p.match && !p.throttled {
			p.probe(p.match + 1)
			p.throttled = true
		}
	}
}

// heartbeat processes a heartbeat reply. It says nothing about the member's log.
func (p *progress) heartbeat(now uint64, everyTicks int) {
	if now-p.probeTick >= uint64(everyTicks) {
		p.probing = false
	}
	if now-p.beatTick < uint64(everyTicks) {
		return
	}
	p.throttled = false
	p.verify = p.state == StateReplicate && p.match+1 < p.next && p.match == p.beatMatch
	p.beatMatch, p.beatTick = p.match, now
}

func (p *progress) heard(now uint64, reply *Message) {
	p.heardTick, p.down = now, false
	if reply.Round >= p.round {
		p.round, p.durable = reply.Round, reply.Durable
	}
}

func (p *progress) active(now uint64, withinTicks int) bool {
	return now-p.heardTick < uint64(withinTicks)
}

// up reports whether the member is probably reachable. A broken connection counts immediately here,
// but not in the leader's check for a majority (quorumActive), which uses only the time.
func (p *progress) up(now uint64, withinTicks int) bool { return !p.down && p.active(now, withinTicks) }

// keepsUp reports whether the member receives new entries without delay. A member in the state
// probe that has all entries counts too: the next entry ends the probe.
func (p *progress) keepsUp(last uint64) bool { return p.state == StateReplicate || p.match == last }

// caughtUp reports whether the member has received, within an election timeout, all entries
// that existed when the present round began. Then it can vote without delaying commits for long
// (thesis §4.2.1). If it was slower, the next round begins.
func (p *progress) caughtUp(last, now uint64, withinTicks int) bool {
	if p.goal > 0 && p.match < p.goal || !p.keepsUp(last) {
		return false
	}
	inTime := p.goal > 0 && now-p.goalTick < uint64(withinTicks)
	p.goal, p.goalTick = last, now
	return inTime
}
