package valuefile

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"

	"redoubt/wal"
)

// Nobody counts references to values. A thin snapshot names all values that its state needs. Later states need only
// some of these, and values that were appended after it began. So each snapshot says what is garbage. Older states
// hold a Set.
//
// A compacted file keeps the offsets of its values. So cleaning changes neither the state nor a snapshot. If it gave
// them new offsets, it would have to rewrite most pages of the keyspace, and to wait for another snapshot.

const (
	// Clean compacts the emptiest files until the garbage is what the caller allows, but within these percentages of
	// the needed values.
	minGarbagePercent, maxGarbagePercent = 5, 60
	// smallFileDivisor: neighbours that are below this part of a full file are merged.
	smallFileDivisor = 8
	// The indexes may have one needless run for four needed values, and at least minNeedlessRuns.
	needlessRunDivisor, minNeedlessRuns = 4, 1 << 15
)

// NeedsCleaning reports whether a snapshot is due, because the files take much more than the data that they are for.
// Garbage that a reader holds does not count, because no snapshot would free it.
func (v *Files) NeedsCleaning(dataBytes int64) bool {
	return v.UnheldBytes() > 2*dataBytes+2*v.options.MinFileBytes
}

// LargestBytes returns the size of the largest file. A compaction may need as much room.
func (v *Files) LargestBytes() (bytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, f := range v.set.files {
		bytes = max(bytes, f.size)
	}
	return bytes
}

// cleaning is one run of Clean.
type cleaning struct {
	*Files
	survey       // of neighbours
	files        *Set
	hasCompacted bool
}

var errStopped = errors.New("wal: the cleaning was stopped")

// Clean deletes and compacts files. snapshot must be durable and thin, and next is what Next returned when its state
// was taken. keptBytes of garbage may stay. Clean ends early if isStopped returns true, or if the snapshot is replaced.
// It leaves the files for whose compaction the disk has no room. Any error is final.
func (v *Files) Clean(snapshot wal.SnapshotFile, next uint64, keptBytes int64, isStopped func() bool) error {
	v.cleaning.Lock()
	defer v.cleaning.Unlock()
	if snapshot.Meta.Index < v.cleanedIndex { // values that it names are gone
		return nil
	}
	v.cleanedIndex = snapshot.Meta.Index
	c := &cleaning{Files: v, survey: surveyOf(snapshot, isStopped)}
	if err := c.run(0, next, keptBytes); err != nil || !c.hasCompacted {
		return err
	}
	return v.saveHashes()
}

// Sweep is Clean for a state without a snapshot: garbage has taken the room of that, or the files are scratch. It
// touches only the files that are newer than all snapshots.
func (v *Files) Sweep(values EachValue, next uint64) error {
	v.cleaning.Lock()
	defer v.cleaning.Unlock()
	v.mu.Lock()
	from := v.savedEnd
	v.mu.Unlock()
	return v.sweep(values, from, next)
}

// sweepFraction: one entry may fill this part of the free space between two sweeps. That is less than the
// leader lets it take.
const sweepFraction = 8

// NeedsSweep reports whether SweepFrom is due, because one entry has appended so many bytes.
func (v *Files) NeedsSweep(bytes int64) bool {
	if bytes < v.options.MinFileBytes {
		return false
	}
	return v.options.SweepsOften || uint64(bytes) >= v.freeBytes.Load()/sweepFraction
}

// SweepFrom is Sweep for the present state, and for the files that begin at an offset or later. No snapshot may need
// these, also not one that is being written. No value may be appended meanwhile.
func (v *Files) SweepFrom(offset uint64, values EachValue) error {
	v.cleaning.Lock()
	defer v.cleaning.Unlock()
	if err := v.Flush(); err != nil && !wal.IsFull(err) {
		return err
	}
	v.mu.Lock()
	v.stats.Sweeps++
	v.mu.Unlock()
	defer v.checkReserve()
	return v.sweep(values, v.Base()+offset, v.Next())
}

