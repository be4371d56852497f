package replica

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// The events that each command causes allocate nothing on their way to the machine.
func TestFrequentEventsAllocateNothing(t *testing.T) {
	n := &raftLoop{inbox: newQueue[event]()}
	g := newGroup(t, 1, nil)
	g.want(0, "+OK\r\n", "SET a 1")
	n.machine = g.nodes[0].raft.machine
	g.close(0) // now only this test uses the machine
	last := n.machine.Status().Applied
	b := batchOf("GET a")
	for name, next := range map[string]func() event{
		"batch":   func() event { return (*batchEvent)(b) },
		"message": func() event { return n.messageEvents.of(messageEvent{}) },
		"wrote":   func() event { return n.wroteEvents.of(wroteEvent(0)) },
		"applied": func() event { return n.appliedEvents.of(appliedEvent{Index: last}) },
	} {
		allocations := testing.AllocsPerRun(100, func() {
			n.inbox.add(next())
			n.handle(n.inbox.take())
		})
		if allocations > 0 {
			t.Errorf("the event %q takes %v allocations", name, allocations)
		}
	}
}

// A broken invariant ends the process, even if the goroutine that found it recovers from panics.
func TestBrokenInvariantEndsTheProcess(t *testing.T) {
	if os.Getenv("BREAK_INVARIANT") != "" {
		defer func() { recover() }()
		n := &raftLoop{life: &lifecycle{}, inbox: newQueue[event]()}
		n.post(&batchEvent{}) // without a machine
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "BREAK_INVARIANT=1")
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "nil pointer") || !strings.Contains(string(out), "(*raftLoop).turn") {
		t.Errorf("%v; want a panic that names the turn:\n%s", err, out)
	}
}
