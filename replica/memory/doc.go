// Package memory keeps a node within its memory.
//
//	heap.go    the limit, the size of the pool, and room for an allocation
//	guard.go   what happens when the heap has no room
//	input.go   no new input while the heap is over its limit
//	budget.go  the memory of all connections
//	gate.go    input for code that does not count its memory: TLS and HTTP
//	views.go   readers of old states, which hold replaced pages
//	gaps.go    when the keyspace defragments itself
//
// fsm.MemoryPlan gives each part of a node a share. Most parts use little of theirs most of the time. Only the cache of
// cold values borrows the rest, because only the cache can give it back at any moment. The pool is the memory of that
// cache and of the pages of the keyspace.
//
// The Heap does not add up estimates. After each garbage collection it reads what is really in use, with the gaps
// between objects and with all that nobody counts. Its limit falls when others in the container need memory.
//
// An allocation that would pass the limit waits for a collection. Go's pacer acts only afterwards, and one reply can be
// twice the margin between the heap and the memory.
package memory
