package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// Until is the moment to restore: an Index or a time. The zero value is the newest moment.
type Until Point

// Moment names a moment of a backup.
type Moment struct {
	Place string // as for OpenPlace
	S3    S3Options
	Until Until
	// As in Backup.
	IgnoreHashes bool
	ScratchDir   string
	Tasks        *progress.Tracker
}

// Load returns the state at the moment.
func (m Moment) Load(ctx context.Context) (*Replay, error) {
	place, err := OpenPlace(m.Place, m.S3)
	if err != nil {
		return nil, err
	}
	b, err := Open(ctx, place)
	if err != nil {
		return nil, err
	}
	b.IgnoreHashes, b.ScratchDir, b.Tasks = m.IgnoreHashes, m.ScratchDir, m.Tasks
	return b.At(ctx, m.Until)
}

// At returns the state at one moment, or the newest state without a limit. If the backup does not
// have this moment, the error lists the moments that it has.
func (b *Backup) At(ctx context.Context, until Until) (*Replay, error) {
	if end, last := b.end(), b.withBroken().lastIndex(); until == (Until{}) && end.Index < last {
		return nil, b.refusal("a file is missing or damaged: the backup had the entries up to %d, but now ends at %v. "+
			"--until %d restores this moment", last, end, end.Index)
	}
	index, err := b.indexAt(ctx, until)
	if err != nil {
		return nil, err
	}
	var have []string
	for _, r := range b.Ranges() {
		if r.States[0].Index <= index && index <= r.End.Index {
			return b.replayTo(ctx, r, index)
		}
		have = append(have, fmt.Sprintf("%v to %v", r.States[0].Point, r.End))
	}
	return nil, b.refusal("the backup does not have this moment. It has: %s", strings.Join(have, "; "))
}

// refusal is an error that comes after the known damage, which may be its cause.
func (b *Backup) refusal(format string, args ...any) error {
	return errors.Join(errors.Join(b.Damage()...), fmt.Errorf(format, args...))
}

// replayTo begins with the nearest state of a range. If that turns out to be damaged, the one before it will do.
func (b *Backup) replayTo(ctx context.Context, r Range, index uint64) (*Replay, error) {
	for _, s := range slices.Backward(r.States) {
		if s.Index > index {
			continue
		}
		switch replay, err := b.Load(ctx, s, index); {
		case err == nil:
			defer replay.converted.remove()
			if err = replay.Forward(ctx, index); isDamage(err) {
				err = fmt.Errorf("%w; --until %d restores the moment before it", err, replay.Now().Index)
			}
			return replay, err
		case !isDamage(err):
			return nil, err
		default:
			b.broken.damage = append(b.broken.damage, err)
		}
	}
	return nil, errors.Join(b.Damage()...)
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
			err := b.read(ctx, p.Index, end.Index, func(int) {}, func(entries []raft.Entry) error {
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
// its only member. Values cannot be read afterwards.
func (r *Replay) Write(dir wal.Dir, id wal.Identity) error {
	meta := raft.SnapshotMeta{Index: r.applier.Index(), Term: r.applier.Term(), Config: id.Bootstrap}
	if meta.Term >= machine.MaxTermJump { // such a term was forged, see replica.Recover
		meta.Term = 1
	}
	id.IsRestored = true
	if r.state.IsThin { // in the order of the keys, each value would take a read of its own
		return dir.CreateFromFiles(id, func() error { return r.writeFiles(dir, meta) })
	}
	task := r.backup.Tasks.Begin(progress.Report{Task: "write", TotalBytes: r.Store().MemoryBytes()})
	defer task.End()
	write := func(w io.Writer) error { return replica.Encode(io.MultiWriter(w, task), r.Store()) }
	return dir.CreateFrom(id, meta, write)
}

func (r *Replay) writeFiles(dir wal.Dir, meta raft.SnapshotMeta) error {
	task := r.backup.Tasks.Begin(progress.Report{Task: "write", TotalBytes: r.values.Stats().FileBytes})
	defer task.End()
	return r.values.WriteSnapshot(dir, meta, r.Store(), task)
}

// ParseUntil reads the index of an entry, or a time.
func ParseUntil(s string) (Until, error) {
	if index, err := strconv.ParseUint(s, 10, 64); err == nil && index > 0 {
		return Until{Index: index}, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05", "2006-01-02T15:04:05"} {
		if t, err := time.ParseInLocation(layout, s, time.Local); err == nil {
			return Until{Ms: t.UnixMilli()}, nil
		}
	}
	return Until{}, fmt.Errorf("--until: %q is neither an index nor a time such as 2026-03-01T14:05:09Z", s)
}
