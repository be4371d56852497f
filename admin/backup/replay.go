package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"redoubt/fsm"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/wal"
)

// Backup is a backup that is open for reading.
type Backup struct {
	*Catalogue
	// IgnoreHashes lets a replay continue if the log has another hash than the state.
	IgnoreHashes bool
	// ScratchDir takes the values that do not fit into the memory, and the files of a conversion. It is optional, see
	// replica.NewScratch.
	ScratchDir string
	Tasks      *progress.Tracker // optional

	place Place
	about about
	heads heads
	// readsAll: damage is an error even in a file whose entries are not needed.
	readsAll bool
}

// Open opens the backup in a place.
func Open(ctx context.Context, p Place) (*Backup, error) {
	known := heads{}
	a, files, err := open(ctx, p, known)
	switch {
	case err != nil:
		return nil, err
	case len(files.States) == 0 && len(files.broken.states) > 0:
		return nil, fmt.Errorf("no full state in %s is whole: %w", p, errors.Join(files.Damage()...))
	case len(files.States) == 0 && len(files.logs) > 0:
		return nil, fmt.Errorf("there is no backup in %s: it has files of the log, but all full states are missing", p)
	case len(files.States) == 0:
		return nil, fmt.Errorf("there is no backup in %s", p)
	}
	return &Backup{Catalogue: files, place: p, about: a, heads: known}, nil
}

// Cluster returns the id of the cluster, or "unknown" if the file BACKUP is missing.
func (b *Backup) Cluster() string { return cmp.Or(b.about.Cluster, "unknown") }

// Replay is a state of the cluster to which the following entries can be applied.
type Replay struct {
	backup  *Backup
	applier *applier.Applier
	named   Point // the position as a file name has it; at command level 1 only this date goes back
	state   State // from which it began
	values  *replica.Scratch
	// converted has the entries after the state as effects, if the place has them as commands. It may be nil.
	converted *convertedLog
}

// Load loads a state, for a replay up to an index. If its file is damaged, the error is a *wal.CorruptError.
func (b *Backup) Load(ctx context.Context, s State, upTo uint64) (*Replay, error) {
	if err := b.checkState(ctx, b.place, s, b.heads); err != nil { // Open may have been unable to read it
		return nil, err
	}
	if err := b.heads.checkHistory(b.withBroken().States); err != nil {
		return nil, err
	}
	converted, err := b.convert(ctx, s, upTo) // first, because the memory may hold only one state
	if err != nil {
		return nil, err
	}
	config := fsm.Config{Databases: b.heads[s].Databases, ClusterID: b.about.Cluster}
	replay := &Replay{backup: b, named: s.Point, state: s, converted: converted}
	replay.values = replica.NewReplayScratch(b.ScratchDir, &config)
	if err := replay.load(ctx, config); err != nil {
		replay.Close()
		return nil, err
	}
	return replay, nil
}

func (r *Replay) load(ctx context.Context, config fsm.Config) error {
	b, s := r.backup, r.state
	if err := b.fetchValues(ctx, s, r.values.Import); err != nil {
		return err
	}
	file, err := b.place.Get(ctx, s.name())
	if err != nil {
		return err
	}
	defer file.Close()
	task := b.Tasks.Begin(progress.Report{Task: "load", TotalBytes: b.sizes[s.name()]})
	defer task.End()
	_, payload, err := readState(task.Reader(file), s)
	if err != nil {
		return err
	}
	var store *fsm.Store
	if s.IsThin {
		store, err = fsm.RestoreThin(r.values.StateOf(payload), config)
	} else {
		store, err = fsm.Restore(payload, config)
	}
	if err != nil {
		if _, damage := io.Copy(io.Discard, payload); damage != nil {
			return damage // the damage is the reason for err
		}
		return fmt.Errorf("%s: %w", s.name(), err)
	}
	oldHash, isOld := store.OldHash()
	hasHash := store.Hash() == s.Hash || isOld && oldHash == s.Hash
	if payload.Meta().Index != s.Index || store.Date() != s.Ms || !hasHash {
		return &wal.CorruptError{
			File: s.name(),
			Reason: fmt.Sprintf("the file has another state: index %d, time %d, hash %016x",
				payload.Meta().Index, store.Date(), store.Hash()),
		}
	}
	r.applier = applier.New(store, payload.Meta(), 0, applier.Hooks{})
	return nil
}

