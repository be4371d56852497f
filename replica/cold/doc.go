// Package cold keeps the values that a keyspace has spilled. It puts a cache before the files of package valuefile,
// and implements fsm.Values with both.
//
//	store.go     reads and errors
//	prefetch.go  reads that run side by side
//	cache.go     the cache
//
// A value that is read stays in the cache, and does not return into its page. So a read changes no tree, views share
// the cache, and values, leaves and blocks need only one rule. The page cache of the kernel could not do this: it keeps
// pages of 4 KB, and in most of them only one value is in use.
package cold
