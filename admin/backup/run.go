package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// ErrGap: no node has the next log entries any more.
var ErrGap = errors.New("the log has been cut")

// ErrNotReached: the log of the cluster ends before an entry.
var ErrNotReached = errors.New("the log ends earlier")

// Source is the cluster. Any of its nodes may answer each call.
type Source interface {
	// State returns a state with every write that was confirmed before the call. The caller closes
	// it. It leaves out the content of the stored value files.
	State(ctx context.Context, stored []valuefile.FileID) (*StateStream, error)
	// After returns the entries after index. The error may be ErrGap or ErrNotReached.
	After(ctx context.Context, index uint64) (*Page, error)
	// Done reports that everything is stored.
	Done(ctx context.Context) error
}

// StateStream is a snapshot file of package wal that is being received. Before a thin one come the value files
// that are not stored yet.
type StateStream struct {
	io.ReadCloser
	Cluster   string
	Databases int
	State     State

	// Only for a thin state.
	History string
	Values  valuefile.Manifest
	Bytes   int64 // of the stream
}

// Page is a part of the log.
type Page struct {
	Cluster string
	History string // id; "" if the cluster has none yet, or the node is too old to tell it
	Newest  uint64 // the commit index at the time of the call
	Pack    []byte // packed entries; empty if there are none
}

// Run writes the backup of one cluster to one place.
type Run struct {
	Place  Place
	Source Source
	// StateEvery is the maximum age of the newest state. Then a new one is stored, so that a
	// restore does not have to replay too much.
	StateEvery time.Duration
	Keep       Retention
	Say        func(format string, args ...any) // prints a line for the user
	Tasks      *progress.Tracker                // optional

	// What the place has.
	about about
	known *Catalogue // nil until it was read
	heads heads
	tail  tail   // the one that was read or written last
	term  uint64 // of the newest entry
	// restorable is the index of End after the last success. It survives errors.
	restorable uint64
	unlisted   int // calls of Once since the files were listed

	cluster, history string // of the newest answer of a node
}

// maxLogBytes is the approximate maximum size of a log file.
const maxLogBytes = 8 << 20

// namesPerRequest is how many names object storage returns at a time.
const namesPerRequest = 1000

// Once stores everything that is not in the backup yet. It may be called again after an error.
func (r *Run) Once(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			r.known = nil
		}
	}()
	if err := r.look(ctx); err != nil {
		return err
	}
	if err := r.confirm(ctx); err != nil {
		return err
	}
	err = r.store(ctx)
	if wal.IsFull(err) {
		err = r.storeAfterPrune(ctx)
	}
	if err != nil {
		return err
	}
	if err := r.prune(ctx); err != nil {
		return err
	}
	r.restorable = r.End().Index
	return r.Source.Done(ctx)
}

// storeAfterPrune is the way out of a full place. Otherwise old files go only after new ones have come.
func (r *Run) storeAfterPrune(ctx context.Context) error {
	r.known, r.tail = nil, nil
	if err := r.look(ctx); err != nil {
		return err
	}
	if !r.hasLostFiles() { // otherwise the old files may be all that can be restored
		if err := r.prune(ctx); err != nil {
			return err
		}
	}
	if err := r.remove(ctx, r.unneededValues(nil)); err != nil { // of states that were never completed
		return err
	}
	return r.store(ctx)
}

func (r *Run) hasLostFiles() bool {
	return r.known.end().Index < max(r.restorable, r.known.lastIndex()) || r.lacksValues()
}

// store adds the new entries, and a state if one is missing or due.
func (r *Run) store(ctx context.Context) error {
	hasLost := r.hasLostFiles()
	if hasLost {
		r.Say("LOST: files are missing in %s, so its newest moments cannot be restored. A new full state follows.",
			r.Place)
	}
	if hasLost || r.known.end().Index == 0 {
		if err := r.takeState(ctx); err != nil {
			return err
		}
	}
	if err := r.followLog(ctx); err != nil {
		return err
	}
	newest := r.known.States[len(r.known.States)-1]
	if age := r.known.end().Ms - newest.Ms; r.StateEvery > 0 && max(age, -age) >= r.StateEvery.Milliseconds() {
		if err := r.takeState(ctx); err != nil {
			return err
		}
		return r.followLog(ctx) // without the log up to the new state there would be a gap
	}
	return nil
}

// Repeat calls Once at an interval until ctx ends. It goes on after an error, because a cluster
// without a majority or unreachable storage may recover. It stops if the place has another history,
// or if isFinal says so.
func (r *Run) Repeat(ctx context.Context, every time.Duration, isFinal func(error) bool) error {
	for failed := false; ; {
		began := time.Now()
		err := r.Once(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrForeign), errors.Is(err, ErrMixed), err != nil && isFinal(err):
			return err
		case err != nil:
			r.Say("backup failed, the next attempt follows: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
		case failed:
			r.Say("backed up to %v", r.End())
		}
		failed = err != nil
		if await.Time(ctx, every-time.Since(began)) != nil {
			return nil
		}
	}
}

