package fsm

import (
	"slices"

	"redoubt/resp"
)

// Commands that delete entries, and that know which groups still refer to them.

// references says what a deletion does if groups refer to the entry.
type references uint8

const (
	unsaidRefs references = iota // as keepRefs
	keepRefs                     // the entry stays pending
	deleteRefs                   // the entry is pending in no group any more
	onlyAcked                    // the entry stays if a group has not read or not acknowledged it
)

var referenceWords = []string{"KEEPREF", "DELREF", "ACKED"}

// option reads one of referenceWords. It returns false for other words, and for a second one.
func (refs *references) option(args *arguments) bool {
	for i, word := range referenceWords {
		if *refs == unsaidRefs && args.option(word, 0) {
			*refs = keepRefs + references(i)
			return true
		}
	}
	return false
}

// deletion deletes entries of a stream in one command.
type deletion struct {
	e      *edit
	s      *stream
	refs   references
	groups []*streamGroup // that must be examined
	ids    []streamID     // of the deleted entries
}

func newDeletion(e *edit, s *stream, refs references) *deletion {
	d := &deletion{e: e, s: s, refs: refs}
	if refs > keepRefs && e.existed {
		d.groups = s.groups()
	}
	return d
}

// isUnread reports whether an entry must stay because a group has not read it.
func (d *deletion) isUnread(id streamID) bool {
	d.e.call.count(len(d.groups) / 16)
	return d.refs == onlyAcked && slices.ContainsFunc(d.groups, func(g *streamGroup) bool { return g.last.less(id) })
}

// release does what the references need before an entry is deleted. It returns false if the entry
// must stay.
func (d *deletion) release(id streamID) bool {
	for _, g := range d.groups {
		d.e.call.countKey(g.name)
		if d.refs == deleteRefs {
			g.reportAcknowledged(d.e, id)
		} else if g.last.less(id) || hasItem(d.s.items, id.append(g.pendingKey())) {
			return false
		}
	}
	return true
}

// delete deletes an entry like XDEL, and reports whether it existed.
func (d *deletion) delete(id streamID) bool {
	existed := d.s.delete(id)
	if existed {
		d.ids = append(d.ids, id)
	}
	return existed
}

// done stores the stream. The listener gets an XDEL, which older servers know.
func (d *deletion) done() {
	if len(d.ids) == 0 {
		d.e.put(false)
		return
	}
	d.s.writeHead()
	d.e.call.outcome("XDEL", d.e.Key, d.ids)
	d.e.done("xdel")
}

// reportAcknowledged is acknowledge, and also reports the change to the listener.
func (g *streamGroup) reportAcknowledged(e *edit, id streamID) bool {
	wasPending := g.acknowledge(id)
	if wasPending {
		e.call.outcome("XACK", e.Key, g.name, id)
		e.report("xack")
	}
	return wasPending
}

// The replies of XDELEX and XACKDEL for one id.
const (
	entryNotFound = -1
	entryDeleted  = 1
	entryKept     = 2
)

func xdelEx(c *call) {
	e, s := c.editStream(c.args[1])
	refs, words := c.deletionOptions(c.from(2))
	if !e.existed {
		c.noneFound(len(words))
		return
	}
	ids, d := c.streamIDs(words), newDeletion(&e, s, refs)
	c.array(len(ids))
	for _, id := range ids {
		switch {
		case !d.release(id):
			c.int(entryKept)
		case d.delete(id):
			c.int(entryDeleted)
		default:
			c.int(entryNotFound)
		}
	}
	d.done()
}

func xackDel(c *call) {
	e, s := c.editStream(c.args[1])
	refs, words := c.deletionOptions(c.from(3))
	g, ok := s.group(c.args[2])
	if !ok {
		c.noneFound(len(words))
		return
	}
	ids, d := c.streamIDs(words), newDeletion(&e, s, refs)
	c.array(len(ids))
	for _, id := range ids {
		switch {
		case !g.reportAcknowledged(&e, id):
			c.int(entryNotFound)
		case !d.release(id):
			c.int(entryKept)
		default:
			d.delete(id)
			c.int(entryDeleted) // also if only the reference was left
		}
	}
	d.done()
}

func (c *call) noneFound(ids int) {
	c.array(ids)
	for range ids {
		c.int(entryNotFound)
	}
}

// deletionOptions reads "[KEEPREF | DELREF | ACKED] IDS numids id ...", in any order.
func (c *call) deletionOptions(args arguments) (refs references, ids [][]byte) {
	for len(args) > 0 {
		if !args.option("IDS", 1) {
			c.refuseIf(!refs.option(&args), resp.ErrSyntax)
			continue
		}
		n := c.atLeast(1, args.next(), resp.ErrIDsCount)
		c.refuseIf(n > int64(len(args)), resp.ErrIDsMissing)
		ids, args = args[:n], args[n:]
	}
	return refs, ids
}

// maxKeptEntries is how many pending entries trimming with ~ and ACKED passes. Otherwise a stalled
// consumer would make each XADD slow.
const maxKeptEntries = 10_000

// trimReferenced is stream.trim for DELREF and ACKED. As in Redis, ~ then only limits the work, and
// MAXLEN removes newer entries in place of those that must stay. gap contains all removed entries if an
// older one has stayed.
func (c *call) trimReferenced(e *edit, s *stream, t *trimOptions) (removed int, gap []streamID) {
	c.store.meter.onlyCounts = false // the work grows with entries × groups
	most, end := s.excess(t), s.entries
	if most == 0 {
		return 0, nil
	}
	if t.byID {
		end = most
	}
	most = t.limited(most, c.store.streamNode())
	d, kept := newDeletion(e, s, t.refs), 0
	var ids []streamID
	for i := 0; i < end && len(ids) < most && (!t.roughly || kept < maxKeptEntries); i++ {
		id := s.at(i)
		if d.isUnread(id) { // and so are all later ones
			break
		}
		if !d.release(id) {
			kept++
		} else {
			ids = append(ids, id)
			if kept > 0 {
				gap = ids
			}
		}
	}
	for _, id := range ids {
		if gap != nil {
			s.delete(id) // otherwise the lag of groups would be wrong
		} else {
			s.remove(id)
		}
	}
	return len(ids), gap
}
