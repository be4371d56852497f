// Package wal stores everything that a node must not lose: its hard state, its log and its
// snapshots. They are in one data directory, which one process uses at a time. The log is read
// when it is opened, and whenever entries are needed that are no longer in memory.
//
// All file operations go through an FS: the operating system's or the simulator's. The package
// uses no randomness, and the clock only for measurements, so the same calls write the same
// bytes.
//
// # Data directory
//
//	IDENTITY        the node and the cluster that the directory belongs to
//	HIGHWATER       a frame that was durable, the command level that the entries need, and
//	                whether the log was closed or converted
//	RUNS            the starts of this directory, a frame that was durable about a second ago,
//	                and the versions of the other members' directories (runs.go)
//	ACCESSES        which keys were hot at the newest clean stop; only a hint, so it has no checksum
//	LAST-START      which settings of the cluster the newest start was given, if any
//	REDIS-FILES     which files of Redis the node has imported, written or seen, if any
//	IMPORT          created by the user: the next start imports the files of Redis again
//	RESTORING       without IDENTITY: a restore has not ended, so no node starts
//	LOCK            locked by the process that uses the directory (flock)
//	BALLAST         space for the log, released when the disk is full
//	RESERVE         free space that the node holds for its next snapshot (reserve.go)
//	inodes/         empty files that hold inodes for the same purpose
//	wal/<seq>       segments, named after their first frame, 20 digits
//	wal/converting/ the new log of a conversion that has not ended (convert.go)
//	snap/<id>.snap  snapshots, id = index-term-random
//	snap/<id>.delta the changes since the snapshot or delta before it; it has the same random part
//	snap/<id>.recv  a snapshot that is being received; a restart keeps it
//	values/<range>  values that are not in memory (package valuefile)
//	torn/*.torn     copies of unfinished frames that were cut off; at most 8 of 4 MB
//	diverged/       states that differed from those of other nodes, as snapshot files; at most 3
//	changes/        the feed of package changes, if there is one
//	*.setting-aside a directory into which the data are being moved (set_aside.go)
//	*.tmp           unfinished files, removed by Open or, in torn/, replaced. While there is
//	                NEW-IDENTITY.tmp and no IDENTITY, snap/ is unfinished too (restore.go)
//
// Directories have mode 0700, files 0600. Numbers are little endian. Checksums are CRC-32C.
// IDENTITY, HIGHWATER and RUNS begin with the line "redoubt crc32c=XXXXXXXX", the checksum of the
// rest, which is JSON.
//
// # Segments and frames
//
// A segment is a file that contains frames, followed by zeros up to the end of the file. One
// Append writes one frame, with one write and one fdatasync. An entry of more than 256 KB is not
// copied into the frame's buffer, so it has a write of its own. The same sync covers the zeros,
// which are written in advance up to the next multiple of 512 KB, but not beyond the size of a
// full segment. So most frames overwrite zeros. This changes neither the length of the file nor
// its blocks, and takes half the time of a write that extends the file. A frame of 16 KB or more
// only gets its blocks allocated. A frame:
//
//	offset  bytes  field
//	0       4      magic 0x9fd2b3a5
//	4       4      checksum of everything after it, to the end of the payload
//	8       4      length of the payload
//	12      1      version 1
//	13      1      flags 0
//	14      2      low half of the checksum of bytes 8-13 and 16-23
//	16      8      seq: number of the frame, from 1 without a gap
//	24      -      payload: records
//
// Both checksums start with the checksum of the node's incarnation (8 bytes). So a frame of
// another node that a client has stored as a value is never taken for a frame. The checksum at
// offset 14 covers the length: a search for frames in damaged bytes can reject a wrong length
// without computing the checksum of that many bytes. Entries have no checksums of their own,
// because they are always read with their frame.
//
// A record is type (1), length of the body (4), body:
//
//	type           body
//	1 HARDSTATE    term 8, commit 8, vote
//	2 ENTRY        index 8, term 8, entry type 1, data
//	3 SNAPSHOT     index 8, term 8, configuration as raft encodes it
//	4 LONG ENTRY   the same as ENTRY, but the length of the body has 8 bytes
//
// The last record of every frame is the current hard state. A frame with several entries has at
// most 4 MB. A larger entry has its own frame. If an Append needs several frames,
// they are made durable one after the other. The commit index of each is at most its last
// entry.
//
// # Long frames
//
// An entry of more than 64 MB is a LONG ENTRY in a frame of version 2. Such entries exist from command level 6 on, and
// the log notes that level before it writes one. All other frames have version 1. The entry is not divided, so it is
// written from one buffer and read into one, and it is in the log completely or not at all.
//
//	offset  bytes  field
//	0       24     header as above, with version 2 and a payload of 12 bytes
//	24      8      length of the records
//	32      4      checksum of the records, which starts like the others
//	36      -      records
//
// The first 36 bytes are the head. For a program that knows only version 1, it is an intact frame of a newer version.
// A long frame is the first of its segment, and its head is synced before the file grows for the records. So only a
// file that begins with an intact head can be larger than 577 MB, and Open reports any other without reading it. An
// intact head without intact records is unfinished or damaged, like any frame with a wrong checksum.
//
// # Meaning of the records
//
//  1. The last HARDSTATE is the valid one.
//  2. An ENTRY replaces all earlier entries with the same or a higher index. So a conflicting
//     suffix is replaced by appending; the file is never truncated.
//  3. A SNAPSHOT mark removes everything before it. The log continues after the index of the
//     mark. The snapshot is durable before its mark is written.
//  4. Entries that the newest snapshot covers are not recovered. If the log does not contain
//     the snapshot's last entry with its term, the whole log is invalid (§7): there was a crash
//     between the snapshot and its mark. Open then writes the mark.
//
// # Reading entries
//
// Log.Entries finds entries by index and checks what it reads, as Open does. An index in memory
// divides each segment into about eight spans and stores for each span the first entry that is
// still in the log. One span is read at a time. The owner of the log updates this index when a
// frame is durable, and before it removes a segment. A reader that does not find the file looks
// at the index again and sees that the entry is gone.
//
// # Snapshot files
//
//	bytes  field
//	8      "RDBTSNAP"
//	4      version 1; 2 for a thin snapshot (package valuefile); 3 for a delta, which is thin too
//	4      length n of the configuration
//	8      random part of the id
//	8, 8   index, term
//	n      configuration; in a delta it follows the index 8 of the file before
//	4      checksum of the header up to here
//	       then chunks, each: length 4 (1 to 1 MB, written as 256 KB), checksum 4, bytes
//	4      0: the trailer begins
//	4      checksum of the whole payload
//	8, 8   number of chunks, bytes of the payload
//	4      checksum of the header again: proves that header and trailer belong together
//	4      checksum of the trailer up to here
//
// # Write rules, and the state after a crash
//
//  1. Frame n+1 is written only after the sync of frame n has returned. Its own sync also
//     covers the zeros after it. After a crash, frame n+1 may be complete, partial or missing,
//     and the file may have any length between the old and the new one. No later frame exists.
//  2. A new segment is created when the next frame is ready, if that is long or the last segment is full. The order
//     is: sync the frame, sync the directory, update HIGHWATER, return from Append. After a
//     crash the last segment is the old one, or the new one with or without its frame.
//  3. HIGHWATER is replaced (temporary name, fsync, rename, fsync of the directory) with the
//     first frame of each segment, when the command level rises, by Open and by Close. After a
//     crash the old file may remain. It names an earlier frame, which is still correct.
//  4. Open reads everything and reports damage before it changes anything. If the log was not
//     closed, Open then copies the intact frames of the last segment to a new file that
//     replaces the old one. The reason: after a failed fsync, the page cache may show bytes
//     that are not on the disk, and the bytes of an unfinished frame must not be overwritten in
//     place. After a crash there is either the old file or the new one. If HIGHWATER or RUNS
//     names the newest intact frame, Open only truncates and syncs the segment. Open also syncs the
//     directories, because the previous process may have stopped between a rename and its sync.
//     HIGHWATER is written last.
//  5. A snapshot is renamed to its final name after its fsync. A crash leaves a .tmp or .recv
//     file. Receiving a snapshot continues after the last intact chunk.
//  6. Compaction removes the oldest segments first and makes each removal durable before the next
//     one. After a crash the log may begin earlier than necessary. It keeps the newest
//     segment and one more, and it requires an intact snapshot. So it never removes the only
//     frame with the hard state, nor an entry that no snapshot covers.
//  7. After the first error of a write, an fsync or a removal, the log does nothing more; it is
//     poisoned. There is no second attempt, because an fsync that succeeds after a failed one
//     does not prove that the lost pages are on the disk. A write that finds no room is no
//     such error: see "A full disk".
//
// # A new cluster from one node
//
// If a majority of the nodes is lost for ever, Recover makes a remaining node the only member
// of a new cluster. The new IDENTITY has another cluster id and a Recovery, which contains the
// term and the configuration of the first entry of the new cluster. If the log is of an earlier
// term, Open appends this entry, with a hard state that commits it and all entries before it.
// So the rename of IDENTITY is the only step that matters: after a crash the node is either the
// old one, or the new one whose next Open appends the entry.
//
// # Later versions
//
// A file or a frame with an unknown version is not damage. Open returns ErrNewer, and also if the
// log needs a command level that its owner does not support (Log.NoteLevel). It finds this before
// it changes anything. docs/dev/FORMATS.md says how the formats may change.
//
// # Unfinished or damaged
//
// Zeros after the last intact frame of a segment are its end. The name of the next segment
// proves that no frame is missing there; for the last segment HIGHWATER and RUNS do, as far as
// they are up to date. The owner saves RUNS every second.
//
// No crash makes these files name a missing frame. They name a frame only after its sync has
// returned, so RUNS names none that was written with NoSync. They count frames, not entries, and no
// operation removes the newest frame: a new leader's entries and a snapshot mark are further frames.
// A snapshot of the volume is like a crash. A copy that takes RUNS later than the log may be refused,
// and rightly so: it lacks frames that the node had acknowledged.
//
// Any other bytes after the last intact frame are a torn tail, which Open cuts off, if all of
// this is true: they are in the last segment, no intact frame with the expected or a higher
// number follows (see write rule 1), and neither file names a missing frame. Everything
// else is damage: a wrong checksum, number, index or term, or a missing segment or snapshot.
// Open then returns a *CorruptError with file and offset. The node has lost data that it
// acknowledged. Keep the directory for inspection, and add the node to the cluster again under
// a new id; the other nodes have the data. If there are none, and only the end of the log is lost,
// Recover makes a new cluster from the rest.
//
// Some damage cannot be detected:
//
//   - damage to the last frame after an unclean stop, if HIGHWATER and RUNS are older
//   - loss of the frames after those that the two files name, if the segment ends before them or
//     contains zeros instead (it looks like write rule 1)
//   - replacement of the whole directory by an older copy
//
// # A full disk
//
// The caller watches FreeBytes and refuses writes early. ReceiveSnapshot fails if less than
// ReserveBytes would remain free. Before Append writes a frame, it writes zeros to reserve the
// space. If they or the frame do not fit, it releases the ballast. If that is not enough, the
// caller decides whether to wait; the whole frame is written again afterwards. If the disk is
// full when the frame is synced, write rule 7 applies. Open may use the space of the ballast to
// copy the last segment. ReleaseBallast makes space for a snapshot that allows a compaction.
// Compact itself needs no space. A Reserve keeps other programs from taking the free space.
//
// # Assumptions
//
//   - fsync and fdatasync of a file either fail or make its content and length durable. fsync
//     of a directory does the same for its entries.
//   - rename replaces a file atomically.
//   - A write damages no other bytes of the file, not even in the same sector.
//   - Nobody else changes the directory. flock keeps out other redoubt processes.
//
// With Options.NoSync, frames are not synced. A crash of the machine may then lose acknowledged
// writes and votes. If a frame is missing before later ones, Open refuses the log. If only the
// process is killed, nothing is lost.
package wal
