// Package vectorset has the vector sets of Redis 8: elements with a vector and optional attributes in JSON, of which
// VSIM finds the nearest by the cosine.
//
// A value has items. The first byte of a name says what the item is:
//
//	0 to 4       the index, see package partition
//	5            the head: the quantization (1 byte), M (2), the dimensions (4), those before REDUCE or 0 (4), and
//	             the last ID (8)
//	6 + element  its ID
//	7 + ID       the length and the peak of the vector as float32s, its code, and the element
//	8 + ID       the attributes
//
// An ID has 6 bytes in big endian. All other numbers are little endian. The matrix of REDUCE follows from its size, so
// it is not stored.
//
// A code has the bytes that Redis stores, and a score is calculated from two codes as there. The index only proposes
// candidates. It has the cosine of the codes, so it can be built from them.
//
// Invariant: each element has one ID, one vector and one posting. A value has at least one element.
//
// # Redis's graph
//
// Redis keeps a graph (HNSW), and its RDB form has the links. Load ignores them, and Save builds new ones from the
// codes and their order alone. If that would take too long or too much memory, Save writes a form that Redis refuses.
// It never writes a form without links that Redis would take, because VSIM would find nothing there. The process
// of "redoubt follow" has the time that a node lacks, and adds the graph to such a form.
package vectorset
