package raft

import (
	"fmt"
	"slices"
)

// script brings a cluster into the state in which a search begins. It delivers each message
// once.
type script struct {
	x         *explorer
	w         world
	delivered map[uint32]bool
}

func (s *script) do(kind eventKind, node int, arg uint32) { s.happen(newEvent(kind, node-1, arg)) }

func (s *script) happen(e event) {
	s.x.script = append(s.x.script, e)
	s.w.left = ^budget(0)
	next, _ := s.x.after(&s.w, e)
	next.net = slices.Clone(next.net)
	s.w = next
	s.x.check(&s.w)
}

func (s *script) summary(id int) *summary { return &s.x.summaries[s.w.nodes[id-1]] }

// one performs the next step among ids: it completes a write, or delivers the oldest undelivered
// message. It reports whether there was one.
func (s *script) one(ids ...int) bool {
	for _, id := range ids {
		if s.summary(id).pending > 0 {
			s.do(evPersist, id, 0)
			return true
		}
	}
	for _, number := range s.w.net {
		m := &s.x.messages[number]
		from, to := nodeIndex(m.From)+1, nodeIndex(m.To)+1
		if !s.delivered[number] && slices.Contains(ids, from) && slices.Contains(ids, to) {
			s.deliver(number)
			return true
		}
	}
	return false
}

func (s *script) deliver(number uint32) {
	m := &s.x.messages[number]
	e := newEvent(evDeliver, nodeIndex(m.To), number)
	if (m.Type == MsgVote || m.Type == MsgPreVote) && s.x.summaries[s.w.nodes[e.node()]].hears {
		e |= eventLate
	}
	s.delivered[number] = true
	s.happen(e)
}

// settle repeats one until nothing is left to do among ids.
func (s *script) settle(ids ...int) {
	for s.one(ids...) {
	}
}

// elect makes the first of ids leader with the votes of the others.
func (s *script) elect(ids ...int) {
	for range 3 { // a refused candidate learns the current term
		s.do(evTimeout, ids[0], 0)
		for s.one(ids...) {
			if s.summary(ids[0]).role == Leader {
				return
			}
		}
	}
	panic(fmt.Sprintf("%d is not elected", ids[0]))
}

// keep removes all messages from the network except those of the given types.
func (s *script) keep(types ...MessageType) {
	s.w.net = slices.DeleteFunc(s.w.net, func(number uint32) bool { return !slices.Contains(types, s.x.messages[number].Type) })
}

func (s *script) said(typ MessageType, from, to int) (number uint32, ok bool) {
	for _, number := range slices.Backward(s.w.net) {
		if m := &s.x.messages[number]; m.Type == typ && m.From == nodeID(from) && m.To == nodeID(to) {
			return number, true
		}
	}
	return 0, false
}

// find returns the number of the newest message of that type on the network.
func (s *script) find(typ MessageType, from, to int) uint32 {
	number, ok := s.said(typ, from, to)
	if !ok {
		panic(fmt.Sprintf("%d has not said %s to %d", from, messageNames[typ], to))
	}
	return number
}

// until continues between two nodes until one has sent the other a message of that type.
func (s *script) until(typ MessageType, from, to int) {
	for {
		if _, ok := s.said(typ, from, to); ok {
			return
		}
		if !s.one(from, to) {
			panic(fmt.Sprintf("%d does not say %s to %d", from, messageNames[typ], to))
		}
	}
}

// again puts a lost message back on the network.
func (s *script) again(number uint32) {
	s.w.net = slices.Clone(s.x.union(s.w.net, []uint32{number}))
}

// started: node 1 leads and knows that a command is committed; the others have the command.
func (s *script) started() {
	s.elect(1, 2, 3)
	s.do(evPropose, 1, 15)
	s.settle(1, 2, 3)
	s.keep()
}

// forwardedCommand is a command for which a client of node 2 waits.
const forwardedCommand = 12

// announced: node 1 has such a command on its disk, and has announced that. No other node has received it yet.
func (s *script) announced() {
	s.started()
	s.do(evPropose, 1, forwardedCommand)
	s.settle(1)
}

// lagging: 1 and 2 have committed a command that 3 lacks.
func (s *script) lagging() {
	s.started()
	s.do(evPropose, 1, 14)
	s.settle(1, 2)
	s.keep()
}

// replaced: node 1 still leads and has two commands on its disk that nobody else has. Node 2
// leads a later term with the vote of node 3.
func (s *script) replaced() {
	s.started()
	s.do(evPropose, 1, 14)
	s.do(evPropose, 1, 13)
	s.settle(1)
	s.keep()
	s.elect(2, 3)
	s.keep(MsgAppend)
}

// figure8 is the state just before (c) of Figure 8: node 1 leads again, and the entry of its
// first term is about to reach a majority. Node 3, which has another entry at that index, knows
// the term.
func (s *script) figure8() {
	s.started()
	s.do(evPropose, 1, 14)
	s.settle(1)
	s.do(evCrash, 1, 0)
	s.keep()
	s.elect(3, 2)
	s.settle(3)
	s.do(evCrash, 3, 0)
	s.keep()
	s.elect(1, 2)
	s.deliver(s.find(MsgVote, 1, 3))
	s.keep(MsgAppend)
}

