// Package tdigest has the commands TDIGEST.*: quantiles of a stream of numbers (Dunning and Ertl, 2019).
//
// A digest is a sorted list of centroids. Each has the mean and the number, or weight, of some neighboring
// observations. Centroids near the ends are light, so extreme quantiles are the most exact. New observations wait at
// the end of the list. When the list is full, a compression sorts it and joins neighbors. The capacity, the rounding
// and the RDB form are those of RedisBloom, so digests can move between the two servers.
//
// An estimate needs a compressed list, and so does the RDB form. Reads and DUMP compress a copy. So a restored digest
// gives the same estimates as its original. After more observations they may differ a little, because the two compress
// at different moments. A compression in each write would prevent that, but make it as slow as a read.
//
// # Value
//
// Each number has eight bytes, in little endian. Weights are floating-point numbers, but whole and exact.
//
//	head       compression, compressions so far, merged centroids, min, max, merged weight, total weight
//	centroids  the merged ones, and then those that wait; for each: mean, weight
package tdigest
