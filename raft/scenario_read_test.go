package raft

import (
	"slices"
	"testing"
)

// Bugs of other implementations: reads, transfer of leadership and disks.

func TestReadOfANewLeaderCoversItsNoOp(t *testing.T) {
	// The previous leader may have committed entry 2 and replied to its client.
	s := newSolo(t, 3, HardState{Term: 1, Commit: 1}, logOf(1, 1))
	s.win()
	_ = s.Read(1, 0)
	m := s.turn().sent(MsgHeartbeat)[0]
	s.hear("2", Message{Type: MsgHeartbeatReply, Round: m.Round})
	if out := s.turn(); len(out.Reads) != 1 || out.Reads[0].Index != 3 {
		t.Errorf("%v", out.Reads)
	}
}

func TestReadIsNotAnsweredByAnEarlierRound(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	s.ack(1, "2")
	s.turn()
	_ = s.Read(1, 0)
	first := s.turn().sent(MsgHeartbeat)[0].Round
	_ = s.Read(2, 0)
	if out := s.turn(); len(out.Sends) > 0 {
		t.Fatalf("two rounds at a time: %v", out.Sends)
	}
	reply := Message{Type: MsgHeartbeatReply, Round: first}
	s.hear("2", reply)
	out := s.turn()
	if len(out.Reads) != 1 || out.Reads[0].ID != 1 {
		t.Fatalf("%v", out.Reads)
	}
	s.hear("2", reply)
	s.hear("3", reply)
	s.hear("3", Message{Type: MsgHeartbeatReply, Round: first + 7}) // no such round was sent
	if out := s.turn(); len(out.Reads) > 0 {
		t.Errorf("%v", out.Reads)
	}
	s.hear("3", Message{Type: MsgHeartbeatReply, Round: first + 1})
	if out := s.turn(); len(out.Reads) != 1 || out.Reads[0].ID != 2 {
		t.Errorf("%v", out.Reads)
	}
}

// If the followers are far away, a read waits for one round trip, not for two.
func TestReadDoesNotWaitLongForTheRoundBefore(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	s.ack(1, "2")
	s.turn()
	var rounds []uint64
	for id := range uint64(3) {
		_ = s.Read(id, 0)
		rounds = append(rounds, s.turn().sent(MsgHeartbeat)[0].Round)
		s.Tick()
	}
	s.hear("2", Message{Type: MsgHeartbeatReply, Round: rounds[1]}) // confirms the earlier round, too
	if out := s.turn(); len(out.Reads) != 2 || out.Reads[0].ID != 0 || out.Reads[1].ID != 1 {
		t.Errorf("%v", out.Reads)
	}
	s.hear("2", Message{Type: MsgHeartbeatReply, Round: rounds[2]})
	if out := s.turn(); len(out.Reads) != 1 || out.Reads[0].ID != 2 {
		t.Errorf("%v", out.Reads)
	}
}

func TestReadRoundsOverlapIfFollowersAreFar(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	s.ack(1, "2")
	s.turn()
	s.SetFar(true)
	rounds := 0
	for id := range uint64(2 * maxOverlappingReads) {
		_ = s.Read(id, 0)
		rounds += len(s.turn().sent(MsgHeartbeat)) / 2
	}
	if rounds != maxOverlappingReads {
		t.Errorf("%d rounds without a tick or a reply, want %d", rounds, maxOverlappingReads)
	}
}

func TestAppendsCarryTheReadRound(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	s.ack(1, "2", "3")
	s.turn()
	_, _ = s.Propose([]byte("x"))
	_ = s.Read(1, 0)
	out := s.turn()
	if m := out.sent(MsgAppend); len(out.Sends) != 2 || len(m) != 2 || m[0].Round == 0 {
		t.Errorf("%v", out.Sends)
	}
}

func TestReadRoundDoesNotWaitForTheDisk(t *testing.T) {
	s := newSolo(t, 3, HardState{Term: 1}, nil)
	s.hear("2", Message{Type: MsgAppend, Entries: logOf(1), Round: 4})
	out := s.Flush()
	now := slices.IndexFunc(out.Sends, func(s Send) bool { return s.After == 0 && s.Msg.Round == 4 && s.Msg.Index == 0 })
	ack := slices.IndexFunc(out.Sends, func(s Send) bool { return s.After == out.Write.Seq && s.Msg.Index == 1 })
	if len(out.Sends) != 2 || now < 0 || ack < 0 {
		t.Errorf("%+v", out.Sends)
	}
}

