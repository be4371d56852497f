package datatype

import "iter"

// Call is one execution of a command. Any method may end the command because it has passed a limit. Then the engine
// undoes its changes.
type Call interface {
	Context

	// Read returns the value of a key. It refuses a key of another type.
	Read(key []byte) Value
	// TryRead is Read, but takes a key of another type for missing.
	TryRead(key []byte) Value
	// Random returns a number that follows from the log entry. A write that uses it must call Propagate.
	Random() uint64
	NullArray()
	// Edit is Read for a change. The engine stores the value when the command ends, if it has changed. It removes the
	// key if the value is empty then. A second Edit stores the first one, and makes all earlier values invalid. So does
	// a change for a value that Read has returned for the same key. The keyspace event is the name of the command.
	Edit(key []byte) Edit
	// TryEdit is Edit, but returns false for a key of another type. Then the command must not use the value.
	TryEdit(key []byte) (_ Edit, ok bool)
	// Replace is Edit for a command that does not look at the old value, so it never waits for a cold one. Until Set or
	// Clear, the command may ask only whether the value exists. See also command.Spec.SkipsValue.
	Replace(key []byte) Edit
	// Propagate gives the feed the name of the command with these arguments, in place of the client's. A command that
	// changes several keys calls it after the change of each.
	Propagate(args [][]byte)
	// DateMs returns the date of the log entry. A write that uses it must call Propagate.
	DateMs() int64
	// Set is Array, but for a set in RESP3.
	Set(length int)

	// Labeled returns the keys with a label of Type.Labels that the user may read. It may add a few others, such as
	// keys that have expired, so the command must check each. It is only for reads.
	Labeled(label []byte) [][]byte
	// CountLabeled returns a bound for their number, and is cheap.
	CountLabeled(label []byte) int
	// Relabel says that the command changes the labels of a key that exists.
	Relabel(key []byte)
}

// Context is the part of a call that needs no key: arguments, limits and the reply.
type Context interface {
	// Args returns the name of the command and its arguments. The caller must not change them.
	Args() [][]byte
	// Integer and Float parse an argument, or refuse the command with errText. Float accepts inf, but not nan.
	Integer(arg []byte, errText string) int64
	Float(arg []byte, errText string) float64
	// Refuse replies an error, and ends the command. It does not return.
	Refuse(errText string)
	RefuseIf(isWrong bool, errText string)

	Counter
	Reply
}

// Reply writes the reply. A command writes exactly one. Array and Map write only the header, and the parts follow.
type Reply interface {
	IsRESP3() bool
	OK()
	Null()
	Int(n int64)
	Bool(b bool) // 0 or 1 in RESP2
	Double(f float64)
	Simple(text string)
	Bulk(b []byte)
	Error(text string) // unlike Refuse it returns, and it may be a part of an array
	Array(length int)
	Map(pairs int) // an array of twice that length in RESP2
}

// Value is the value of a key. It has either bytes or items. A missing key has neither.
//
// Bytes suit a table of fixed size: a change in place is cheap, and blocks of zeros take no memory. Items suit parts
// that come and go, or differ in length. Each has a name and a value, and they are sorted by their names.
//
// Returned slices are read-only, and valid until the next change. An offset outside of the bytes is a bug, and panics.
type Value interface {
	Counter

	Exists() bool
	// MemoryBytes estimates the size of the value, hot and cold.
	MemoryBytes() int64

	Len() int
	// Uint reads a little-endian number of one to eight bytes.
	Uint(at, bytes int) uint64
	// ReadAt fills b with the bytes from at on.
	ReadAt(b []byte, at int)
	// Bytes returns the bytes from ≤ i < to. It may copy them, and the copy counts until the command ends.
	Bytes(from, to int) []byte
	// Chunks returns them in parts, without a copy.
	Chunks(from, to int) iter.Seq[[]byte]

	// CanAfford reports whether the limits allow so much more work and memory. It is for what Save can leave out.
	CanAfford(steps, bytes int) bool

	Item(name []byte) (value []byte, found bool)
	// Rank returns the number of items before a name.
	Rank(name []byte) int
	// Items returns the names and values at the positions from ≤ i < to. The loop must not change the value.
	Items(from, to int) iter.Seq2[[]byte, []byte]
	// Backwards is Items, but begins with the last one.
	Backwards(from, to int) iter.Seq2[[]byte, []byte]
}

// Edit is a Value that changes. Its methods copy their arguments. Each call is a change for WATCH and the feed, even
// if the bytes stay the same.
type Edit interface {
	Value

	// Set replaces the value by these bytes. It makes no copy, so the caller must not change b afterwards.
	Set(b []byte)
	// Resize adds zeros at the end, or removes bytes there.
	Resize(length int)
	// Write makes the value longer if that is necessary.
	Write(at int, b []byte)
	SetUint(at, bytes int, n uint64)

	SetItem(name, value []byte)
	RemoveItem(name []byte) (found bool)

	// Clear removes all bytes or items. The key keeps its expiry if the command writes a new value.
	Clear()
	// RemoveExpiry makes a key persistent that the command changes.
	RemoveExpiry()
	// SetEvent names the keyspace event of the change, also if the change removes the key. It is the name of a command,
	// or one of Type.Events. Any other gets no notification.
	SetEvent(name string)

	// HasRoom reports whether the limits easily allow so much more work and data. It is for work that the command can
	// leave out. The answer depends only on the log.
	HasRoom(steps, bytes int) bool
}
