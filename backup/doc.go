/*
Package backup stores states of a cluster, and the log entries after them, in a directory or in
object storage. Any moment in between can be restored.

# Files

	BACKUP                       the cluster of this backup: JSON after a line with its checksum
	<index>-<ms>-<hash>.state    the state after entry <index>, as a snapshot file of package wal
	<first>-<last>-<ms>.log      the entries <first> to <last>, as packs of package wal

<ms> is the date after the last entry, in ms. Indexes have 20 digits and times 15, so files sort by
index. <hash> is the hash of the state. A file gets its name only when it is complete, and never
changes after that. Two log files may overlap, because an entry of an index is the same everywhere.

# What can be restored

Every stored state can be restored, and every entry after it up to the first missing index. This is
a Range. A range ends where the nodes truncated their log before the next backup read it. The next
range begins with a state.

Replay applies the entries as a node does. The leader writes hashes of its state into the log.
Replay compares its own state with them, and with every stored state that it passes.
*/
package backup