// Close frees the room that the replay takes on the disk.
func (r *Replay) Close() {
	r.values.Close()
	r.converted.remove()
}

// Store returns the state. The caller must not change it.
func (r *Replay) Store() *fsm.Store { return r.applier.Store() }

// Cluster is like [Backup.Cluster].
func (r *Replay) Cluster() string { return r.backup.Cluster() }

// Damage returns the damage that the replay has avoided.
func (r *Replay) Damage() []error { return r.backup.Damage() }

// Databases returns the number of databases.
func (r *Replay) Databases() int { return r.backup.heads[r.state].Databases }

// Now returns the position of the newest applied entry.
func (r *Replay) Now() Point { return Point{r.applier.Index(), r.Store().Date()} }

// Contradiction returns a applier.ErrDiverged if the log had another hash than the state.
func (r *Replay) Contradiction() error { return r.applier.Contradiction() }

// Forward applies the following entries, up to index or to the next gap. index must not be beyond that of Load.
func (r *Replay) Forward(ctx context.Context, index uint64) error {
	task, first := r.backup.Tasks.Begin(progress.Report{Task: "replay"}), r.applier.Index()
	defer task.End()
	return r.backup.read(ctx, first, index, r.Store().MakeRoom, func(entries []raft.Entry) error {
		for i := range entries {
			task.Add(int64(len(entries[i].Data)))
		}
		task.Extrapolate(float64(entries[len(entries)-1].Index-first) / float64(index-first))
		if entries[0].Term < r.applier.Term() {
			return errMixedTerms
		}
		r.named = pointBehind(r.named, entries)
		if err := r.apply(entries); err != nil {
			return err
		}
		if err := r.Contradiction(); err != nil && !r.backup.IgnoreHashes {
			return err
		}
		return nil
	})
}

// apply applies the next entries of the place, or their converted form.
func (r *Replay) apply(entries []raft.Entry) error {
	for len(entries) > 0 {
		next, err := r.converted.formOf(entries)
		if err == nil {
			err = r.applier.ReplayEach(next, func() error { return r.values.CleanIfDue(r.Store()) })
		}
		if err != nil {
			return err
		}
		entries = entries[len(next):]
	}
	return nil
}

// read visits the entries that follow index after, file by file, up to upTo or to the next gap. Where
// files overlap, it compares them. makeRoom gets the size of each file before it is read.
func (b *Backup) read(
	ctx context.Context, after, upTo uint64, makeRoom func(bytes int), visit func([]raft.Entry) error,
) error {
	type seenEntry struct {
		entry raft.Entry
		file  logFile
	}
	seen, begin := map[uint64]seenEntry{}, after
	for i, file := range b.logs {
		if file.First > min(after+1, upTo) {
			break
		}
		if file.Index < begin {
			continue
		}
		isNeeded := file.Index > after && after < upTo
		makeRoom(int(b.sizes[file.name()]))
		entries, err := b.readLog(ctx, b.place, file)
		if isDamage(err) && !isNeeded && !b.readsAll {
			continue
		} else if err != nil {
			return err
		}
		for j := range entries {
			index := entries[j].Index
			earlier, ok := seen[index]
			if !ok && (i+1 == len(b.logs) || index < b.logs[i+1].First) {
				continue // no other file has it
			}
			seen[index] = seenEntry{abridged(entries[j]), file}
			if ok && !isSameEntry(earlier.entry, seen[index].entry) {
				return mixed(earlier.file.name(), file.name())
			}
		}
		if !isNeeded {
			continue
		}
		if err := visit(entries[after+1-file.First : min(upTo, file.Index)+1-file.First]); err != nil {
			return fmt.Errorf("%s: %w", file.name(), err)
		}
		after = min(upTo, file.Index)
	}
	return nil
}

func (c *Catalogue) readLog(ctx context.Context, p Place, file logFile) ([]raft.Entry, error) {
	data, err := readAll(ctx, p, file.name(), c.sizes[file.name()])
	if err != nil {
		return nil, err
	}
	entries, err := wal.UnpackEntries(file.name(), data)
	if err != nil {
		return nil, err
	}
	if first, last := entries[0].Index, entries[len(entries)-1].Index; first != file.First || last != file.Index {
		return nil, &wal.CorruptError{
			File:   file.name(),
			Reason: fmt.Sprintf("the file has the entries %d to %d", first, last),
		}
	}
	return entries, nil
}
