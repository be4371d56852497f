package valuefile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"redoubt/wal"
)

// Extent is a value in the value files. Its offset never changes, also not when its file is compacted.
type Extent struct {
	Offset uint64
	Length int
}

const (
	tempSuffix = ".tmp"
	filePerm   = 0o600
	// valueSumBytes is the checksum after each value. It covers the offset, too.
	valueSumBytes = 4

	valueBufferBytes = 256 << 10
	valueSyncBytes   = 4 << 20
	// maxPendingBytes bounds the values that wait for the disk. Above it, Append writes them itself.
	maxPendingBytes = 8 << 20

	// A file has a part of all values, so there are some hundreds of files at most up to a terabyte.
	valueFileShare           = 32
	defaultMinValueFileBytes = 32 << 20
	maxValueFileBytes        = 1 << 30
)

// stored returns the number of bytes that a value takes in its file.
func (e Extent) stored() uint64 { return uint64(e.Length) + valueSumBytes }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func valueSum(offset uint64, value []byte) uint32 {
	return crc32.Update(uint32(offset^offset>>32), castagnoli, value)
}

// Options are all optional.
type Options struct {
	MinFileBytes int64
	// MaxPendingBytes lowers the limit of the values that wait for the disk.
	MaxPendingBytes int64
	// SweepsOften is for tests. NeedsSweep ignores the free space.
	SweepsOften bool
	// Due is called when Flush has something to do. It must not block.
	Due func()
	// ScratchName is for a program that needs the values only while it runs. It must be unique in the directory. Such
	// files are deleted as soon as they are open.
	ScratchName string
}

// Files keep the values that are not in memory. All methods are safe for concurrent use.
type Files struct {
	dir     wal.Dir
	options Options

	cleaning     sync.Mutex // held by Clean
	cleanedIndex uint64     // of its newest snapshot

	listing sync.Mutex // lets one sender at a time compute hashes; the others then know them

	staging sync.Mutex // held while staged files change their snapshot or go; it comes before writing

	discardedUpTo atomic.Uint64
	freeBytes     atomic.Uint64 // of the disk, at the newest Flush

	writing sync.Mutex // held while files are written, synced or replaced; it comes before mu
	// Guarded by writing.
	unsyncedBytes int64
	hasNewNames   bool

	mu      sync.Mutex
	set     *Set
	active  *valueFile     // gets new values; nil: the next one begins a file
	hash    xxhash.Digest  // of the active file
	next    uint64         // offset of the next value
	pending []*valueBuffer // not written yet, in order
	spare   [][]byte       // empty memory for buffers
	isFull  bool           // the last write has found no room
	err     error
	stats   Stats

	base     atomic.Uint64 // see Set.Base; it changes under mu
	newest   newestSnapshot
	savedEnd uint64 // a result of Next; no snapshot on the disk names a later value
	leases   []*lease

	reserveBytes uint64
	roomBytes    int64 // the free space beyond it at the newest check, without the values that came or wait since

	// retired are files that nobody reads any more. Flush closes them: to free their blocks takes long.
	retired   []*valueFile
	deleted   []*valueFile // that are still open, and so take room
	leftovers []string     // names that the last process has not deleted
}

// Stats are figures since the start of the process.
type Stats struct {
	Files          int
	FileBytes      int64 // with values that are no longer needed
	WrittenBytes   int64 // of new values
	CompactedBytes int64 // that Clean has copied
	FreedBytes     int64
	Sweeps         int64 // calls of SweepFrom
}

// valueBuffer has values that follow each other in one file.
type valueBuffer struct {
	file     *valueFile
	offset   uint64
	bytes    []byte
	isClosed bool // it gets no more values
}

// Append stores a copy of a value. It is durable after Sync. ok is false while the disk is full, and after an error.
func (v *Files) Append(value []byte) (e Extent, ok bool) {
	if v.isBehind() {
		_ = v.Flush() // v.err or v.isFull has the result
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.isFull || v.isTight() || v.err != nil {
		return e, false
	}
	e = Extent{v.next, len(value)}
	b := v.bufferFor(int(e.stored()))
	b.bytes = binary.LittleEndian.AppendUint32(append(b.bytes, value...), valueSum(e.Offset, value))
	v.hash.Write(b.bytes[len(b.bytes)-int(e.stored()):])
	v.next += e.stored()
	b.file.end, b.file.size = v.next, b.file.size+int64(e.stored())
	v.stats.FileBytes += int64(e.stored())
	v.stats.WrittenBytes += int64(e.stored())
	v.roomBytes -= int64(e.stored())
	return e, true
}

func (v *Files) isTight() bool { return v.reserveBytes > 0 && v.roomBytes < 0 }

// Err returns the error of the disk after which Append refuses all values, or nil.
func (v *Files) Err() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if errors.Is(v.err, wal.ErrClosed) {
		return nil
	}
	return v.err
}

