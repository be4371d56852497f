// Package shape has the points and polygons of GEOSHAPE fields. It reads them as well-known text (WKT), and decides how
// two of them lie to each other.
//
// Both systems of coordinates use vectors in space: (x, y, 1) in the plane, and unit vectors on the sphere. An edge is
// then the part of a plane through the origin, so one determinant says on which side of it a point lies. On the sphere,
// edges are arcs of great circles, and a polygon must fit into the hemisphere around the mean of its corners.
//
// The work grows with the product of the numbers of corners, and is counted.
package shape
