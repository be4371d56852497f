package machine

import (
	"errors"
	"slices"
	"testing"

	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// diskWith returns a disk in this term, whose entries have these terms.
func diskWith(term uint64, terms ...uint64) raft.State {
	disk := raft.State{HardState: raft.HardState{Term: term}, Snapshot: raft.SnapshotMeta{Config: members(3)}}
	for i, term := range terms {
		disk.Entries = append(disk.Entries, raft.Entry{Index: uint64(i + 1), Term: term, Type: raft.EntryNoOp})
	}
	return disk
}

// nextSave lets the time between two saves pass, and returns the messages of this type.
func nextSave(m *Machine, durable bool, of peer.ReplicaMessageType) []peer.Message {
	m.UpMicros += saveRunsMs * 1000
	m.Tick()
	fx := m.Flush()
	sends := slices.Clone(fx.Sends)
	if fx.SaveRuns != nil {
		m.RunsSaved(durable)
	}
	sends = append(sends, m.Flush().Sends...)
	return slices.DeleteFunc(sends, func(msg peer.Message) bool { return msg.Replica.Type != of })
}

// n1 remembers the original of n2. A copy of n2, whose last entry is number 2 of term 2, asks it.
func TestMemberAgreesIfTheCopyLacksNothing(t *testing.T) {
	original := version(5, 1, 50)
	copied := peer.Versions{Own: version(6, 1, 41), Base: version(5, 1, 40)}
	unnoticed := peer.Versions{Own: version(6, 1, 51), Base: original}
	earlier := peer.Versions{Own: version(4, 9, 41), Base: version(3, 1, 40)}
	grown, four := diskWith(2, 1, 2), members(4)
	withMember := raft.Message{Type: raft.MsgAppend, LogIndex: 2, LogTerm: 2, Entries: []raft.Entry{
		{Index: 3, Term: 3, Type: raft.EntryConfig, Data: four.Append(nil)},
	}}
	withNoop := withMember
	withNoop.Entries = diskWith(3, 1, 2, 3).Entries[2:]
	compacted := raft.State{HardState: raft.HardState{Term: 3}, Snapshot: raft.SnapshotMeta{Index: 9, Term: 3, Config: members(3)}}
	for _, tt := range []struct {
		name   string
		disk   raft.State
		from   raft.NodeID // has sent heard in term 3
		heard  raft.Message
		says   peer.Versions
		agrees bool
	}{
		{name: "equal logs", disk: grown, says: copied, agrees: true},
		{name: "n1 is behind", disk: diskWith(2, 2), says: copied, agrees: true},
		{name: "n1 has one more entry", disk: diskWith(2, 1, 2, 2), says: copied},
		{name: "n1 has one more entry, and knows no later version", disk: diskWith(2, 1, 2, 2), says: unnoticed},
		{name: "n1 has compacted its log", disk: compacted, says: unnoticed},
		{name: "the copy may have elected a leader that lacks entries", disk: diskWith(2, 1, 1, 1), says: copied},
		{name: "n1 was away for a term, and knows no later version", disk: diskWith(1, 1), says: unnoticed, agrees: true},
		{name: "n1 had a later term before its start", disk: diskWith(3, 1, 2), says: copied},
		{name: "the original has voted since", disk: grown, from: "n2", heard: raft.Message{Type: raft.MsgVoteReply}, says: copied},
		{name: "the original has proposed a term", disk: grown, from: "n2", heard: raft.Message{Type: raft.MsgPreVote}, says: copied, agrees: true},
		{name: "the others have a new leader", disk: grown, from: "n3", heard: withNoop, says: copied, agrees: true},
		{name: "a new leader has replaced an entry", disk: diskWith(2, 1, 2, 2), from: "n3", heard: withNoop, says: copied},
		{name: "the others have a new member", disk: grown, from: "n3", heard: withMember, says: copied},
		{name: "the original has started later", disk: grown, says: earlier},
	} {
		m := machineOf(tt.disk)
		m.BeginRun(wal.Runs{Current: 1 << 32, Seen: map[uint64]wal.Version{2: original}})
		if tt.from != "" {
			deliver(m, tt.from, 3, peer.Message{Message: tt.heard, Versions: peer.Versions{Own: original}})
		}
		ask := func(id uint64, durable bool) []peer.Message {
			deliver(m, "n2", 0, peer.Message{
				Message: raft.Message{LogIndex: 2, LogTerm: 2}, Versions: tt.says,
				Replica: peer.ReplicaMessage{Type: peer.MsgRejoin, Boot: tt.says.Own.Run, ID: id},
			})
			return nextSave(m, durable, peer.MsgRejoinReply)
		}
		if replies := ask(0, false); !tt.agrees {
			if len(replies) != 1 || !replies[0].Replica.Reject {
				t.Errorf("%s: got %+v, want a refusal", tt.name, replies)
			}
			continue
		}
		if early := slices.Concat(ask(7, false), ask(7, true)); len(early) > 0 {
			t.Errorf("%s: got %+v before the run is saved", tt.name, early)
		}
		if replies := ask(7, true); len(replies) != 1 || replies[0].Replica.Reject || replies[0].Replica.ID != 7 {
			t.Errorf("%s: got %+v, want an agreement", tt.name, replies)
		}
		deliver(m, "n2", 9, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, Versions: peer.Versions{Own: original}})
		if _, term := m.Core.Leader(); term == 9 {
			t.Errorf("%s: n1 still listens to the original", tt.name)
		}
		// Another member refuses, so the copy stops.
		deliver(m, "n2", 0, peer.Message{Versions: tt.says, Replica: peer.ReplicaMessage{Type: peer.MsgVersions, Reject: true}})
		if m.stale.tookPart != (tt.says == unnoticed) {
			t.Errorf("%s: n1 says that the copy has taken part: %t", tt.name, m.stale.tookPart)
		}
	}
}

