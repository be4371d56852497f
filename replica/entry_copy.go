package replica

import "redoubt/internal/bigbytes"

// Each proposal of a batch changes the head of its entry. But a log or a message may still use the bytes
// of the attempt before. So a batch that is proposed again needs a copy of its entry.

// EntryCopy asks the node to copy a long entry outside the turn, where it would delay heartbeats. The
// node calls Run in any goroutine, and then Machine.Copied. It does not refer to the batch, which may be
// answered and reused meanwhile.
type EntryCopy struct {
	from, to []byte
	isDone   bool // only the turn uses it
}

// Run makes the copy. It follows the head of a piece, if there is one.
func (c *EntryCopy) Run() { c.to = bigbytes.Append(c.to, c.from) }

// Copied reports that Run has returned.
func (m *Machine) Copied(c *EntryCopy) { c.isDone = true }

func (c *EntryCopy) handle(n *Node) { n.machine.Copied(c) }

func (n *Node) copyEntry(c *EntryCopy) {
	n.wg.Go(func() {
		c.Run()
		n.post(c)
	})
}

// renewEntry gives a batch an entry that nobody else uses. It returns false if the batch must wait for
// that.
func (m *Machine) renewEntry(b *Batch) bool {
	switch {
	case !bigbytes.IsLong(b.entry):
		b.entry = bigbytes.Append(nil, b.entry)
	case b.copying == nil:
		b.copying = &EntryCopy{from: b.entry}
		m.fx.Copy = append(m.fx.Copy, b.copying)
		return false
	case !b.copying.isDone:
		return false
	default:
		b.entry, b.copying = b.copying.to, nil
	}
	b.proposed = false
	return true
}
