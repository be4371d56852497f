// Package script runs Lua scripts and functions as Redis 7 does. It provides the same
// libraries, the table redis, KEYS and ARGV, protected globals, and the same conversion of
// replies.
//
// A Machine belongs to one goroutine and runs one script at a time. A script reaches the server
// through a Host.
//
// Invariant: a script is deterministic. With the same arguments and the same answers of the
// Host it does the same on every node. A limit ends it at the same instruction, too.
//
// A script leaves no state behind except what it writes to the server. The globals are
// readonly. At the start of every call, the variables of a library have the values that they had
// after the library was loaded.
package script
