// Command instructions is the gate against slowness. It counts the processor's instructions and the allocated bytes
// for each request of some loads, with valgrind. So a busy machine does not change the result.
// docs/dev/TESTING.md says how to use it.
//
// One process runs all rows on an fsm.Store. Callgrind writes its counts whenever that process enters a marker, so
// the start and the filling do not count. The collector and signals are off, because they come at other moments in
// each run.
//
// It cannot see misses of the cache, the kernel and the collector. Valgrind has no instructions for SHA and
// AVX-512, so SHA-1 counts far more than it costs. A whole node is no gate: its ticks follow the clock, which
// valgrind and a busy machine stretch.
package main
