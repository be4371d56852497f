package wal

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// ReserveBytes is the free space that must remain after a snapshot is received, and in addition
// to the ballast when the ballast is created. It is less on a small volume.
const ReserveBytes = 32 << 20

func (d Dir) reserveBytes() uint64 { return uint64(d.Scaled(ReserveBytes)) }

// ReleaseBallast deletes the ballast file to free its space. Call it if the disk is too full
// for the snapshot that would allow a compaction. Append calls it by itself. The next Compact
// or Open creates the ballast again if there is enough space.
func (d Dir) ReleaseBallast() error {
	return wrapAs("wal: ballast", ignoreMissing(d.FS.Remove(d.path(ballastName))))
}

// HasBallast reports whether ReleaseBallast would free space.
func (d Dir) HasBallast() bool {
	_, _, err := d.FS.Stat(d.path(ballastName))
	return err == nil
}

// BallastBytes returns the space that ReleaseBallast would free.
func (d Dir) BallastBytes() uint64 {
	size, _, _ := d.FS.Stat(d.path(ballastName)) // 0 after an error
	return uint64(size)
}

// layBallast creates the ballast if there is enough free space. The log is safe without it, so
// a full disk is not an error here.
func (d Dir) layBallast(size int64) error {
	path := d.path(ballastName)
	if size == 0 {
		return d.ReleaseBallast()
	}
	if have, _, err := d.FS.Stat(path); err == nil && have == size {
		return nil
	}
	free, err := d.FreeBytes()
	if err != nil {
		return err
	}
	if free < uint64(size)+d.reserveBytes() {
		return nil
	}
	f, err := d.FS.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, filePerm)
	if err == nil {
		err = errors.Join(allocate(f, size), f.Close())
	}
	if err == nil {
		return nil
	}
	return errors.Join(wrapAs("wal: ballast", ignoreFull(err)), d.ReleaseBallast())
}

// withBallast runs step. If the disk is full, it releases the ballast and tries once more.
func (d Dir) withBallast(step func() error) error {
	err := step()
	if IsFull(err) && d.ReleaseBallast() == nil {
		err = step()
	}
	return err
}

// withRoom runs step until the disk has enough space. It first releases the ballast, then it
// calls the function of AwaitRoom. step must be safe to repeat: it may only write bytes that
// are not part of the log yet, or a whole file.
func (l *Log) withRoom(step func() error) error {
	for {
		err := step()
		if !IsFull(err) {
			return err
		}
		if l.dir.HasBallast() && l.dir.ReleaseBallast() == nil {
			continue
		}
		if l.awaitRoom == nil || !l.awaitRoom() {
			return err
		}
	}
}

func ignoreFull(err error) error {
	if IsFull(err) || errors.Is(err, unix.EFBIG) {
		return nil
	}
	return err
}

// allocate extends f to size bytes and allocates the blocks.
func allocate(f File, size int64) error {
	err := extend(f, 0, size)
	if errors.Is(err, errors.ErrUnsupported) {
		return fillZero(f, size)
	}
	return err
}

func fillZero(f io.Writer, size int64) error {
	zeros := make([]byte, 1<<20)
	for size > 0 {
		n, err := f.Write(zeros[:min(size, int64(len(zeros)))])
		if err != nil {
			return err
		}
		size -= int64(n)
	}
	return nil
}
