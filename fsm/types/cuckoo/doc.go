// Package cuckoo has the commands CF.*: cuckoo filters (Fan and others, 2014). Unlike a Bloom filter, such a filter
// can delete an item.
//
// A filter is a chain of tables. A table is an array of buckets, and a bucket has a few slots. An item leaves a
// fingerprint of one byte in one of its two buckets. If no table has room for it, the filter gets a new table. Sizes,
// hashes, the choice of slots and the RDB form are those of RedisBloom, so filters can move between the two servers.
//
// Invariant: the number of buckets in a table is a power of two, and no table is smaller than an older one. So the
// position of a fingerprint gives its two buckets, in its own table and in each older one.
//
// # Value
//
// The slots come first, so that they stay where they are when the chain grows. Numbers are little endian.
//
//	slots  of all tables, oldest first; 0 is a free slot
//	head   items 8, buckets 8, deletes 8, tables 8, bucket size 2, max kicks 2, expansion 2
//
// The first chunk of CF.SCANDUMP is the head.
package cuckoo
