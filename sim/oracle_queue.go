package sim

import (
	"regexp"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
)

// queueOracle follows the elements of queues through the log. Each element must be given to
// exactly one client or be in a queue at the end. Whether the client receives it is checked
// elsewhere, see client.took.
type queueOracle struct {
	put, given map[string]uint64 // by element: log index
	last       uint64            // index of the newest checked entry
}

var queueElement = regexp.MustCompile(`<[0-9.]+>`)

// applied checks the reply of the first node that applies an entry.
func (q *queueOracle) applied(w *World, e *raft.Entry, reply []byte) {
	index := e.Index
	if index <= q.last {
		return
	}
	q.last = index
	commands := commandsOf(e)
	if len(commands) > 0 && commands[0].Gone != nil {
		w.Marks.WaiterGone.reachIf(commands[0].Gone.Since != 0)
		w.Marks.WaitingNodeGone.reachIf(commands[0].Gone.Boot != 0)
	}
	if !w.plan.Queues || len(commands) == 0 || commands[0].Spec == nil {
		return
	}
	if q.put == nil {
		q.put, q.given = map[string]uint64{}, map[string]uint64{}
	}
	switch name := commands[0].Spec.Name; {
	case name == "lpush", name == "rpush":
		q.put[string(commands[0].Args[2])] = index
	case name == "blmove": // the element stays in a queue
	default:
		w.Marks.ServedAfterWaiting.reachIf(commands[0].Waiting != nil && commands[0].Waiting.Since != 0 && len(reply) > 0)
		for _, element := range queueElement.FindAllString(string(reply), -1) {
			if before := q.given[element]; before != 0 {
				w.fail("queues", "element %s is given at index %d and again at %d", element, before, index)
			}
			q.given[element] = index
		}
	}
}

// atEnd is called when no client waits any more.
func (q *queueOracle) atEnd(w *World) {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.up() && w.belongs(n) }) // all these nodes are equal
	if !w.plan.Queues || i < 0 {
		return
	}
	store, left := w.nodes[i].applier.Store(), map[string]bool{}
	for _, key := range []string{"q0", "q1"} {
		reply := store.ReadBatch([]fsm.Command{command("LRANGE", key, "0", "-1")}, 1, nil)
		for _, element := range queueElement.FindAllString(string(reply), -1) {
			if left[element] || q.given[element] != 0 {
				w.fail("queues", "element %s is there twice, or was given at index %d", element, q.given[element])
			}
			left[element] = true
		}
	}
	for _, element := range sortedKeys(q.put) {
		if q.given[element] == 0 && !left[element] {
			w.fail("queues", "element %s, put at index %d, is lost", element, q.put[element])
		}
	}
}
