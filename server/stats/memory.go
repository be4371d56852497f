package stats

import (
	"fmt"
	"runtime/metrics"
	"strings"

	"github.com/pbnjay/memory"

	"redoubt/resp"
)

// memoryFigures describes how the node uses its memory, in bytes.
type memoryFigures struct {
	used, peak, limit uint64 // for data; the limit is the one that binds
	allocated, heap   uint64 // of the Go runtime: in use, and in total
	active            uint64 // allocated, and the gaps between the objects
	resident          uint64 // of the whole process
	// How much more memory the process has than it uses:
	ratio  float64
	beyond int64
}

func (f *Figures) memory() memoryFigures {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"}}
	metrics.Read(heap)
	m := memoryFigures{
		used:      uint64(f.Fullness.UsedBytes),
		peak:      uint64(max(f.Fullness.UsedBytes, f.Node.MemoryPeakBytes)),
		limit:     uint64(f.Fullness.LimitBytes),
		allocated: heap[0].Value.Uint64(),
		heap:      heap[1].Value.Uint64(),
		resident:  residentBytes(),
	}
	m.active = m.allocated + heap[2].Value.Uint64()
	m.ratio, m.beyond = excess(m.resident, m.allocated)
	return m
}

// excess says how much larger outer is than inner.
func excess(outer, inner uint64) (ratio float64, bytes int64) {
	return float64(outer) / float64(inner), int64(outer) - int64(inner)
}

// infoMemory writes the section memory. The allocator_ fields describe the Go runtime.
func infoMemory(p *page) {
	m, store := p.memory(), &p.Node.Store
	p.bytes("used_memory", m.used)
	p.bytes("used_memory_rss", m.resident)
	p.bytes("used_memory_peak", m.peak)
	p.field("used_memory_peak_perc", fmt.Sprintf("%.2f%%", 100*float64(m.used)/float64(max(m.peak, 1))))
	p.field("used_memory_dataset", m.used)
	p.bytes("total_system_memory", memory.TotalMemory())
	p.field("allocator_allocated", m.allocated)
	p.field("allocator_resident", m.heap)
	p.field("mem_fragmentation_ratio", fmt.Sprintf("%.2f", m.ratio))
	p.field("mem_fragmentation_bytes", m.beyond)
	p.bytes("maxmemory", m.limit)
	p.field("maxmemory_policy", store.Settings.MaxMemoryPolicy())
	p.bytes("maxmemory_setting", uint64(store.Settings.MaxMemoryBytes()))
	p.bytes("used_memory_pinned", uint64(store.PinnedBytes))
	p.bytes("maxmemory_pinned", uint64(store.Settings.MaxPinnedBytes()))
	p.bytes("used_memory_cold", uint64(store.ColdBytes))
	p.field("mem_value_cache", p.Node.Values.CacheBytes)
	p.field("value_files", p.Node.Values.Files)
	p.field("value_files_bytes", p.Node.Values.FileBytes)
	p.field("value_cache_hits", p.Node.Values.Hits)
	p.field("value_cache_misses", p.Node.Values.Misses)
	p.field("value_blocking_reads", store.ColdWaits)
	p.field("value_written_bytes", p.Node.Values.WrittenBytes)
	p.field("value_compacted_bytes", p.Node.Values.CompactedBytes)
	p.field("mem_clients_normal", p.ClientMemoryBytes)
	p.field("mem_access_table", store.AccessTableBytes)
	p.field("mem_allocator", "go")
	p.bytes("used_memory_scripts", uint64(store.CodeBytes)) // their text, because only some compiled scripts are kept
	p.field("number_of_cached_scripts", store.Scripts)
	p.field("number_of_functions", store.Functions)
	p.field("number_of_libraries", store.Libraries)
}

// MemoryStats is MEMORY STATS. It has all fields of Redis, because typed clients expect them.
// total.allocated counts only data, so the fields for the buffers of Redis are 0.
func (f *Figures) MemoryStats() resp.Map {
	m, keys := f.memory(), f.Node.Store.Keys
	gapsRatio, gaps := excess(m.active, m.allocated)
	heapRatio, heap := excess(m.heap, m.active)
	processRatio, process := excess(m.resident, m.heap)
	return resp.Map{
		"peak.allocated", m.peak,
		"total.allocated", m.used,
		"startup.allocated", 0,
		"replication.backlog", 0,
		"clients.slaves", 0,
		"clients.normal", f.ClientMemoryBytes,
		"cluster.links", 0,
		"aof.buffer", 0,
		"lua.caches", uint64(f.Node.Store.CodeBytes), // also of functions
		"functions.caches", 0,
		"overhead.total", 0,
		"keys.count", keys,
		"keys.bytes-per-key", m.used / uint64(max(keys, 1)),
		"dataset.bytes", m.used,
		"dataset.percentage", 100 * float64(m.used) / float64(m.allocated),
		"peak.percentage", 100 * float64(m.used) / float64(max(m.peak, 1)),
		"allocator.allocated", m.allocated,
		"allocator.active", m.active,
		"allocator.resident", m.heap,
		"allocator-fragmentation.ratio", gapsRatio,
		"allocator-fragmentation.bytes", gaps,
		"allocator-rss.ratio", heapRatio,
		"allocator-rss.bytes", heap,
		"rss-overhead.ratio", processRatio,
		"rss-overhead.bytes", process,
		"fragmentation", m.ratio,
		"fragmentation.bytes", m.beyond,
	}
}

// MemoryDoctor gives advice to an operator.
func (f *Figures) MemoryDoctor() resp.Text {
	m := f.memory()
	var advice strings.Builder
	if m.limit > 0 && m.used > m.limit/10*9 {
		fmt.Fprintf(&advice,
			"The data takes %s of %s (maxmemory). Beyond it writes are refused or keys evicted: see maxmemory-policy.\n",
			humanBytes(m.used), humanBytes(m.limit))
		if f.Fullness.IsByPinned {
			advice.WriteString("Keys and short values set this limit, because they cannot leave the memory. " +
				"A higher maxmemory does not help: delete keys, or give all members more memory.\n")
		}
	}
	if m.ratio > 2 && m.beyond > 256<<20 {
		fmt.Fprintf(&advice,
			"The process takes %s and uses %s. MEMORY PURGE returns the rest now; by itself that takes some minutes.\n",
			humanBytes(m.resident), humanBytes(m.allocated))
	}
	if clients := uint64(f.ClientMemoryBytes); clients > 64<<20 && clients > m.used {
		fmt.Fprintf(&advice,
			"Clients that do not read their replies, or send large requests, take %s. CLIENT LIST shows who.\n",
			humanBytes(clients))
	}
	if advice.Len() == 0 {
		advice.WriteString("Nothing is wrong with the memory of this node.\n")
	}
	return resp.Text(advice.String())
}

// MallocStats lists the memory statistics of the Go runtime.
func MallocStats() resp.Text {
	var samples []metrics.Sample
	for _, d := range metrics.All() {
		if d.Kind == metrics.KindUint64 &&
			(strings.HasPrefix(d.Name, "/memory/") || strings.HasPrefix(d.Name, "/gc/")) {
			samples = append(samples, metrics.Sample{Name: d.Name})
		}
	}
	metrics.Read(samples)
	var text strings.Builder
	for _, s := range samples {
		fmt.Fprintf(&text, "%s %d\n", s.Name, s.Value.Uint64())
	}
	return resp.Text(text.String())
}
