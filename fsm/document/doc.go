// Package document has JSON values, the two forms in which a key stores them, and paths.
//
// Parse checks and normalises input. Root reads a stored document. A Path selects nodes, and an Editor changes them.
// All of them count their work and their memory.
//
// # Compact text
//
// Invariant: all text in a Node is normalised. It has no white space, no repeated name in an object, only the necessary
// escapes, and one spelling for each number. At most MaxDepth containers (arrays and objects) lie inside each other. So
// readers check nothing, and equal strings or names have equal bytes.
//
// # Stored forms
//
// Most documents are written as a whole. They are values with bytes: the compact text.
//
// A partial write to a long document opens the long containers around the change, so that the next write there is
// cheap. The document is then a value with items. Each opened container has a number, and each of its children is a
// piece. Numbers and positions have eight bytes, and are big endian.
//
//	number 'p' position  →  a piece: "name":value in an object, or value in an array
//	number 'n' "name":   →  the position of that member
//	0 'p' 0              →  the piece of the root
//	0 'c'                →  the highest number so far
//
// The value in a piece is compact text or a reference: [ or {, a zero byte, and the number of an opened container. Text
// never contains a reference, and a container has a higher number than its parent. Positions only give the order. They
// begin in the middle of their range, so an array can grow at both ends. The index of an element is its rank.
//
// The first form is like a single piece, so the same code reads and changes both. No reply depends on the form.
package document
