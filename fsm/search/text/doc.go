// Package text splits texts into words, finds their stems, and compares words with patterns. It follows the
// search of Redis.
//
// Indexes store words and stems, so all nodes must get the same ones with every version of Go. Therefore
// the package has its own tables of characters. Tests pin these tables and the stems with checksums.
//
// Any bytes are a valid text. A byte that is not part of a UTF-8 sequence counts as one character.
package text
