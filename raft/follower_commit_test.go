package raft

import (
	"slices"
	"testing"
)

// settledLeader has committed its no-op at index 1, and all followers have reported their durable index.
func settledLeader(t *testing.T, voters int) *solo {
	s := newSolo(t, voters, HardState{}, nil)
	s.win()
	for i := 2; i <= voters; i++ {
		s.hear(nodeID(i), Message{Type: MsgAppendReply, Index: 1, Durable: 1})
	}
	s.turn()
	return s
}

// forward appends a command for which a client of node 2 waits.
func (s *solo) forward() {
	if _, err := s.Propose([]byte("x")); err != nil {
		s.t.Fatal(err)
	}
	s.NotifyCommit("2")
}

func (o Output) announcedTo(id NodeID) (index uint64) {
	for _, s := range o.Sends {
		if s.Msg.To == id {
			index = max(index, s.Msg.Durable)
		}
	}
	return index
}

func TestLeaderAnnouncesWhatIsDurableToTheFollowerThatWaits(t *testing.T) {
	s := settledLeader(t, 3)
	s.forward()
	out := s.Flush()
	if index := out.announcedTo("2"); index != 0 {
		t.Errorf("%d is announced before the write", index)
	}
	s.Persisted(out.Write.Seq)
	out = s.Flush()
	if out.announcedTo("2") != 2 || len(out.Sends) != 1 {
		t.Errorf("%+v", out.Sends)
	}
	s.hear("2", Message{Type: MsgAppendReply, Index: 2, Durable: 1})
	out = s.turn()
	if len(out.Committed) != 1 || len(out.Sends) > 0 {
		t.Errorf("the commit needs no further message: %+v", out)
	}
}

func TestLeaderAnnouncesNothing(t *testing.T) {
	for name, leader := range map[string]func() *solo{
		"with five voters": func() *solo { return settledLeader(t, 5) },
		"with leases": func() *solo {
			s := settledLeader(t, 3)
			s.cfg.PromiseMicros = 1000
			return s
		},
		"before its no-op is committed": func() *solo {
			s := newSolo(t, 3, HardState{Term: 1}, logOf(1))
			s.win()
			s.hear("2", Message{Type: MsgHeartbeatReply, Durable: 1})
			return s
		},
		"before a configuration is committed": func() *solo {
			s := settledLeader(t, 3)
			s.appendOwn(EntryConfig, s.config().Append(nil))
			return s
		},
	} {
		s := leader()
		s.forward()
		if index := s.turn().announcedTo("2"); index != 0 {
			t.Errorf("%s: %d is announced", name, index)
		}
	}
}

func TestFollowerCommitsWhatBothHaveOnDisk(t *testing.T) {
	announcement := Message{Type: MsgHeartbeat, Durable: 2}
	for name, test := range map[string]struct {
		messages []Message
		want     uint64
	}{
		"announced after the append":  {[]Message{{Type: MsgAppend, Entries: logOf(2, 2, 2)}, announcement}, 2},
		"announced before the append": {[]Message{announcement, {Type: MsgAppend, Entries: logOf(2, 2, 2)}}, 2},
		"only a part has arrived":     {[]Message{announcement, {Type: MsgAppend, Entries: logOf(2)}}, 1},
		"an entry of an earlier term": {[]Message{announcement, {Type: MsgAppend, Entries: logOf(1, 1, 2)}}, 0},
		"announced in an earlier term": {
			[]Message{announcement, {Type: MsgAppend, Term: 3, Entries: logOf(3, 3)}}, 0,
		},
	} {
		s := newSolo(t, 3, HardState{Term: 2}, nil)
		for _, m := range test.messages {
			s.hear("2", m)
		}
		if s.log.commit != 0 {
			t.Errorf("%s: %d is committed before the write", name, s.log.commit)
		}
		s.turn()
		if s.log.commit != test.want {
			t.Errorf("%s: %d is committed, want %d", name, s.log.commit, test.want)
		}
	}
}

