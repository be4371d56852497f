package datatype

// Counter counts what a command is about to take. Each method may end the command because it has passed a limit.
type Counter interface {
	// Count counts work in advance. A step is about 100 ns.
	Count(steps int)
	// Allocate counts memory in advance. It counts until the command ends.
	Allocate(bytes int)
}

// Grow returns list with a capacity for n more elements, and counts the memory of a longer one. The count depends on
// the capacity of list. So that must come from Grow or make, and never from append.
func Grow[T any](c Counter, list []T, n, elementBytes int) []T {
	if len(list)+n <= cap(list) {
		return list
	}
	capacity := 2*len(list) + n + n/16 // a long part is often followed by a short one
	c.Allocate(capacity * elementBytes)
	return append(make([]T, 0, capacity), list...)
}
