// Package heap reads the limit and the size of the heap from the Go runtime, and moves that limit.
package heap
