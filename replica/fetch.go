package replica

import (
	"time"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// fetchPause is the time between two attempts if the process has no free file descriptor.
const fetchPause = 100 * time.Millisecond

// fetch reads entries from the log files that are no longer in memory. The log writer continues
// meanwhile.
func (n *Node) fetch(f raft.Fetch) {
	n.wg.Go(func() {
		entries, err := n.wal.EntriesIn(f.After, n.config.Heap.Allocate)
		answer := func() { n.post(fetchedEvent{f, entries}) }
		switch {
		case err == nil:
			answer()
		case wal.IsTransient(err):
			n.log.Warn("log not read", "event", "disk", "err", err)
			time.AfterFunc(fetchPause, answer)
		default:
			n.fence(err)
		}
	})
}

// copyEntry copies a long entry outside the turn.
func (n *Node) copyEntry(c *machine.EntryCopy) {
	n.wg.Go(func() {
		n.config.Heap.AwaitRoom(c.Bytes())
		c.Run()
		n.post(copiedEvent{c})
	})
}