// lateVote: node 2's vote for node 1 is still on the network, and node 3 has been elected
// since.
func (s *script) lateVote() {
	s.do(evTimeout, 1, 0)
	s.until(MsgVoteReply, 2, 1)
	s.elect(3, 2)
	s.settle(2, 3)
	s.keep(MsgVoteReply)
}

// votesUnderWay: all nodes have voted for node 1, but their replies have not arrived.
func (s *script) votesUnderWay() {
	s.do(evTimeout, 1, 0)
	s.until(MsgVoteReply, 2, 1)
	s.deliver(s.find(MsgVote, 1, 3))
	s.settle(3)
	s.keep(MsgVoteReply)
}

// leadsAgain: node 1 leads for the second time. It has lost an entry of its first term that
// node 2 has acknowledged. Many old messages are still on the network.
func (s *script) leadsAgain() {
	s.started()
	s.do(evRead, 1, 2)
	s.settle(1, 2, 3)
	s.keep(MsgHeartbeatReply)
	s.do(evPropose, 1, 14)
	s.deliver(s.find(MsgAppend, 1, 2))
	s.settle(2)
	s.keep(MsgAppendReply, MsgHeartbeatReply)
	s.do(evCrash, 1, 0)
	s.elect(3, 1)
	s.settle(3, 1)
	s.do(evCrash, 3, 0)
	s.elect(1, 3)
	s.keep(MsgAppend, MsgAppendReply, MsgHeartbeatReply, MsgVoteReply)
}

// asked: a follower's read was confirmed, and the reply is on the network a second time. Since
// then the follower has crashed and a command was committed.
func (s *script) asked() {
	s.started()
	s.do(evRead, 2, 2)
	s.settle(1, 2, 3)
	s.do(evCrash, 2, 0)
	s.do(evPropose, 1, 14)
	s.settle(1, 3)
	s.do(evTick, 1, 0)
	s.settle(1, 2)
	s.keep(MsgHeartbeatReply, MsgReadIndexReply)
}

// confirmed: a read at node 1 was confirmed, and the replies are on the network a second time.
// Replies for another read have not arrived yet. Node 2 leads a later term and has committed an
// entry.
func (s *script) confirmed() {
	s.started()
	s.do(evRead, 1, 2)
	s.settle(1, 2, 3)
	s.do(evRead, 1, 2)
	s.deliver(s.find(MsgHeartbeat, 1, 3))
	s.elect(2, 3)
	s.settle(2, 3)
	s.keep(MsgHeartbeatReply)
}

// lateTimeoutNow: node 1 has sent MsgTimeoutNow to node 2 and then ended the transfer. Node 2 has
// not received the message yet.
func (s *script) lateTimeoutNow() {
	s.started()
	s.do(evTransfer, 1, 1)
	order := s.find(MsgTimeoutNow, 1, 2)
	s.keep()
	for range 2 {
		s.do(evTick, 1, 0)
		s.settle(1, 3)
	}
	s.keep()
	s.again(order)
}

// snapshotNeeded: node 1 has conflicting entries, and node 2 has compacted the ones that node 1
// lacks. One of them is still on the network.
func (s *script) snapshotNeeded() {
	s.replaced()
	dropped := s.find(MsgAppend, 2, 1)
	s.settle(2, 3)
	s.keep()
	s.do(evCompact, 2, 0)
	s.do(evTick, 2, 0)
	s.until(MsgSnapshot, 2, 1)
	s.keep(MsgSnapshot)
	s.again(dropped)
}

// halfStarted: nodes 1 and 2 have committed the configuration with the incarnations. Node 3
// does not know it.
func (s *script) halfStarted() {
	s.elect(1, 2, 3)
	s.settle(1, 2)
	s.keep()
}

// joined: node 4 has been added and has the log. The configuration that makes it a voter is on
// the leader's disk and on the network.
func (s *script) joined() {
	s.started()
	s.do(evChange, 1, 0)
	s.untilVoter(4, 1, 2, 3, 4)
	s.keep(MsgAppend)
}

// replacing: node 3 has failed, and node 4 is about to replace it.
func (s *script) replacing() {
	s.started()
	s.do(evChange, 1, 0)
	s.untilVoter(4, 1, 2, 4)
	s.keep(MsgAppend)
}

// untilVoter continues among ids until the leader 1 has made id a voter.
func (s *script) untilVoter(id int, ids ...int) {
	for {
		m, _ := s.x.nodes[s.w.nodes[0]].core.Member(nodeID(id))
		switch {
		case m.Role == Voter:
			return
		case !s.one(ids...):
			panic(fmt.Sprintf("%d does not become a voter", id))
		}
	}
}

// leaving: nodes 1 (the leader) and 2 have a joint configuration in which node 3 leaves.
func (s *script) leaving() {
	s.started()
	s.do(evChange, 1, 0)
	s.deliver(s.find(MsgAppend, 1, 2))
	s.keep(MsgAppend)
}

// leaderLeaving: the leader 1 has begun to remove itself.
func (s *script) leaderLeaving() {
	s.started()
	s.do(evChange, 1, 0)
	s.keep(MsgAppend)
}