func TestReadsFailWhenLeadershipEnds(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	_ = s.Read(1, 0)
	s.turn()
	_ = s.Read(2, 0)
	s.hear("3", Message{Type: MsgReadIndex, ID: 9, Nonce: 77})
	s.hear("2", Message{Type: MsgHeartbeat, Term: 5})
	out := s.turn()
	if !slices.Equal(out.FailedReads, []uint64{1, 2}) {
		t.Errorf("%v", out.FailedReads)
	}
	if m := s.one(out, MsgReadIndexReply); m.To != "3" || m.ID != 9 || !m.Reject || m.Term != 1 {
		t.Errorf("%s", describe(m))
	}
}

func TestFollowersReads(t *testing.T) {
	follower := func() (*solo, Message) {
		s := newSolo(t, 3, HardState{Term: 1}, nil)
		s.hear("2", Message{Type: MsgHeartbeat})
		if err := s.Read(7, 3); err != nil {
			t.Fatal(err)
		}
		m := s.one(s.turn(), MsgReadIndex)
		if m.To != "2" || m.ID != 7 || m.Index != 3 {
			t.Errorf("%s", describe(m))
		}
		return s, m
	}
	t.Run("answered once", func(t *testing.T) {
		s, m := follower()
		reply := Message{Type: MsgReadIndexReply, ID: 7, Index: 9, Commit: 9, Nonce: m.Nonce}
		s.hear("2", reply)
		s.hear("2", reply)
		if out := s.turn(); len(out.Reads) != 1 || out.Reads[0] != (ReadState{7, 9}) {
			t.Errorf("%v", out.Reads)
		}
	})
	t.Run("another answers than was asked", func(t *testing.T) {
		s, m := follower()
		s.hear("3", Message{Type: MsgReadIndexReply, ID: 7, Index: 9, Nonce: m.Nonce})
		if out := s.turn(); len(out.Reads) > 0 {
			t.Errorf("%v", out.Reads)
		}
	})
	t.Run("an answer to an earlier process of the same node", func(t *testing.T) {
		s, m := follower()
		s.hear("2", Message{Type: MsgReadIndexReply, ID: 7, Index: 9, Nonce: m.Nonce + 1})
		if out := s.turn(); len(out.Reads) > 0 {
			t.Errorf("%v", out.Reads)
		}
	})
	for name, end := range map[string]func(*solo, Message){
		"refused": func(s *solo, m Message) {
			s.hear("2", Message{Type: MsgReadIndexReply, ID: 7, Nonce: m.Nonce, Reject: true})
		},
		"new term":  func(s *solo, _ Message) { s.hear("3", Message{Type: MsgHeartbeat, Term: 2}) },
		"link lost": func(s *solo, _ Message) { s.PeerDown("2") },
		"question or answer lost": func(s *solo, _ Message) {
			for range s.cfg.ElectionTicks {
				s.hear("2", Message{Type: MsgHeartbeat})
				s.Tick()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, m := follower()
			end(s, m)
			if out := s.turn(); !slices.Equal(out.FailedReads, []uint64{7}) {
				t.Errorf("%+v", out)
			}
		})
	}
	t.Run("no leader", func(t *testing.T) {
		s := newSolo(t, 3, HardState{}, nil)
		if err := s.Read(1, 0); err != ErrNoLeader {
			t.Error(err)
		}
	})
}

func TestForwardedReadIsAnsweredWithTheCommitIndex(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	s.hear("2", Message{Type: MsgReadIndex, ID: 4, Nonce: 77})
	if out := s.turn(); len(out.sent(MsgReadIndexReply)) > 0 {
		t.Fatal("answered before the no-op is committed")
	}
	s.ack(1, "2")
	out := s.turn()
	if m := s.one(out, MsgReadIndexReply); m.To != "2" || m.ID != 4 || m.Index != 1 || m.Nonce != 77 {
		t.Errorf("%s", describe(m))
	}
	if m := s.one(out, MsgHeartbeat); m.To != "2" || m.Commit != 1 {
		t.Errorf("%s", describe(m))
	}
	s.hear("2", Message{Type: MsgReadIndex, ID: 5, Index: 99})
	if m := s.one(s.turn(), MsgReadIndexReply); !m.Reject {
		t.Errorf("%s", describe(m)) // 99 is not a member
	}
}

// leaderOf returns a leader whose no-op is committed. change alters its configuration afterwards.
func leaderOf(t *testing.T, voters int, change func(m []Member)) *solo {
	s := newSolo(t, voters, HardState{}, nil)
	s.win()
	for _, m := range s.Members()[1:] {
		s.ack(1, m.ID)
	}
	s.turn()
	change(s.config().Members)
	return s
}

func unchanged([]Member) {}

