package wal

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

const megabyte = 1 << 20

// volume is a small file system with one directory. Only the sizes of its files count.
type volume struct {
	FS
	path string

	mu          sync.Mutex
	totalBytes  int64 // without those of other programs; less than the files if root has taken its own reserve
	quotaBytes  int64 // 0: none
	hiddenBytes int64 // that count as free, but nobody gets
	failedCount int   // of the writes
}

func newReserve(t *testing.T, totalBytes int64) (*Reserve, *volume) {
	v := &volume{FS: OS(), path: fastDir(t), totalBytes: totalBytes}
	return NewReserve(Dir{Path: v.path, FS: v}), v
}

func (v *volume) usedBytes() int64 {
	emptyBytes, _, _ := v.Stat(filepath.Join(v.path, inodesName))
	return Dir{Path: v.path, FS: v.FS}.bytesIn(".") - emptyBytes
}

func (v *volume) FreeBytes(string) (uint64, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return uint64(max(0, v.totalBytes-v.usedBytes())), nil
}

// fill takes the free space, and so many bytes more.
func (v *volume) fill(moreBytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.totalBytes = v.usedBytes() - moreBytes
}

func (v *volume) OpenFile(path string, flag int, perm fs.FileMode) (File, error) {
	f, err := v.FS.OpenFile(path, flag, perm)
	return volumeFile{f, v, path}, err
}

type volumeFile struct {
	File
	volume *volume
	path   string
}

func (f volumeFile) extend(_, to int64) error {
	v := f.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	size, _, _ := v.Stat(f.path)
	switch usedBytes := v.usedBytes() + to - size; {
	case to <= size:
		return nil
	case usedBytes > v.totalBytes-v.hiddenBytes:
		v.failedCount++
		return unix.ENOSPC
	case v.quotaBytes > 0 && usedBytes > v.quotaBytes:
		v.failedCount++
		return unix.EDQUOT
	}
	return f.Truncate(to)
}

