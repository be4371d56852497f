// Package topk has the commands TOPK.*: the k most frequent items of a stream (HeavyKeeper; Gong and others, 2018).
//
// A sketch has depth rows of width buckets. An item has one bucket in each row. If another item owns that bucket, its
// count falls by one with the probability decay^count. So rare items lose their buckets, and frequent ones keep them.
// A min-heap has the k items with the highest counts. Hashes, the order of the heap and the RDB form are those of
// RedisBloom, so sketches can move between the two servers.
//
// The state of the random generator is a part of the value. So a copy that gets the same commands stays equal.
//
// # Value
//
// A value has items in the sense of package datatype. This package calls them parts, because its commands have items
// too. The name of a part is its number, in big endian. All other numbers are little endian.
//
//	head     part 0: k 4, width 4, depth 4, decay 8, generator 8
//	buckets  row by row, in parts of 256 bytes; for each: fingerprint 4, count 4
//	heap     in parts of 256 bytes; for each entry: fingerprint 4, count 4, slot 8
//	names    a part for each slot that has an item
//
// An entry keeps its slot when it moves in the heap, so no name moves.
package topk
