package sim

import (
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"redoubt/wal"
)

const sectorBytes = 512

// disk is the file system of one node. It implements wal.FS and knows what a power cut may
// leave. The content of a file becomes durable with its fsync, and names become durable with
// the fsync of their directory. After a power cut, each sector and each name that was not
// synced may be old or new.
type disk struct {
	rng       *rand.Rand
	names     map[string]*inode // as the process sees them
	durable   map[string]*inode // as after a power cut
	pending   []rename          // changes of names that are not synced yet
	locked    map[string]bool
	processNo uint64 // number of the process; open files of earlier processes are invalid
	capacity  int64  // in bytes; 0: no limit
	used      int64

	// failOp decides whether an operation fails; nil: none does.
	failOp func(op diskOp, path string) error
	// cutIn is the number of operations until a power cut in the middle of a step; 0: none.
	cutIn    int
	cutNames bool // count only operations on names
}

type diskOp uint8

const (
	opRead diskOp = iota
	opWrite
	opSync
	opMeta // open, remove, truncate, mkdir
	opRename
	opSyncDir
)

// inode is a file or a directory.
type inode struct { // including the page cache
	dir     bool
	data    []byte // with what is only in the page cache
	durable []byte
	dirty   []extent
}

// extent is a range of bytes within one sector that was written but not synced.
type extent struct {
	sector int
	lo, hi int // bytes of the sector
}

// rename is a change of a directory: a name is added, removed or replaced.
type rename struct {
	dir      string
	from, to string // "": none
	node     *inode
}

// powerCut is the value with which a disk panics at a power cut. The operation in it did not
// take place.
type powerCut struct {
	op   diskOp
	name string
}

func newDisk(rng *rand.Rand) *disk {
	d := &disk{rng: rng, names: map[string]*inode{}, durable: map[string]*inode{}, locked: map[string]bool{}}
	root := &inode{dir: true}
	d.names["/"], d.durable["/"] = root, root
	return d
}

// step runs before every operation.
func (d *disk) step(op diskOp, name string) error {
	if d.cutIn > 0 && (!d.cutNames || op == opRename || op == opSyncDir) {
		d.cutIn--
		if d.cutIn == 0 {
			panic(powerCut{op, name})
		}
	}
	if d.failOp != nil {
		if err := d.failOp(op, name); err != nil {
			return &fs.PathError{Op: "sim", Path: name, Err: err}
		}
	}
	return nil
}

func notExist(name string) error {
	return &fs.PathError{Op: "sim", Path: name, Err: syscall.ENOENT}
}

func (d *disk) change(r rename) {
	r.apply(d.names)
	d.pending = append(d.pending, r)
}

// OpenFile implements wal.FS.
func (d *disk) OpenFile(name string, flag int, _ fs.FileMode) (wal.File, error) {
	op := opRead
	if flag&(os.O_CREATE|os.O_TRUNC) != 0 {
		op = opMeta
	}
	if err := d.step(op, name); err != nil {
		return nil, err
	}
	n := d.names[name]
	switch {
	case n == nil && flag&os.O_CREATE == 0:
		return nil, notExist(name)
	case n == nil:
		if dir := d.names[path.Dir(name)]; dir == nil || !dir.dir {
			return nil, notExist(path.Dir(name))
		}
		n = &inode{}
		d.change(rename{dir: path.Dir(name), to: name, node: n})
	case n.dir:
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EISDIR}
	case flag&os.O_EXCL != 0:
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EEXIST}
	}
	f := &file{disk: d, inode: n, name: name, processNo: d.processNo}
	if flag&os.O_TRUNC != 0 {
		f.resize(0)
	}
	return f, nil
}

