// Package stats collects the figures of a node about itself, and renders them. It knows no connection.
// The handlers in package server only parse the arguments and call it.
//
//   - [Counters] count connections, bytes, commands and errors. [Slowlog] and [LatencyMonitor] keep
//     what took long, and [HotKeys] the busiest keys.
//   - [Figures] describe the node at one moment. INFO, ROLE, MEMORY and the series of a scrape are
//     rendered from them.
//   - [Client] describes a connection, for CLIENT LIST and CLIENT KILL.
//
// A number is counted once. CONFIG RESETSTAT only records its current value, because Prometheus would
// take a smaller one for a restart.
//
// Replies are values for [resp.AppendAny].
package stats
