package backup

import (
	"context"
	"fmt"
	"io"

	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/wal"
)

// Backup is a backup that is open for reading.
type Backup struct {
	*Catalogue
	// IgnoreHashes lets a replay continue if the log has another hash than the state.
	IgnoreHashes bool

	place Place
	about *about
}

// Open opens the backup in a place.
func Open(ctx context.Context, p Place) (*Backup, error) {
	a, files, err := open(ctx, p)
	switch {
	case err != nil:
		return nil, err
	case a == nil || len(files.States) == 0:
		return nil, fmt.Errorf("there is no backup in %s", p)
	}
	return &Backup{Catalogue: files, place: p, about: a}, nil
}

// Cluster returns the id of the cluster.
func (b *Backup) Cluster() string { return b.about.Cluster }

// Databases returns the number of databases.
func (b *Backup) Databases() int { return b.about.Databases }

// Replay is a state of the cluster to which the following entries can be applied.
type Replay struct {
	backup  *Backup
	applier *replica.Applier
}

// Load loads a state. If its file is damaged, the error is a *wal.CorruptError.
func (b *Backup) Load(ctx context.Context, s State) (*Replay, error) {
	file, err := b.place.Get(ctx, s.name())
	if err != nil {
		return nil, err
	}
	defer file.Close()
	r, err := wal.ReadSnapshot(file, s.name())
	if err != nil {
		return nil, err
	}
	store, err := fsm.Restore(r, fsm.Config{Databases: b.about.Databases})
	if err != nil {
		if _, damage := io.Copy(io.Discard, r); damage != nil {
			return nil, damage // the damage is the reason for err
		}
		return nil, fmt.Errorf("%s: %w", s.name(), err)
	}
	if r.Meta().Index != s.Index || store.Now() != s.Ms || store.Hash() != s.Hash {
		return nil, &wal.CorruptError{File: s.name(), Reason: fmt.Sprintf("the file has another state: index %d, time %d, hash %016x",
			r.Meta().Index, store.Now(), store.Hash())}
	}
	nothing := replica.ApplierHooks{Applied: func(replica.Applied) {}}
	return &Replay{b, replica.NewApplier(store, s.Index, r.Meta().Term, 0, nothing)}, nil
}

// Store returns the state. The caller must not change it.
func (r *Replay) Store() *fsm.Store { return r.applier.Store() }

// Now returns the position of the newest applied entry.
func (r *Replay) Now() Point { return Point{r.applier.Index(), r.Store().Now()} }

// Contradiction returns a replica.ErrDiverged if the log had another hash than the state.
func (r *Replay) Contradiction() error { return r.applier.Contradiction() }

// Until says where a replay ends: after the last entry with at most this Index and at most this
// time. 0 means no limit.
type Until Point

func (u Until) includes(p Point) bool {
	return (u.Index == 0 || p.Index <= u.Index) && (u.Ms == 0 || p.Ms <= u.Ms)
}

// Forward applies the following entries, up to until or to the next gap.
func (r *Replay) Forward(ctx context.Context, until Until) error {
	for now := r.Now(); ; {
		file, ok := r.backup.next(now.Index)
		if !ok || until.Index > 0 && now.Index >= until.Index {
			return nil
		}
		data, err := readAll(ctx, r.backup.place, file.name())
		if err != nil {
			return err
		}
		entries, err := wal.UnpackEntries(file.name(), data)
		if err != nil {
			return err
		}
		if first, last := entries[0].Index, entries[len(entries)-1].Index; first != file.First || last != file.Index {
			return &wal.CorruptError{File: file.name(), Reason: fmt.Sprintf("the file has the entries %d to %d", first, last)}
		}
		entries = entries[now.Index+1-file.First:]
		var items []replica.ApplyItem
		for i := range entries {
			next := Point{entries[i].Index, max(now.Ms, timeOf(&entries[i]))}
			if !until.includes(next) {
				break
			}
			items, now = append(items, replica.ApplyItem{Entry: entries[i]}), next
		}
		if err := r.applier.Round(items); err != nil {
			return fmt.Errorf("%s: %w", file.name(), err)
		}
		if err := r.Contradiction(); err != nil && !r.backup.IgnoreHashes {
			return fmt.Errorf("%s: %w", file.name(), err)
		}
		if len(items) < len(entries) {
			return nil
		}
	}
}
