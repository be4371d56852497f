package transfer

import (
	"cmp"
	"fmt"

	"redoubt/fsm"
)

// evictToFit makes a full cache fit, as Redis does after a start with a lower maxmemory. The store itself chooses
// the keys, so it evicts only what the policy allows. If that is not enough, the data stays too large.
func (p *process) evictToFit(store *fsm.Store, c Capacity) error {
	r := &replay{process: p, replayOptions: replayOptions{databases: c.Databases, nowMs: store.Date()}, store: store}
	limit, neededBytes, keys := c.limitFor(store), store.MemoryBytes(), store.Stats().Keys
	if c.Policy == "" || neededBytes <= limit {
		return nil
	}
	if err := r.setLimit(decimal(limit), c.Policy); err != nil {
		return err
	}
	for left := keys + 1; store.MemoryBytes() > limit && store.Stats().Keys < left && p.ctx.Err() == nil; {
		left = store.Stats().Keys
		r.evictSome()
	}
	if c.holds(store) {
		p.Output.Say(fmt.Sprintf("%d of %d keys were evicted, as maxmemory-policy %s allows: "+
			"here the data needs %s, but only %s fit", keys-store.Stats().Keys, keys, c.Policy,
			megabytes(neededBytes), megabytes(limit)))
	}
	return cmp.Or(p.ctx.Err(), r.setLimit("auto", "noeviction")) // the node sets its own values
}

// limitFor returns the size at which data of the present shape reach one of the limits.
func (c Capacity) limitFor(store *fsm.Store) int64 {
	if c.MaxPinnedBytes == 0 || store.PinnedBytes() <= c.MaxPinnedBytes {
		return c.MaxBytes
	}
	const margin = 0.99 // the keys that stay may have another shape
	share := margin * float64(c.MaxPinnedBytes) / float64(store.PinnedBytes())
	return min(c.MaxBytes, int64(share*float64(store.MemoryBytes())))
}

func (c Capacity) holds(store *fsm.Store) bool {
	return (c.MaxBytes == 0 || store.MemoryBytes() <= c.MaxBytes) &&
		(c.MaxPinnedBytes == 0 || store.PinnedBytes() <= c.MaxPinnedBytes)
}

func (r *replay) setLimit(maxMemory, policy string) error {
	return r.execute(in(0, "REDOUBT", "SET", "maxmemory", maxMemory, "maxmemory-policy", policy))
}

// evictSome does what a leader does. LRU and LFU need a list of victims, and other policies evict in any entry.
func (r *replay) evictSome() {
	index, entry := r.store.Index()+1, fsm.AppendEntry(nil, nil)
	fsm.Stamp(entry, r.nowMs, index)
	r.reply = r.store.Apply(index, r.store.WithVictims(entry), r.reply[:0]).Replies
}