// look reads what the place has, because others may have changed it. A long list of files takes many
// requests. So it is read less often, unless the file BACKUP has changed.
func (r *Run) look(ctx context.Context) (err error) {
	r.unlisted++
	if r.known != nil && r.unlisted*namesPerRequest < len(r.known.logs) {
		if a, err := readAbout(ctx, r.Place); err == nil && a == r.about {
			return nil
		}
	}
	if r.about, r.known, err = open(ctx, r.Place); err != nil {
		return err
	}
	if r.heads == nil {
		r.heads = heads{}
	}
	maps.DeleteFunc(r.heads, func(s State, _ stateHead) bool { return !slices.Contains(r.known.States, s) })
	if n := len(r.tail); n > 0 &&
		!slices.ContainsFunc(r.known.logs, func(l logFile) bool { return l.Index == r.tail[n-1].Index }) {
		r.tail = nil
	}
	r.unlisted = 0
	return r.heads.read(ctx, r.Place, r.known.States)
}

// describe writes the file BACKUP for the cluster that has answered, if it differs or always.
func (r *Run) describe(ctx context.Context, databases int, always bool) error {
	a := about{Version: formatVersion, Cluster: r.cluster, Databases: databases, History: r.history}
	if a == r.about && !always {
		return nil
	}
	r.about = a
	return a.store(ctx, r.Place)
}

// followLog continues where the stored log ends. If a run was interrupted right after it stored a
// state, some of the log before that state may still be missing.
func (r *Run) followLog(ctx context.Context) error {
	ranges := r.known.Ranges()
	last := ranges[len(ranges)-1]
	if len(ranges) > 1 && last.End == last.States[0].Point {
		if err := r.copyLog(ctx, ranges[len(ranges)-2].End); !errors.Is(err, ErrGap) {
			return err
		}
	}
	err := r.copyLog(ctx, last.End)
	if !errors.Is(err, ErrGap) {
		return err
	}
	r.Say("GAP: the nodes have cut their log after %v, before this backup read it. A new full state follows. The moments in between cannot be restored.", last.End)
	if err := r.takeState(ctx); err != nil {
		return err
	}
	return r.copyLog(ctx, r.known.States[len(r.known.States)-1].Point)
}

// after returns the cluster's next entries after index, and its newest index.
func (r *Run) after(ctx context.Context, index uint64) (entries []raft.Entry, newest uint64, err error) {
	page, err := r.Source.After(ctx, index)
	if errors.Is(err, ErrNotReached) {
		return nil, 0, r.olderCopy(index)
	} else if err != nil {
		return nil, 0, err
	}
	if err := r.admit(page.Cluster, page.History); err != nil || len(page.Pack) == 0 {
		return nil, page.Newest, err
	}
	if entries, err = wal.UnpackEntries("answer of the node", page.Pack); err != nil {
		return nil, 0, err
	}
	if entries[0].Index != index+1 {
		return nil, 0, fmt.Errorf("the node was asked for entry %d and has sent %d", index+1, entries[0].Index)
	}
	return entries, page.Newest, nil
}

// copyLog stores all entries after from that were committed when it began. Each file begins with the
// tail of the one before, so that a file of another history does not fit.
func (r *Run) copyLog(ctx context.Context, from Point) error {
	t, err := r.storedTail(ctx, from.Index)
	isNew := false
	isFrom := func(s State) bool { return s.Point == from }
	if i := slices.IndexFunc(r.known.States, isFrom); t == nil && err == nil && i >= 0 {
		t, err = r.fetch(ctx, cmp.Or(r.heads[r.known.States[i]].Index, from.Index), from.Index)
		isNew = t != nil
	}
	if err != nil {
		return err
	}
	var packs []byte
	first, upTo := from.Index+1, uint64(0)
	for isLast := false; !isLast; {
		if len(packs) == 0 && t != nil {
			packs, first = wal.PackEntries(packs, t), t[0].Index
		}
		entries, newest, err := r.after(ctx, from.Index)
		if err != nil {
			return err
		}
		if len(entries) > 0 {
			if entries[0].Term < r.term && from.Index == r.known.lastIndex() {
				return r.olderCopy(from.Index)
			}
			packs, from, t, isNew = wal.PackEntries(packs, entries), pointBehind(from, entries), t.with(entries), true
		}
		upTo = cmp.Or(upTo, newest)
		isLast = len(entries) == 0 || from.Index >= upTo
		databases := cmp.Or(r.about.Databases, r.heads.newest(r.known.States).Databases)
		if err := r.describe(ctx, databases, false); err != nil {
			return err
		}
		if isNew && (isLast || len(packs) >= maxLogBytes) {
			file := logFile{First: first, Point: from}
			if err := r.Place.Put(ctx, file.name(), bytes.NewReader(packs)); err != nil {
				return err
			}
			r.known.logs = append(r.known.logs, file)
			r.known.sort()
			packs, r.tail, isNew = packs[:0], t, false
		}
	}
	return nil
}

