// Package tuning adapts a process to the one node that it runs, and the node to its machine. It changes
// settings of the Go runtime. So only `redoubt serve` uses it, and package node does not import it.
//
//	limits.go  processors, open files and the garbage collector
//	memory.go  the limit of the heap, which follows the container
//	tmpfs.go   shares the memory of a container with a data directory on tmpfs
//	user.go    drops the rights of root
//	sysmon.go  keeps Go's monitor thread from waking up all the time
package tuning
