package expr

// Counter counts work and new memory before they happen. A step is about 100 ns. Both methods may panic.
type Counter interface {
	Count(steps int)
	Allocate(bytes int)
}

const (
	// valueBytes is the size of a Value without its text and its list.
	valueBytes = 64
	// nodeBytes covers a node of an expression, or an entry of a map, with the spare room of its container.
	nodeBytes = 128

	// A step copies or compares copiedPerStep bytes, or looks at scannedPerStep bytes one by one.
	copiedPerStep  = 512
	scannedPerStep = 32

	// instructionsPerStep converts the costs of package number, which are instructions of Lua.
	instructionsPerStep = 5
	// printSteps is the time to print a number.
	printSteps = 10
)

// newText returns an empty slice with room for so many bytes, and counts the work to fill it.
func newText(c Counter, bytes int) []byte {
	c.Count(1 + bytes/scannedPerStep)
	c.Allocate(bytes)
	return make([]byte, 0, bytes)
}

// appendCounted is append for a slice that grows with the input. It counts the memory of a longer slice.
func appendCounted[T any](c Counter, list []T, item T, itemBytes int) []T {
	if len(list) == cap(list) {
		capacity := max(4, 2*cap(list))
		c.Allocate(capacity * itemBytes)
		list = append(make([]T, 0, capacity), list...)
	}
	return append(list, item)
}

// measure returns the bytes of a value with all its parts. It counts the work to copy or compare them.
func measure(c Counter, v Value) (bytes int) {
	c.Count(1 + len(v.Text)/copiedPerStep)
	bytes = valueBytes + len(v.Text)
	for _, item := range v.List {
		bytes += measure(c, item)
	}
	return bytes
}
