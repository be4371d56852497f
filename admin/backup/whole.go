package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// A name does not prove that a file is whole: a copy of a place may have been interrupted, and redoubt 0.3.0 could
// store cut value files. So the listed size of each file is compared with the size that it states itself: a value file
// in its name, a state at its end, and a log file at its beginning. That reads only a few bytes of each.

// broken has the files of a place that cannot be restored. The rest of a Catalogue leaves them out.
type broken struct {
	states []State // also those that lack a value file
	logs   []logFile
	values []valuefile.FileID
	damage []error // says why; each is a *wal.CorruptError
}

// Damage returns what is known to be wrong with the files.
func (c *Catalogue) Damage() []error { return c.broken.damage }

// checkStates reads the heads that known lacks, and drops the states that are not whole. An old state may be
// unreadable, for example in an archive. That matters only to those who load it.
func (c *Catalogue) checkStates(ctx context.Context, p Place, known heads) error {
	maps.DeleteFunc(known, func(s State, head stateHead) bool { return head.bytes != c.sizes[s.name()] })
	hasWhole := false
	for i, s := range slices.Backward(c.States) {
		switch err := c.checkState(ctx, p, s, known); {
		case err == nil:
			hasWhole = true
		case isDamage(err):
			c.States = slices.Delete(c.States, i, i+1)
			c.broken.states = slices.Insert(c.broken.states, 0, s)
			c.broken.damage = append(c.broken.damage, err)
		case !hasWhole:
			return err
		}
	}
	return ctx.Err()
}

func (c *Catalogue) checkState(ctx context.Context, p Place, s State, known heads) error {
	head, isKnown := known[s]
	if !isKnown {
		var err error
		if head, err = readHead(ctx, p, s); err != nil {
			return err
		}
		head.bytes = c.sizes[s.name()]
		if err := checkStateSize(ctx, p, s, head); err != nil {
			return err
		}
		known[s] = head
	}
	missing := c.missing(head.values)
	if len(missing) == 0 {
		return nil
	}
	id, reason := missing[0], "is missing"
	if size, isListed := c.sizes[nameOf(id)]; isListed {
		reason = fmt.Sprintf("has %d of %d bytes", size, id.Size)
	}
	return &wal.CorruptError{File: s.name(), Reason: "its value file " + nameOf(id) + " " + reason}
}

// checkStateSize computes the size of a state from the length of the payload in the trailer of its snapshot.
func checkStateSize(ctx context.Context, p Place, s State, head stateHead) error {
	const lengthFromEnd = 16 // see package wal, "Snapshot files"
	var length [8]byte
	if err := p.ReadAt(ctx, s.name(), length[:], head.bytes-lengthFromEnd); err != nil {
		return err
	}
	want := wal.SnapshotSize(head.meta, int64(binary.LittleEndian.Uint64(length[:])))
	if s.IsThin {
		want += int64(len(manifestLine(head.values)))
	}
	if head.bytes != want {
		return &wal.CorruptError{File: s.name(), Offset: head.bytes, Reason: "the file does not end with its trailer"}
	}
	return nil
}

// parallelChecks hides the latency of object storage. A day of backups has thousands of log files.
const parallelChecks = 16

