// Package library contains the libraries that scripts have in Redis 7, for a machine of package
// lua: string, table, math, bit, struct, cjson and cmsgpack.
//
// Results and error texts are exactly those of Redis 7.0.15, with these differences: the fields
// of JSON objects have the order of pairs, which differs from Redis's; string.dump fails; and
// the depth of patterns is bounded.
//
// Every function charges the limits for its work. So no argument can make a function run long
// or use much memory without being counted.
package library
