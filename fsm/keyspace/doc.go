// Package keyspace stores keys and values. It has no clock, no I/O, no goroutines and
// no randomness.
//
// # Structure
//
// A Space contains numbered databases. Each database is a B+tree: the records are in the
// leaves, in order, and the nodes above lead to them.
//
//	node ── node ── leaf   one page of up to 4 KB with an index and packed records
//	     │       └─ leaf
//	     └─ node ── leaf ── long values, in blocks of 16 KB
//
// A record is a key with its value, version and expiry, encoded as consecutive bytes
// (record.go). So a small key needs only a few bytes more than its content. And Go's garbage
// collector sees one object per page, where a hash table would have hundreds.
//
// Each key has a Place, a number that gives its position in the order of the database: Redis's
// hash slot in the high bits, a secret hash of the key in the low bits. The hash is secret so that
// clients cannot choose many keys with the same place. Such keys are ordered by their bytes. The
// place of a key never changes, so a scan can stop and continue later.
//
// Lists, hashes, sets, sorted sets and streams are collections of items (type Items). A small
// collection is stored inside the record of its key (packed.go), where it stores numbers as numbers
// (dense.go). A larger one has a tree of its own (items.go).
// The encoding of a hash or a set can ask for the order of insertion, or for the order of numbers (ordered.go).
// A command that makes a large set or sorted set writes whole pages (batch.go).
//
// The value of a registered type is stored like a string or like a stream. Only the Kind differs, and how a long
// string is hashed (cells.go).
//
// A Prefetcher searches several keys together. It gives a Hint for each, which saves the hash and the
// search when the key is used. A search also leaves its route for the change that follows. Hints and routes are checked
// before use, so no result depends on them (route.go).
//
// # Clones
//
// Clone returns a second Space with the same content in constant time. Both share the same
// pages. Invariant: a page that a clone may use is never changed. A write copies the page and
// the nodes above it first (generation.go). So a snapshot or a long read can use a clone while
// writes continue.
//
// An image has the content of a clone as bytes (image.go). A delta has only what has changed since then (delta.go).
// A load can use the goroutines of its caller (image_parallel.go).
//
// # Savepoints
//
// Savepoint and RollBack undo changes. The Space saves each record before it changes
// (savepoint.go). Many saved changes go to the disk (savepoint_cold.go). An Undo keeps them after the end of
// their entry (undo.go).
//
// # Effects
//
// A Space can record its changes as bytes (effects.go). Play repeats them in another Space, and needs no meter and no
// savepoint for that (effects_play.go). Condense keeps the effects of a long script short (effects_net.go).
//
// # Cold values
//
// A Space with Values can be larger than memory (disk.go). It keeps a budget (pool.go): it moves values out
// (spill.go), and leaves stubs (stub.go). All methods read what they need, so a caller notices nothing but the wait.
// Peek and the walks over keys read nothing. A walk through a value reads many parts at once (read_ahead.go).
// The spiller also joins the leaves that changes have thinned out (compact.go).
// A long entry frees its own garbage on the disk (sweep.go).
// Gaps in the heap close when the Space copies its objects (defrag.go).
// A dry run finds the addresses that changes will need (dry_run.go).
//
// # Counts and digests
//
// Every tree node stores the number of keys below it and their earliest expiry. Every database
// stores the sum of the hashes of its records. So the number of keys, the next expiry, a random
// key and a digest of the whole content are available without reading all keys. A scrub
// computes the hashes again, and so finds errors of the memory (scrub.go).
// Eviction finds its keys without reading the others again and again (subset.go).
package keyspace
