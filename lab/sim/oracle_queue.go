package sim

import (
	"regexp"
	"slices"

	"redoubt/fsm"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// queueOracle follows the elements of queues through the log. Each element must be given to
// exactly one client or be in a queue at the end. Whether the client receives it is checked
// elsewhere, see client.took.
type queueOracle struct {
	put, given map[string]uint64       // by element: log index
	last       uint64                  // index of the newest checked entry
	final      map[uint64]batch.Served // by Since: the replies that a session may use without an entry
}

var queueElement = regexp.MustCompile(`<[0-9.]+>`)

// applied checks the replies of the first node that applies an entry. Its reference has applied it, too.
func (q *queueOracle) applied(w *World, index uint64, replies []byte, woken []batch.Served) {
	if index <= q.last {
		return
	}
	q.last = index
	if q.put == nil {
		q.put, q.given, q.final = map[string]uint64{}, map[string]uint64{}, map[uint64]batch.Served{}
	}
	for _, served := range woken {
		if served.Reply != nil {
			q.final[served.Since] = batch.Served{Since: served.Since, Index: index, Reply: served.Reply}
		}
	}
	commands := w.oracle.commandsAt(index)
	if len(commands) > 0 && commands[0].Gone != nil {
		w.Marks.WaiterGone.reachIf(commands[0].Gone.Since != 0)
		w.Marks.WaitingNodeGone.reachIf(commands[0].Gone.Boot != 0)
	}
	for i := 0; w.plan.Queues && i < len(commands) && commands[i].Spec != nil; i++ { // a bundle has several
		if i > 0 && len(replies) == 0 { // the others were postponed
			return
		}
		var reply []byte
		reply, replies, _ = resp.CutReply(replies)
		switch c := &commands[i]; c.Spec.Name {
		case "lpush", "rpush":
			q.put[string(c.Args[2])] = index
		default:
			w.Marks.ServedAfterWaiting.reachIf(c.Waiting != nil && c.Waiting.Since != 0 && len(reply) > 0)
			q.give(w, c, reply, index)
		}
	}
}

// give records the elements in the reply to a command.
func (q *queueOracle) give(w *World, c *fsm.Command, reply []byte, index uint64) {
	if c.Spec.Name == "blmove" { // the element stays in a queue
		return
	}
	for _, element := range queueElement.FindAllString(string(reply), -1) {
		if before := q.given[element]; before != 0 {
			w.fail("queues", "element %s is given at index %d and again at %d", element, before, index)
		}
		q.given[element] = index
	}
}

// replied is called when a session answers a blocking command without sending it again. The client must
// receive the reply that the log has given to this command.
func (o *oracle) replied(s *session, since uint64) {
	served, ok := o.queues.final[since]
	if !ok {
		o.w.fail("queues", "%s answers the client that waits since index %d, but the log has no final reply for it",
			s.node.id, since)
		return
	}
	o.w.Marks.ServedWithOneCommit.reach()
	o.settled = max(o.settled, served.Index)
	commands := o.commandsAt(since)
	c := &commands[len(commands)-1]
	o.queues.give(o.w, c, served.Reply, served.Index)
	if s.number == s.user.number {
		s.user.ran = append(s.user.ran, execution{db: c.DB, args: c.Args, reply: served.Reply})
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
		reply := store.ReadBatch([]fsm.Command{ownCommand("LRANGE", key, "0", "-1")}, 1, nil)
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
