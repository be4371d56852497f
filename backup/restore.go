package backup

import (
	"context"
	"fmt"
	"strings"

	"redoubt/raft"
	"redoubt/replica"
	"redoubt/wal"
)

// At returns the state at one moment, or the newest state without a limit. If the backup does not
// have this moment, the error lists the moments that it has.
func (b *Backup) At(ctx context.Context, until Until) (*Replay, error) {
	ranges := b.Ranges()
	var start State
	found := false
	for _, r := range ranges {
		if s, isIn := r.start(until); isIn && r.has(until) {
			start, found = s, true
		}
	}
	if !found {
		var have []string
		for _, r := range ranges {
			have = append(have, fmt.Sprintf("%v to %v", r.States[0].Point, r.End))
		}
		return nil, fmt.Errorf("the backup does not have this moment. It has: %s", strings.Join(have, "; "))
	}
	replay, err := b.Load(ctx, start)
	if err != nil {
		return nil, err
	}
	return replay, replay.Forward(ctx, until)
}

// has reports whether the range reaches until.
func (r *Range) has(until Until) bool { return until.Index <= r.End.Index && until.Ms <= r.End.Ms }

// start returns the newest state that is not later than until.
func (r *Range) start(until Until) (start State, ok bool) {
	for _, s := range r.States {
		if until.includes(s.Point) {
			start, ok = s, true
		}
	}
	return start, ok
}

// Write creates the data directory of a new cluster with the state of the replay. id.Bootstrap is
// its only member.
func (r *Replay) Write(dir wal.Dir, id wal.Identity) error {
	meta := raft.SnapshotMeta{Index: r.applier.Index(), Term: r.applier.Term(), Config: id.Bootstrap}
	if meta.Term >= replica.MaxTermJump { // see replica.Recover
		meta.Term = 1
	}
	return dir.CreateFrom(id, meta, func(w *wal.SnapshotWriter) error { return replica.Encode(w, r.Store()) })
}
