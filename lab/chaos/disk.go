package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"redoubt/lab/cluster"
	"redoubt/wal"
)

// DiskTrouble is a fault of a node's disk. It lasts as long as its file exists.
type DiskTrouble string

const (
	DiskLow  DiskTrouble = "low"  // the disk reports no free space, but writes succeed
	DiskFull DiskTrouble = "full" // writes fail
	DiskSlow DiskTrouble = "slow" // each sync takes slowSync longer, and each read of a value slowRead
)

// slowSync extends the time in which written bytes are not yet durable.
const slowSync = 25 * time.Millisecond

func diskTroubles() []DiskTrouble { return []DiskTrouble{DiskLow, DiskFull, DiskSlow} }

// File returns the file that activates the fault for a data directory.
func (t DiskTrouble) File(dataDir string) string { return dataDir + ".disk-" + string(t) }

func (t DiskTrouble) isActive(dataDir string) bool {
	_, err := os.Stat(t.File(dataDir))
	return err == nil
}

// begin activates the fault.
func (t DiskTrouble) begin(dataDir string) error { return os.WriteFile(t.File(dataDir), nil, 0o600) }

// end removes the fault. It returns no error if the fault was not active.
func (t DiskTrouble) end(dataDir string) error {
	if err := os.Remove(t.File(dataDir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// during activates the fault on the nodes while f runs.
func (t DiskTrouble) during(nodes []*cluster.Node, f func()) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, t.begin(n.DataDir))
	}
	f()
	for _, n := range nodes {
		err = errors.Join(err, t.end(n.DataDir))
	}
	return err
}

// Disk is the system's file system, but written bytes stay in the memory of the process until they
// are synced. So SIGKILL has the same effect as a power cut: unsynced bytes are lost. This applies
// to the contents of files that are written and synced, such as the log and snapshots. If a file is
// read or closed before its sync, its bytes are written first. File names change immediately. A
// real kernel may also do both.
//
// Disk also simulates a full disk. A small tmpfs could do this too, but it requires root. It also
// syncs immediately, and most faults appear during a sync.
type Disk struct {
	wal.FS
	dataDir string

	mu   sync.Mutex // guards open and the pending changes of its files
	open []*unsyncedFile
}

// NewDisk returns the disk for a data directory.
func NewDisk(dataDir string) wal.FS {
	return &Disk{FS: NewSlowDisk(dataDir), dataDir: dataDir}
}

func (d *Disk) suffers(t DiskTrouble) bool { return t.isActive(d.dataDir) }

// FreeBytes implements wal.FS.
func (d *Disk) FreeBytes(path string) (uint64, error) {
	if d.suffers(DiskLow) {
		return 0, nil
	}
	return d.FS.FreeBytes(path)
}

// OpenFile implements wal.FS.
func (d *Disk) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	if flag&os.O_CREATE != 0 {
		if err := d.check("open", path); err != nil {
			return nil, err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, other := range d.open {
		if other.path != path {
			continue
		}
		if err := other.writeOut(); err != nil { // so that its data can be read
			return nil, err
		}
	}
	f, err := d.FS.OpenFile(path, flag, perm)
	if err != nil {
		return nil, err
	}
	file := &unsyncedFile{File: f, disk: d, path: path}
	d.open = append(d.open, file)
	return file, nil
}

// Rename implements wal.FS. Pending changes of the file remain pending.
func (d *Disk) Rename(old, new string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.FS.Rename(old, new); err != nil {
		return err
	}
	for _, f := range d.open {
		if f.path == old {
			f.path = new
		}
	}
	return nil
}

// check returns an error if the disk is full.
func (d *Disk) check(op, path string) error {
	if d.suffers(DiskFull) {
		return &fs.PathError{Op: op, Path: path, Err: syscall.ENOSPC}
	}
	return nil
}

// unsyncedFile keeps written data until Sync.
type unsyncedFile struct {
	wal.File
	disk    *Disk
	path    string
	offset  int64 // for Write; Read uses the offset of File
	pending []change
}

// change is a write, or a truncation if data is nil.
type change struct {
	data   []byte
	offset int64 // new size for a truncation
}

func (f *unsyncedFile) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.offset)
	f.offset += int64(n)
	return n, err
}

func (f *unsyncedFile) WriteAt(p []byte, offset int64) (int, error) {
	if err := f.disk.check("write", f.path); err != nil {
		return 0, err
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if len(p) > 0 {
		f.pending = append(f.pending, change{append([]byte(nil), p...), offset})
	}
	return len(p), nil
}

func (f *unsyncedFile) Truncate(size int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	f.pending = append(f.pending, change{nil, size})
	return nil
}

func (f *unsyncedFile) Read(p []byte) (int, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.File.Read(p)
}

func (f *unsyncedFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, offset)
}

func (f *unsyncedFile) Sync() error     { return f.sync(f.File.Sync) }
func (f *unsyncedFile) Datasync() error { return f.sync(f.File.Datasync) }

func (f *unsyncedFile) sync(durably func() error) error {
	if f.disk.suffers(DiskSlow) {
		time.Sleep(slowSync)
	}
	if err := f.flush(); err != nil {
		return err
	}
	return durably()
}

func (f *unsyncedFile) Close() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	f.disk.open = slices.DeleteFunc(f.disk.open, func(o *unsyncedFile) bool { return o == f })
	return errors.Join(f.writeOut(), f.File.Close())
}

func (f *unsyncedFile) flush() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return f.writeOut()
}

// writeOut writes the pending changes to the file. The caller holds disk.mu.
func (f *unsyncedFile) writeOut() error {
	for _, c := range f.pending {
		var err error
		if c.data == nil {
			err = f.File.Truncate(c.offset)
		} else {
			_, err = f.File.WriteAt(c.data, c.offset)
		}
		if err != nil {
			return fmt.Errorf("write out: %w", err)
		}
	}
	f.pending = f.pending[:0]
	return nil
}
