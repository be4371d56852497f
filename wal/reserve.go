package wal

import (
	"errors"
	"io/fs"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// metadataBytes is what a file system may need besides the bytes of a write.
	metadataBytes = 256 << 10
	// slackFraction: the reserve may be larger than it must by up to an eighth. So it seldom changes.
	slackFraction = 16
	// maxReleaseFactor ends the steps of a release after half a terabyte.
	maxReleaseFactor = 1 << 20
	// unknown is what is wanted before the first Hold.
	unknown = -1
)

// Reserve is a file system that holds free space in the file RESERVE of a data directory. Another program that fills
// the volume cannot take that space. For the users of the Reserve it is still free: FreeBytes includes it, and a write
// gets it when the volume has no other space.
//
// The space is released before the write, so a failed write is never repeated. The file system must allocate real
// blocks for fallocate, and show them as free after a truncation and a sync. Ext4 and XFS do.
type Reserve struct {
	FS
	dir Dir // on FS

	mu            sync.Mutex
	wantedBytes   int64
	writingBytes  int64  // of the writes that have their space, but have not ended
	creatingFiles uint64 // the same for inodes
	hasQuota      bool
}

// NewReserve returns a Reserve with the file that an earlier process has left, if any. Call CheckReserve before the
// first write.
func NewReserve(d Dir) *Reserve { return &Reserve{FS: d.FS, dir: d, wantedBytes: unknown} }

// CheckReserve deletes a file that holds no space, because a copy has made it sparse, or that no Reserve will use. If
// a node runs in the directory, the error is ErrLocked.
func (d Dir) CheckReserve(isUsed bool) error {
	var st unix.Stat_t
	if unix.Lstat(d.path(reserveName), &st) != nil || isUsed && st.Blocks*512 >= st.Size {
		return nil
	}
	return d.WhileLocked(func() error { return wrapReserve(d.FS.Remove(d.path(reserveName))) })
}

// freeReserve gives a tool the room that the node has held for a snapshot. The next start makes the file again.
func (d Dir) freeReserve() error {
	if err := d.FS.Remove(d.path(reserveName)); err != nil {
		return wrapReserve(ignoreMissing(err))
	}
	return wrapReserve(d.FS.SyncDir(d.Path))
}

// ReservedBytes returns the size of the file RESERVE. It asks each time, because an operator may delete the file.
func (d Dir) ReservedBytes() int64 {
	size, _, _ := d.FS.Stat(d.path(reserveName)) // 0 after an error
	return size
}

// Hold makes the reserve about so large, as far as the volume has space. With 0, it deletes the file. The caller must
// have the lock of the directory.
func (r *Reserve) Hold(bytes int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wantedBytes = bytes
	return r.adjust()
}

func (r *Reserve) adjust() error {
	if r.wantedBytes == 0 || r.hasQuota {
		return wrapReserve(ignoreMissing(r.FS.Remove(r.dir.path(reserveName))))
	}
	if err := r.holdInodes(); err != nil {
		return err
	}
	free, err := r.unclaimedBytes()
	if err != nil {
		return err
	}
	held, slack := r.dir.ReservedBytes(), max(0, min(r.wantedBytes, free)/slackFraction)
	switch {
	case held > r.wantedBytes+2*slack+metadataBytes:
		return r.shrink(r.wantedBytes+slack, held > free/slackFraction)
	case held < r.wantedBytes && free > metadataBytes:
		return r.grow(held, min(r.wantedBytes+slack, held+free))
	}
	return nil
}

// unclaimedBytes returns the free space of the volume that no running write needs. It is negative if they need more.
func (r *Reserve) unclaimedBytes() (int64, error) {
	free, _, err := r.freeSpace()
	return int64(min(free, 1<<60)) - r.writingBytes, wrapReserve(err)
}

func (r *Reserve) grow(from, to int64) error {
	flag := os.O_WRONLY
	if from == 0 { // otherwise a file that was just deleted would come back with a hole
		flag |= os.O_CREATE
	}
	err := r.change(flag, func(f File) error { return extend(f, from, to) })
	switch {
	case errors.Is(err, unix.EDQUOT):
		return r.giveUp()
	case IsFull(err) && to-from > metadataBytes: // XFS allocates all or nothing, and never its last blocks
		return r.grow(from, from+(to-from)/2)
	}
	return ignoreTransient(err)
}

// shrink syncs only if the blocks must count as free at once.
func (r *Reserve) shrink(to int64, isUrgent bool) error {
	return ignoreTransient(r.change(os.O_WRONLY, func(f File) error {
		if err := f.Truncate(to); err != nil || !isUrgent {
			return err
		}
		return f.Sync()
	}))
}

func (r *Reserve) change(flag int, step func(File) error) error {
	f, err := r.FS.OpenFile(r.dir.path(reserveName), flag, filePerm)
	if err != nil {
		return wrapReserve(err)
	}
	return wrapReserve(errors.Join(step(f), f.Close()))
}

