// Package access estimates when and how often keys were used, for eviction by LRU and LFU.
//
// Reads are not in the log, so this knowledge cannot be a part of the replicated state. Each node has a Table
// of its own. It records the accesses of the node's clients, and makes reports for the tables of the other
// nodes. Any report may be lost, repeated or late. The estimates are then worse, and nothing else.
//
// # The table
//
// The table is a set-associative cache: a key has one bucket, which is one cache line of eight cells. A full
// bucket forgets the key that would be evicted first. So the table needs to know nothing about deleted keys. A key
// without a cell counts as not used since its last change.
//
//	bits of a Hash    24 choose the page, and are the tag of the cell; 8 choose the bucket
//	bits of a cell    24 tag, 32 time, 8 counter
//
// The table grows and shrinks by one page at a time, with linear hashing (Litwin 1980). It has at most 12 bytes
// for each key, and no page before the first access.
//
// The counter of LFU is Redis's: it begins at 5, grows with the logarithm of the accesses, and falls with time.
//
// # Report
//
// A report has five bytes for each cell that has changed: the Hash, little endian, and the counter. It has no
// times, because the clocks of nodes differ. The receiver takes its own time, and the higher counter.
package access
