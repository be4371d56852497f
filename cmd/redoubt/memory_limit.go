package main

import (
	"log/slog"
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"redoubt/config"
)

// limitMemory sets the memory limit of the Go runtime to nine tenths of the memory of the container
// or machine. Without it, the heap could double before the next collection, and the kernel would
// kill the node. GOMEMLIMIT and AUTOMEMLIMIT in the environment have priority.
func limitMemory(log *slog.Logger) {
	limit, err := memlimit.Set(memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)))
	if err != nil {
		log.Warn("no limit for the heap", "event", "memory", "err", err)
		return
	}
	log.Info("limit for the heap", "event", "memory", "bytes", limit)
}

// datasetFraction: by default, the data may use a quarter of the heap.
const datasetFraction = 4

// fitMemory derives the default of maxmemory from the heap limit. The rest of the heap is for the
// buffers of clients, the newest part of the log, pages that change while a snapshot is written,
// and garbage.
func fitMemory(c *config.Settings) {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		c.DefaultMemoryBytes = limit / datasetFraction
	}
	if c.Derives("maxmemory") {
		c.MaxMemoryBytes = c.DefaultMemoryBytes
	}
}
