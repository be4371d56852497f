package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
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
	History string // id; "" if the cluster has none yet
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
	// wholeLogs has the sizes of the log files that were checked.
	wholeLogs map[logFile]int64
	tail      tail   // the one that was read or written last
	term      uint64 // of the newest entry
	// restorable is the index of End after the last success. It survives errors.
	restorable uint64
	unlisted   int  // calls of Once since the files were listed
	isTidy     bool // the place has no unfinished files of this or an earlier process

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
			r.known, r.isTidy = nil, false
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
	if r.hasLostFiles() {
		return r.errLost()
	}
	r.restorable = r.End().Index
	if err := r.Source.Done(ctx); err != nil {
		return err
	}
	r.tidy(ctx)
	return nil
}

// tidy comes only after a success. Before it, two backups into one bucket could end each other's uploads forever. The
// backup is whole without it, and the user may lack the right.
func (r *Run) tidy(ctx context.Context) {
	if r.isTidy {
		return
	}
	r.isTidy = true
	if err := r.Place.RemoveUnfinished(ctx); err != nil {
		r.Say("parts of interrupted uploads may remain: %v", err)
	}
}

// storeAfterPrune is the way out of a full place. Otherwise old files go only after new ones have come.
func (r *Run) storeAfterPrune(ctx context.Context) error {
	r.tail = nil
	if err := r.list(ctx); err != nil {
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

// hasLostFiles reports whether the newest moment or the newest state that the place has had cannot be restored.
func (r *Run) hasLostFiles() bool {
	last, lastState := max(r.restorable, r.known.lastIndex()), r.known.newestState().Index
	for _, l := range r.known.broken.logs {
		last = max(last, l.Index)
	}
	isNewer := func(s State) bool { return s.Index > lastState }
	return r.known.end().Index < last || slices.ContainsFunc(r.known.broken.states, isNewer)
}

// errLost does not wrap the damage, because the next attempt may succeed.
func (r *Run) errLost() error {
	return fmt.Errorf("%s lacks files that were just stored%s. Does another backup use it?", r.Place, r.causeOfLoss())
}

func (r *Run) causeOfLoss() string {
	if damage := r.known.Damage(); len(damage) > 0 {
		return fmt.Sprintf(" (%v)", damage[0])
	}
	return ""
}

// store adds the new entries, and a state if one is missing or due.
func (r *Run) store(ctx context.Context) error {
	if err := r.mendLogs(ctx); err != nil {
		return err
	}
	hasLost := r.hasLostFiles()
	if hasLost {
		r.Say("LOST: files that the newest moments need are missing or cut in %s%s. A new full state follows.",
			r.Place, r.causeOfLoss())
	}
	if hasLost || r.known.end().Index == 0 {
		if err := r.takeState(ctx); err != nil {
			return err
		}
	}
	if err := r.followLog(ctx); err != nil {
		return err
	}
	newest := r.known.newestState()
	if age := r.known.end().Ms - newest.Ms; r.StateEvery > 0 && max(age, -age) >= r.StateEvery.Milliseconds() {
		r.rereadValues(ctx)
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
func (r *Run) look(ctx context.Context) error {
	r.unlisted++
	if r.known != nil && r.unlisted*namesPerRequest < len(r.known.logs) {
		if a, err := readAbout(ctx, r.Place); err == nil && a == r.about {
			return nil
		}
	}
	return r.list(ctx)
}

// list finds out which files of the place are whole.
func (r *Run) list(ctx context.Context) (err error) {
	if r.heads == nil {
		r.heads = heads{}
	}
	if r.about, r.known, err = open(ctx, r.Place, r.heads); err != nil {
		return err
	}
	if err := r.checkNewLogs(ctx); err != nil {
		return err
	}
	if n := len(r.tail); n > 0 &&
		!slices.ContainsFunc(r.known.logs, func(l logFile) bool { return l.Index == r.tail[n-1].Index }) {
		r.tail = nil
	}
	r.unlisted = 0
	return r.heads.checkHistory(r.known.withBroken().States)
}

// describe writes the file BACKUP for the cluster that has answered, if it differs or always.
func (r *Run) describe(ctx context.Context, databases int, always bool) error {
	a := about{Version: effectsVersion, Cluster: r.cluster, Databases: databases, History: r.history}
	if a == r.about && !always {
		return nil
	}
	r.about = a
	return a.store(ctx, r.Place)
}

func (r *Run) databases() int { return cmp.Or(r.about.Databases, r.newestHead().Databases) }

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
	return r.copyLog(ctx, r.known.newestState().Point)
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
	file, fileBytes, upTo := slices.Clone(t), 0, uint64(0)
	for isLast := false; !isLast; {
		entries, newest, err := r.after(ctx, from.Index)
		if err != nil {
			return err
		}
		if len(entries) > 0 {
			if entries[0].Term < r.term && from.Index == r.known.lastIndex() {
				return r.olderCopy(from.Index)
			}
			if !mayFollow(t, entries) {
				return ErrGap
			}
			file, fileBytes = append(file, entries...), fileBytes+packedBytes(entries)
			from, t, isNew = pointBehind(from, entries), t.with(entries), true
		}
		upTo = cmp.Or(upTo, newest)
		isLast = len(entries) == 0 || from.Index >= upTo
		if err := r.describe(ctx, r.databases(), false); err != nil {
			return err
		}
		if isNew && (isLast || fileBytes >= maxLogBytes) {
			if err := r.storeLog(ctx, logFile{First: file[0].Index, Point: from}, file); err != nil {
				return err
			}
			file, fileBytes, r.tail, isNew = slices.Clone(t), 0, t, false
		}
	}
	return nil
}

// packedBytes is about the size of entries in a file.
func packedBytes(entries []raft.Entry) (bytes int) {
	const headerBytes = 22
	for i := range entries {
		bytes += headerBytes + len(entries[i].Data)
	}
	return bytes
}

// storeLog writes one pack, so that the first bytes of the file tell its size.
func (r *Run) storeLog(ctx context.Context, l logFile, entries []raft.Entry) error {
	if err := r.describe(ctx, r.databases(), false); err != nil { // its version comes before the first effects
		return err
	}
	pack := wal.PackChain(make([]byte, 0, min(packedBytes(entries), 2*maxLogBytes)+bytes.MinRead), entries)
	if err := r.Place.Put(ctx, l.name(), new(net.Buffers(slices.Collect(pack.From(0))))); err != nil {
		return err
	}
	c := r.known
	c.broken.logs = slices.DeleteFunc(c.broken.logs, func(other logFile) bool { return other == l })
	c.logs, c.sizes[l.name()] = append(c.logs, l), int64(pack.Len())
	c.sort()
	r.wholeLogs[l] = int64(pack.Len())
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
	head, err := headOf(checked.state, stream.State)
	if err != nil {
		return err
	}
	history := head.History(stream.Cluster)
	if err := r.admit(stream.Cluster, history); err != nil {
		return err
	}
	last := r.known.withBroken().lastIndex()
	if stream.State.Index < last || checked.state.Meta().Term < r.term || history != r.history {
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
	r.isTidy = false
	delete(r.heads, stream.State)
	if err := r.list(ctx); err != nil {
		return err
	}
	if !slices.Contains(r.known.States, stream.State) {
		return r.errLost()
	}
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
	if len(r.known.outdated(r.Keep, time.Now().UnixMilli())) == 0 {
		return nil
	}
	r.heads = nil
	if err := r.list(ctx); err != nil {
		return err
	}
	if r.hasLostFiles() {
		return r.errLost()
	}
	names := r.known.outdated(r.Keep, time.Now().UnixMilli())
	if slices.ContainsFunc(r.known.States, func(s State) bool { return slices.Contains(names, s.name()) }) {
		if err := r.secureNewest(ctx); err != nil {
			return err
		}
		names = r.known.outdated(r.Keep, time.Now().UnixMilli())
	}
	names = append(names, r.unneededValues(names)...)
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
	return r.list(ctx)
}

// End returns the newest moment that can be restored. Call it after Once.
func (r *Run) End() Point { return r.known.end() }
