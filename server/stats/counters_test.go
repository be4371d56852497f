package stats

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/metrics"
	"redoubt/resp"
)

func TestErrorCodesAreBounded(t *testing.T) {
	c := NewCounters(metrics.New(prometheus.NewRegistry()).Server)
	for i := range 10 * maxErrorCodes {
		c.Error(resp.AppendError(nil, fmt.Sprintf("CODE%d text", i)))
	}
	if len(c.errorCodes) != maxErrorCodes || c.errors != 10*maxErrorCodes {
		t.Errorf("%d codes, %d errors", len(c.errorCodes), c.errors)
	}
}

func TestRecentHasOnlyTheNewestReadsAndWrites(t *testing.T) {
	c := NewCounters(metrics.New(prometheus.NewRegistry()).Server)
	get, set, info := c.NewCommand(registry.Commands.Lookup([]byte("get"))), c.NewCommand(registry.Commands.Lookup([]byte("set"))), c.NewCommand(registry.Commands.Lookup([]byte("info")))
	now := time.Unix(1000, 0)
	want := func(later time.Duration, ops float64, p50, p99 time.Duration) {
		t.Helper()
		now = now.Add(later)
		if got := c.Recent(now); got.OpsPerSecond != ops || got.P50 < p50 || got.P50 > p50*5/4 || got.P99 < p99 || got.P99 > p99*5/4 {
			t.Errorf("got %+v, want %v per second, and %v and %v or up to a quarter more", got, ops, p50, p99)
		}
	}
	get.Add(50, 0, 0, 40*time.Microsecond)
	set.Add(50, 0, 0, 90*time.Microsecond)
	info.Add(1000, 0, 0, time.Second)
	want(0, 0, 40*time.Microsecond, 90*time.Microsecond)
	set.Add(98, 0, 0, 300*time.Microsecond)
	set.Add(2, 0, 0, 10*time.Second)
	want(minWindow/2, 0, 40*time.Microsecond, 90*time.Microsecond)
	want(2*time.Second-minWindow/2, 50, 300*time.Microsecond, 10*time.Second)
	want(time.Second, 0, 0, 0)
	c.Reset(fsm.Stats{})
	get.Add(1, 0, 0, time.Millisecond)
	want(0, 0, time.Millisecond, time.Millisecond)
}

func TestRepeatedLimits(t *testing.T) {
	c := NewCounters(metrics.New(prometheus.NewRegistry()).Server)
	for i, want := range []string{"[]", "[]", "[command-max-steps proto-max-bulk-len]"} {
		for _, text := range []string{resp.ErrTooManySteps, resp.ArgumentTooLong(2, 1), resp.ErrSyntax, resp.ErrOOM} {
			c.Error(resp.AppendError(nil, text))
		}
		if got := fmt.Sprint(c.RepeatedLimits(time.Now())); got != want {
			t.Errorf("after %d hits: %s, want %s", i+1, got, want)
		}
	}
	if got := c.RepeatedLimits(time.Now().Add(LimitWindow)); got != nil {
		t.Errorf("later: %s", got)
	}
}
