package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
)

// snapshotID returns the id of a snapshot. Ids sort by index and term, and the random part
// distinguishes snapshots of different nodes.
func snapshotID(index, term, random uint64) string {
	return fmt.Sprintf("%020d-%020d-%016x", index, term, random)
}

func parseSnapshotID(id string) (index, term, random uint64, ok bool) {
	first, rest, _ := strings.Cut(id, "-")
	second, third, _ := strings.Cut(rest, "-")
	index, _ = strconv.ParseUint(first, 10, 64) // after an error, the ids below differ
	term, _ = strconv.ParseUint(second, 10, 64)
	random, _ = strconv.ParseUint(third, 16, 64)
	return index, term, random, id == snapshotID(index, term, random)
}

// IsSnapshotID reports whether a text has the form of SnapshotFile.ID.
func IsSnapshotID(id string) bool {
	_, _, _, ok := parseSnapshotID(id)
	return ok
}

// snapshotName is the name of a complete snapshot.
type snapshotName struct {
	index, term, random uint64
	suffix              string
}

// parseSnapshotName returns no suffix for a file of another kind.
func parseSnapshotName(name string) (n snapshotName, ok bool) {
	for _, suffix := range []string{snapshotSuffix, deltaSuffix} {
		if id, found := strings.CutSuffix(name, suffix); found {
			n.suffix = suffix
			n.index, n.term, n.random, ok = parseSnapshotID(id)
		}
	}
	return n, ok
}

func (n snapshotName) id() string     { return snapshotID(n.index, n.term, n.random) }
func (n snapshotName) String() string { return n.id() + n.suffix }
func (n snapshotName) isDelta() bool  { return n.suffix == deltaSuffix }

// compare puts a full snapshot after a delta of the same entry. So a crash during the removal of that delta and its
// base does no harm.
func (n snapshotName) compare(o snapshotName) int {
	return cmp.Or(cmp.Compare(n.index, o.index), cmp.Compare(n.term, o.term),
		cmp.Compare(n.suffix, o.suffix), cmp.Compare(n.random, o.random))
}

// needs reports whether the state of n is made from the file o. A delta has the random part of its base.
func (n snapshotName) needs(o snapshotName) bool {
	return n == o || n.isDelta() && o.random == n.random && o.index < n.index
}

// listSnapshots returns the names of all complete snapshots in ascending order.
func (d Dir) listSnapshots() ([]snapshotName, error) {
	files, err := ListDir(d.FS, d.path(snapshotsName))
	if err != nil {
		return nil, wrap(err)
	}
	var names []snapshotName
	for _, file := range files {
		name, ok := parseSnapshotName(file)
		if ok {
			names = append(names, name)
		} else if name.suffix != "" {
			return nil, corrupt(d.path(snapshotsName, file), 0, "this is not the name of a snapshot")
		}
	}
	slices.SortFunc(names, snapshotName.compare)
	return names, nil
}

// LatestSnapshot returns the newest snapshot of the data directory. It returns false if there
// is none. It checks header, trailer and size; the chunks are checked when they are read. If
// the newest snapshot is damaged, the result is a *CorruptError, even if an older one is
// intact: the log may no longer have the entries after the older one.
func (d Dir) LatestSnapshot() (SnapshotFile, bool, error) {
	return d.latestSnapshot(func(snapshotName) bool { return true })
}

// LatestFullSnapshot is LatestSnapshot among those that are no deltas, and whose id the caller accepts.
func (d Dir) LatestFullSnapshot(accepts func(id string) bool) (SnapshotFile, bool, error) {
	return d.latestSnapshot(func(n snapshotName) bool { return !n.isDelta() && accepts(n.id()) })
}

// Snapshot is LatestSnapshot among those with the given last entry.
func (d Dir) Snapshot(index, term uint64) (SnapshotFile, bool, error) {
	return d.latestSnapshot(func(n snapshotName) bool { return n.index == index && n.term == term })
}

func (d Dir) latestSnapshot(accepts func(snapshotName) bool) (SnapshotFile, bool, error) {
	for attempt := 0; ; attempt++ {
		names, err := d.listSnapshots()
		names = slices.DeleteFunc(names, func(n snapshotName) bool { return !accepts(n) })
		if err != nil || len(names) == 0 {
			return SnapshotFile{}, false, err
		}
		file, err := d.statSnapshot(d.path(snapshotsName, names[len(names)-1].String()))
		if errors.Is(err, fs.ErrNotExist) && attempt < 10 {
			continue // RemoveOldSnapshots removed it, so there is a newer one
		}
		return file, err == nil, err
	}
}

// Chain is a full snapshot and the deltas that follow it, in this order. Together they have one state.
type Chain []SnapshotFile

// Last returns the file that says of which entry the state is.
func (c Chain) Last() SnapshotFile { return c[len(c)-1] }

