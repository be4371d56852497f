package raft

import "testing"

// With these settings a promise lasts 100 µs and gives a lease of 80 µs.
const testPromise, testMaxPromise = 100, 150

func leaseLeader(t *testing.T, voters int, change func(m []Member)) *solo {
	s := leaderOf(t, voters, change)
	s.cfg.PromiseMicros = testPromise
	return s
}

// renew begins a round at the given time, and returns its number.
func (s *solo) renew(micros uint64) uint64 {
	s.SetClock(micros)
	return s.turn().sent(MsgHeartbeat)[0].Round
}

func (s *solo) confirm(round, promise uint64, peers ...NodeID) {
	for _, id := range peers {
		s.hear(id, Message{Type: MsgHeartbeatReply, Round: round, PromiseMicros: promise})
	}
}

// wantLease checks that a read at this time is answered without a reply of another node, or is not.
func (s *solo) wantLease(micros uint64, want bool) {
	s.t.Helper()
	s.SetClock(micros)
	_ = s.Read(micros, 0) // fails on a node that knows no leader
	if got := len(s.turn().Reads) > 0; got != want {
		s.t.Errorf("at %d µs a read is answered by a lease: %v, want %v", micros, got, want)
	}
}

func TestReadsByALeaseNeedNoMessages(t *testing.T) {
	s := leaseLeader(t, 5, unchanged)
	s.confirm(s.renew(1000), testPromise, "2", "3")
	for id := range uint64(10) {
		_ = s.Read(id, 0)
		if out := s.turn(); len(out.Sends) > 0 || len(out.Reads) != 1 || out.Reads[0].Index != s.log.commit {
			t.Fatalf("%+v", out)
		}
	}
	s.hear("4", Message{Type: MsgReadIndex, ID: 7})
	if m := s.one(s.turn(), MsgReadIndexReply); m.To != "4" || m.Reject {
		t.Errorf("a follower of five gets %s", describe(m))
	}
}

func TestLeaseIsRenewedBeforeItEnds(t *testing.T) {
	s := leaseLeader(t, 3, unchanged)
	for now := uint64(1000); now < 2000; now += testPromise / roundsPerPromise {
		s.confirm(s.renew(now), testPromise, "2")
		s.wantLease(now+testPromise/roundsPerPromise-1, true)
	}
}

func TestLeaseEndsBeforeThePromise(t *testing.T) {
	for name, test := range map[string]struct{ promise, replyAt, end uint64 }{
		"a fast reply":                 {testPromise, 1000, 1080},
		"a late reply":                 {testPromise, 1070, 1080},
		"a shorter promise":            {50, 1000, 1040},
		"a promise of a forged length": {1 << 63, 1000, 1080},
	} {
		t.Run(name, func(t *testing.T) {
			s := leaseLeader(t, 3, unchanged)
			round := s.renew(1000)
			s.SetClock(test.replyAt)
			s.confirm(round, test.promise, "2")
			s.wantLease(test.end-1, true)
			s.wantLease(test.end, false)
		})
	}
	if slow, fast := 90, 110; leasePercent*fast > 100*slow {
		t.Error("the lease of a slow clock outlasts the promise of a fast one")
	}
}

func TestLeaseNeedsThePromisesOfAQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		members  int
		change   func(m []Member)
		promised []NodeID // the others reply without a promise
		want     bool
	}{
		"nobody promises":      {3, unchanged, nil, false},
		"two of five":          {5, unchanged, []NodeID{"2"}, false},
		"a learner":            {4, func(m []Member) { m[1].Role = Learner }, []NodeID{"2"}, false},
		"only the new voters":  {4, joint("bnbo"), []NodeID{"2"}, false},
		"only the old voters":  {4, joint("bnbo"), []NodeID{"4"}, false},
		"old and new voters":   {4, joint("bnbo"), []NodeID{"2", "4"}, true},
		"a leader that leaves": {4, joint("obbn"), []NodeID{"2"}, false},
	} {
		s := leaseLeader(t, test.members, unchanged)
		round := s.renew(1000)
		s.confirm(round, 0, "2", "3")
		s.confirm(round, testPromise, test.promised...)
		test.change(s.config().Members) // the promises are older than the configuration
		if got := s.HasLease(); got != test.want {
			t.Errorf("%s: lease: %v, want %v", name, got, test.want)
		}
	}
}

