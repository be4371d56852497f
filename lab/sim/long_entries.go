package sim

import (
	"math/rand/v2"

	"redoubt/fsm"
	"redoubt/raft"
)

// splitEntries makes a plan in which entries of a few commands are long, and are sent in pieces. An empty
// entry has 33 bytes, and the last piece about 40.
func (p *Plan) splitEntries(rng *rand.Rand) {
	p.Knobs.LongEntryBytes, p.Knobs.EntryPieceBytes = pick(rng, 50, 60, 200), pick(rng, 1000, 20_000)
	if p.Registers && !p.Parts || p.Queues { // their values are short
		p.Knobs.LongEntryBytes, p.Knobs.EntryPieceBytes = pick(rng, 50, 60), pick(rng, 7, 20, 40)
	}
}

// longOracle puts the committed pieces together, so that the other checks know the commands.
type longOracle map[uint64]*begunEntry // by the boot number of the process

type begunEntry struct{ data []byte }

// committedPiece is called once for each committed entry. It sets c.whole.
func (o *oracle) committedPiece(c *commit) {
	l := o.long
	p, ok := fsm.EntryPiece(c.Data)
	if !ok || c.Type != raft.EntryCommand {
		return
	}
	origin, _ := fsm.EntryOrigin(c.Data)
	if p.Offset == 0 {
		o.w.Marks.LongEntryReplaced.reachIf(l[origin.Boot] != nil)
		l[origin.Boot] = &begunEntry{}
	}
	e := l[origin.Boot]
	if c.result.Refusal != "" { // another leader has got the earlier pieces
		delete(l, origin.Boot)
		return
	}
	if e == nil || len(e.data) != p.Offset {
		o.w.fail("at most once", "the piece at index %d does not follow the one before it", c.Index)
		return
	}
	e.data = append(e.data, p.Data...)
	if !p.IsLast() {
		return
	}
	delete(l, origin.Boot)
	c.whole = e.data
	o.w.Marks.LongEntry.reach()
}

// isIdlePiece reports whether the entry is a piece that executes nothing.
func (c *commit) isIdlePiece() bool {
	_, isPiece := fsm.EntryPiece(c.Data)
	return isPiece && c.Type == raft.EntryCommand && c.whole == nil
}
