// Package metrics has the Prometheus series that are counted where they happen. Package web serves them.
//
// # Two kinds of series
//
// Events are counted where they happen: [New] registers counters and histograms and returns
// them in one struct per area ([Server], [Raft], [Peers], [WAL], [Snapshot]). The current
// state, such as roles, indexes and sizes, is read at each scrape, see [RegisterScraped].
// Package stats has the table of these series. Counts that are kept anyway, such as those of
// INFO, are also read at each scrape, so that nothing is counted twice.
//
// # Rules
//
//  1. The registry is always a parameter. There is no default registry, no global collector and
//     no init function, so two nodes in one process do not affect each other.
//  2. Names begin with redoubt_ and contain the base unit. Counters end in _total. If
//     redis_exporter has a series with the same meaning, the rest of the name is the same.
//  3. Clients cannot create label values: no label contains a key, an address or an unknown
//     command name.
//  4. If all values of a label are known, all its series exist from the start with the value 0.
//     Otherwise the first event would look like the start of a new series.
//  5. Every histogram has classic buckets and also a native histogram, see [Histogram].
//
// stats.Catalogue lists all series; docs/SETTINGS.md is generated from it.
//
// [Histogram] is our own, and Prometheus's library only exports it. It counts all commands of a pipeline at once.
package metrics