func TestLeaderWithoutLeasesIgnoresPromises(t *testing.T) {
	s := leaderOf(t, 3, unchanged)
	_ = s.Read(1, 0)
	s.confirm(s.renew(0), testPromise, "2", "3")
	s.turn()
	s.wantLease(2, false)
}

func TestLeaseEndsWithTheLeadership(t *testing.T) {
	s := leaseLeader(t, 3, unchanged)
	s.confirm(s.renew(1000), testPromise, "2")
	s.hear("3", Message{Type: MsgHeartbeatReply, Term: s.term + 1, Reject: true})
	s.wantLease(1001, false)
}

func TestNoLeaseAfterATransferHasBegun(t *testing.T) {
	s := leaseLeader(t, 3, unchanged)
	s.confirm(s.renew(1000), testPromise, "2", "3")
	_ = s.TransferLeadership("2")
	s.wantLease(1001, false)
	for s.lead.transferee != "" { // the MsgTimeoutNow is late
		s.confirm(s.lead.reads.round, testPromise, "2", "3")
		s.Tick()
	}
	s.turn()
	s.wantLease(1002, false)
}

// promisers are nodes in term 1 that must not vote before endMicros.
var promisers = map[string]struct {
	endMicros uint64
	start     func(t *testing.T) *solo
}{
	"a follower": {1000 + testPromise, func(t *testing.T) *solo {
		s := newSolo(t, 3, HardState{Term: 1}, nil)
		s.cfg.PromiseMicros = testPromise
		s.SetClock(1000)
		s.hear("2", Message{Type: MsgHeartbeat, Round: 5})
		if m := s.one(s.turn(), MsgHeartbeatReply); m.PromiseMicros != testPromise {
			t.Errorf("promises %d µs", m.PromiseMicros)
		}
		s.PeerDown("2")
		return s
	}},
	"a restarted node without leases": {testMaxPromise, func(t *testing.T) *solo {
		cfg := testConfig("1", 100, 1)
		cfg.MaxPromiseMicros = testMaxPromise
		return &solo{New(cfg, State{HardState: HardState{Term: 1}, Snapshot: SnapshotMeta{Config: recorded(3)}}), t, 3}
	}},
}

func TestPromiseIsKept(t *testing.T) {
	grants := func(s *solo, m Message) bool {
		s.hear("3", m)
		out := s.turn()
		return len(out.Sends) > 0 && !out.Sends[0].Msg.Reject
	}
	for what, helps := range map[string]func(s *solo) bool{
		"pre-vote": func(s *solo) bool { return grants(s, Message{Type: MsgPreVote, Term: 2}) },
		"vote":     func(s *solo) bool { return grants(s, Message{Type: MsgVote, Term: 2}) },
		"vote in a known term": func(s *solo) bool {
			s.hear("3", Message{Type: MsgPreVoteReply, Term: 2, Reject: true})
			return grants(s, Message{Type: MsgVote, Term: 2})
		},
		"own election": func(s *solo) bool {
			for range 2 * s.cfg.ElectionTicks {
				s.Tick()
			}
			return len(s.turn().Sends) > 0
		},
	} {
		for who, promiser := range promisers {
			s := promiser.start(t)
			s.SetClock(promiser.endMicros - 1)
			if helps(s) {
				t.Errorf("%s, %s: breaks its promise", who, what)
			}
			s.SetClock(promiser.endMicros)
			if !helps(s) {
				t.Errorf("%s, %s: still refuses after its promise", who, what)
			}
		}
	}
	for who, promiser := range promisers {
		if !grants(promiser.start(t), Message{Type: MsgVote, Term: 2, Force: true}) {
			t.Errorf("%s delays a transfer", who)
		}
	}
}

func TestNoPromiseIsStatedWithoutARound(t *testing.T) {
	s := newSolo(t, 3, HardState{Term: 1}, nil)
	s.cfg.PromiseMicros = testPromise
	s.hear("2", Message{Type: MsgHeartbeat})
	if m := s.one(s.turn(), MsgHeartbeatReply); m.PromiseMicros != 0 || s.promised() {
		t.Errorf("%+v", m)
	}
}
