package wal

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"redoubt/raft"
)

func fullDiskCommand(t *testing.T) *exec.Cmd {
	cmd := child("full-disk", Dir{Path: t.TempDir()})
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	return cmd
}

// childFullDisk fills a file system under an open log. The log removes the ballast file, then
// waits, and continues when there is space. When it may not wait any longer, it stops. When there
// is space again, the log opens without any loss.
func childFullDisk(mount Dir) {
	if err := unix.Mount("tmpfs", mount.Path, "tmpfs", 0, "size=40m"); err != nil {
		fmt.Println("skip", "mount:", err)
		return
	}
	dir := dataDir(mount.Path)
	fatal(dir.CreateIdentity(testIdentity))
	filler, err := os.Create(mount.path("filler"))
	fatal(err)
	shrink := func(bytes int64) {
		info, err := filler.Stat()
		fatal(err)
		fatal(filler.Truncate(info.Size() - bytes))
	}
	waits := 0
	o := Options{SegmentBytes: 64 << 10, BallastBytes: 1 << 20}
	awaitRoom := func() bool {
		if dir.HasBallast() {
			fatal(errors.New("the log waits for room although there is a ballast"))
		}
		waits++
		if waits == 1 {
			shrink(300 << 10)
		}
		return waits == 1
	}
	l, _, err := Open(dir, testIdentity, o)
	fatal(err)
	l.AwaitRoom(awaitRoom)
	free, err := dir.FreeBytes()
	fatal(err)
	fatal(fillZero(filler, int64(free)-200<<10))
	last, err := appendUntilError(l, 0)
	if !errors.Is(err, ErrPoisoned) || !errors.Is(err, unix.ENOSPC) {
		fatal(fmt.Errorf("Append on a full disk: %v", err))
	}
	if waits != 2 {
		fatal(fmt.Errorf("the log has waited %d times for space", waits))
	}
	if err := l.Close(); !errors.Is(err, ErrPoisoned) {
		fatal(fmt.Errorf("Close: %v", err))
	}
	shrink(1 << 20)
	l, rec, err := Open(dir, testIdentity, o)
	fatal(err)
	if n := uint64(len(rec.Entries)); n < last || n > last+1 {
		fatal(fmt.Errorf("recovered %d entries, durable were %d", n, last))
	}
	last = uint64(len(rec.Entries))
	// There must be enough room to create a snapshot and continue.
	w, err := dir.CreateSnapshot(raft.SnapshotMeta{Index: last, Term: 1, Config: testConfig}, 1)
	fatal(err)
	_, err = w.Write(make([]byte, 300<<10))
	fatal(err)
	_, err = w.Commit()
	fatal(err)
	before, _ := dir.FreeBytes()
	fatal(l.Compact(last))
	if after, _ := dir.FreeBytes(); after <= before {
		fatal(fmt.Errorf("compaction freed nothing: %d bytes, %d before", after, before))
	}
	_, err = l.Append([]raft.Write{write(raft.HardState{Term: 2}, entries(last+1, last+9, 2)...)})
	fatal(err)
	fatal(l.Close())
	fmt.Println("ok")
}
