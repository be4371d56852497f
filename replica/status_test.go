package replica

import (
	"testing"

	"redoubt/replica/machine"
)

func TestRequestsDoNotPileUpBeforeABlockedApplier(t *testing.T) {
	n := &Node{applies: newQueue[machine.ApplyItem]()}
	n.applies.add(machine.LookAhead{}) // its type is not comparable
	for round := range 2 {
		for range 100 {
			n.askApplier(0)
			n.spillSoon()
		}
		if items := n.applies.take(); len(items) != 3-round {
			t.Errorf("round %d has %d items", round, len(items))
		}
	}
}
