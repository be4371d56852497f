package replica

import (
	"testing"

	"redoubt/replica/applier"
)

func TestRequestsDoNotPileUpBeforeABlockedApplier(t *testing.T) {
	n := &Node{apply: applyLoop{applies: newQueue[applier.Item]()}}
	n.apply.applies.add(applier.LookAhead{}) // its type is not comparable
	for round := range 2 {
		for range 100 {
			n.askApplier(0)
			n.apply.spillSoon()
		}
		if items := n.apply.applies.take(); len(items) != 3-round {
			t.Errorf("round %d has %d items", round, len(items))
		}
	}
}
