package tuning

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"time"

	machine "github.com/pbnjay/memory"
	"github.com/prometheus/procfs"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/cgroup"
	"redoubt/internal/heap"
	"redoubt/internal/humanize"
	"redoubt/replica/memory"
)

// The account is read so often that others cannot take the free memory in between, even at growthBytesPerMs.
const (
	growthBytesPerMs                 = 512 << 10
	minAccountPause, maxAccountPause = 10 * time.Millisecond, time.Second
)

// container finds the limits of the heap.
type container struct {
	group        cgroup.Group
	machineBytes int64 // 0: not known
	fixedBytes   int64 // the heap by GOMEMLIMIT, or 0
	processBytes int64 // max-process-memory, or 0
}

func findContainer(processBytes int64) container {
	c := container{cgroup.Find(procfs.DefaultMountPoint), int64(machine.TotalMemory()), 0, processBytes}
	if os.Getenv("GOMEMLIMIT") != "" {
		c.fixedBytes = debug.SetMemoryLimit(-1)
	}
	return c
}

func (c container) account() cgroup.Account {
	return c.group.Read(cmp.Or(c.machineBytes, math.MaxInt64))
}

// limits also returns how much memory others can take before the kernel steps in.
func (c container) limits() (l memory.Limits, marginBytes int64) {
	account := c.account()
	memoryBytes := cmp.Or(account.LimitBytes, c.machineBytes, math.MaxInt64)
	l.PlanBytes = cmp.Or(c.fixedBytes, fsm.HeapBytesOf(memoryBytes))
	if c.processBytes > 0 {
		l.PlanBytes = min(l.PlanBytes, fsm.HeapBytesOf(c.processBytes))
	}
	l.LeftBytes, l.SocketBytes = fsm.UsableBytesOf(memoryBytes)-account.OthersBytes, account.SocketBytes
	return l, memoryBytes - account.OthersBytes - heap.Runtime{}.Usage().UsedBytes
}

// LimitMemory sets the memory limit of the Go runtime to nine tenths of the memory of the container or machine.
// Without it, the heap could double before the next collection, and the kernel would kill the process. GOMEMLIMIT in
// the environment has priority. processBytes lowers the result of both, unless it is 0.
func LimitMemory(processBytes int64, log *slog.Logger) {
	l, _ := findContainer(processBytes).limits()
	debug.SetMemoryLimit(l.PlanBytes)
	log.Info("the node may use up to "+humanize.Bytes(l.PlanBytes)+" of memory", "event", "memory", "bytes", l.PlanBytes)
}

// FollowMemory returns a function that keeps a heap within its container until ctx ends. Call FollowMemory before
// anything but LimitMemory has changed the limit of the runtime.
func FollowMemory(processBytes int64, log *slog.Logger) func(context.Context, *memory.Heap) {
	c := findContainer(processBytes)
	return func(ctx context.Context, h *memory.Heap) {
		for ctx.Err() == nil {
			l, marginBytes := c.limits()
			if before := h.Plan().HeapBytes; before > 0 && before != l.PlanBytes {
				log.Info("the limit of the container has changed: the node may use up to "+
					humanize.Bytes(l.PlanBytes)+" of memory", "event", "memory", "bytes", l.PlanBytes)
			}
			h.SetLimits(l)
			pause := time.Duration(min(marginBytes/growthBytesPerMs, maxAccountPause.Milliseconds())) * time.Millisecond
			_ = await.Time(ctx, max(pause, minAccountPause))
		}
	}
}
