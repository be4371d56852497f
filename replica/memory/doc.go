// Package memory keeps a node within its heap.
//
//	heap.go          the size of the pool, and the one place that makes room
//	gaps.go          when the keyspace defragments itself
//	semaphore.go     bytes in flight
//	backpressure.go  no new input while the heap is over its limit
//	gate.go          input for code that does not count its memory: TLS and HTTP
//
// fsm.MemoryPlan gives each part of a node a share. Most parts use little of theirs most of the time. So the pool gets
// all that is free: it has the pages of the keyspace, and the cache of cold values has what they leave of it. The pages
// always leave the shares of commands and of bytes in flight, because only the cache can give way at any moment.
//
// The Heap does not add up estimates. After each garbage collection it reads what is really in use, with the gaps
// between objects and with all that nobody counts. When others need memory, it gets that in this order:
//
//  1. The cache drops values.
//  2. While a snapshot runs, writes wait for it. It frees the pages that they have copied.
//  3. The keyspace spills values. A write cannot wait for that: a large one ends here (fsm/guard.go).
//  4. Exports end, and the largest clients beyond their share are closed.
//  5. If that was in vain, each client counts with the most that it has ever held. Connections with much
//     unfinished input are closed.
//  6. While the applier is blocked, the node takes no input beyond its limit.
//
// # Why things wait
//
//   - An allocation that would pass the limit waits for a collection. Go's pacer acts only afterwards, and one reply
//     can be twice the margin between the heap and the memory.
//   - Writes wait for a snapshot because random writes copy all pages within moments. A spill would free nothing: the
//     snapshot still holds the page. Clients may then wait 30 s beyond their timeout.
//   - Three sizes of requests, reports and the feed have a semaphore each. With one for all, a pipeline would wait for
//     an upload of 100 MB, and INFO for a slow disk.
//   - After 5 s, a semaphore serves its oldest and its newest client in turns. A full socket hides that its client has
//     left, and a timeout would also close those that still wait.
package memory
