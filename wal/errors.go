package wal

import (
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"
)

var (
	// ErrLocked: the data directory, or the snapshot being received, is in use by another
	// process or another Log.
	ErrLocked = errors.New("wal: data directory is in use")
	// ErrIdentity: the data directory belongs to another node or cluster, or it has no
	// identity yet.
	ErrIdentity = errors.New("wal: data directory has another identity")
	// ErrNotEmpty: a new data directory was requested where files exist already.
	ErrNotEmpty = errors.New("wal: the directory is not empty")
	// ErrNewer: a newer version of redoubt has written a file in a format that this version does
	// not know. Nothing is damaged.
	ErrNewer = errors.New("a newer version of redoubt is needed")
	// ErrPoisoned: an earlier write, fsync or removal failed. The content of the disk is
	// unknown since then, so the log refuses all calls. End the process; the next Open recovers
	// the log.
	ErrPoisoned = errors.New("wal: stopped after a disk error")
	// ErrClosed: the log was closed.
	ErrClosed = errors.New("wal: closed")
	// ErrNoSpace: a snapshot would leave less than ReserveBytes of free space, which the log
	// needs.
	ErrNoSpace = errors.New("wal: not enough free space")
)

// IsFull reports whether the disk or the quota of the user is full.
func IsFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
}

// IsTransient reports whether the error is temporary and not a failure of the disk: the disk is
// full, the process has no file descriptors left, or the file was removed.
func IsTransient(err error) bool {
	return IsFull(err) || IsOutOfFiles(err) || errors.Is(err, fs.ErrNotExist)
}

// CorruptError reports lost or changed bytes that a crash cannot explain. Nothing was repaired.
// The node must not use this directory again. Join it as a new member with an empty directory.
type CorruptError struct {
	File   string
	Offset int64 // of the damage in File
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("wal: %s is damaged at offset %d: %s", e.File, e.Offset, e.Reason)
}

func corrupt(file string, offset int64, format string, args ...any) error {
	return &CorruptError{File: file, Offset: offset, Reason: fmt.Sprintf(format, args...)}
}

// newer is the error of a file in a format that this version does not know.
func newer(file, format string, args ...any) error {
	return fmt.Errorf("wal: %w: %s has %s", ErrNewer, file, fmt.Sprintf(format, args...))
}

// wrap names this package in an error of the file system. It returns nil for nil.
func wrap(err error) error { return wrapAs("wal", err) }

func wrapSnapshot(err error) error { return wrapAs("wal: snapshot", err) }

func wrapAs(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}
