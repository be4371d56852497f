package raft

import (
	"math/rand/v2"
	"slices"
	"testing"

	"redoubt/internal/slow"
)

// A follower catches up over a network that reorders, repeats and loses messages. Whatever it answers,
// only a heartbeat lets the leader send a window again.
func TestAppendsOnTheWayAreBounded(t *testing.T) {
	slow.Test(t)
	const entries, window = 400, 40
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		repeatPercent, lossPercent := rng.IntN(2)*20, rng.IntN(2)*5
		c := newCluster(2, 0, seed)
		leader, follower := c.elect("1"), c.node("2")
		leader.core.cfg.MaxAppendBytes, leader.core.cfg.MaxInflightBytes = 1, window*(entryOverheadBytes+1)
		for range entries {
			_, _ = leader.propose("x")
		}
		leader.flush()
		leader.persist(len(leader.pending))
		for beats := 0; leader.applied < leader.core.log.last(); beats++ {
			for len(c.net) > 0 {
				m := c.take(rng.IntN(len(c.net)))
				if m.Type == MsgAppendReply && rng.IntN(100) < repeatPercent {
					c.net = append(c.net, m)
				}
				if m.Type != MsgAppend || rng.IntN(100) >= lossPercent {
					c.deliver(m)
				}
				follower.flush()
				follower.persist(len(follower.pending))
				leader.flush()
				appends := slices.DeleteFunc(slices.Clone(c.net), func(m Message) bool { return m.Type != MsgAppend })
				if len(appends) > window+window/2 {
					t.Fatalf("seed %d: %d appends are on the way, the window has %d", seed, len(appends), window)
				}
			}
			if beats > entries {
				t.Fatalf("seed %d: the follower does not catch up: %+v", seed, leader.core.Status())
			}
			for range leader.core.cfg.HeartbeatTicks {
				leader.core.Tick()
			}
			leader.flush()
		}
	}
}

func TestRepeatedRepliesSendNothing(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.cfg.MaxAppendBytes = 1
	s.win()
	s.ack(1, "2", "3")
	for range 20 {
		_, _ = s.Propose([]byte("x"))
	}
	s.turn()
	sent := 0
	for range 100 {
		s.hear("2", Message{Type: MsgAppendReply, Index: 10, LogIndex: 1, LogTerm: 1, Reject: true})
		sent += len(s.turn().sent(MsgAppend))
		s.hear("2", Message{Type: MsgAppendReply, Index: 1})
		sent += len(s.turn().sent(MsgAppend))
	}
	if sent != 2 {
		t.Errorf("%d appends; wanted a probe and one more", sent)
	}
}
