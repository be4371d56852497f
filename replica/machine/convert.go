package machine

import (
	"cmp"
	"errors"
	"fmt"

	"redoubt/fsm"
	"redoubt/raft"
)

// Converter applies the entries of a log, and gives them the data that they have in a log of effects. The result of an
// entry depends only on the log before it. So all nodes get the same state from it, also if it is not committed.
type Converter struct {
	// AllowsLongEntries turns ErrLongEntry off.
	AllowsLongEntries bool

	applier       *Applier
	hashes        map[uint64]checkpointHashes // by index
	contradiction error
}

// checkpointHashes are the hashes that a checkpoint has in the old log and in the new one.
type checkpointHashes struct{ old, converted uint64 }

// NewConverter takes the state before the first entry.
func NewConverter(store *fsm.Store) *Converter {
	c := &Converter{hashes: map[uint64]checkpointHashes{}}
	c.applier = NewApplier(store, raft.SnapshotMeta{}, 0, ApplierHooks{IsStopping: c.isEntryTooLong})
	return c
}

// ErrLongEntry means that the node could not start on the new log. A short script can store a value thousands of times.
var ErrLongEntry = errors.New("a write has more effects than the memory of this cluster can hold in one entry: " +
	"start the old version, send SAVE, and convert again; or give all nodes more memory, and use --allow-long-entries")

func (c *Converter) isEntryTooLong() bool {
	store := c.applier.store
	maxBytes := fsm.PlanForKeys(store.MaxPinnedBytes()).MaxClientBytes()
	return !c.AllowsLongEntries && maxBytes > 0 && int64(store.RoundBytes()) > maxBytes
}

// Contradiction returns an ErrDiverged for the first hash in the log that was not that of the state. Such a checkpoint
// stays as it is, so a replay of the new log finds it too.
func (c *Converter) Contradiction() error { return cmp.Or(c.contradiction, c.applier.contradiction) }

// Convert passes each entry to add, until that fails.
func (c *Converter) Convert(entries []raft.Entry, add func(raft.Entry) error) (err error) {
	a := c.applier
	defer func() {
		if errors.Is(err, ErrInterrupted) { // only isEntryTooLong does that
			err = ErrLongEntry
		}
	}()
	defer a.catch(&err)
	for _, e := range entries { // for dry runs
		a.next = append(a.next, &ApplyEntry{Entry: e})
	}
	defer func() { a.next = nil }()
	for _, e := range entries {
		a.next = a.next[1:]
		if e.Data, err = c.dataOf(e); err != nil {
			return err
		}
		if e.Index%checkpointEntries == 0 {
			c.hashes[e.Index] = checkpointHashes{a.store.Hash(), a.store.HashOfEffects()}
		}
		if a.mustSpill {
			a.mustSpill = a.store.Spill()
		}
		if err := cmp.Or(a.store.ReadFailure(), add(e)); err != nil {
			return err
		}
	}
	return nil
}

func (c *Converter) dataOf(e raft.Entry) ([]byte, error) {
	a, store := c.applier, c.applier.store
	if claim, ok := decodeCheckpoint(e.Data); ok && e.Type == raft.EntryCommand {
		return c.checkpoint(claim).entry(), nil
	}
	if !IsCommands(e) {
		return e.Data, a.entry(e, nil)
	}
	if err := fsm.CheckEntryLevel(e.Data, store.Level()); err != nil {
		return nil, fmt.Errorf("replica: entry %d: %w", e.Index, err)
	}
	store.BeginRound(e.Index, fsm.RoundOptions{HasCommands: true, KeepsNames: true})
	a.keepScratch(store.Replay(e.Index, e.Data, a.reply).Replies)
	if c.isEntryTooLong() {
		return nil, ErrLongEntry
	}
	effects := store.EndRound()
	store.Commit(e.Index, effects, nil)
	a.mustSpill = store.SpillAfterEntry()
	return effects, nil
}

// checkpoint converts a claim. That of an index before the snapshot gets index 0, which no node compares.
func (c *Converter) checkpoint(claim Checkpoint) Checkpoint {
	switch own, ok := c.hashes[claim.index]; {
	case !ok:
		return Checkpoint{}
	case claim.hash == own.old || claim.hash == own.converted: // the latter is from a leader that was converted first
		return Checkpoint{claim.index, own.converted}
	default:
		c.contradiction = cmp.Or(c.contradiction, fmt.Errorf("%w: at index %d the log has hash %016x, the replay %016x",
			ErrDiverged, claim.index, claim.hash, own.old))
		return claim
	}
}

// ConvertWithoutState returns the entry for the log of a node that has discarded its state. Such a node needs its
// entries only to vote: it cannot lead, and its next state is a snapshot beyond them.
func ConvertWithoutState(e raft.Entry) raft.Entry {
	if IsCommands(e) {
		e.Data = fsm.UnknownEffects(e.Data)
	}
	return e
}
