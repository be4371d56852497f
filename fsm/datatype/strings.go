package datatype

import "redoubt/fsm/keyspace"

// StringCall is Call for the types that Redis stores in strings: bitmaps and HyperLogLogs. Their commands are rows of
// package command, and they name their own events. Unlike Call it does not count the access to the bytes of a value.
type StringCall interface {
	Context

	// ReadString returns the record of a key, which is zero for a missing one. It refuses a key of another type.
	ReadString(key []byte) keyspace.Record
	// ReadStrings is ReadString for many keys. It counts the memory of the list.
	ReadStrings(keys [][]byte) []keyspace.Record
	// EditString is ReadString for a change. A command edits at most one key.
	EditString(key []byte) StringEdit
	// ReplaceKey begins with an empty string without an expiry, whatever the key has.
	ReplaceKey(key []byte) StringEdit

	// CountBytes counts bytes that the command is about to read.
	CountBytes(n int)
	// MakeRoom asks for memory that the command's arguments have paid for already.
	MakeRoom(bytes int)

	// MaxStringBytes and MaxSparseBytes are Redis's proto-max-bulk-len and hll-sparse-max-bytes.
	MaxStringBytes() int
	MaxSparseBytes() int
}

// StringEdit is a change of one string. It ends with Done, DoneAsSet or Remove.
type StringEdit interface {
	// Record returns the string as it is now.
	Record() *keyspace.Record
	// Write makes the string longer if that is necessary. Zeros fill a gap.
	Write(at int, b []byte)
	// Set replaces the string. The caller must not change b until the edit ends.
	Set(b []byte)

	// Propagate names the command that the feed gets in place of this one. The arguments are strings, bytes or int64.
	Propagate(name string, args ...any)
	// Done stores the string. Unless it has changed, there is no event, and WATCH sees no change.
	Done(hasChanged bool, event string)
	// DoneAsSet is Done, but the feed gets a SET of the result.
	DoneAsSet(event string)
	Remove()
}

// ClampRange converts Redis's inclusive range in a string to a Go range. Negative positions count from the end. An
// empty range becomes 0, 0.
func ClampRange(start, end, length int64) (from, to int64) {
	if start < 0 {
		start = max(0, length+start)
	}
	if end < 0 {
		end = max(0, length+end)
	}
	end = min(end, length-1)
	if start > end {
		return 0, 0
	}
	return start, end + 1
}

// IsReversedFromEnd reports whether a range is empty although ClampRange may return the first element.
func IsReversedFromEnd(start, end int64) bool { return start < 0 && end < 0 && start > end }
