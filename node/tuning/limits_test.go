package tuning

import (
	"log/slog"
	"math"
	"runtime/debug"
	"strings"
	"testing"

	machine "github.com/pbnjay/memory"

	"redoubt/fsm"
	"redoubt/internal/heap"
	"redoubt/server/config"
)

func load(t *testing.T, args ...string) *config.Settings {
	t.Helper()
	c, err := config.Load(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestHeapHasALimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	const mb = 1 << 20
	limit := func(ofEnvironment, processBytes int64) int64 {
		debug.SetMemoryLimit(ofEnvironment) // the runtime reads GOMEMLIMIT only at its start
		LimitMemory(processBytes, slog.New(slog.DiscardHandler))
		return debug.SetMemoryLimit(-1)
	}
	t.Setenv("GOMEMLIMIT", "")
	if got := limit(math.MaxInt64, 0); got < 100*mb || got > int64(machine.TotalMemory()) {
		t.Errorf("the limit is %d by default", got)
	}
	t.Setenv("GOMEMLIMIT", "is set")
	for _, test := range []struct{ ofEnvironment, processBytes, want int64 }{
		{math.MaxInt64, 0, math.MaxInt64}, {1 << 50, 0, 1 << 50}, {1 << 50, 200 * mb, 180 * mb}, {150 * mb, 200 * mb, 150 * mb},
	} {
		if got := limit(test.ofEnvironment, test.processBytes); got != test.want {
			t.Errorf("%+v: the limit is %d", test, got)
		}
	}
}

// The data may use a part of the heap, so that writes are refused before the kernel kills the node.
// An explicit maxmemory has priority, also 0.
func TestMaxmemoryFitsTheMemory(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	for _, c := range []struct {
		heap int64
		args []string
		want int64
	}{
		{400 << 20, nil, 100 << 20},
		{math.MaxInt64, nil, 0},
		{400 << 20, []string{"--maxmemory", "0"}, 0},
		{400 << 20, []string{"--maxmemory", "1gb"}, 1 << 30},
	} {
		debug.SetMemoryLimit(c.heap)
		got := load(t, c.args...)
		got.FitHeap(heap.LimitBytes())
		if got.MaxMemoryBytes != c.want {
			t.Errorf("a heap of %d and %q: maxmemory is %d, want %d", c.heap, c.args, got.MaxMemoryBytes, c.want)
		}
	}
}

func TestHeadroomFollowsTheHeap(t *testing.T) {
	for liveMB, wantMB := range map[uint64]uint64{8: 8, 60: 8, 400: 50, 8000: 1000} {
		if got := liveMB * uint64(gcPercent(liveMB<<20, 0)) / 100; got < wantMB*9/10 || got > wantMB {
			t.Errorf("a heap of %d MB may grow by %d MB, want %d", liveMB, got, wantMB)
		}
	}
}

func TestHeadroomFollowsTheAllocations(t *testing.T) {
	for _, tt := range []struct{ heapMB, earlierMB, newMB, wantMB int64 }{
		{0, 0, 10, 8},
		{0, 0, 320, 40},
		{0, 0, 5000, 64},
		{0, 64, 0, 32},
		{512, 0, 5000, 32},
		{115, 0, 5000, 11},
	} {
		const liveMB = 50
		busyBytes := busyHeadroomBytes(fsm.PlanMemory(tt.heapMB<<20), tt.earlierMB<<20, tt.newMB<<20)
		if got := int64(liveMB * gcPercent(liveMB<<20, uint64(busyBytes)) / 100); got != tt.wantMB {
			t.Errorf("%+v: the heap may grow by %d MB", tt, got)
		}
	}
}

// Clients can use the open files that the node itself does not need.
func TestClientsFitTheOpenFiles(t *testing.T) {
	for _, tt := range []struct {
		args  string
		limit uint64
		want  int // 0 if the node does not start
		log   string
	}{
		{"", math.MaxUint64, 10000, ""},
		{"", 20000, 10000, ""},
		{"", 10828, 10000, ""},
		{"", 10827, 9999, "maxclients=9999 wanted=10000 limit=10827"},
		{"", 1024, 196, "maxclients=196 wanted=10000 limit=1024"},
		{"--http-addr=", 1024, 708, "maxclients=708 wanted=10000 limit=1024"},
		{"--maxclients 100", 1024, 100, ""},
		{"", 829, 1, "maxclients=1 wanted=10000 limit=829"},
		{"", 828, 0, ""},
	} {
		c := load(t, strings.Fields(tt.args)...)
		var text strings.Builder
		err := fitClients(c, tt.limit, slog.New(slog.NewTextHandler(&text, nil)))
		if started := err == nil; started != (tt.want > 0) || started && c.MaxClients != tt.want {
			t.Errorf("%q with %d open files: maxclients %d, %v, want %d", tt.args, tt.limit, c.MaxClients, err, tt.want)
		}
		if !strings.Contains(text.String(), tt.log) || (text.Len() > 0) != (tt.log != "") {
			t.Errorf("%q with %d open files: logged %q, want %q", tt.args, tt.limit, text.String(), tt.log)
		}
	}
}

func TestEventLoopsLeaveAProcessorForTheRest(t *testing.T) {
	for _, c := range []struct {
		processors int
		isFixed    bool
		want       int
	}{{1, true, 0}, {1, false, 1}, {2, true, 1}, {3, false, 1}, {4, true, 2}, {16, false, 8}, {192, false, 8}} {
		if got := eventLoops(c.processors, c.isFixed); got != c.want {
			t.Errorf("%+v: %d loops", c, got)
		}
	}
}
