/*
Package changes stores the changes that the log makes to the keys of this node, in log order.
Consumers read them, and can continue later where they stopped.

The goroutine that applies the log adds each change to a Feed. The Feed writes the changes to
its own files, next to the log. Any number of Readers read them. The node itself never needs
these files, and continues to work if their disk fails.

# Positions

A change is number n of log entry i. Every node applies the same entries. So position i.n is
the same change on every node, and a consumer can continue on another node. The position i
alone is after all changes of the entry.

A restored or recovered cluster uses the same indexes again for other entries. So consumers get each
position with the history id, as i.n@id. Package server checks it before a Reader begins.

# Files

The feed is a log of the library tidwall/wal: files of 256 KB to 1 MB. The name of a file is the
number of its first frame. The feed uses the library only to append. It reads the files itself,
and deletes them itself, the oldest first. In a file each frame follows its length, a varint.
The numbers of a frame are little endian, its checksums are CRC-32C:

	offset  bytes  field
	0       4      checksum of bytes 4 to 32
	4       4      checksum of all bytes from 33 on
	8       8      after: the frame has all changes of the log entries after this one
	16      8      to: up to and including this one
	24      8      time of writing, Unix time in ms, from the clock of the node
	32      1      version 1
	33      -      changes

A change has these fields: index, number, time, database, event, 0 or 1 and a key, the number of
arguments plus one (0 = no command), arguments. Numbers are varints. Strings follow their length.
A frame of a later version is treated like a damaged one: the reader gets a gap, and can read the
changes on another node.

# No gap is hidden

 1. Each frame contains the range of log entries that it covers. If a frame does not begin where
    the previous one ends, changes are missing, and the reader reports a gap.
 2. The node calls Sync before a snapshot replaces a part of the log. So if a crash loses changes
    of the feed, the log still has them, and adds them again when it is applied after the start.
 3. Open cuts the newest file at the first damage. Then the log adds the changes after this
    point again. Changes that the feed still has are skipped. If the log begins later, rule 1
    shows the gap.
 4. The same happens after a failed write. Meanwhile frames wait in memory, up to 64 MB. Above
    that they are dropped, and rule 1 shows the gap.
 5. Damage in older files is found when they are read. The gap ends at the next file.
 6. An entry with too many changes for the heap or the disk is dropped as a whole, and rule 1 shows the gap.
 7. So is an entry whose changes lack their commands. The leader did not know of any feed when it executed that.

Because of rule 2, the feed calls fsync only for a snapshot, at the end of a file and in Close.
A consumer may have read changes that a crash then removes from the files. They return with the
same positions.

When the disk is almost full, the oldest files are deleted (MakeRoom) before the node refuses
writes. Between two measurements of the disk, the writer keeps that bound itself (SetRoom).
Each file also takes memory. So the oldest ones give way when there is one for each 8 KB of the heap.

# Long entries

A frame has whole entries, so it can be long. Readers get it in sections (sections.go). So the work
for a page of changes does not depend on the length of its entry.

# Who waits for whom

The goroutine that applies the log waits for the feed's disk only if more than 64 MB wait to be
written and the disk still works. Nobody waits for a reader. If the changes that a reader needs
next were deleted, it gets a gap.
*/
package changes
