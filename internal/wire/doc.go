// Package wire reads and writes the fields of binary formats: varints, and bytes after their length.
// Each format is described in the package that owns it.
package wire
