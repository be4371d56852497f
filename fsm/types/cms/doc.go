// Package cms has the commands CMS.*: count-min sketches (Cormode and Muthukrishnan, 2005).
//
// A sketch is a table of counters. An item has one counter in each row, and shares it with other items. So the least
// of its counters is the best estimate of its count. Sizes, hashes and the RDB form are those of RedisBloom, so
// sketches can move between the two servers.
//
// # Value
//
// Numbers are little endian. A counter or the total stays at its highest value when an increment would pass that.
//
//	head      width 8, depth 8, total of all increments 8
//	counters  4 bytes each, row after row
package cms
