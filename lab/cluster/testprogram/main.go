package testprogram

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"
)

// RaceExitCode is the exit code of a process in which the race detector has found a data race.
const RaceExitCode = 66

// Main is the body of a TestMain. It is like Run, but the tests also fail if goroutines remain. Main
// does not return.
func Main(m *testing.M, path *string) {
	code := Run(m, path)
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// Run stores the path of the binary in path, runs the tests, and returns the code for os.Exit.
func Run(m *testing.M, path *string) int {
	if err := run(m.Run, path); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func run(tests func() int, path *string) error {
	dir, err := os.MkdirTemp("", "redoubt-test-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	*path, err = findOrBuild(dir)
	if err != nil {
		return err
	}
	// Each process adds its ID to log_path. By default, it would also wait a second when it ends.
	reports := filepath.Join(dir, "race")
	options := fmt.Sprintf("log_path=%s halt_on_error=1 exitcode=%d atexit_sleep_ms=0", reports, RaceExitCode)
	if err := os.Setenv("GORACE", options); err != nil {
		return err
	}
	if tests() != 0 {
		err = errors.New("tests have failed")
	}
	return errors.Join(err, readRaces(reports))
}

func findOrBuild(dir string) (path string, err error) {
	if given := os.Getenv("TEST_PROGRAM"); given != "" {
		return exec.LookPath(given)
	}
	path = filepath.Join(dir, "redoubt")
	if out, err := exec.Command("go", "build", "-o", path, "redoubt/cmd/redoubt").CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, nil
}

// readRaces returns the reports of the race detector as an error.
func readRaces(logPath string) error {
	files, err := filepath.Glob(logPath + ".*")
	errs := []error{err}
	for _, file := range files {
		report, err := os.ReadFile(file)
		errs = append(errs, err, fmt.Errorf("a process has a data race:\n%s", report))
	}
	return errors.Join(errs...)
}
