// Package redisdir keeps the files of Redis in a node's data directory: the RDB file and the append-only file (AOF).
//
// A node that has taken the place of a single Redis writes them, so that Redis can take its place again. The node
// never needs them itself. So two servers may use one directory in turn, and these rules keep their writes apart:
//
//  1. The node records the fingerprint of each file that it has imported or written. Any other file is changed.
//  2. The node never replaces a changed file. It may be the only copy of what a Redis has confirmed.
//  3. A clean stop hands over: the files that Redis loads then have all data of the node. If they have changed
//     at the next start, a Redis has continued from there. The node then imports them as Redis would load them.
//  4. Without a handover, both sides may have writes that the other lacks. So changed files stop the start.
//     The user can then ask for an import, see wal.ImportName.
//  5. What may be the only copy of something is renamed, and never deleted. That is the node's own data in rule 3,
//     and a file that the node has seen but not imported.
//
// A file is written under a temporary name, and the record names it before it gets its real name. So after a crash
// at any moment, the node knows every file that it finds.
package redisdir
