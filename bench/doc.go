// Package bench measures redoubt, Redis and other servers that use RESP. It has a load generator, and
// a report that compares several systems.
//
// # What a run counts
//
// [Run] sends requests and counts the outcome of each. Sent is the sum of OK, Uncertain and all
// Errors:
//
//   - OK: the reply was as expected. Only these requests count as throughput and have a latency.
//   - Uncertain: the reply was -UNCERTAIN.
//   - Errors: another error reply, an unexpected reply, or no reply.
//
// Throughput is calculated over the whole planned duration, even if the server stopped replying before
// the end. No request is ever repeated.
//
// # Closed and open loop
//
// Without a rate, the loop is closed. Each connection sends a batch of Pipeline requests, and the next
// batch after all replies. The load adapts to the server. This finds the highest throughput, but the
// latencies are too low: while the server is stopped, no requests are sent that would measure it
// (coordinated omission).
//
// With a rate, the loop is open. Each request has a time at which it is due, and its latency counts
// from that time, even if it is sent later. A connection has only one batch in flight. Requests that
// become due during that time wait, and then up to Pipeline of them are sent together. Requests that
// could not be sent within Timeout after the end are reported as Unsent.
//
// With Options.NoWait, a connection sends each request when it is due, and may have many in flight.
// Libraries do this if all threads of an application share one connection.
//
// With Options.Compat, the same requests are sent through go-redis, without retries.
//
// # Comparison
//
// [RunSuite] starts redoubt and Redis as separate processes and runs the same workloads on each of
// them in turn. [Suite.Markdown] writes the report. [RunDisk] does the same for data that are larger
// than the memory.
//
// [RunApps], [RunZones] and [RunShapes] each measure one [Table]: the CPU time for what applications
// send, the latency across zones, and the memory for small collections. Each row has new servers,
// which take turns.
//
// During a Run there is one goroutine per connection, or two with NoWait. The suite runs its processes
// with package cluster. All of them end before the call returns.
package bench
