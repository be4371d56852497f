package valuefile

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"redoubt/wal"
)

// A backup or another node may read a snapshot for hours. Its file and its values take room until then, also after
// they were deleted. So each such reader has a lease, which is counted and can be ended.

// ErrReaderEnded is the error of a reader after EndReaders. wal.IsTransient is true for it.
var ErrReaderEnded = fmt.Errorf("wal: the snapshot was read too slowly, and writes need its room: %w", syscall.ENOSPC)

// lease has what one reader of a snapshot or a view holds.
type lease struct {
	owner   *Files
	path    string // "" for a view
	bytes   int64  // of the snapshot's own file
	values  *Set   // nil if the snapshot is not thin
	stop    func() // ends the reader of a view; nil for a snapshot
	isEnded atomic.Bool

	mu    sync.Mutex
	files []*leasedFile
}

func (v *Files) newLease(file *wal.SnapshotFile) *lease {
	l := &lease{owner: v, path: file.Path, bytes: file.Size}
	v.mu.Lock()
	defer v.mu.Unlock()
	if file.IsThin {
		v.set.holders++
		l.values = v.set
	}
	v.leases = append(v.leases, l)
	return l
}

// LeaseView counts the current files as held until release, because a view holds them. EndReaders calls stop, which
// must make that view end soon.
func (v *Files) LeaseView(stop func()) (release func()) {
	l := &lease{owner: v, values: v.Hold(), stop: stop}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.leases = append(v.leases, l)
	return l.end
}

// isLeased reports whether a reader holds a file. To compact it would take room, and free none.
func (v *Files) isLeased(f *valueFile) bool {
	return slices.ContainsFunc(v.leases, func(l *lease) bool {
		return l.values != nil && slices.Contains(l.values.files, f)
	})
}

func (v *Files) currentLeases() []*lease {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.leases)
}

// HeldBytes returns the room that the slowest reader keeps from being freed.
func (v *Files) HeldBytes() (bytes int64) {
	for _, l := range v.currentLeases() {
		bytes = max(bytes, l.heldBytes())
	}
	return bytes
}

// UnheldBytes returns the size of the files, without the garbage that HeldBytes counts.
func (v *Files) UnheldBytes() int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	bytes := v.stats.FileBytes
	if len(v.leases) == 0 { // the applier asks before each entry
		return bytes
	}
	for _, f := range v.set.files {
		if f.leftGarbageBytes > 0 && v.isLeased(f) {
			bytes -= f.leftGarbageBytes
		}
	}
	return bytes
}

// ClosingBytes returns the size of the deleted files that are still open, and that no lease holds.
func (v *Files) ClosingBytes() (bytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, f := range v.deleted {
		if !v.isLeased(f) {
			bytes += f.size
		}
	}
	return bytes
}

// EndReaders ends the readers that keep room from being freed. Their next read fails with ErrReaderEnded.
func (v *Files) EndReaders() {
	for _, l := range v.currentLeases() {
		if l.heldBytes() == 0 {
			continue
		}
		l.end()
		if l.stop != nil {
			l.stop()
		}
	}
	v.closeRetired()
}

func (l *lease) heldBytes() (bytes int64) {
	v := l.owner
	if v.dir.LostFile(l.path) != "" {
		bytes = l.bytes
	}
	if l.values == nil {
		return bytes
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, f := range l.values.files {
		if i := v.set.find(f.first); i >= 0 && v.set.files[i] == f {
			bytes += f.leftGarbageBytes
		} else {
			bytes += f.size
		}
	}
	return bytes
}

// end may be called more than once, and beside a read.
func (l *lease) end() {
	if l.isEnded.Swap(true) {
		return
	}
	l.mu.Lock()
	files := l.files
	l.mu.Unlock()
	for _, f := range files {
		f.Close() // it was only read
	}
	v := l.owner
	v.mu.Lock()
	defer v.mu.Unlock()
	v.leases = slices.DeleteFunc(v.leases, func(other *lease) bool { return other == l })
	if l.values != nil {
		l.values.release()
	}
}

// checked returns ErrReaderEnded after the end, whatever a read has returned. The files may be closed then.
func (l *lease) checked(err error) error {
	if l.isEnded.Load() {
		return ErrReaderEnded
	}
	return err
}

// expand is adopt for a thin snapshot, which is read with its values.
func (l *lease) expand(thin wal.RawSnapshot) (wal.RawSnapshot, error) {
	return l.adopt(&expansion{thin: thin, path: l.path, values: l.values})
}

// adopt returns a file that the end of the lease closes.
func (l *lease) adopt(raw wal.RawSnapshot) (wal.RawSnapshot, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isEnded.Load() {
		raw.Close()
		return nil, ErrReaderEnded
	}
	f := &leasedFile{raw: raw, lease: l, close: sync.OnceValue(raw.Close)}
	l.files = append(l.files, f)
	return f, nil
}

// leasedFile hides the errors of files that the end of its lease has closed. They would look like a broken disk.
type leasedFile struct {
	raw   wal.RawSnapshot
	lease *lease
	close func() error
}

func (f *leasedFile) Read(p []byte) (int, error) { return f.checked(f.raw.Read(p)) }

func (f *leasedFile) ReadAt(p []byte, offset int64) (int, error) {
	return f.checked(f.raw.ReadAt(p, offset))
}

func (f *leasedFile) Close() error { return f.close() }

func (f *leasedFile) checked(n int, err error) (int, error) {
	if f.lease.isEnded.Load() {
		return 0, ErrReaderEnded
	}
	return n, err
}
