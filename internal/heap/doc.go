// Package heap reads the limit and the size of the heap from the Go runtime, and collects garbage before a long
// allocation. It changes no setting.
package heap
