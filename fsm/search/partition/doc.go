// Package partition is an approximate index of vectors. It lies in items of the keyspace, so each change is one of
// some items, and no start builds it.
//
// Each vector is rotated, and goes to the partition with the nearest centre. Its posting there has one bit for each
// dimension: the sign of the vector minus the centre. From these bits a query estimates the distance and the error of
// that estimate (RaBitQ; Gao and Long, 2024). A search scans the nearest partitions. Then the caller measures the few
// vectors that may be among the nearest.
//
// A graph, as in HNSW, would change dozens of items for each insert, and would read vectors all along its way.
//
// # Splits
//
// An insert only marks a partition as full. Drain later gives it two successors. It then drains: it takes no new
// vectors, and Drain moves its members to their nearest centres. A partition that has become small drains too.
//
// Invariant: each vector has one posting, which is right for the centre of its partition. So a search is right between
// any two steps, and also if Drain is never called.
//
// # Items
//
// Numbers in names are big endian, and those in values little endian. A partition and a slot have 4 bytes. A label has
// 6 bytes for its ID, and 4 for its part.
//
//	0  partition        nothing; it is full
//	1  partition        a centre: its scale, squared length and radius as float32s, and an int16 for each dimension
//	2  partition        the same for one that drains, then its first successor or 0, and its slots at that time
//	3  partition block  postings: a label, a base and a factor as float32s (see encode), and the signs
//	4  label            the home of a vector: its partition, and its slot there
//
// The slots of a partition have no gaps. The signs come in groups of 256 dimensions, and dimension 32·b + j of a group
// is bit b of byte j. Two partitions have no centre: they take the vectors that are too odd for a code.
//
// All results have the same bits on every processor.
package partition
