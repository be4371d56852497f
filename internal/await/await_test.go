package await

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// failure is a test that fails with a text.
type failure string

func (f *failure) Helper() {}

func (f *failure) Fatalf(format string, args ...any) { *f = failure(fmt.Sprintf(format, args...)) }

func TestUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, f := time.Now(), failure("")
		Until(&f, "a second later", func() bool { return time.Since(began) >= time.Second })
		if took := time.Since(began); f != "" || took > time.Second+pollEvery {
			t.Errorf("waited %v for a second, %q", took, f)
		}
		Until(&f, "a leader", func() bool { return false })
		if f != "waited 2m0s for: a leader" {
			t.Errorf("the test fails with %q", f)
		}
	})
}

func TestDone(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := Done(ctx, "a leader", func() (bool, error) { return false, nil })
	if fmt.Sprint(err) != "waited for a leader: context canceled" {
		t.Errorf("got %v", err)
	}
}