func TestNewDataDirectoryIgnoresAnnouncements(t *testing.T) {
	s := newSolo(t, 3, HardState{Term: 1}, nil)
	config := recorded(3)
	config.Members[0].Incarnation++
	entries := logOf(1, 1)
	entries[0].Type, entries[0].Data = EntryConfig, config.Append(nil)
	s.hear("2", Message{Type: MsgAppend, Entries: entries, Durable: 2})
	s.turn()
	if s.log.commit != 0 {
		t.Errorf("%d is committed", s.log.commit)
	}
}

func TestReadOfTheLeaderCoversAnnouncements(t *testing.T) {
	reply := func(durable uint64) Message { return Message{Type: MsgHeartbeatReply, Round: 1, Durable: durable} }
	ack := Message{Type: MsgAppendReply, Index: 2, Durable: 1}
	type from struct {
		id NodeID
		Message
	}
	for name, test := range map[string]struct {
		replies []from
		want    []ReadState
	}{
		"the follower may have committed": {[]from{{"2", reply(2)}, {"3", reply(1)}}, nil},
		"the follower is silent":          {[]from{{"3", reply(1)}}, nil},
		"its report is older than the read": {
			[]from{{"3", reply(1)}, {"2", Message{Type: MsgHeartbeatReply, Durable: 1}}}, nil,
		},
		"the leader commits too":         {[]from{{"3", reply(1)}, {"3", ack}}, []ReadState{{1, 2}}},
		"the disk of the follower hangs": {[]from{{"2", reply(1)}}, []ReadState{{1, 1}}},
	} {
		s := settledLeader(t, 3)
		s.forward()
		s.turn()
		_ = s.Read(1, 0)
		s.turn()
		for _, r := range test.replies {
			s.hear(r.id, r.Message)
		}
		if got := s.turn().Reads; !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

func TestReadOfAnotherFollowerGetsTheAnnouncementAtOnce(t *testing.T) {
	s := settledLeader(t, 3)
	s.forward()
	s.turn()
	s.hear("3", Message{Type: MsgReadIndex, ID: 7})
	out := s.turn()
	if m := s.one(out, MsgReadIndexReply); m.Index != 2 || m.Commit != 1 || out.announcedTo("3") != 2 {
		t.Errorf("%+v", out.Sends)
	}
}

func TestFollowersReadWhileTheirDisksHang(t *testing.T) {
	s := settledLeader(t, 3)
	s.forward()
	s.turn()
	for range s.ElectionTicks() / 2 {
		s.Tick()
	}
	s.hear("3", Message{Type: MsgReadIndex, ID: 7})
	if early := s.turn().sent(MsgReadIndexReply); len(early) > 0 {
		t.Fatalf("%+v", early)
	}
	s.hear("2", Message{Type: MsgHeartbeatReply, Round: 1, Durable: 1})
	if m := s.one(s.turn(), MsgReadIndexReply); m.Index != 1 {
		t.Errorf("%s", describe(m))
	}
}

func TestFollowerKeepsAReadUntilItsIndexIsCommitted(t *testing.T) {
	begin := func() *solo {
		s := newSolo(t, 3, HardState{Term: 1, Commit: 1}, logOf(1))
		s.hear("2", Message{Type: MsgHeartbeat})
		_ = s.Read(7, 0)
		s.hear("2", Message{Type: MsgReadIndexReply, ID: 7, Index: 2, Commit: 1})
		if out := s.turn(); len(out.Reads) > 0 {
			t.Fatalf("%v", out.Reads)
		}
		return s
	}
	s := begin()
	s.hear("2", Message{Type: MsgAppend, Entries: logOf(1, 1), Durable: 2})
	if got := s.turn().Reads; !slices.Equal(got, []ReadState{{7, 2}}) {
		t.Errorf("%v", got)
	}
	s = begin()
	s.hear("3", Message{Type: MsgHeartbeat, Term: 2})
	if got := s.turn().FailedReads; !slices.Equal(got, []uint64{7}) {
		t.Errorf("after a new leader: %v", got)
	}
}
