package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"

	"redoubt/internal/await"
	"redoubt/lab/cluster/testprogram"

	"github.com/redis/go-redis/v9"
)

// program is the path of redoubt.
var program string

func TestMain(m *testing.M) {
	redis.SetLogger(quiet{}) // broken connections are normal, because nodes are killed
	os.Exit(testprogram.Run(m, &program))
}

// quiet suppresses the messages of go-redis about broken connections.
type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}

// nightly leaves a test to "make nightly", because it takes long or needs a large tool.
func nightly(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
}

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
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = await.Patience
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