// giveUp deletes the file for good. The free space does not show a quota, so nobody would know when writes need it.
func (r *Reserve) giveUp() error {
	r.hasQuota = true
	return r.adjust()
}

// release shrinks the file until the running writes have their space. It reports whether it had to. The steps double,
// because the first blocks may go to another program, or to the reserve of root.
func (r *Reserve) release() (hasReleased bool, err error) {
	for factor := int64(1); factor <= maxReleaseFactor; factor *= 2 {
		free, err := r.unclaimedBytes()
		if free >= 0 && err == nil {
			break
		}
		held := r.dir.ReservedBytes()
		if held == 0 { // also before the directory exists
			break
		}
		if err != nil {
			return hasReleased, err
		}
		hasReleased = true
		if err := r.shrink(max(0, held-factor*(metadataBytes-free)), true); err != nil {
			return hasReleased, err
		}
	}
	return hasReleased, nil
}

// withSpace calls write once, after it has made space for so many bytes. It reports whether the reserve gave some.
func (r *Reserve) withSpace(bytes int64, write func() error) (hasReleased bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writingBytes += bytes + metadataBytes
	defer func() { r.writingBytes -= bytes + metadataBytes }()
	if hasReleased, err = r.release(); err != nil {
		return hasReleased, err
	}
	r.mu.Unlock()
	err = write()
	r.mu.Lock()
	if errors.Is(err, unix.EDQUOT) {
		err = errors.Join(err, r.giveUp())
	}
	return hasReleased, err
}

// refill takes back what a file has not needed, before another program does.
func (r *Reserve) refill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.wantedBytes != unknown {
		_ = r.adjust() // the next Hold reports the error
	}
}

// FreeBytes includes the reserve. While the node needs its spare inodes, only the reserve is free.
func (r *Reserve) FreeBytes(string) (uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	free, inodes, err := r.freeSpace()
	held := uint64(r.dir.ReservedBytes())
	switch {
	case inodes >= minFreeInodes:
		return free + held, nil
	case inodes+uint64(len(r.spareFiles())) >= minFreeInodes:
		return held, err
	}
	return 0, err
}

// Mkdir implements FS.
func (r *Reserve) Mkdir(path string, perm fs.FileMode) error {
	return r.withInode(func() error {
		_, err := r.withSpace(0, func() error { return r.FS.Mkdir(path, perm) })
		return err
	})
}

// OpenFile implements FS.
func (r *Reserve) OpenFile(path string, flag int, perm fs.FileMode) (File, error) {
	if flag == os.O_RDONLY {
		return r.FS.OpenFile(path, flag, perm)
	}
	f := &reserveUser{reserve: r}
	open := func() (err error) {
		f.File, err = r.FS.OpenFile(path, flag, perm)
		return err
	}
	if err := r.withInode(func() error { return f.withSpace(0, open) }); err != nil {
		return nil, err
	}
	f.size, _, _ = r.FS.Stat(path) // after an error, each write asks for space
	return f, nil
}

// reserveUser is a file that gets the space of a Reserve.
type reserveUser struct {
	File
	reserve     *Reserve
	size        int64 // at least; a write below it needs no space
	hasBorrowed bool
}

func (f *reserveUser) withSpace(bytes int64, write func() error) error {
	hasReleased, err := f.reserve.withSpace(bytes, write)
	f.hasBorrowed = f.hasBorrowed || hasReleased
	return err
}

func (f *reserveUser) Write(p []byte) (n int, err error) {
	err = f.withSpace(int64(len(p)), func() error {
		n, err = f.File.Write(p)
		return err
	})
	return n, err
}

func (f *reserveUser) WriteAt(p []byte, offset int64) (n int, err error) {
	if offset+int64(len(p)) <= f.size {
		return f.File.WriteAt(p, offset)
	}
	err = f.withSpace(int64(len(p)), func() error {
		n, err = f.File.WriteAt(p, offset)
		return err
	})
	f.size = max(f.size, offset+int64(n))
	return n, err
}

func (f *reserveUser) Truncate(size int64) error {
	f.size = min(f.size, size)
	return f.File.Truncate(size)
}

func (f *reserveUser) extend(from, to int64) error {
	if err := f.withSpace(to-from, func() error { return extend(f.File, from, to) }); err != nil {
		return err
	}
	f.size = max(f.size, to)
	return nil
}

// ReadAhead implements ReadAheader.
func (f *reserveUser) ReadAhead(offset, length int64) {
	if file, ok := f.File.(ReadAheader); ok {
		file.ReadAhead(offset, length)
	}
}

func (f *reserveUser) Close() error {
	err := f.File.Close()
	if f.hasBorrowed {
		f.reserve.refill()
	}
	return err
}

func ignoreTransient(err error) error {
	if IsTransient(err) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EFBIG) {
		return nil
	}
	return err
}

func wrapReserve(err error) error { return wrapAs("wal: reserve", err) }
