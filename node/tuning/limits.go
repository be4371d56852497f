package tuning

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/heap"
	"redoubt/internal/humanize"
	"redoubt/node/web"
	"redoubt/server"
	"redoubt/server/config"
)

// Fit adapts the settings to the processors, the open files, the volume and the memory of this process.
// It fails if the process may open too few files.
func Fit(c *config.Settings, log *slog.Logger) error {
	var files syscall.Rlimit // the Go runtime has already raised the soft limit to the hard one
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return fmt.Errorf("limit of open files: %w", err)
	}
	fitProcessors(c)
	if err := fitClients(c, uint64(files.Cur), log); err != nil {
		return err
	}
	var dataBytes int64
	if memoryBytes := memoryWithFiles(c); memoryBytes > 0 {
		dataBytes = shareWithFiles(c, memoryBytes)
	}
	LimitMemory(c.ProcessBytes, log)
	c.FitHeap(heap.LimitBytes())
	if c.HeapBytes > 0 && c.HeapBytes < fsm.HeapBytesOf(fsm.MinNodeBytes) {
		log.Warn("a node needs "+humanize.Bytes(fsm.MinNodeBytes)+" of memory: with less, heavy load can get it killed",
			"event", "memory")
	}
	c.FitVolume()
	if dataBytes > 0 {
		fitData(c, dataBytes, log)
	}
	return nil
}

// maxEventLoops limits the default. All loops share one applier. Eight are enough to keep it busy.
const maxEventLoops = 8

// fitProcessors derives the number of event loops, and raises GOMAXPROCS by the threads that wait in system
// calls: the loops and the log writer. If one of Go's processors is idle, such a thread keeps its own. Otherwise
// Go's monitor thread takes it away, and then wakes up every 20 µs. GOMAXPROCS in the environment has priority.
func fitProcessors(c *config.Settings) {
	processors, isFixed := runtime.GOMAXPROCS(0), os.Getenv("GOMAXPROCS") != ""
	if c.Derives("event-loops") {
		c.EventLoops = eventLoops(processors, isFixed)
	}
	if !isFixed {
		runtime.GOMAXPROCS(processors + c.EventLoops + 1)
	}
}

// eventLoops returns the default number of loops. A busy loop on the only processor would let the log writer
// and the connections to other nodes run only every 10 ms.
func eventLoops(processors int, isFixed bool) int {
	if processors == 1 && !isFixed {
		return 1
	}
	return min(processors/2, maxEventLoops)
}

// File descriptors that a node needs besides the connections of its clients: for its files and
// listeners, for nodes that have not authenticated yet, and six connections to each of ten
// members.
const (
	ownFiles  = 64
	peerFiles = 128 + 6*10
)

// fitClients lowers maxclients to what the limit of open files allows, as Redis does. Without a
// free descriptor, a client is only refused, but a node that cannot open its log must wait.
func fitClients(c *config.Settings, limit uint64, log *slog.Logger) error {
	own := uint64(ownFiles + peerFiles + server.SpareFiles)
	if c.HTTPAddr != "" {
		own += web.MaxConns
	}
	if limit <= own {
		return fmt.Errorf("the limit of %d open files (ulimit -n) is too low: "+
			"the node itself needs %d, and one more for each client", limit, own)
	}
	left := min(limit-own, math.MaxInt-server.SpareFiles)
	c.MaxConnections = int(left) + server.SpareFiles
	if left < uint64(c.MaxClients) {
		log.Warn("maxclients lowered because of the limit of open files (ulimit -n)", "event", "config",
			"maxclients", left, "wanted", c.MaxClients, "limit", limit)
		c.MaxClients = int(left)
	}
	return nil
}

const (
	minHeadroomBytes = 8 << 20
	headroomFraction = 8 // of the heap
	gcCheckInterval  = time.Second

	// A node that allocates fast gets more headroom, so that it collects only busyCollections times in an interval.
	busyCollections      = 8
	maxBusyHeadroomBytes = 64 << 20
)

// PaceGC makes the garbage collector run when the garbage reaches an eighth of the heap, or 8
// MB. By default Go waits until the heap has doubled. Collections are cheap here, because most of
// the heap has no pointers. But each takes milliseconds, and large values fill 8 MB just as fast. So the
// headroom also follows the allocations. GOGC in the environment has priority. PaceGC returns when ctx ends.
func PaceGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	plan := fsm.PlanMemory(heap.LimitBytes())
	var busyBytes, allocatedBytes int64
	for set := 100; ctx.Err() == nil; {
		newBytes := heap.Runtime{}.Usage().AllocatedBytes - allocatedBytes
		allocatedBytes += newBytes
		busyBytes = busyHeadroomBytes(plan, busyBytes, newBytes)
		live, _ := heap.Live()
		if percent := gcPercent(uint64(live), uint64(busyBytes)); percent < set*9/10 || percent > set*11/10 {
			debug.SetGCPercent(percent)
			set = percent
		}
		_ = await.Time(ctx, gcCheckInterval)
	}
}

// busyHeadroomBytes returns the headroom after an interval in which the node has allocated newBytes. It stays within
// the plan, and falls by at most half, because load comes in bursts.
func busyHeadroomBytes(plan fsm.MemoryPlan, earlierBytes, newBytes int64) int64 {
	bytes := min(max(newBytes/busyCollections, earlierBytes/2), maxBusyHeadroomBytes)
	if plan.HeapBytes > 0 {
		return min(bytes, plan.GarbageBytes())
	}
	return bytes
}

// gcPercent returns by how much a heap with this many live bytes may grow until the next
// collection.
func gcPercent(liveBytes, busyBytes uint64) int {
	headroomBytes := max(minHeadroomBytes, liveBytes/headroomFraction, busyBytes)
	return int(100 * headroomBytes / max(liveBytes, minHeadroomBytes/4))
}