// IsFull reports whether Append refuses values until the disk has room.
func (v *Files) IsFull() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return (v.isFull || v.isTight()) && v.err == nil
}

func (v *Files) isBehind() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.pending) > v.maxPendingBuffers() && !v.isFull
}

func (v *Files) maxPendingBuffers() int {
	bytes := min(cmp.Or(v.options.MaxPendingBytes, maxPendingBytes), maxPendingBytes)
	return max(2, int(bytes/valueBufferBytes))
}

// fileBytes returns the size at which a file is full.
func (v *Files) fileBytes() int64 {
	return min(max(v.stats.FileBytes/valueFileShare, v.options.MinFileBytes), maxValueFileBytes)
}

// bufferFor returns a buffer with room for n bytes at the next offset.
func (v *Files) bufferFor(n int) *valueBuffer {
	if v.active == nil || v.active.size >= v.fileBytes() {
		v.endActive()
		v.hash.Reset()
		v.active = &valueFile{first: v.next, end: v.next, name: appendedName(v.next)}
		v.useFiles(append(slices.Clone(v.set.files), v.active))
	}
	if len(v.pending) > 0 {
		b := v.pending[len(v.pending)-1]
		if !b.isClosed && b.file == v.active && len(b.bytes)+n <= cap(b.bytes) {
			return b
		}
		b.isClosed = true
		v.options.Due()
	}
	b := &valueBuffer{file: v.active, offset: v.next}
	if last := len(v.spare) - 1; last >= 0 && cap(v.spare[last]) >= n {
		b.bytes, v.spare = v.spare[last], v.spare[:last]
	} else {
		b.bytes = make([]byte, 0, max(n, int(min(valueBufferBytes, v.options.MinFileBytes))))
	}
	v.pending, v.active.pending = append(v.pending, b), append(v.active.pending, b)
	return b
}

// endActive makes the next value begin a file. The caller holds v.mu.
func (v *Files) endActive() {
	if f := v.active; f != nil {
		f.hash, f.hasHash, v.active = v.hash.Sum64(), true, nil
	}
}

// endFile is endActive and Next, for a snapshot.
func (v *Files) endFile() (next uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.endActive()
	v.savedEnd = v.set.base + v.next
	return v.savedEnd
}

// Next returns the offset of the next value, plus Base. So it never falls.
func (v *Files) Next() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.set.base + v.next
}

// NewestSnapshot returns the id of the thin snapshot that was committed or loaded last, and Next at that time.
func (v *Files) NewestSnapshot() (id string, next uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.newest.id, v.newest.end
}

// Base is Set.Base of the current files.
func (v *Files) Base() uint64 { return v.base.Load() }

// Stats returns the current figures.
func (v *Files) Stats() Stats {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.stats
	s.Files = len(v.set.files)
	return s
}

// Flush writes the buffers that are full. On a full disk it may be called again: the bytes stay in memory, and no sync
// has failed. Any other error is final, as in the log.
func (v *Files) Flush() error {
	v.closeRetired()
	v.writing.Lock()
	defer v.writing.Unlock()
	err := v.flush(false)
	v.checkReserve()
	return err
}

// SetReserve makes Append refuse values while the disk has less free space. The log needs the rest.
// Values that are refused stay in memory, so the owner must have stopped all writes before.
func (v *Files) SetReserve(bytes uint64) {
	v.mu.Lock()
	v.reserveBytes = bytes
	v.mu.Unlock()
	v.checkReserve()
}

func (v *Files) checkReserve() {
	free, err := v.dir.FreeBytes() // the owner watches the disk, and gets the same error
	v.freeBytes.Store(free)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.roomBytes = math.MaxInt64
	if err != nil {
		return
	}
	v.roomBytes = int64(min(free, math.MaxInt64)) - int64(v.reserveBytes)
	for _, b := range v.pending {
		v.roomBytes -= int64(len(b.bytes))
	}
}

func (v *Files) closeRetired() {
	v.mu.Lock()
	retired := v.retired
	v.retired = nil
	v.mu.Unlock()
	for _, f := range retired {
		f.file.Close() // its content is durable or garbage
		v.mu.Lock()
		v.deleted = slices.DeleteFunc(v.deleted, func(other *valueFile) bool { return other == f })
		v.mu.Unlock()
	}
}

