// Package murmur has Austin Appleby's MurmurHash2. HyperLogLogs and filters use it, as those of Redis do. Their stored
// values depend on each bit of it, so it is no library: an update must not change it.
package murmur
