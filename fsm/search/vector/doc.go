// Package vector finds exact nearest neighbours while it reads only a few whole vectors.
//
// A blob is a vector as a client sends it. Its code has one byte for each dimension. From a code, a query gets
// bounds for the distance. A search needs the blob only if the lower bound is among the best distances so far.
//
// A code has small integers c that point nearly in the direction of the vector x. Its head has three float64s in
// little endian: the length of x, the cosine a between x and c, and the reciprocal of the length of c. If p is the
// cosine between a query and c, then the cosine between the query and x lies within
//
//	p·a ± √(1 − p²)·√(1 − a²)
//
// because angles obey the triangle inequality. Each metric follows from this cosine and the two lengths. The
// query is rounded in the same way, to 16 bits. So p comes from a sum of integers.
//
// The same holds after a rotation of both vectors (rotate.go), which some codes need.
//
// All results have the same bits on every processor. Sums of integers are exact in any order, and only they use
// assembly. Sums of floats have a fixed order, and each product is converted so that it is not fused.
package vector
