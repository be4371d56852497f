package stats

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"redoubt/resp"
)

// HotKeysOptions are those of HOTKEYS START.
type HotKeysOptions struct {
	ByCPU, ByNet bool
	Count        int64 // of the keys in a report
	Seconds      int64 // 0: until Stop
	SampleRatio  int64 // one of so many commands counts for its keys
}

// HotKeys finds the keys whose commands take the most time and bytes. Any goroutine may use it.
type HotKeys struct {
	HotKeysOptions
	began                      time.Time
	systemSeconds, userSeconds float64 // of the process, when it began

	mu              sync.Mutex
	end             time.Time // zero: none yet
	cpuNs, netBytes heaviest
	allNs, allBytes int64
	sampledBytes    int64
}

// NewHotKeys begins to count.
func NewHotKeys(o HotKeysOptions, now time.Time) *HotKeys {
	h := &HotKeys{HotKeysOptions: o, began: now, cpuNs: heaviest{}, netBytes: heaviest{}}
	h.systemSeconds, h.userSeconds = cpuSeconds()
	if o.Seconds > 0 {
		h.end = now.Add(time.Duration(o.Seconds) * time.Second)
	}
	return h
}

// IsActive reports whether it still counts. h may be nil.
func (h *HotKeys) IsActive(now time.Time) bool {
	if h == nil {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.isActive(now)
}

func (h *HotKeys) isActive(now time.Time) bool { return h.end.IsZero() || now.Before(h.end) }

// Stop ends the counting of an active h.
func (h *HotKeys) Stop(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.end = now
}

// Add counts a command. Its keys get equal shares.
func (h *HotKeys) Add(keys [][]byte, took time.Duration, netBytes int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.allNs += int64(took)
	h.allBytes += int64(netBytes)
	if rand.Int64N(h.SampleRatio) != 0 {
		return
	}
	h.sampledBytes += int64(netBytes)
	for _, key := range keys {
		if h.ByCPU {
			h.cpuNs.add(key, int64(took)/int64(len(keys)))
		}
		if h.ByNet {
			h.netBytes.add(key, int64(netBytes/len(keys)))
		}
	}
}

// Report returns the reply to HOTKEYS GET.
func (h *HotKeys) Report(now time.Time) any {
	const lastSlot = 16383
	h.mu.Lock()
	defer h.mu.Unlock()
	active, end := 1, now
	if !h.isActive(now) {
		active, end = 0, h.end
	}
	report := resp.Map{
		"tracking-active", active, "sample-ratio", h.SampleRatio, "selected-slots", [][]int{{0, lastSlot}},
		"all-commands-all-slots-us", h.allNs / 1000, "net-bytes-all-commands-all-slots", h.allBytes,
		"collection-start-time-unix-ms", h.began.UnixMilli(), "collection-duration-ms", end.Sub(h.began).Milliseconds(),
	}
	if h.ByCPU {
		system, user := cpuSeconds()
		report = append(report, "total-cpu-time-user-ms", int64(1000*(user-h.userSeconds)),
			"total-cpu-time-sys-ms", int64(1000*(system-h.systemSeconds)))
	}
	if h.ByNet {
		report = append(report, "total-net-bytes", h.sampledBytes)
	}
	if h.ByCPU {
		report = append(report, "by-cpu-time-us", h.cpuNs.top(h.Count, 1000))
	}
	if h.ByNet {
		report = append(report, "by-net-bytes", h.netBytes.top(h.Count, 1))
	}
	return []any{report}
}

// heaviest is the summary of Misra and Gries. It has each key with more than 2/maxHotKeys of all weight, and its sum
// lacks at most that much.
type heaviest map[string]*weight

type weight struct {
	sum    int64 // since the key came in
	credit int64 // the sum without what the key has paid to stay
}

// These bound a summary to about a megabyte.
const maxHotKeys, maxHotKeyBytes = 2048, 512

func (h heaviest) add(key []byte, n int64) {
	key = key[:min(len(key), maxHotKeyBytes)]
	w := h[string(key)]
	if w == nil {
		if len(h) == maxHotKeys {
			h.dropHalf()
		}
		w = new(weight)
		h[string(key)] = w
	}
	w.sum += n
	w.credit += n
}

func (h heaviest) dropHalf() {
	credits := make([]int64, 0, len(h))
	for _, w := range h {
		credits = append(credits, w.credit)
	}
	slices.Sort(credits)
	for key, w := range h {
		w.credit -= credits[len(credits)/2]
		if w.credit <= 0 {
			delete(h, key)
		}
	}
}

// top returns the heaviest keys, each followed by its sum in a unit, rounded up.
func (h heaviest) top(count, unit int64) []any {
	keys := slices.SortedFunc(maps.Keys(h), func(a, b string) int {
		return cmp.Or(cmp.Compare(h[b].sum, h[a].sum), cmp.Compare(a, b))
	})
	pairs := []any{}
	for _, key := range keys[:min(len(keys), int(count))] {
		pairs = append(pairs, key, (h[key].sum+unit-1)/unit)
	}
	return pairs
}