// Bytes returns the size of all files.
func (c Chain) Bytes() (bytes int64) {
	for _, f := range c {
		bytes += f.Size
	}
	return bytes
}

// ChainOf returns the files that the state of a snapshot needs. It checks the same as LatestSnapshot, and that none is
// missing.
func (d Dir) ChainOf(last SnapshotFile) (Chain, error) {
	names, err := d.listSnapshots()
	if err != nil {
		return nil, err
	}
	chain := Chain{last}
	for first := last; first.IsDelta(); chain = slices.Insert(chain, 0, first) {
		isPrevious := func(n snapshotName) bool { return n.index == first.previous && first.name().needs(n) }
		i := slices.IndexFunc(names, isPrevious)
		if i < 0 {
			return nil, corrupt(first.Path, 0, "it follows the snapshot of entry %d, which is missing", first.previous)
		}
		if first, err = d.statSnapshot(d.path(snapshotsName, names[i].String())); err != nil {
			return nil, err
		}
	}
	return chain, nil
}

func (d Dir) checkChain(last SnapshotFile) error {
	if _, err := d.CheckDiscarded(last); err != nil {
		return err
	}
	chain, err := d.ChainOf(last)
	for i := 0; i < len(chain) && err == nil; i++ {
		err = chain[i].Check()
	}
	return err
}

// SnapshotStage says how much of another node's snapshot a directory has.
type SnapshotStage int

// The stages.
const (
	SnapshotMissing  SnapshotStage = 0
	SnapshotPartial  SnapshotStage = 1
	SnapshotComplete SnapshotStage = 2
)

// SnapshotStage may be called beside the Commit of that snapshot.
func (d Dir) SnapshotStage(id string) (SnapshotStage, error) {
	_, _, partialErr := d.FS.Stat(d.path(snapshotsName, id+receivedSuffix)) // first, because Commit renames it
	_, _, err := d.FS.Stat(d.path(snapshotsName, id+snapshotSuffix))
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return SnapshotComplete, wrapSnapshot(err)
	case !errors.Is(partialErr, fs.ErrNotExist):
		return SnapshotPartial, wrapSnapshot(partialErr)
	}
	return SnapshotMissing, nil
}

// SnapshotsBytes returns the size of all snapshot files, also of unfinished ones. Files that it cannot read count as 0.
func (d Dir) SnapshotsBytes() int64 { return d.bytesIn(snapshotsName) }

func (d Dir) bytesIn(directory string) (bytes int64) {
	names, _ := d.FS.ReadDir(d.path(directory))
	for _, name := range names {
		size, _, _ := d.FS.Stat(d.path(directory, name))
		bytes += size
	}
	return bytes
}

// RemoveOldSnapshots removes the snapshots before index upTo, and unfinished snapshots that are not being received.
// It leaves the newest keep of those up to that index (at least one), and the files that they need. Newer ones stay,
// because they may be about to be loaded. A snapshot that is being read stays readable.
// RemoveOldSnapshots is safe for concurrent use.
func (d Dir) RemoveOldSnapshots(upTo uint64, keep int) error {
	return d.removeSnapshots(upTo, keep, func(snapshotName) bool { return false })
}

// RemoveReplacedSnapshots is RemoveOldSnapshots for the snapshot that the node has just written or loaded. It also
// removes the other snapshots of the same entry. They need other value files.
func (d Dir) RemoveReplacedSnapshots(current SnapshotFile, keep int) error {
	isRival := func(n snapshotName) bool { return n.index == current.Meta.Index && n != current.name() }
	return d.removeSnapshots(current.Meta.Index, keep, isRival)
}

func (d Dir) removeSnapshots(upTo uint64, keep int, isRival func(snapshotName) bool) error {
	names, err := d.listSnapshots()
	if err != nil {
		return err
	}
	if err := d.removeOvertaken(upTo); ignoreMissing(err) != nil {
		return err
	}
	var kept, old []snapshotName
	keep = max(keep, 1)
	for _, name := range slices.Backward(names) {
		isNeeded := slices.ContainsFunc(kept, func(k snapshotName) bool { return k.needs(name) })
		if !isNeeded && (isRival(name) || name.index < upTo && keep <= 0) {
			old = append(old, name)
			continue
		}
		kept = append(kept, name)
		if name.index <= upTo {
			keep--
		}
	}
	if len(old) == 0 {
		return nil
	}
	if err := d.SyncSnapshots(); err != nil { // an earlier process may have ended before its sync
		return wrap(err)
	}
	for _, name := range old {
		if err := d.FS.Remove(d.path(snapshotsName, name.String())); ignoreMissing(err) != nil {
			return wrap(err)
		}
	}
	return wrap(d.SyncSnapshots())
}
