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
	used, peak, limit uint64 // for data; maxmemory is the limit
	allocated, heap   uint64 // of the Go runtime: in use, and in total
	resident          uint64 // of the whole process
	// How much more memory the process has than it uses:
	ratio  float64
	beyond int64
}

func (f *Figures) memory() memoryFigures {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}}
	metrics.Read(heap)
	m := memoryFigures{
		used: uint64(f.MemoryBytes), peak: uint64(max(f.MemoryBytes, f.Node.MemoryPeakBytes)), limit: uint64(f.Node.Store.Settings.MaxMemoryBytes()),
		allocated: heap[0].Value.Uint64(), heap: heap[1].Value.Uint64(), resident: residentBytes(),
	}
	m.ratio, m.beyond = float64(m.resident)/float64(m.allocated), int64(m.resident)-int64(m.allocated)
	return m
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
	p.field("mem_clients_normal", p.ClientMemoryBytes)
	p.field("mem_allocator", "go")
	p.bytes("used_memory_scripts", uint64(store.CodeBytes)) // their text, because only some compiled scripts are kept
	p.field("number_of_cached_scripts", store.Scripts)
	p.field("number_of_functions", store.Functions)
	p.field("number_of_libraries", store.Libraries)
}

// MemoryStats is MEMORY STATS.
func (f *Figures) MemoryStats() resp.Map {
	m, keys := f.memory(), f.Node.Store.Keys
	return resp.Map{
		"peak.allocated", m.peak,
		"total.allocated", m.used,
		"clients.normal", f.ClientMemoryBytes,
		"keys.count", keys,
		"keys.bytes-per-key", m.used / uint64(max(keys, 1)),
		"dataset.bytes", m.used,
		"dataset.percentage", 100 * float64(m.used) / float64(m.allocated),
		"peak.percentage", 100 * float64(m.used) / float64(max(m.peak, 1)),
		"allocator.allocated", m.allocated,
		"allocator.resident", m.heap,
		"fragmentation", m.ratio,
		"fragmentation.bytes", m.beyond,
	}
}

// MemoryDoctor gives advice to an operator.
func (f *Figures) MemoryDoctor() resp.Text {
	m := f.memory()
	var advice strings.Builder
	if m.limit > 0 && m.used > m.limit/10*9 {
		fmt.Fprintf(&advice, "The data takes %s of %s (maxmemory). Beyond it writes are refused or keys evicted: see maxmemory-policy.\n",
			humanBytes(m.used), humanBytes(m.limit))
	}
	if m.ratio > 2 && m.beyond > 256<<20 {
		fmt.Fprintf(&advice, "The process takes %s and uses %s. MEMORY PURGE returns the rest now; by itself that takes some minutes.\n",
			humanBytes(m.resident), humanBytes(m.allocated))
	}
	if clients := uint64(f.ClientMemoryBytes); clients > 64<<20 && clients > m.used {
		fmt.Fprintf(&advice, "Clients that do not read their replies, or send large requests, take %s. CLIENT LIST shows who.\n", humanBytes(clients))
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
		if d.Kind == metrics.KindUint64 && (strings.HasPrefix(d.Name, "/memory/") || strings.HasPrefix(d.Name, "/gc/")) {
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
