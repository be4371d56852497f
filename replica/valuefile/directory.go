package valuefile

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"redoubt/wal"
)

// valueFile has values with offsets from first to before end. The ranges of files do not overlap.
type valueFile struct {
	name string
	file wal.File // nil until its first write
	// An appended file has all offsets of its range. A compacted one has runs of values: run i begins at the offset
	// starts[i], and at positions[i] in the file. The last position is the end of the values.
	starts    []uint64
	positions []uint32

	isDirty bool // guarded by Files.writing

	// Guarded by Files.mu.
	first, end uint64
	size       int64
	pending    []*valueBuffer // not written, in order
	hash       uint64         // a part of its FileID
	hasHash    bool
	sets       int  // that have the file
	isUnused   bool // it is from an earlier state, and the loaded snapshot has not named it
	// leftGarbageBytes would have been freed by a compaction, but a reader held the file.
	leftGarbageBytes int64
}

func appendedName(first uint64) string       { return fmt.Sprintf("%016x", first) }
func compactedName(first, end uint64) string { return fmt.Sprintf("%016x-%016x", first, end) }

// unfinishedName matches a compacted file that is being written. A user may have other temporary files here.
var unfinishedName = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{16}\.tmp$`)

// position returns where a value is in the file.
func (f *valueFile) position(e Extent) (at int64, ok bool) {
	if f.positions == nil {
		return int64(e.Offset - f.first), e.Offset+e.stored() <= f.end
	}
	i := lastAtMost(f.starts, e.Offset)
	if i < 0 {
		return 0, false
	}
	within := e.Offset - f.starts[i]
	return int64(f.positions[i]) + int64(within), within+e.stored() <= uint64(f.positions[i+1]-f.positions[i])
}

func (v *Files) folder() string {
	if v.options.ScratchName != "" {
		return v.dir.Path
	}
	return filepath.Join(v.dir.Path, wal.ValuesName)
}

func (v *Files) path(name string) string {
	return filepath.Join(v.folder(), v.options.ScratchName+name)
}

// Open opens the value files of a directory that the caller has locked. It changes nothing.
func Open(d wal.Dir, o Options) (*Files, error) {
	o.MinFileBytes = cmp.Or(o.MinFileBytes, d.Scaled(defaultMinValueFileBytes))
	if o.Due == nil {
		o.Due = func() {}
	}
	v := &Files{dir: d, options: o}
	if err := v.openFiles(); err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

// openFiles begins a space of offsets with the files of the directory. Values that wait for the disk are never written.
func (v *Files) openFiles() error {
	files, leftovers, err := v.listFiles()
	next := uint64(1)
	for i := 0; i < len(files) && err == nil; i++ {
		err = v.open(files[i])
		next = files[i].end + 1
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.leftovers = leftovers
	v.savedEnd = v.base.Add(v.next) + next
	v.next, v.active, v.pending, v.isFull = next, nil, nil, false
	v.useFiles(files)
	return err
}

// listFiles returns the files in order. A crash after a compaction leaves its sources, which are leftovers.
func (v *Files) listFiles() (files []*valueFile, leftovers []string, err error) {
	if v.options.ScratchName != "" {
		return nil, nil, nil
	}
	names, err := wal.ListDir(v.dir.FS, v.folder())
	if err != nil {
		return nil, nil, wrapValues(err)
	}
	var all []*valueFile
	for _, name := range names {
		if unfinishedName.MatchString(name) {
			leftovers = append(leftovers, name)
		}
		if newValueFile(name, 0) == nil {
			continue
		}
		size, _, err := v.dir.FS.Stat(v.path(name))
		if err != nil {
			return nil, nil, wrapValues(err)
		}
		all = append(all, newValueFile(name, size))
	}
	slices.SortFunc(all, func(a, b *valueFile) int {
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(b.end, a.end), cmp.Compare(b.name, a.name))
	})
	for _, f := range all {
		if len(files) > 0 && f.first < files[len(files)-1].end {
			leftovers = append(leftovers, f.name)
		} else {
			files = append(files, f)
		}
	}
	return files, leftovers, nil
}

// maxOffset is more than a node writes in a century, and keeps all sums of offsets from overflowing.
const maxOffset = 1 << 62

// newValueFile returns nil for the name of any other file. If that was a value file, the snapshot misses it.
func newValueFile(name string, size int64) *valueFile {
	f := &valueFile{name: name, size: size, isUnused: true}
	first, end, _ := strings.Cut(name, "-")
	f.first, _ = strconv.ParseUint(first, 16, 64) // after an error, the names below differ
	f.end, _ = strconv.ParseUint(end, 16, 64)
	switch {
	case max(f.first, f.end) > maxOffset:
		return nil
	case name == appendedName(f.first):
		f.end = f.first + uint64(size)
	case name != compactedName(f.first, f.end) || f.end <= f.first:
		return nil
	}
	return f
}

// The index of a compacted file follows its values:
//
//	12  for each run: its offset 8, and its position 4
//	4   the number of runs
//	4   the checksum of the index up to here
const (
	runBytes          = 12
	indexTrailerBytes = 8
)

// writeIndex writes run by run, because an index may have megabytes. w must remember its first error.
func (f *valueFile) writeIndex(w io.Writer) {
	le, sum := binary.LittleEndian, crc32.New(castagnoli)
	both, b := io.MultiWriter(w, sum), make([]byte, 0, runBytes)
	for i, start := range f.starts {
		both.Write(le.AppendUint32(le.AppendUint64(b, start), f.positions[i]))
	}
	both.Write(le.AppendUint32(b, uint32(len(f.starts))))
	w.Write(le.AppendUint32(b, sum.Sum32()))
}

// setIndex makes the index for values in the order of the file.
func (f *valueFile) setIndex(extents [][]Extent) {
	eachRun := func(visit func(start uint64, position uint32)) (end uint32) {
		var next uint64
		for _, ofFile := range extents {
			for _, e := range ofFile {
				if e.Offset != next {
					visit(e.Offset, end)
				}
				next, end = e.Offset+e.stored(), end+uint32(e.stored())
			}
		}
		return end
	}
	runs := 0
	eachRun(func(uint64, uint32) { runs++ })
	f.starts, f.positions = make([]uint64, 0, runs), make([]uint32, 0, runs+1)
	end := eachRun(func(start uint64, position uint32) {
		f.starts, f.positions = append(f.starts, start), append(f.positions, position)
	})
	f.positions = append(f.positions, end)
}

func (v *Files) open(f *valueFile) (err error) {
	if f.file, err = v.dir.FS.OpenFile(v.path(f.name), os.O_RDONLY, 0); err != nil {
		f.file = nil
		return wrapValues(err)
	}
	return v.readIndex(f)
}

func (v *Files) readIndex(f *valueFile) error {
	le, path := binary.LittleEndian, v.path(f.name)
	if f.name == appendedName(f.first) {
		return nil
	}
	at := f.size - indexTrailerBytes
	var trailer [indexTrailerBytes]byte
	if at >= 0 {
		if _, err := f.file.ReadAt(trailer[:], at); err != nil {
			return wrapValues(err)
		}
	}
	runs := int(le.Uint32(trailer[:]))
	at -= int64(runs) * runBytes
	if at < 0 {
		return corrupt(path, max(0, f.size-indexTrailerBytes), "the file is shorter than its index")
	}
	index, sum := io.NewSectionReader(f.file, at, f.size-at-4), crc32.New(castagnoli)
	if _, err := io.Copy(sum, index); err != nil { // first, because a damaged number of runs could take all memory
		return wrapValues(err)
	}
	if sum.Sum32() != le.Uint32(trailer[4:]) {
		return corrupt(path, at, "index checksum failed")
	}
	r, run := bufio.NewReaderSize(io.NewSectionReader(f.file, at, f.size-at), 32<<10), make([]byte, runBytes)
	f.starts, f.positions = make([]uint64, runs), make([]uint32, runs+1)
	for i := range runs {
		if _, err := io.ReadFull(r, run); err != nil {
			return wrapValues(err)
		}
		f.starts[i], f.positions[i] = le.Uint64(run), le.Uint32(run[8:])
	}
	f.positions[runs] = uint32(at)
	return nil
}

// RemoveUnused deletes the files of earlier processes that the loaded snapshot has not named. That must be the newest
// snapshot. If it is not thin, RemoveUnused may come before the load.
func (v *Files) RemoveUnused() error {
	defer v.closeRetired()
	return v.remove(func(f *valueFile) bool { return f.isUnused })
}

// KeepOnly is RemoveUnused for a load that has not ended. It reads the files of the snapshot once more.
func (v *Files) KeepOnly(chain wal.Chain) error {
	if !chain[0].IsThin { // Use has deleted all
		return nil
	}
	for _, f := range chain {
		if err := eachOmitted(f, v.markerOfUsed()); err != nil {
			return err
		}
	}
	return v.RemoveUnused()
}

// flushAll writes all values that the disk has room for.
func (v *Files) flushAll() error {
	v.writing.Lock()
	defer v.writing.Unlock()
	if err := v.flush(true); !wal.IsFull(err) {
		return err
	}
	return nil
}

// RemoveAll deletes all files, because the newest snapshot is not thin and replaces the state.
func (v *Files) RemoveAll() error {
	if err := v.flushAll(); err != nil { // older views may still read these values
		return err
	}
	err := v.remove(func(*valueFile) bool { return true })
	v.closeRetired()
	v.checkReserve() // the values of the snapshot come next
	return err
}

// remove deletes the files for which isDead is true, unless values still wait for them. It calls isDead under mu.
func (v *Files) remove(isDead func(*valueFile) bool) error {
	v.writing.Lock()
	defer v.writing.Unlock()
	return v.replace(isDead, nil)
}

// replace is remove, and adds a file if that is not nil. The caller holds v.writing.
func (v *Files) replace(isDead func(*valueFile) bool, added *valueFile) error {
	v.mu.Lock()
	names, before := v.leftovers, v.stats.FileBytes
	files := slices.DeleteFunc(slices.Clone(v.set.files), func(f *valueFile) bool {
		if !isDead(f) || len(f.pending) > 0 {
			return false
		}
		if added == nil || f.name != added.name {
			names = append(names, f.name)
		}
		if f == v.active {
			v.active = nil
		}
		return true
	})
	if added != nil {
		files = slices.Insert(files, newValueSet(v, files).find(added.first)+1, added)
	}
	v.useFiles(files)
	v.leftovers, v.stats.FreedBytes = nil, v.stats.FreedBytes+before-v.stats.FileBytes
	v.mu.Unlock()
	if v.options.ScratchName != "" || len(names) == 0 && added == nil {
		return nil
	}
	return v.syncAndRemove(names)
}

// removeNames durably deletes files, if there are any.
func (v *Files) removeNames(names []string) error {
	if len(names) == 0 {
		return nil
	}
	return v.syncAndRemove(names)
}

func (v *Files) syncAndRemove(names []string) error {
	// What makes the files unnecessary must be durable first. An earlier process may have ended before its sync.
	err := errors.Join(v.dir.SyncSnapshots(), v.dir.FS.SyncDir(v.folder()))
	for i := 0; i < len(names) && err == nil; i++ {
		err = v.dir.FS.Remove(v.path(names[i]))
		if errors.Is(err, fs.ErrNotExist) && unfinishedName.MatchString(names[i]) {
			err = nil // Use has stopped a cleaning, which deletes its file too
		}
	}
	if err == nil {
		err = v.dir.FS.SyncDir(v.folder()) // a later process may use the names again
	}
	if err != nil {
		return v.poison(err)
	}
	return nil
}

// LostFile returns the path of a value file that no longer exists, or "". See wal.Dir.LostFile.
func (v *Files) LostFile() string {
	var paths []string
	v.mu.Lock()
	for _, f := range v.set.files {
		if f.isWritten(Extent{Offset: f.first}) {
			paths = append(paths, v.path(f.name))
		}
	}
	v.mu.Unlock()
	return v.dir.LostFile(paths...)
}