// checkLogs drops those of some log files that are not whole. As with states, an old one may be unreadable.
func (c *Catalogue) checkLogs(ctx context.Context, p Place, logs []logFile) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelChecks)
	results, newest := make([]error, len(logs)), c.newestState()
	for i, l := range slices.Backward(logs) {
		group.Go(func() error {
			results[i] = checkLogSize(ctx, p, l, c.sizes[l.name()])
			if isDamage(results[i]) || l.Index < newest.Index {
				return ctx.Err()
			}
			return results[i]
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, l := range slices.Clone(logs) { // they may be a part of c.logs
		if isDamage(results[i]) {
			c.dropLog(l, results[i])
		}
	}
	return nil
}

// checkLogSize adds up the lengths of the packs in a log file. Only files of redoubt 0.3.0 and before have several.
func checkLogSize(ctx context.Context, p Place, l logFile, size int64) error {
	var head [wal.PackHeadBytes]byte
	for offset := int64(0); offset <= size-wal.PackHeadBytes; {
		if err := p.ReadAt(ctx, l.name(), head[:], offset); err != nil {
			return err
		}
		packBytes, ok := wal.PackBytes(head)
		if !ok {
			return &wal.CorruptError{File: l.name(), Offset: offset, Reason: "no pack of entries begins here"}
		}
		offset += packBytes
		if offset == size {
			return nil
		}
	}
	return &wal.CorruptError{File: l.name(), Offset: size, Reason: "the file ends too early"}
}

func (c *Catalogue) dropLog(l logFile, damage error) {
	c.logs = slices.DeleteFunc(c.logs, func(other logFile) bool { return other == l })
	c.broken.logs = append(c.broken.logs, l)
	c.broken.damage = append(c.broken.damage, damage)
}

// maxCheckedLogs bounds the time of CheckLogs. A month of backups has 250,000 log files.
const maxCheckedLogs = 10_000

// CheckLogs takes cut log files out of the ranges. Open does not look at them, because a restore reads those that it
// needs. It returns the number of old files that it has left out.
func (b *Backup) CheckLogs(ctx context.Context) (unchecked int, err error) {
	unchecked = max(0, len(b.logs)-maxCheckedLogs)
	return unchecked, b.checkLogs(ctx, b.place, b.logs[unchecked:])
}

// checkNewLogs checks the log files that the newest moment needs, each only once.
func (r *Run) checkNewLogs(ctx context.Context) error {
	var unchecked []logFile
	whole := map[logFile]int64{}
	for _, l := range r.known.logs {
		if l.Index < r.known.newestState().Index {
			continue
		}
		whole[l] = r.known.sizes[l.name()]
		if size, isKnown := r.wholeLogs[l]; !isKnown || size != whole[l] {
			unchecked = append(unchecked, l)
		}
	}
	if err := r.known.checkLogs(ctx, r.Place, unchecked); err != nil {
		return err
	}
	for _, l := range r.known.broken.logs {
		delete(whole, l)
	}
	r.wholeLogs = whole
	return nil
}

// mendLogs stores broken log files again, as far as a node still has their entries.
func (r *Run) mendLogs(ctx context.Context) error {
	for _, l := range slices.Clone(r.known.broken.logs) {
		entries, err := r.fetch(ctx, l.First, l.Index)
		if err != nil {
			return err
		}
		if entries == nil {
			continue
		}
		if fits, err := r.mayReplace(ctx, l, entries); err != nil {
			return err
		} else if !fits {
			continue
		}
		if err := r.storeLog(ctx, l, entries); err != nil {
			return err
		}
		r.Say("%s was damaged, and is stored again", l.name())
	}
	return nil
}

// secureNewest reads all that the newest moment needs, because sizes do not show all damage. If some of it is damaged,
// a new state takes its place.
func (r *Run) secureNewest(ctx context.Context) error {
	err := r.rereadNewest(ctx)
	if !isDamage(err) {
		return err
	}
	r.Say("LOST: the newest moment cannot be restored. A new full state follows. %v", err)
	if err := r.takeState(ctx); err != nil {
		return err
	}
	return r.rereadNewest(ctx)
}

func (r *Run) rereadNewest(ctx context.Context) error {
	s := r.known.newestState()
	file, err := r.Place.Get(ctx, s.name())
	if err != nil {
		return err
	}
	_, payload, err := readState(file, s)
	if err == nil {
		_, err = io.Copy(io.Discard, payload)
	}
	errs := []error{err, file.Close()}
	for _, id := range r.heads[s].values { // all of them, so that the new state relies on no damaged one
		errs = append(errs, r.rereadValue(ctx, id))
	}
	for _, l := range r.known.logs {
		if l.Index > s.Index {
			_, err := r.known.readLog(ctx, r.Place, l)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
