package replica

import (
	"encoding/json"
	"slices"
	"testing"

	"redoubt/raft"
)

func statusOf(id raft.NodeID, role raft.Role, commit, persisted uint64, peers ...raft.PeerStatus) *Status {
	s := &Status{}
	s.ID, s.Role, s.Commit, s.Persisted, s.Peers = id, role, commit, persisted, peers
	for _, id := range []raft.NodeID{"a", "b", "c", "d", "e"} {
		s.Config.Members = append(s.Config.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	return s
}

func TestAckedAtAFollower(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		reported string // as the leader sends it
		want     int
	}{
		{"no answer leaves the majority", `null`, 2},
		{"an old answer too", `{"a":9,"b":9,"c":9,"d":9,"e":9}`, 2},
		{"the node itself does not count", `{"a":10,"b":10,"c":12,"d":10,"e":9}`, 3},
		{"a removed member does not count", `{"a":10,"c":10,"d":10,"gone":10}`, 3},
		{"all", `{"a":10,"b":10,"c":10,"d":10,"e":10}`, 4},
	} {
		var reported matchIndexes
		if err := json.Unmarshal([]byte(tt.reported), &reported); err != nil {
			t.Fatal(err)
		}
		if got := acked(statusOf("b", raft.Follower, 10, 10), reported, 10); got != tt.want {
			t.Errorf("%s: %d others, want %d", tt.name, got, tt.want)
		}
	}
}

func TestAckedWhileMembersAreSilent(t *testing.T) {
	t.Parallel()
	leader := statusOf("a", raft.Leader, 10, 10,
		raft.PeerStatus{ID: "b", Match: 10, Active: true}, raft.PeerStatus{ID: "c", Match: 10, Active: true},
		raft.PeerStatus{ID: "d", Match: 10, Active: true}, raft.PeerStatus{ID: "e", Match: 10})
	follower, alone := statusOf("b", raft.Follower, 10, 10), statusOf("b", raft.Follower, 10, 10)
	follower.Leader = "a"
	for _, tt := range []struct {
		name   string
		status *Status
		index  uint64
		want   int
	}{
		{"the leader, after a write", leader, 10, 3},
		{"the leader, without a write", leader, 0, 3},
		{"a leader that hears nobody, after a write", statusOf("a", raft.Leader, 10, 10), 10, 2},
		{"a follower with a leader, without a write", follower, 0, 2},
		{"a follower without a leader, after a write", alone, 10, 2},
		{"a follower without a leader, without a write", alone, 0, 0},
	} {
		if got := acked(tt.status, nil, tt.index); got != tt.want {
			t.Errorf("%s: %d others, want %d", tt.name, got, tt.want)
		}
	}
}

// The leader a has sent its own entry 10 to b. The other three have committed another entry 10.
func TestReplacedLeaderDoesNotCountItsOwnEntries(t *testing.T) {
	t.Parallel()
	replaced := statusOf("a", raft.Leader, 9, 10, raft.PeerStatus{ID: "b", Match: 10, Active: true})
	if got := progressOf(replaced); got["a"] != 9 || got["b"] != 9 {
		t.Errorf("it reports %v", got)
	}
}

// Many clients may wait for a member that is down. Each write must not cost work for each of them.
func TestTurnLooksAtFewWaitersForAcks(t *testing.T) {
	var n raftLoop
	add := func(others int, index uint64) *ackWaiter {
		w := &ackWaiter{others: others, index: index, count: make(chan int, 1)}
		w.handle(&n)
		return w
	}
	for i := range 1000 {
		add(2, uint64(i))
		add(5+i, 7)
	}
	late, withoutEntry, answered := add(1, 11), add(1, 0), []*ackWaiter{add(1, 10), add(0, 99), add(1, 3)}
	looks := 0
	rest := n.ackWaiters.wake(3, func(index uint64) int {
		looks++
		if index == 0 || index > 10 {
			return 0
		}
		return 1
	})
	if len(rest) != 2002 || !slices.Contains(rest, late) || !slices.Contains(rest, withoutEntry) || looks > 12 {
		t.Errorf("%d waiters are left after %d looks", len(rest), looks)
	}
	for _, w := range answered {
		if len(w.count) == 0 {
			t.Errorf("WAIT %d for entry %d has no result", w.others, w.index)
		}
	}
}
