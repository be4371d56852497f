package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"

	"redoubt/admin"
	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/node/tuning"
	"redoubt/replica/machine"
	"redoubt/wal"
)

const usage = `Usage: redoubt-convert [--ignore-hashes] [--allow-long-entries] DIRECTORY

Converts the log in the data directory of a stopped node to command level 6.
Releases before 0.4.0 cannot open it afterwards. See docs/operations/UPGRADE.md.
`

func main() {
	tuning.LimitMemory(0, slog.New(slog.DiscardHandler))
	os.Exit(run(os.Args[1:], os.Stderr))
}

func run(args []string, stderr io.Writer) (exitCode int) {
	var c convert.Conversion
	options := map[string]*bool{"--ignore-hashes": &c.IgnoresHashes, "--allow-long-entries": &c.AllowsLongEntries}
	for ; len(args) > 0 && options[args[0]] != nil; args = args[1:] {
		*options[args[0]] = true
	}
	if len(args) != 1 || args[0] == "" || strings.HasPrefix(args[0], "-") {
		io.WriteString(stderr, usage)
		return 2
	}
	volume, _ := wal.StatVolume(args[0]) // without its size, the files have their usual sizes
	files, err := admin.FilesOf(args[0])
	if err == nil {
		c.Dir = wal.Dir{Path: args[0], FS: files, VolumeBytes: int64(volume.TotalBytes)}
		err = c.Run()
	}
	if err == nil {
		return 0
	}
	fmt.Fprintf(stderr, "redoubt-convert: %v\n", err)
	return exitCodeOf(err)
}

// exitCodeOf has the codes of redoubt. It shares no code with that program, whose codes may change.
func exitCodeOf(err error) int {
	switch {
	case errors.As(err, new(*wal.CorruptError)):
		return 74
	case errors.Is(err, fsm.ErrLevel), errors.Is(err, fsm.ErrOldLevel), errors.Is(err, fsm.ErrCommandsInLog),
		errors.Is(err, wal.ErrNewer):
		return 4
	case wal.IsFull(err):
		return 75
	case errors.Is(err, wal.ErrPoisoned), errors.Is(err, syscall.EIO), errors.Is(err, syscall.EROFS):
		return 74
	case errors.Is(err, machine.ErrDiverged):
		return 3
	}
	return 1
}