func (v *Files) sweep(values EachValue, from, next uint64) error {
	s := survey{values: values, isStopped: func() bool { return false }}
	return (&cleaning{Files: v, survey: s}).run(from, next, 0)
}

// run cleans the files between two results of Next.
func (c *cleaning) run(from, next uint64, keptBytes int64) error {
	err := c.deleteEmpty(from, next, keptBytes)
	for err == nil && len(c.uses) > 0 {
		err = c.compactNext()
	}
	if errors.Is(err, errStopped) || wal.IsTransient(err) {
		return nil
	}
	return err
}

// deleteEmpty counts what each file is needed for, and chooses those to compact.
func (c *cleaning) deleteEmpty(from, next uint64, keptBytes int64) error {
	c.mu.Lock()
	for _, f := range c.set.files {
		if c.set.base+f.first < from || len(f.pending) > 0 {
			continue
		}
		if f != c.active && c.set.base+f.end <= next {
			c.uses = append(c.uses, fileUse{valueFile: f})
		}
	}
	fileBytes := c.fileBytes()
	c.mu.Unlock()
	if err := c.count(); err != nil {
		return err
	}
	err := c.remove(func(f *valueFile) bool {
		return slices.ContainsFunc(c.uses, func(u fileUse) bool { return u.valueFile == f && u.values == 0 })
	})
	c.dropEmpty()
	c.closeRetired()
	choose(c.uses, fileBytes, keptBytes)
	chooseForIndexes(c.uses)
	c.leaveLeased()
	return err
}

// leaveLeased takes back the choice of the files that readers hold.
func (c *cleaning) leaveLeased() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.uses {
		u := &c.uses[i]
		u.leftGarbageBytes = 0
		if u.isChosen && c.isLeased(u.valueFile) {
			u.isChosen, u.leftGarbageBytes = false, u.size-u.liveBytes
		}
	}
}

func choose(uses []fileUse, fileBytes, keptBytes int64) {
	var bytes, liveBytes int64
	emptiest := make([]*fileUse, len(uses))
	for i := range uses {
		bytes += uses[i].size
		liveBytes += uses[i].liveBytes
		emptiest[i] = &uses[i]
	}
	keptBytes = min(max(keptBytes, liveBytes*minGarbagePercent/100), liveBytes*maxGarbagePercent/100)
	excess := bytes - liveBytes - keptBytes
	share := func(u *fileUse) float64 { return float64(u.liveBytes) / float64(u.size) }
	slices.SortStableFunc(emptiest, func(a, b *fileUse) int { return cmp.Compare(share(a), share(b)) })
	for ; excess > 0 && len(emptiest) > 0; emptiest = emptiest[1:] {
		emptiest[0].isChosen = true
		excess -= emptiest[0].size - emptiest[0].liveBytes
	}
	isSmall := func(i int) bool { return uses[i].liveBytes < fileBytes/smallFileDivisor }
	for i := 1; i < len(uses); i++ {
		if isSmall(i-1) && isSmall(i) {
			uses[i-1].isChosen, uses[i].isChosen = true, true
		}
	}
}

// chooseForIndexes bounds the memory for garbage. An index keeps the runs of deleted values, and short values leave
// many runs in few bytes.
func chooseForIndexes(uses []fileUse) {
	needlessRuns := func(u *fileUse) int { return max(0, len(u.starts)-u.values) }
	var values, excess int
	var left []*fileUse
	for i := range uses {
		values += uses[i].values
		if !uses[i].isChosen {
			excess += needlessRuns(&uses[i])
			left = append(left, &uses[i])
		}
	}
	excess -= max(values/needlessRunDivisor, minNeedlessRuns)
	gain := func(u *fileUse) float64 { return float64(needlessRuns(u)) / float64(u.liveBytes) }
	slices.SortStableFunc(left, func(a, b *fileUse) int { return cmp.Compare(gain(b), gain(a)) })
	for ; excess > 0; left = left[1:] {
		left[0].isChosen = true
		excess -= needlessRuns(left[0])
	}
}

