// Package valuefile stores the values that are not in memory, in the data directory of package wal.
//
//	files.go      appends and reads
//	many.go       reads of several values at once
//	directory.go  names and formats of the files, and their removal
//	clean.go      the compaction
//	survey.go     which values a snapshot needs of each file
//	thin.go       snapshots that leave the values out
//	lease.go      readers that keep files from being freed
//	id.go         the hashes by which files are known and checked elsewhere
//	outgoing.go   a snapshot and its files on their way to a node or a backup
//	incoming.go   their arrival
//	staged.go     how they replace the files of the node
//	discard.go    room for them, if the own files fill the volume
//	scratch.go    the files of a restore or an import
//
// # Value files
//
// All values that a directory has ever stored lie one after the other in a space of offsets. Each is followed by a
// checksum of 4 bytes, which starts with its offset. A file has a range of this space:
//
//	values/<first>        all bytes from the offset first on; a process never continues the file of another
//	values/<first>-<end>  a compacted file: the values that were still needed, and an index (directory.go)
//
// Only the newest snapshot needs values. They and the names of their files are durable before it is renamed. A file is
// deleted only when a durable snapshot needs nothing of it, or when a compacted file with its range is durable. So a
// crash may leave too many files, but never too few. The next start deletes them. A sweep also deletes files, but only
// those that are newer than the state of each snapshot.
//
// A compacted file keeps the offsets of its values. So cleaning changes no page of the keyspace, and needs no second
// snapshot. The price is its index: up to 15 bytes of memory for a needed value.
package valuefile
