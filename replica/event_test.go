package replica

import "testing"

// The events that each command causes allocate nothing on their way to the machine.
func TestFrequentEventsAllocateNothing(t *testing.T) {
	n := &Node{machine: newAlone(t).Machine, inbox: newQueue[event]()}
	b := batchOf("GET a")
	for name, next := range map[string]func() event{
		"batch":   func() event { n.machine.reads.queue = n.machine.reads.queue[:0]; return (*batchEvent)(b) },
		"message": func() event { return n.messageEvents.of(messageEvent{}) },
		"wrote":   func() event { return n.wroteEvents.of(wroteEvent(n.machine.persisted)) },
		"applied": func() event { return n.appliedEvents.of(appliedEvent{Index: n.machine.applied}) },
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
