package slow

import (
	"os"
	"testing"
)

// Test skips a test under -short, unless the variable TEST_SLOW is set. "make check" sets it.
func Test(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("TEST_SLOW") == "" {
		t.Skip(`it takes seconds: "make slow" runs it, and so does "go test" without -short`)
	}
}

// Nightly skips a test under -short. It is for long repetitions that reach no code which other tests miss.
func Nightly(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip(`it repeats much: "make nightly" runs it, and so does "go test" without -short`)
	}
}
