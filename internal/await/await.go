package await

import (
	"context"
	"fmt"
	"time"
)

const (
	// Patience is how long a test waits for anything that must happen. It is far beyond what
	// that takes, even with the race detector on a busy machine.
	Patience = 2 * time.Minute

	pollEvery = 5 * time.Millisecond
)

// T is the part of [testing.TB] that Until needs. The program contains this package, and must
// not contain package testing.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Until returns when the condition is true. The test fails if that takes longer than Patience.
func Until(t T, what string, condition func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if Done(ctx, what, func() (bool, error) { return condition(), nil }) != nil {
		t.Fatalf("waited %v for: %s", Patience, what)
	}
}

// Done calls check until that returns true, which gives nil, or an error, which it returns. If ctx
// ends first, the error describes the condition.
func Done(ctx context.Context, what string, check func() (bool, error)) error {
	poll := time.NewTicker(pollEvery)
	defer poll.Stop()
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waited for %s: %w", what, context.Cause(ctx))
		case <-poll.C:
		}
	}
}

// Time waits for a duration. It returns the error of ctx if that ends first.
func Time(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// IsClosed reports whether a channel that carries no values is closed. It does not wait.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