// pointBehind returns the position after entries, which follow p.
func pointBehind(p Point, entries []raft.Entry) Point {
	for i := range entries {
		p.Ms = fsm.DateAfter(p.Ms, timeOf(&entries[i]))
	}
	p.Index = entries[len(entries)-1].Index
	return p
}

// timeOf returns the leader's time in an entry, or 0.
func timeOf(e *raft.Entry) int64 {
	if e.Type != raft.EntryCommand {
		return 0
	}
	ms, _ := fsm.EntryTime(e.Data)
	return ms
}

// takeState stores a complete state.
func (r *Run) takeState(ctx context.Context) error {
	stream, err := r.Source.State(ctx, r.known.values)
	if err != nil {
		return err
	}
	defer stream.Close()
	task := r.Tasks.Begin(progress.Report{Task: "full state", TotalBytes: stream.Bytes})
	defer task.End()
	content, checked := task.Reader(stream), &checkedReader{}
	if stream.State.IsThin {
		if err := r.takeValues(ctx, stream, content); err != nil {
			return err
		}
		checked.read.WriteString(manifestLine(stream.Values))
	}
	if checked.state, err = wal.ReadSnapshot(io.TeeReader(content, &checked.read), "state of the node"); err != nil {
		return err
	}
	head := stateHead{term: checked.state.Meta().Term, values: stream.Values}
	if head.Head, err = headOf(checked.state, stream.State); err != nil {
		return err
	}
	history := head.History(stream.Cluster)
	if err := r.admit(stream.Cluster, history); err != nil {
		return err
	}
	if last := r.known.lastIndex(); stream.State.Index < last || head.term < r.term || history != r.history {
		return r.olderCopy(last)
	}
	if err := r.describe(ctx, stream.Databases, false); err != nil {
		return err
	}
	if err := r.Place.Put(ctx, stream.State.name(), checked); err != nil {
		return err
	}
	// A rule that deletes old files must not find BACKUP before the newest state.
	if err := r.describe(ctx, stream.Databases, true); err != nil {
		return err
	}
	if !slices.Contains(r.known.States, stream.State) {
		r.known.States = append(r.known.States, stream.State)
		r.known.sort()
	}
	r.heads[stream.State] = head
	r.Say("full state: %v", stream.State.Point)
	return nil
}

// checkedReader passes on a snapshot file, and fails where the file is damaged.
type checkedReader struct {
	state *wal.SnapshotReader
	read  bytes.Buffer // checked bytes that were not passed on yet
	err   error
}

func (c *checkedReader) Read(b []byte) (int, error) {
	var payload [32 << 10]byte
	for c.read.Len() == 0 && c.err == nil {
		_, c.err = c.state.Read(payload[:])
	}
	if c.read.Len() > 0 {
		return c.read.Read(b)
	}
	return 0, c.err
}

// prune deletes files that are not needed any more. Value files go last, so that each listed state is complete.
//
// Object storage has no lock. A second backup may have stored a state, or may have deleted value files while the newest
// state was being stored. So prune looks again first.
func (r *Run) prune(ctx context.Context) error {
	names := r.known.outdated(r.Keep, time.Now().UnixMilli())
	if len(names) > 0 && len(r.known.values) > 0 {
		r.known, r.heads = nil, nil
		if err := r.look(ctx); err != nil {
			return err
		}
		if r.lacksValues() {
			return fmt.Errorf("the newest state lacks value files in %s: does another backup use it?", r.Place)
		}
		names = r.known.outdated(r.Keep, time.Now().UnixMilli())
		names = append(names, r.unneededValues(names)...)
	}
	if err := r.remove(ctx, names); err != nil || len(names) == 0 {
		return err
	}
	r.Say("removed %d files that are older than what is to be kept", len(names))
	return nil
}

func (r *Run) remove(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := r.Place.Remove(ctx, name); err != nil {
			return err
		}
	}
	r.known.States = slices.DeleteFunc(r.known.States, func(s State) bool { return slices.Contains(names, s.name()) })
	r.known.logs = slices.DeleteFunc(r.known.logs, func(l logFile) bool { return slices.Contains(names, l.name()) })
	isRemoved := func(id valuefile.FileID) bool { return slices.Contains(names, nameOf(id)) }
	r.known.values = slices.DeleteFunc(r.known.values, isRemoved)
	return nil
}

// End returns the newest moment that can be restored. Call it after Once.
func (r *Run) End() Point { return r.known.end() }
