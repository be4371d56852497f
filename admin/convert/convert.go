package convert

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
)

// Name is that of the program's file.
const Name = "redoubt-convert"

// ExitVersion is the exit code for data that need another release.
const ExitVersion = 4

// Error says why data were not converted.
type Error struct {
	ExitCode int // each has the same meaning as for redoubt
	Text     string
}

func (e *Error) Error() string { return e.Text }

// ErrMissing is the error of Find.
var ErrMissing = &Error{ExitVersion, "the data have a log of commands, which only " + Name + " can read, " +
	"and that program is neither beside this one nor in PATH: install it from any package of redoubt, " +
	"or build it with make converter (docs/operations/UPGRADE.md)"}

// Converter is the program and its settings.
type Converter struct {
	// IgnoresHashes lets it go on if the log has another hash than the replay. The new log then has that hash too.
	IgnoresHashes bool
	// AllowsLongEntries lets it write entries that the smallest node of the cluster could not have held.
	AllowsLongEntries bool
	// HeapBytes limits the memory of both processes; 0: the converter asks the cgroup.
	HeapBytes int64

	path string
}

// Find looks for the program beside the running one, and then in PATH.
func Find() (*Converter, error) {
	names := []string{Name}
	if self, err := os.Executable(); err == nil {
		if real, err := filepath.EvalSymlinks(self); err == nil { // macOS returns a link, such as redis-server
			names = []string{filepath.Join(filepath.Dir(real), Name), Name}
		}
	}
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return &Converter{path: path}, nil
		}
	}
	return nil, ErrMissing
}

// Run converts a directory, if it needs that. It kills the program when ctx ends, and returns after its end.
func (c *Converter) Run(ctx context.Context, dir string) error {
	dir, err := filepath.Abs(dir) // so that it cannot look like a flag
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, c.path)
	if c.IgnoresHashes {
		cmd.Args = append(cmd.Args, "--ignore-hashes")
	}
	if c.AllowsLongEntries {
		cmd.Args = append(cmd.Args, "--allow-long-entries")
	}
	cmd.Args = append(cmd.Args, dir)
	debug.FreeOSMemory()
	if c.HeapBytes > 0 {
		cmd.Env = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", c.HeapBytes-c.keptBytes()))
	}
	cmd.SysProcAttr = endsWithThread()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	out, err := cmd.CombinedOutput()
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	switch said := strings.TrimSpace(string(out)); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case hasExited && exit.ExitCode() > 0 && said != "":
		return &Error{exit.ExitCode(), said}
	}
	return &Error{1, fmt.Sprintf("%s: %v", c.path, err)}
}

// keptBytes is the memory of this process. A program that embeds a node may have any amount for other purposes.
func (c *Converter) keptBytes() int64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return min(int64(m.Sys-m.HeapReleased), c.HeapBytes/8)
}