// ReadDir implements wal.FS.
func (d *disk) ReadDir(dir string) ([]string, error) {
	if err := d.step(opRead, dir); err != nil {
		return nil, err
	}
	if n := d.names[dir]; n == nil || !n.dir {
		return nil, notExist(dir)
	}
	var names []string
	for name := range d.names {
		if name != dir && path.Dir(name) == dir {
			names = append(names, path.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

// Stat implements wal.FS.
func (d *disk) Stat(name string) (size int64, isDir bool, err error) {
	if err := d.step(opRead, name); err != nil {
		return 0, false, err
	}
	n := d.names[name]
	if n == nil {
		return 0, false, notExist(name)
	}
	return int64(len(n.data)), n.dir, nil
}

// Mkdir implements wal.FS.
func (d *disk) Mkdir(name string, _ fs.FileMode) error {
	if err := d.step(opMeta, name); err != nil {
		return err
	}
	if d.names[name] != nil {
		return &fs.PathError{Op: "mkdir", Path: name, Err: syscall.EEXIST}
	}
	if d.names[path.Dir(name)] == nil {
		return notExist(path.Dir(name))
	}
	d.change(rename{dir: path.Dir(name), to: name, node: &inode{dir: true}})
	return nil
}

// Rename implements wal.FS. It supports only renames within a directory.
func (d *disk) Rename(from, to string) error {
	if err := d.step(opRename, to); err != nil {
		return err
	}
	n := d.names[from]
	if n == nil {
		return notExist(from)
	}
	if old := d.names[to]; old != nil {
		d.used -= int64(len(old.data))
	}
	d.change(rename{dir: path.Dir(to), from: from, to: to, node: n})
	return nil
}

// Remove implements wal.FS.
func (d *disk) Remove(name string) error {
	if err := d.step(opMeta, name); err != nil {
		return err
	}
	n := d.names[name]
	if n == nil {
		return notExist(name)
	}
	if n.dir && slices.ContainsFunc(sortedKeys(d.names), func(other string) bool { return path.Dir(other) == name }) {
		return &fs.PathError{Op: "remove", Path: name, Err: syscall.ENOTEMPTY}
	}
	d.used -= int64(len(n.data))
	d.change(rename{dir: path.Dir(name), from: name})
	return nil
}

// SyncDir implements wal.FS.
func (d *disk) SyncDir(dir string) error {
	if err := d.step(opSyncDir, dir); err != nil {
		return err
	}
	d.pending = slices.DeleteFunc(d.pending, func(r rename) bool {
		if r.dir == dir {
			r.apply(d.durable)
		}
		return r.dir == dir
	})
	return nil
}

func (r rename) apply(names map[string]*inode) {
	if r.from != "" {
		delete(names, r.from)
	}
	if r.to != "" {
		names[r.to] = r.node
	}
}

// FreeBytes implements wal.FS.
func (d *disk) FreeBytes(string) (uint64, error) {
	if d.capacity == 0 {
		return 1 << 40, nil
	}
	return uint64(max(0, d.capacity-d.used)), nil
}

// Lock implements wal.FS.
func (d *disk) Lock(name string) (io.Closer, error) {
	if d.locked[name] {
		return nil, wal.ErrLocked
	}
	if _, err := d.OpenFile(name, os.O_CREATE|os.O_RDWR, 0); err != nil {
		return nil, err
	}
	d.locked[name] = true
	return unlock{d, name, d.processNo}, nil
}

type unlock struct {
	disk      *disk
	name      string
	processNo uint64
}

func (u unlock) Close() error {
	if u.processNo == u.disk.processNo {
		delete(u.disk.locked, u.name)
	}
	return nil
}

// release ends the locks and open files of the process. The page cache stays.
func (d *disk) release() {
	d.processNo++
	clear(d.locked)
}

// cut simulates a power cut. The process ends, and the random source decides which unsynced
// changes remain.
func (d *disk) cut() {
	d.release()
	d.cutIn = 0
	d.settleNames()
	d.used = 0
	for _, name := range sortedKeys(d.durable) { // a directory comes before its files
		n := d.durable[name]
		if !n.dir {
			n.settle(d.rng)
		}
		if d.durable[path.Dir(name)] == nil { // a file is lost if its directory is lost
			delete(d.durable, name)
		} else {
			d.used += int64(len(n.data))
		}
	}
	d.names = maps.Clone(d.durable)
}

// settleNames decides which unsynced names remain: all, none, the first ones (as with a
// journal), or each one independently.
func (d *disk) settleNames() {
	mode := d.rng.IntN(4)
	first := d.rng.IntN(len(d.pending) + 1)
	for i, r := range d.pending {
		if mode == 0 || mode == 1 && i < first || mode == 2 && d.rng.IntN(2) == 0 {
			r.apply(d.durable)
		}
	}
	d.pending = nil
}

// settle decides what remains of a file: its length and the content of each sector.
func (n *inode) settle(rng *rand.Rand) {
	size := len(n.durable)
	if len(n.data) != size {
		switch rng.IntN(3) {
		case 0:
			size = len(n.data)
		case 1:
			lo, hi := min(size, len(n.data)), max(size, len(n.data))
			size = lo + rng.IntN(hi-lo+1)
		}
	}
	left := append(make([]byte, 0, size), n.durable[:min(size, len(n.durable))]...)
	left = left[:size]
	mode := rng.IntN(4)
	prefix := rng.IntN(len(n.dirty) + 1)
	for i, e := range n.dirty {
		lo, hi := e.sector*sectorBytes+e.lo, min(e.sector*sectorBytes+e.hi, size, len(n.data))
		if lo >= hi {
			continue
		}
		switch {
		case mode == 0 || mode == 1 && i < prefix || mode == 2 && rng.IntN(2) == 0:
			copy(left[lo:hi], n.data[lo:hi])
		case mode == 3:
			switch rng.IntN(3) {
			case 0:
				copy(left[lo:hi], n.data[lo:hi])
			case 1:
				for j := lo; j < hi; j++ {
					left[j] = byte(rng.Uint32())
				}
			}
		}
	}
	n.data = left
	n.durable = slices.Clone(left)
	n.dirty = nil
}

// files returns the sorted names of the files below dir.
func (d *disk) files(dir string) []string {
	var names []string
	for name, n := range d.names {
		if !n.dir && strings.HasPrefix(name, dir) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