// staleNode is n1, of which n2 and n3 remember a later version.
type staleNode struct {
	*Machine
	says map[raft.NodeID]peer.Versions // the members that it hears
}

func newStaleNode() staleNode {
	m := machineOf(diskWith(2, 1, 2))
	m.BeginRun(wal.Runs{Current: 6 << 32, Ended: []wal.Version{version(5, 1, 40)}, Seen: map[uint64]wal.Version{}})
	says := peer.Versions{Own: version(1, 1, 1), Seen: version(5, 1, 50)}
	return staleNode{m, map[raft.NodeID]peer.Versions{"n2": says, "n3": says}}
}

func (n staleNode) hear(from raft.NodeID, msg peer.ReplicaMessage) {
	deliver(n.Machine, from, 0, peer.Message{Replica: msg, Versions: n.says[from]})
}

// asks returns the node's request after some seconds.
func (n staleNode) asks(seconds int, durable bool) (request peer.ReplicaMessage) {
	for range seconds {
		for _, id := range sortedKeys(n.says) {
			n.hear(id, peer.ReplicaMessage{Type: peer.MsgVersions})
		}
		for _, msg := range nextSave(n.Machine, durable, peer.MsgRejoin) {
			request = msg.Replica
		}
	}
	return request
}

func (n staleNode) agree(from raft.NodeID, request peer.ReplicaMessage) {
	n.hear(from, peer.ReplicaMessage{Type: peer.MsgRejoinReply, Boot: request.Boot, ID: request.ID})
}

func TestStaleNodeRejoinsWhenAllHaveAgreed(t *testing.T) {
	n := newStaleNode()
	if request := n.asks(10, false); request.Type != 0 {
		t.Fatalf("it sends %+v before it has saved that it is stale", request)
	}
	first := n.asks(1, true)
	n.agree("n2", first)
	n.agree("n3", peer.ReplicaMessage{Boot: 5 << 32, ID: first.ID}) // for another process
	n.says["n3"] = peer.Versions{Own: version(2, 1, 1), Base: version(1, 1, 1), Seen: version(5, 1, 50)}
	if request := n.asks(watchMs/1000, true); request.ID != 0 {
		t.Fatal("it asks before it has watched the restarted n3")
	}
	next := n.asks(2, true)
	n.agree("n2", first) // late
	n.agree("n3", next)
	n.asks(1, true)
	if !n.Stale() {
		t.Fatal("it rejoins with an agreement from before the restart of n3")
	}
	n.agree("n2", next)
	n.asks(1, false)
	if !n.Stale() {
		t.Fatal("it takes part before it has saved that it has rejoined")
	}
	// Late messages still name the original.
	n.asks(10, true)
	if n.Stale() || n.Problems().Has(ProblemStaleCopy) {
		t.Fatalf("stale %t, problems %v", n.Stale(), n.Problems())
	}
}

// Only a copy whose log is as the original has left it may ask, however often it was started.
func TestStaleNodeThatHasGotEntriesBeforeItsStart(t *testing.T) {
	for stops, disk := range map[bool]raft.State{false: diskWith(2, 1, 2), true: diskWith(3, 1, 2, 3)} {
		n := newStaleNode()
		runs := *n.RunsToSave()
		runs.Ended, runs.Current = append(runs.Ended, n.Version()), 7<<32
		n.Machine = machineOf(disk)
		n.BeginRun(runs)
		if request := n.asks(10, true); (request.ID == 0) != stops || errors.Is(n.Refusal(), ErrStale) != stops {
			t.Errorf("with %d entries: request %+v, refusal %v", len(disk.Entries), request, n.Refusal())
		}
	}
}

func TestStaleNodeThatCannotRejoin(t *testing.T) {
	for name, tt := range map[string]struct {
		happens func(n staleNode)
		stops   bool
	}{
		"a member is down": {func(n staleNode) { delete(n.says, "n3") }, false},
		"a member refuses": {func(n staleNode) {
			delete(n.says, "n3")
			n.hear("n2", peer.ReplicaMessage{Type: peer.MsgRejoinReply, Boot: n.asks(1, true).Boot, Reject: true})
		}, true},
		"the original runs": {func(n staleNode) {
			n.asks(settleMs/1000, true)
			n.says["n3"] = peer.Versions{Own: version(1, 1, 9), Seen: version(5, 1, 51)}
		}, true},
	} {
		n := newStaleNode()
		tt.happens(n)
		if request := n.asks(60, true); request.ID != 0 || !n.Stale() || errors.Is(n.Refusal(), ErrStale) != tt.stops {
			t.Errorf("%s: request %+v, stale %t, refusal %v", name, request, n.Stale(), n.Refusal())
		}
	}
}
