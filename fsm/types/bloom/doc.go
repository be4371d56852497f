// Package bloom has the commands BF.*: scalable Bloom filters (Almeida and others, 2007).
//
// A filter is a chain of layers. Each layer is a Bloom filter of fixed size. When the newest one is full, a larger one
// with half the error rate follows. Sizes, hashes and the RDB form are those of RedisBloom, so filters can move between
// the two servers.
//
// # Value
//
// The bits come first, so that they stay where they are when the chain grows. Numbers are little endian.
//
//	bits    of all layers, oldest first
//	layers  for each: bytes 8, bits 8, items 8, error rate 8, bits per item 8, hashes 4, capacity 8, exponent 1
//	head    items 8, layers 4, options 4, expansion 4
//
// The first chunk of BF.SCANDUMP has the head, and then the layers.
package bloom