// compactNext compacts as many of the first files as one pass over the snapshot can serve.
func (c *cleaning) compactNext() error {
	uses, extents, err := c.nextPass()
	n := len(uses)
	c.mu.Lock()
	fileBytes := c.fileBytes()
	c.mu.Unlock()
	for from, to := 0, 1; from < n && err == nil; from, to = to, to+1 {
		if !uses[from].isChosen {
			continue
		}
		var roomBytes int64
		roomBytes, err = c.roomBytes()
		bytes := uses[from].liveBytes
		if err != nil || bytes > roomBytes {
			continue
		}
		for ; to < n && uses[to].isChosen && bytes+uses[to].liveBytes <= min(fileBytes, roomBytes); to++ {
			bytes += uses[to].liveBytes
		}
		err = c.compact(uses[from:to], extents[from:to])
		c.closeRetired() // the next file may need the room
	}
	return err
}

// roomBytes returns how much a compacted file may take. A segment stays for the log.
func (c *cleaning) roomBytes() (int64, error) {
	free, err := c.dir.FreeBytes()
	return int64(min(free, math.MaxInt64)) - c.dir.SegmentBytes(), err
}

// compact replaces neighbours by one file with their needed values.
func (c *cleaning) compact(sources []fileUse, extents [][]Extent) error {
	c.files = c.Hold()
	defer c.files.Release()
	isThere := func(files []*valueFile) bool { return slices.Contains(files, sources[0].valueFile) }
	if !isThere(c.files.files) {
		return errStopped // by RemoveAll or Use
	}
	f := &valueFile{first: sources[0].first, end: sources[len(sources)-1].end}
	f.name = compactedName(f.first, f.end)
	temp := c.path(f.name + tempSuffix)
	file, err := c.dir.FS.OpenFile(temp, os.O_CREATE|os.O_TRUNC|os.O_RDWR, filePerm)
	if err != nil {
		return wrapValues(err)
	}
	f.file = file
	isScratch := c.options.ScratchName != ""
	if isScratch { // no later process would know its name
		err = wrapValues(c.dir.FS.Remove(temp))
	}
	if err == nil {
		err = c.copyValues(f, extents)
	}

	c.writing.Lock() // RemoveAll must not come between the check and the replacement
	defer c.writing.Unlock()
	now := c.Hold()
	defer now.Release()
	if err == nil && !isThere(now.files) {
		err = errStopped
	}
	if err == nil && !isScratch {
		err = wrapValues(c.dir.FS.Rename(temp, c.path(f.name)))
	}
	if err != nil {
		file.Close()
		c.dir.FS.Remove(temp) // if this fails, the next start removes the file
		return err
	}
	c.hasCompacted = true
	return c.replace(func(old *valueFile) bool { return old.first >= f.first && old.end <= f.end }, f)
}

// copyValues writes a compacted file, and makes its content durable.
func (c *cleaning) copyValues(f *valueFile, extents [][]Extent) error {
	out, hash := &wal.SyncedFile{File: f.file}, xxhash.New()
	w := bufio.NewWriterSize(io.MultiWriter(out, hash), valueBufferBytes)
	for i := range extents {
		extents[i] = inFileOrder(extents[i])
		for _, e := range extents[i] {
			if c.isStopped() {
				return errStopped
			}
			value, err := c.files.Read(e)
			if err != nil {
				return err
			}
			w.Write(value) // Flush reports an error
			w.Write(binary.LittleEndian.AppendUint32(w.AvailableBuffer(), valueSum(e.Offset, value)))
		}
	}
	f.setIndex(extents)
	f.writeIndex(w)
	if err := cmp.Or(w.Flush(), out.Sync()); err != nil {
		return fmt.Errorf("wal: %s: %w", c.path(f.name), err)
	}
	f.size, f.hash, f.hasHash = out.Size(), hash.Sum64(), true
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stats.CompactedBytes += f.size
	return nil
}
