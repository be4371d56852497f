/*
Package backup stores states of a cluster, and the log entries after them, in a directory or in
object storage. Any moment in between can be restored.

# Files

	BACKUP                       the ids of cluster and history: JSON after a line with its checksum
	<index>-<ms>-<hash>.state    the state after entry <index>, as a snapshot file of package wal
	<index>-<ms>-<hash>.thin     the same with value files: a line that lists them, and a thin snapshot
	<FileID>.values              a value file of package valuefile; states share them (values.go)
	<first>-<last>-<ms>.log      the entries <first> to <last>, as packs of package wal

<ms> is the date after the last entry, in ms. Indexes have 20 digits and times 15, so files sort by
index. <hash> is the hash of the state. A file gets its name only when it is complete. States and
log files never change after that, unless they are damaged and stored again.
Two log files may overlap, because an entry of an index is the same everywhere. But one may have it as
commands, and the other as effects (effects.go).

BACKUP is written again with each state, and whenever it is missing. A restore does not need it.

# One history

A backup continues only if the cluster has the stored ids and the newest stored entries (history.go).
Each log file repeats the end of the log before it, from the last entry with a time. That entry has a
random seed, or the hash of the state. A replay compares the files where they overlap, and the secrets of all
states. So it notices files that were copied from another backup. The preview has not repeated entries.
In its files only terms and hashes show a mix.

# What can be restored

A file of another size than it states counts as missing, and so does a state that needs such a value file
(whole.go). Every other state can be restored, and every entry after it up to the first missing index. This is
a Range. A range ends where the nodes truncated their log before the next backup read it. The next
range begins with a state.

Replay applies the entries as a node does. The leader writes hashes of its state into the log.
Replay compares its own state with them, and with every stored state that it passes. Entries of commands
go through redoubt-convert first, in a temporary directory (convert.go).
*/
package backup
