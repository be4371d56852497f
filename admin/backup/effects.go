package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
)

// A place may hold entries of commands, and then entries of effects. Usually the rise to fsm.LevelEffects lies between
// them. But redoubt-convert also rewrites the log of a node, and never a place. So an index may have one form in the
// place and the other one on a node, or both in two files.
//
// Invariant: within a range no commands follow effects, because only the commands before them give the state that they
// need.

// isSameEntry reports whether two entries are one, in any form. They may be abridged.
func isSameEntry(a, b raft.Entry) bool {
	if applier.IsEffects(b) {
		a, b = b, a
	}
	aMs, bMs := timeOf(&a), timeOf(&b)
	aOrigin, hasOrigin := fsm.EntryOrigin(a.Data)
	bOrigin, _ := fsm.EntryOrigin(b.Data)
	switch {
	case a.Index != b.Index || a.Term != b.Term || a.Type != b.Type:
		return false
	case applier.IsEffects(b): // two conversions need not agree in more than their result
		return aMs == bMs && aOrigin == bOrigin && fsm.EffectsHash(a.Data) == fsm.EffectsHash(b.Data)
	case applier.IsEffects(a) && applier.IsCommands(b):
		// Effects have the date after the entry, and those of a piece have no origin.
		return fsm.DateAfter(aMs, bMs) == aMs && (aOrigin == bOrigin || !hasOrigin && !fsm.HasCommands(a.Data))
	case applier.IsCheckpoint(a) && applier.IsCheckpoint(b): // a replay compares them with its state
		return true
	}
	return bytes.Equal(a.Data, b.Data)
}

// abridged returns a short copy of an entry for isSameEntry.
func abridged(e raft.Entry) raft.Entry {
	const headBytes = 64 // the header of either form is shorter
	sum := sha256.Sum256(e.Data)
	if len(e.Data) > headBytes {
		e.Data = slices.Concat(e.Data[:headBytes], sum[:])
	} else {
		e.Data = slices.Clone(e.Data)
	}
	return e
}

// mayFollow is false if only the earlier entries come from a converted node.
func mayFollow(earlier, later []raft.Entry) bool {
	return !slices.ContainsFunc(earlier, applier.IsEffects) || !slices.ContainsFunc(later, applier.IsCommands)
}

// mayReplace reports whether the file after a damaged one may follow the entries that a node has now.
func (r *Run) mayReplace(ctx context.Context, l logFile, entries []raft.Entry) (bool, error) {
	next, ok := r.known.next(l.Index)
	if !ok || !slices.ContainsFunc(entries, applier.IsEffects) {
		return true, nil
	}
	later, err := r.known.readLog(ctx, r.Place, next)
	if err != nil && !isDamage(err) {
		return false, err
	}
	return err == nil && mayFollow(entries, later[l.Index+1-next.First:]), nil
}
