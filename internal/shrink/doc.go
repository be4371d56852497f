// Package shrink has a map that gives memory back. Go's own map keeps the memory of its largest size, so a count of
// its entries says nothing about the heap. Use this one wherever clients add and remove entries.
package shrink