// Sync makes all values durable. Errors are as for Flush.
func (v *Files) Sync() error {
	v.writing.Lock()
	defer v.writing.Unlock()
	if err := v.flush(true); err != nil {
		return err
	}
	return v.syncFiles()
}

func (v *Files) flush(all bool) error {
	v.mu.Lock()
	due, err := slices.Clone(v.pending), v.err
	if last := len(due) - 1; last >= 0 && (all || v.isFull) {
		due[last].isClosed = true
	} else if last >= 0 && !due[last].isClosed {
		due = due[:last]
	}
	v.mu.Unlock()
	for ; err == nil && len(due) > 0; due = due[1:] {
		if err = v.write(due[0]); err == nil && v.unsyncedBytes >= valueSyncBytes {
			err = v.syncFiles() // so the next sync of the log does not wait for much, and few pages are dirty
		}
	}
	return err
}

// write writes the oldest buffer.
func (v *Files) write(b *valueBuffer) error {
	var err error
	f := b.file
	if f.file == nil {
		err = v.create(f)
	}
	if err == nil {
		f.isDirty = true
		_, err = f.file.WriteAt(b.bytes, int64(b.offset-f.first))
	}
	if err != nil && !wal.IsFull(err) {
		return v.poison(err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.isFull = err != nil
	if !v.isFull {
		v.pending, f.pending = slices.Delete(v.pending, 0, 1), slices.Delete(f.pending, 0, 1)
		v.unsyncedBytes += int64(len(b.bytes))
		if len(v.spare) < v.maxPendingBuffers()/2 {
			v.spare = append(v.spare, b.bytes[:0])
		}
	}
	return wrapValues(err)
}

func (v *Files) create(f *valueFile) error {
	if err := wal.MakeDir(v.dir.FS, v.folder()); err != nil {
		return err
	}
	file, err := v.dir.FS.OpenFile(v.path(f.name), os.O_CREATE|os.O_EXCL|os.O_RDWR, filePerm)
	if err != nil {
		return err
	}
	f.file, v.hasNewNames = file, true // readers find the values in pending until the write has ended
	if v.options.ScratchName != "" {
		return v.dir.FS.Remove(v.path(f.name))
	}
	return nil
}

func (v *Files) syncFiles() error {
	set := v.Hold()
	defer set.Release()
	for _, f := range set.files {
		if !f.isDirty {
			continue
		}
		if err := f.file.Datasync(); err != nil {
			return v.poison(err)
		}
		f.isDirty = false
	}
	if v.hasNewNames {
		if err := v.dir.FS.SyncDir(v.folder()); err != nil {
			return v.poison(err)
		}
	}
	v.unsyncedBytes, v.hasNewNames = 0, false
	return nil
}

func (v *Files) poison(err error) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if wal.IsTransient(err) { // nobody must take a failed sync for a full disk, and try again
		err = errors.New(err.Error())
	}
	v.err = cmp.Or(v.err, fmt.Errorf("%w: values: %w", wal.ErrPoisoned, err))
	return v.err
}

func wrapValues(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("wal: values: %w", err)
}

func corrupt(file string, offset int64, format string, args ...any) error {
	return &wal.CorruptError{File: file, Offset: offset, Reason: fmt.Sprintf(format, args...)}
}

// Close closes the files that no Set holds. It writes nothing: only a snapshot makes values matter.
func (v *Files) Close() {
	defer v.closeRetired()
	v.writing.Lock()
	defer v.writing.Unlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.err, v.active = cmp.Or(v.err, wal.ErrClosed), nil
	v.useFiles(nil)
}

// Set is the files of one moment. They stay readable while it is held, also if they are deleted.
type Set struct {
	owner   *Files
	files   []*valueFile // ascending
	firsts  []uint64     // of files
	holders int
	base    uint64
}

// Base plus the offset of a value is unique in this process. The offset alone is not, if the files of another node
// have replaced the own ones.
func (s *Set) Base() uint64 { return s.base }

func newValueSet(owner *Files, files []*valueFile) *Set {
	s := &Set{owner: owner, files: files, holders: 1, base: owner.Base()}
	for _, f := range files {
		s.firsts = append(s.firsts, f.first)
	}
	return s
}

// useFiles replaces the current set. The caller holds v.mu.
func (v *Files) useFiles(files []*valueFile) {
	old := v.set
	v.set, v.stats.FileBytes = newValueSet(v, files), 0
	for _, f := range files {
		f.sets++
		v.stats.FileBytes += f.size
	}
	if old == nil {
		return
	}
	for _, f := range old.files {
		if !slices.Contains(files, f) && f.file != nil {
			v.deleted = append(v.deleted, f)
		}
	}
	old.release()
}

// Hold returns the current files. They have all values that were appended so far and are still needed.
func (v *Files) Hold() *Set {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.set.holders++
	return v.set
}

// Hold needs one more Release.
func (s *Set) Hold() *Set {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	s.holders++
	return s
}

// Release must be called once for each Hold.
func (s *Set) Release() {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	s.release()
}

func (s *Set) release() {
	s.holders--
	if s.holders > 0 {
		return
	}
	for _, f := range s.files {
		f.sets--
		if f.sets == 0 && f.file != nil {
			s.owner.retired = append(s.owner.retired, f)
			s.owner.options.Due()
		}
	}
}

// find returns the position of the file whose range may have an offset, or -1.
func (s *Set) find(offset uint64) int {
	return lastAtMost(s.firsts, offset)
}

// lastAtMost returns the position of the last number that is not above n, or -1. The numbers are ascending and below
// 2^63. A start calls it for each value, in random order, so it has no branch that depends on them.
func lastAtMost(numbers []uint64, n uint64) int {
	if len(numbers) == 0 || numbers[0] > n {
		return -1
	}
	at := 0
	for left := len(numbers); left > 1; left -= left / 2 {
		at += left / 2 &^ int(int64(n-numbers[at+left/2])>>63)
	}
	return at
}

// locate returns the position of the file of a value, and where the value is in that. The caller holds mu.
func (s *Set) locate(e Extent) (i int, at int64, err error) {
	v := s.owner
	i = s.find(e.Offset)
	if i < 0 {
		return 0, 0, corrupt(v.folder(), 0, "no file has the value at offset %#x", e.Offset)
	}
	at, ok := s.files[i].position(e)
	if !ok {
		return 0, 0, corrupt(v.path(s.files[i].name), s.files[i].size,
			"neither this file nor the next has the value at offset %#x", e.Offset)
	}
	return i, at, nil
}

// Read returns a value in new memory. If it is damaged, the error is a *wal.CorruptError.
func (s *Set) Read(e Extent) ([]byte, error) {
	v, b := s.owner, make([]byte, e.stored())
	v.mu.Lock()
	i, at, err := s.locate(e)
	isPending := err == nil && s.files[i].copyPending(e, b)
	v.mu.Unlock()
	if err != nil {
		return nil, err
	}
	f := s.files[i]
	if !isPending {
		if n, err := f.file.ReadAt(b, at); n < len(b) && errors.Is(err, io.EOF) {
			return nil, corrupt(v.path(f.name), at+int64(n), "the file ends within a value")
		} else if n < len(b) {
			return nil, fmt.Errorf("wal: %s at offset %d: %w", v.path(f.name), at, err)
		}
	}
	if binary.LittleEndian.Uint32(b[e.Length:]) != valueSum(e.Offset, b[:e.Length]) {
		return nil, corrupt(v.path(f.name), at, "value checksum failed")
	}
	return b[:e.Length:e.Length], nil
}

// ReadAhead lets the disk work on a value that Read will need. Values in the order of their keys are scattered over
// the files, and an SSD reads many of them in the time of one.
func (s *Set) ReadAhead(e Extent) {
	v := s.owner
	v.mu.Lock()
	i, at, err := s.locate(e)
	isWritten := err == nil && s.files[i].isWritten(e)
	v.mu.Unlock()
	if !isWritten {
		return
	}
	if f, ok := s.files[i].file.(wal.ReadAheader); ok {
		f.ReadAhead(at, int64(e.stored()))
	}
}

func (f *valueFile) isWritten(e Extent) bool {
	return len(f.pending) == 0 || e.Offset < f.pending[0].offset
}

func (f *valueFile) copyPending(e Extent, dst []byte) bool {
	for _, b := range f.pending {
		if e.Offset >= b.offset && e.Offset+e.stored() <= b.offset+uint64(len(b.bytes)) {
			copy(dst, b.bytes[e.Offset-b.offset:])
			return true
		}
	}
	return false
}

// Damaged returns the *wal.CorruptError for a value that the caller has found to be wrong.
func (s *Set) Damaged(e Extent, reason string) error {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	i, at, err := s.locate(e)
	if err != nil {
		return err
	}
	return corrupt(s.owner.path(s.files[i].name), at, "%s", reason)
}
