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
package bigbytes
