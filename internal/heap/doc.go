// Package heap reads the limit and the size of the heap from the Go runtime. It changes no setting.
package heap