// joint gives each member a part: 'o' votes in the old configuration, 'n' in the new one, 'b' in both.
func joint(parts string) func([]Member) {
	return func(members []Member) {
		for i, part := range parts {
			members[i].Outgoing = part != 'n'
			if part == 'o' {
				members[i].Role = Leaving
			}
		}
	}
}

func TestALeaderThatCannotCommitKeepsOnlyTheNewestReads(t *testing.T) {
	const reads = 2 * maxWaitingReads
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	for id := range uint64(reads) {
		s.hear("2", Message{Type: MsgReadIndex, ID: id + 1})
	}
	s.turn()
	s.ack(1, "2")
	replies := s.turn().sent(MsgReadIndexReply)
	if len(replies) != maxWaitingReads || replies[len(replies)-1].ID != reads {
		t.Errorf("%d replies", len(replies))
	}
}

func TestForwardedReadNeedsNoRoundIfLeaderAndAskerAreAQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		members int
		change  func(m []Member)
		atOnce  bool
	}{
		"two voters":                      {2, unchanged, true},
		"three voters":                    {3, unchanged, true},
		"four voters":                     {4, unchanged, false},
		"five voters":                     {5, unchanged, false},
		"a learner asks":                  {4, func(m []Member) { m[1].Role = Learner }, false},
		"three voters and a learner":      {4, func(m []Member) { m[3].Role = Learner }, true},
		"the incarnation is not recorded": {3, func(m []Member) { m[1].Incarnation = 0 }, false},
		"the leader has no vote":          {4, func(m []Member) { m[0].Role = Learner }, false},
		"both are in both configurations": {4, joint("bbon"), true},
		"only an old voter asks":          {4, joint("bobn"), false},
		"only a new voter asks":           {4, joint("bnbo"), false},
		"the leader is only an old voter": {4, joint("obbn"), false},
	} {
		s := leaderOf(t, test.members, test.change)
		s.Receive(Message{Type: MsgReadIndex, From: "2", Incarnation: 101, Term: s.term, ID: 4})
		if got := len(s.sends) == 1 && s.sends[0].Msg.Type == MsgReadIndexReply; got != test.atOnce {
			t.Errorf("%s: answered at once: %v, want %v", name, got, test.atOnce)
		}
	}
}

// The leader sends the commit index together with the answer. So the follower needs no second round trip.
func TestReadOfAFollowerTakesOneRoundTrip(t *testing.T) {
	c := newCluster(3, 0, 1)
	leader, follower := c.elect("1"), c.node("2")
	index, _ := leader.propose("a")
	c.stabilize() // only the leader knows that the entry is committed
	if _, err := follower.read(0); err != nil || follower.applied >= index {
		t.Fatal(err, follower.applied)
	}
	for _, n := range []*node{follower, leader} {
		for n.flush(); len(c.net) > 0; {
			c.deliver(c.take(0))
		}
	}
	follower.flush()
	if len(follower.answers) != 1 || follower.answers[0].Index != index || follower.applied != index {
		t.Errorf("answers %v, applied %d, want entry %d", follower.answers, follower.applied, index)
	}
}

func TestTransferees(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	if err := s.TransferLeadership(""); err != ErrNotLeader {
		t.Error(err)
	}
	s.win()
	for _, to := range []NodeID{"1", "9"} {
		if err := s.TransferLeadership(to); err != ErrNoTransferee {
			t.Errorf("to %s: %v", to, err)
		}
	}
	s.ack(1, "3")
	if err := s.TransferLeadership(""); err != nil || s.lead.transferee != "3" {
		t.Errorf("%v, to %q", err, s.lead.transferee)
	}
	if err := s.TransferLeadership("3"); err != nil {
		t.Errorf("again: %v", err)
	}
	if err := s.TransferLeadership("2"); err != ErrTransferring {
		t.Errorf("second: %v", err)
	}
	if m := s.one(s.turn(), MsgTimeoutNow); m.To != "3" {
		t.Errorf("%s", describe(m))
	}
}

func TestTransferWaitsForTheLogAndTimesOut(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	_ = s.TransferLeadership("2")
	if out := s.turn(); len(out.sent(MsgTimeoutNow)) > 0 {
		t.Fatal("2 lacks entries")
	}
	if _, err := s.Propose(nil); err != ErrTransferring {
		t.Error(err)
	}
	for range s.cfg.ElectionTicks {
		s.hear("3", Message{Type: MsgHeartbeatReply})
		s.Tick()
	}
	if _, err := s.Propose(nil); err != nil || s.Status().Transferee != "" {
		t.Errorf("given up: %v", err)
	}
}

