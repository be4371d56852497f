package replica

import (
	"time"

	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/wal"
)

// fetchPause is the time between two attempts if the process has no free file descriptor.
const fetchPause = 100 * time.Millisecond

// fetch reads entries from the log files that are no longer in memory. The log writer continues
// meanwhile.
func (r *raftLoop) fetch(f raft.Fetch) {
	allocate := r.config.allocate
	if f.For == r.config.Identity.NodeID {
		allocate = r.apply.allocateEntries
	}
	r.life.wg.Go(func() {
		entries, err := r.wal.EntriesIn(f.After, allocate)
		answer := func() { r.inTurn(func() { r.machine.Core.Fetched(f, entries) }) }
		switch {
		case err == nil:
			answer()
		case wal.IsTransient(err):
			r.log.Warn("log not read", "event", "disk", "err", err)
			time.AfterFunc(fetchPause, answer)
		default:
			r.life.fence(err)
		}
	})
}

// allocate is make for entries. It goes on after a wait in vain, because they may be needed to free memory.
func (c *Config) allocate(bytes int) []byte {
	c.Heap.AwaitRoom(bytes, nil)
	return make([]byte, bytes)
}

// copyEntry copies a long entry outside the turn.
func (r *raftLoop) copyEntry(c *batch.EntryCopy) {
	r.life.wg.Go(func() {
		r.config.Heap.AwaitRoom(c.Bytes(), nil)
		c.Run()
		r.inTurn(func() { r.machine.Copied(c) })
	})
}
