// Package suggest has the suggestions of FT.SUGADD: strings with scores, of which FT.SUGGET finds the best that
// begin with a prefix.
//
// A value has items. The first byte of a name says what the item is:
//
//	b + prefix   the bounds of the suggestions whose paths have the prefix: the highest score, the highest density,
//	             and the lowest and the highest number of characters
//	h            nothing; it keeps a value without suggestions alive, as in Redis
//	s + path     a suggestion: its score, and its payload
//
// A path is the string in lower case, a zero byte, and the string itself if it has capitals. Scores and densities
// are float32s in little endian, and a number of characters has one byte.
//
// The sorted paths are a trie without pointers: the suggestions with a prefix are a range of items. A search opens the
// prefixes in the order of their bounds, and stops when it has enough. So its work does not grow with the number of
// strings that match.
//
// Invariant: a prefix has bounds if and only if it has more than maxScanned suggestions. The bounds are exact.
package suggest