func TestTransferEndsWithTheLeadership(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.win()
	_ = s.TransferLeadership("2")
	s.hear("2", Message{Type: MsgHeartbeat, Term: 2})
	s.PeerDown("2")
	s.win()
	if _, err := s.Propose(nil); err != nil {
		t.Error(err)
	}
}

func TestTransferWorksAlthoughTheLeaderIsAlive(t *testing.T) {
	c := newCluster(3, 0, 1)
	leader := c.elect("1")
	if err := leader.core.TransferLeadership("3"); err != nil {
		t.Fatal(err)
	}
	c.stabilize() // no clock has advanced
	if l := c.leader(); l.id != "3" || leader.core.role != Follower {
		t.Errorf("leader %s", l.id)
	}
}

func TestTimeoutNowIsObeyedOnlyByAFollowerOfItsSender(t *testing.T) {
	s := newSolo(t, 3, HardState{Term: 2}, nil)
	s.hear("2", Message{Type: MsgTimeoutNow})
	s.hear("2", Message{Type: MsgHeartbeat})
	s.hear("3", Message{Type: MsgTimeoutNow})
	s.hear("2", Message{Type: MsgTimeoutNow, Term: 1})
	if s.term != 2 || s.role != Follower {
		t.Fatalf("%+v", s.Status())
	}
	leader := newSolo(t, 3, HardState{}, nil)
	leader.win()
	leader.hear("2", Message{Type: MsgTimeoutNow})
	if leader.role != Leader {
		t.Error("a leader obeyed")
	}
	s.hear("2", Message{Type: MsgTimeoutNow})
	if m := s.turn().sent(MsgVote); len(m) != 2 || !m[0].Force {
		t.Errorf("%v", m)
	}
}

func TestLearnerDoesNotObeyTimeoutNow(t *testing.T) {
	config := recorded(3)
	config.Members[0].Role = Learner
	s := &solo{New(testConfig("1", 100, 1), State{Snapshot: SnapshotMeta{Config: config}}), t, 3}
	s.hear("2", Message{Type: MsgHeartbeat, Term: 1})
	s.hear("2", Message{Type: MsgTimeoutNow})
	if s.role != Follower || s.term != 1 {
		t.Errorf("%+v", s.Status())
	}
}

func TestNoReadIsServedAfterATransfer(t *testing.T) {
	c := newCluster(3, 0, 1)
	old := c.elect("1")
	_ = old.core.TransferLeadership("2")
	old.flush()
	c.stabilize("2", "3")
	now := c.take(slices.IndexFunc(c.net, func(m Message) bool { return m.Type == MsgTimeoutNow }))
	c.deliver(now)
	c.stabilize("2", "3") // node 1 receives nothing of this
	if c.node("2").core.role != Leader {
		t.Fatal("2 was not elected")
	}
	c.net = nil
	if _, err := old.read(0); err != nil {
		t.Fatal(err)
	}
	c.stabilize()
	if len(old.answers) > 0 || len(old.failed) != 1 {
		t.Errorf("answers %v, failed %v", old.answers, old.failed)
	}
}

func TestStalledDiskTransfersLeadership(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.cfg.DiskStallTicks = 5
	s.win()
	s.ack(1, "2", "3")
	s.turn()
	index, _ := s.Propose([]byte("x"))
	s.Flush()
	tick := func(n int) []Message {
		for range n {
			s.hear("2", Message{Type: MsgHeartbeatReply})
			s.hear("3", Message{Type: MsgHeartbeatReply})
			s.Tick()
		}
		return s.Flush().sent(MsgTimeoutNow)
	}
	stall := func() []Message { return tick(s.cfg.DiskStallTicks + 1) }
	if m := stall(); len(m) > 0 {
		t.Fatalf("nobody's disk is faster: %v", m)
	}
	s.ack(index, "3")
	if m := stall(); len(m) > 0 {
		t.Fatalf("with our disk alone 3 can neither win nor commit: %v", m)
	}
	s.ack(index, "2")
	if m := stall(); len(m) != 1 || m[0].To != "2" && m[0].To != "3" {
		t.Fatalf("%v", m)
	}
	// Node 3 does not start an election. After an election timeout the leader continues. It
	// tries again only after the disk has had another DiskStallTicks.
	notBefore := s.ticks + uint64(s.cfg.ElectionTicks) - 1
	for s.lead.transferee != "" {
		tick(1)
	}
	for len(tick(1)) == 0 {
	}
	if s.ticks < notBefore {
		t.Errorf("again in tick %d, should wait for %d", s.ticks, notBefore)
	}
}
