package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/wal"
)

// ErrGap: no node has the next log entries any more.
var ErrGap = errors.New("the log has been cut")

// Source is the cluster. Any of its nodes may answer each call.
type Source interface {
	// State returns a state with every write that was confirmed before the call. The caller closes
	// it.
	State(ctx context.Context) (*StateStream, error)
	// After returns the entries after index. The error may be ErrGap.
	After(ctx context.Context, index uint64) (*Page, error)
	// Done reports that everything is stored.
	Done(ctx context.Context) error
}

// StateStream is a snapshot file of package wal that is being received.
type StateStream struct {
	io.ReadCloser
	Cluster   string
	Databases int
	State     State
}

// Page is a part of the log.
type Page struct {
	Cluster string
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

	about *about
	known *Catalogue // nil until it was read
}

// maxLogBytes is the approximate maximum size of a log file.
const maxLogBytes = 8 << 20

// Once stores everything that is not in the backup yet. It may be called again after an error.
func (r *Run) Once(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			r.known = nil
		}
	}()
	if r.known == nil {
		if r.about, r.known, err = open(ctx, r.Place); err != nil {
			return err
		}
	}
	if len(r.known.States) == 0 {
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
		if err := r.followLog(ctx); err != nil { // without the log up to the new state there would be a gap
			return err
		}
	}
	if err := r.prune(ctx); err != nil {
		return err
	}
	return r.Source.Done(ctx)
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

// copyLog stores all entries after from that were committed when it began.
func (r *Run) copyLog(ctx context.Context, from Point) error {
	var packs []byte
	first, upTo := from.Index+1, uint64(0)
	for {
		page, err := r.Source.After(ctx, from.Index)
		if err != nil {
			return err
		}
		if err := r.about.check(r.Place, page.Cluster); err != nil {
			return err
		}
		if upTo == 0 {
			upTo = page.Newest
		}
		if len(page.Pack) > 0 {
			entries, err := wal.UnpackEntries("answer of the node", page.Pack)
			if err != nil {
				return err
			}
			if entries[0].Index != from.Index+1 {
				return fmt.Errorf("the node was asked for entry %d and has sent %d", from.Index+1, entries[0].Index)
			}
			from = pointBehind(from, entries)
			packs = append(packs, page.Pack...)
		}
		isLast := len(page.Pack) == 0 || from.Index >= upTo
		if len(packs) >= maxLogBytes || isLast && len(packs) > 0 {
			file := logFile{First: first, Point: from}
			if err := r.Place.Put(ctx, file.name(), bytes.NewReader(packs)); err != nil {
				return err
			}
			r.known.logs = append(r.known.logs, file)
			r.known.sort()
			packs, first = packs[:0], from.Index+1
		}
		if isLast {
			return nil
		}
	}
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
	stream, err := r.Source.State(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()
	if r.about == nil {
		r.about = &about{Version: formatVersion, Cluster: stream.Cluster, Databases: stream.Databases}
		if err := r.about.store(ctx, r.Place); err != nil {
			return err
		}
	}
	if err := r.about.check(r.Place, stream.Cluster); err != nil {
		return err
	}
	checked := &checkedReader{}
	if checked.state, err = wal.ReadSnapshot(io.TeeReader(stream, &checked.read), "state of the node"); err != nil {
		return err
	}
	if err := r.Place.Put(ctx, stream.State.name(), checked); err != nil {
		return err
	}
	r.known.States = append(r.known.States, stream.State)
	r.known.sort()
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

// prune deletes files that are not needed any more.
func (r *Run) prune(ctx context.Context) error {
	names := r.known.outdated(r.Keep, time.Now().UnixMilli())
	for _, name := range names {
		if err := r.Place.Remove(ctx, name); err != nil {
			return err
		}
	}
	if len(names) == 0 {
		return nil
	}
	r.Say("removed %d files that are older than what is to be kept", len(names))
	r.known.States = slices.DeleteFunc(r.known.States, func(s State) bool { return slices.Contains(names, s.name()) })
	r.known.logs = slices.DeleteFunc(r.known.logs, func(l logFile) bool { return slices.Contains(names, l.name()) })
	return nil
}

// end returns the newest moment that can be restored.
func (c *Catalogue) end() Point {
	ranges := c.Ranges()
	return ranges[len(ranges)-1].End
}

// End returns the newest moment that can be restored. Call it after Once.
func (r *Run) End() Point { return r.known.end() }