func (f volumeFile) WriteAt(p []byte, offset int64) (int, error) {
	if err := f.extend(0, offset+int64(len(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f volumeFile) Write(p []byte) (int, error) {
	size, _, _ := f.volume.Stat(f.path)
	return f.WriteAt(p, size)
}

func mustHold(t *testing.T, r *Reserve, bytes int64) {
	t.Helper()
	if err := r.Hold(bytes); err != nil {
		t.Fatal(err)
	}
}

// growths are all ways to add the megabyte with the number i to a file.
var growths = map[string]func(f File, i int64) error{
	"Write": func(f File, _ int64) error {
		_, err := f.Write(make([]byte, megabyte))
		return err
	},
	"WriteAt": func(f File, i int64) error {
		_, err := f.WriteAt(make([]byte, megabyte), i*megabyte)
		return err
	},
	"extend": func(f File, i int64) error { return extend(f, i*megabyte, (i+1)*megabyte) },
}

func growFile(r *Reserve, name, growth string, megabytes int64) error {
	f, err := r.OpenFile(r.dir.path(name), os.O_CREATE|os.O_WRONLY, filePerm)
	for i := int64(0); i < megabytes && err == nil; i++ {
		err = growths[growth](f, i)
	}
	return errors.Join(err, f.Close())
}

func TestTheReserveFollowsWhatIsWantedAndCountsAsFree(t *testing.T) {
	r, _ := newReserve(t, 100*megabyte)
	for _, step := range []struct{ wanted, least, most int64 }{
		{32, 32, 36}, {33, 33, 36}, {64, 64, 72}, {500, 100, 100}, {8, 8, 9}, {0, 0, 0},
	} {
		mustHold(t, r, step.wanted*megabyte)
		if held := r.dir.ReservedBytes(); held < step.least*megabyte || held > step.most*megabyte {
			t.Errorf("%d MB are wanted, and %d bytes are held", step.wanted, held)
		}
		if free, err := r.FreeBytes(r.dir.Path); free != 100*megabyte || err != nil {
			t.Errorf("%d MB are wanted, and %d bytes are free: %v", step.wanted, free, err)
		}
	}
}

func TestWritesGetTheReserveAtTheirFirstAttempt(t *testing.T) {
	for name, takenBytes := range map[string]int64{"a full volume": 0, "root has taken more": 5 * megabyte} {
		t.Run(name, func(t *testing.T) {
			r, v := newReserve(t, 100*megabyte)
			mustHold(t, r, 64*megabyte)
			v.fill(takenBytes)
			var writers sync.WaitGroup
			for growth := range growths {
				writers.Go(func() {
					if err := growFile(r, growth, growth, 15); err != nil {
						t.Errorf("%s: %v", growth, err)
					}
				})
			}
			writers.Wait()
			if free, _ := v.FreeBytes(""); free > metadataBytes || v.failedCount > 0 {
				t.Errorf("%d bytes are left to other programs, and %d writes have failed", free, v.failedCount)
			}
			if err := growFile(r, "more", "Write", 30); !IsFull(err) || v.failedCount != 1 {
				t.Errorf("beyond the reserve: %v, and %d writes have failed", err, v.failedCount)
			}
		})
	}
}

func TestTheReserveTakesWhatItCanGet(t *testing.T) {
	r, v := newReserve(t, 100*megabyte)
	v.hiddenBytes = megabyte
	for range 10 {
		mustHold(t, r, 200*megabyte)
	}
	if held := r.dir.ReservedBytes(); held < 98*megabyte {
		t.Errorf("%d bytes are held", held)
	}
}

func TestAQuotaEndsTheReserve(t *testing.T) {
	for name, quotaBytes := range map[string]int64{"the reserve reaches it": 20 * megabyte, "a write reaches it": 40 * megabyte} {
		r, v := newReserve(t, 100*megabyte)
		v.quotaBytes = quotaBytes
		mustHold(t, r, 32*megabyte)
		_ = growFile(r, "file", "WriteAt", 15)
		mustHold(t, r, 32*megabyte)
		if err := growFile(r, "file", "WriteAt", 15); err != nil || r.dir.ReservedBytes() > 0 {
			t.Errorf("%s: %v, and %d bytes are held", name, err, r.dir.ReservedBytes())
		}
	}
}

func TestTheNextProcessGetsTheReserve(t *testing.T) {
	r, v := newReserve(t, 100*megabyte)
	mustHold(t, r, 64*megabyte)
	v.fill(0)
	r = NewReserve(r.dir)
	if err := growFile(r, "file", "Write", 15); err != nil || r.dir.ReservedBytes() < 45*megabyte {
		t.Errorf("%v, and %d bytes are held", err, r.dir.ReservedBytes())
	}
}

func TestAReserveStaysOnlyIfItHoldsSpaceAndIsUsed(t *testing.T) {
	for name, test := range map[string]struct {
		isSparse, isUsed, isLocked, stays bool
	}{
		"as it was left":         {isUsed: true, stays: true},
		"a copy":                 {isUsed: true, isSparse: true},
		"on another file system": {},
		"of a running node":      {isLocked: true, stays: true},
	} {
		dir := newDir(t)
		path := filepath.Join(dir.Path, reserveName)
		content := make([]byte, 64<<10)
		rand.Read(content) // a file system may compress zeros
		err := os.WriteFile(path, content, filePerm)
		if test.isSparse {
			err = errors.Join(err, os.Truncate(path, 64*megabyte))
		}
		if err != nil {
			t.Fatal(err)
		}
		if test.isLocked {
			l, _ := mustOpen(t, dir, Options{})
			defer mustClose(t, l)
		}
		err = dir.CheckReserve(test.isUsed)
		if stays := dir.ReservedBytes() > 0; stays != test.stays || errors.Is(err, ErrLocked) != test.isLocked {
			t.Errorf("%s: it stays: %t; %v", name, stays, err)
		}
	}
}

func TestANewStateGetsTheRoomOfTheReserve(t *testing.T) {
	dir := newDir(t)
	if err := NewReserve(dir).Hold(1 << 20); err != nil || dir.ReservedBytes() == 0 {
		t.Fatalf("there is no reserve: %v", err)
	}
	err := dir.ReplaceState(meta(5, 1), 1, func(io.Writer) error {
		if bytes := dir.ReservedBytes(); bytes > 0 {
			t.Errorf("the reserve still holds %d bytes", bytes)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
