package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"
)

// The exit codes that docs/PROBLEMS.md promises.
const (
	exitOK      = 0
	exitError   = 1
	exitUsage   = 2
	exitRefused = 3
	exitLevel   = 4
	exitDisk    = 74
)

const envPassword = "REDOUBT_PASSWORD"

// runProgram runs redoubt and returns its exit code. The end of ctx is like Ctrl-C.
func runProgram(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	path, err := built()
	if err != nil {
		fmt.Fprintln(stderr, err)
		return -1
	}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Run(); cmd.ProcessState == nil {
		fmt.Fprintln(stderr, err)
	}
	return cmd.ProcessState.ExitCode()
}

func runCommand(ctx context.Context, name string, args []string, stdout, stderr io.Writer) int {
	return runProgram(ctx, append([]string{name}, args...), stdout, stderr)
}

func readFile(t testing.TB, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
