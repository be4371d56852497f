package demo

import (
	"errors"
	"strings"
	"testing"

	"redoubt/lab/probe"
)

// A node joins and the leader is removed, repeatedly. If an act is repeated, it must accept the
// state that the previous attempt has left.
func TestMembersChange(t *testing.T) {
	k := onStage(t)
	s := k.m.stage
	act := func(name string, do func(*actor), want string) {
		t.Helper()
		if result, err := s.perform(t.Context(), do); err != nil || !strings.HasPrefix(result, want) {
			t.Fatalf("%s: %q, %v, want %s", name, result, err, want)
		}
	}
	for _, id := range []string{"n4", "n5"} {
		act("grow", (*actor).grow, id+" had a vote ")
		if id == "n4" {
			act("grow again", (*actor).grow, id+" had a vote ")
		}
		k.await(id+" to have a client", func(l Look) bool { return l.PerSecond[id] > 0 && len(l.Nodes) == 4 })
		leader, err := s.Cluster.AwaitLeader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		k.m.selected = leader.ID
		act("remove the leader", (*actor).removeLeader, leader.ID+" had left after ")
		if l := s.Look(); len(l.Nodes) != 3 || l.Member(leader.ID) != nil || leader.Running() {
			t.Errorf("%s still exists: %+v", leader.ID, l.Nodes)
		}
		k.m.Poll()()()
		if k.m.selected != s.Cluster.Nodes[0].ID {
			t.Errorf("%s is selected", k.m.selected)
		}
	}
	names := map[string]bool{}
	for _, w := range s.Load.writers {
		if names[w.name] {
			t.Errorf("two clients %s write the same keys", w.name)
		}
		names[w.name] = true
	}
	act("prove", (*actor).prove, "Proved. ")
}

// The demo says that no request failed. If one fails, the act must return an error.
func TestFailedRequestIsReported(t *testing.T) {
	for _, out := range []probe.Write{refused, unknown, {Result: probe.UnexpectedReply}} {
		s := &Stage{Load: &Load{}}
		before := s.Load.Counts()
		check := func(a *actor) { a.expectNoFailures(before) }
		s.Load.note(&writer{}, confirmed, noon)
		if _, err := s.perform(t.Context(), check); err != nil {
			t.Error(err)
		}
		s.Load.note(&writer{}, out, noon)
		if _, err := s.perform(t.Context(), check); !errors.Is(err, errUnexpected) {
			t.Errorf("outcome %d: %v", out.Result, err)
		}
	}
}
