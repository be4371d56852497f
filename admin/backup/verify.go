package backup

import (
	"context"
	"errors"
	"fmt"

	"redoubt/wal"
)

// Verified says what Verify has checked.
type Verified struct {
	States   int    // loaded full states
	Entries  uint64 // replayed entries
	Compared int    // compared hashes
}

// Verify loads every state and replays all entries. It compares the hash of the state with the
// hashes in the log, and with each later state. It returns the first error; a *wal.CorruptError
// names file and offset.
func (b *Backup) Verify(ctx context.Context) (done Verified, err error) {
	if damage := b.Damage(); len(damage) > 0 {
		return done, errors.Join(damage...)
	}
	if l, isLost := b.lost(); isLost {
		return done, &wal.CorruptError{
			File:   l.name(),
			Reason: "the entries before this file are missing, though they were there once",
		}
	}
	b.readsAll = true
	defer func() { b.readsAll = false }()
	for _, r := range b.Ranges() {
		var reached uint64 // the hash after the replay of the log before s
		for i, s := range r.States {
			next := State{Point: r.End}
			if i+1 < len(r.States) {
				next = r.States[i+1]
			}
			replay, err := b.Load(ctx, s, next.Index)
			if err != nil {
				return done, err
			}
			if hash := replay.Store().Hash(); i > 0 && hash != reached {
				replay.Close()
				return done, fmt.Errorf("%s: after a replay of the log the state has hash %016x, but %s has %016x",
					r.States[i-1].name(), reached, s.name(), hash)
			}
			err = replay.reaches(ctx, next)
			reached = replay.Store().Hash()
			replay.Close()
			if err != nil {
				return done, fmt.Errorf("%s: %w", s.name(), err)
			}
			done.States++
			done.Entries += next.Index - s.Index
			done.Compared += replay.applier.Compared()
			if next.Hash != 0 {
				done.Compared++
			}
		}
	}
	return done, nil
}

// reaches replays the log up to a state, and compares their positions.
func (r *Replay) reaches(ctx context.Context, s State) error {
	if r.state.IsThin { // the load of any other state has compared each value with its key
		if err := r.Store().Verify(); err != nil {
			return err
		}
	}
	if err := r.Forward(ctx, s.Index); err != nil {
		return err
	}
	if now := r.Now(); now != s.Point && r.named != s.Point {
		return fmt.Errorf("the log up to this state ends at %v, and not at %v", now, s.Point)
	}
	return nil
}
