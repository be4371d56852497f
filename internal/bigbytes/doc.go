// Package bigbytes copies long byte slices in pieces, or avoids the copy.
//
// Go cannot interrupt a single copy. At the beginning of a garbage collection, Go stops all
// goroutines and must wait for one that is copying. A copy of 100 MB to new memory can take
// hundreds of milliseconds, and during that time the node sends no heartbeats. Therefore all
// code that copies values, commands, log entries or replies uses this package. It is not needed
// for slices that are always short.
//
// It is better not to copy a long slice at all. A Chain refers to it, for the frames of the log and
// the messages to other nodes. A Padded slice has room around it, so a log entry can be built where
// the client's value already is.
//
// The way of a value of more than 256 KB:
//
//  1. The buffer of the request grows only as bytes arrive. Its sizes are planned backwards from the announced length,
//     so the last one fits exactly.
//  2. If the value is nearly the whole batch, the entry is built around it. Otherwise the entry is a copy.
//  3. Frames and messages refer to the entry. On another node, the entry is a part of the buffer of its message.
//  4. The keyspace copies the value into blocks, so no key keeps an entry in memory.
//  5. A reply is one more copy, which later commands cannot change.
//
// Entries and blocks are left to the collector: many share them, and nobody knows who is the last. Each connection uses
// its own large buffers again. A sync.Pool is freed only by collections, and those are what we avoid.
package bigbytes
