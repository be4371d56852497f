package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"redoubt/raft"
	"redoubt/replica"
	"redoubt/wal"
)

// Until is the moment to restore: an Index or a time. The zero value is the newest moment.
type Until Point

// At returns the state at one moment, or the newest state without a limit. If the backup does not
// have this moment, the error lists the moments that it has.
func (b *Backup) At(ctx context.Context, until Until) (*Replay, error) {
	if end := b.end(); until == (Until{}) && end.Index < b.lastIndex() {
		return nil, fmt.Errorf("a file is missing: the backup had the entries up to %d, but now ends at %v. --until %d restores this moment",
			b.lastIndex(), end, end.Index)
	}
	index, err := b.indexAt(ctx, until)
	if err != nil {
		return nil, err
	}
	var have []string
	for _, r := range b.Ranges() {
		for _, s := range slices.Backward(r.States) {
			if s.Index > index || index > r.End.Index {
				continue
			}
			replay, err := b.Load(ctx, s)
			if err != nil {
				return nil, err
			}
			return replay, replay.Forward(ctx, index)
		}
		have = append(have, fmt.Sprintf("%v to %v", r.States[0].Point, r.End))
	}
	return nil, fmt.Errorf("the backup does not have this moment. It has: %s", strings.Join(have, "; "))
}

// indexAt returns the entry after which the date passes until, or 0. If a clock has jumped, the date
// passes it several times. Then the entry counts whose date is nearest.
func (b *Backup) indexAt(ctx context.Context, until Until) (uint64, error) {
	if until.Ms == 0 {
		return cmp.Or(until.Index, b.end().Index), nil
	}
	var best Point
	points := b.points()
	for _, r := range b.Ranges() {
		if r.End.Ms < until.Ms {
			continue
		}
		for i, end := range points[1:] {
			p := points[i]
			mayPass := p.Ms <= until.Ms && until.Ms < end.Ms || end.Ms < p.Ms
			if !mayPass || p.Index < r.States[0].Index || end.Index > r.End.Index {
				continue
			}
			err := b.read(ctx, p.Index, end.Index, func(entries []raft.Entry) error {
				for i := range entries {
					next := pointBehind(p, entries[i:i+1])
					if best.Ms <= p.Ms && p.Ms <= until.Ms && until.Ms < next.Ms {
						best = p
					}
					p = next
				}
				return nil
			})
			if err != nil {
				return 0, err
			}
		}
		if r.End.Ms == until.Ms {
			best = r.End
		}
	}
	return best.Index, nil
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
