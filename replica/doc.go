// Package replica runs one member of a cluster. It connects the Raft core (package raft) with the
// log, the keyspace and the connections to the other members.
//
// # The parts
//
// Package machine has the rules. They give each batch one honest outcome. Package applier has the keyspace.
// Node is everything around these two. It has the exported methods, and one part for each owner of state:
//
//	raftLoop     owns the machine (turn.go). A goroutine with an event for the machine takes a
//	             turn: it handles all waiting events, flushes the core once and starts the effects.
//	logWriter    writes the log: all waiting writes in one frame, with one fsync (log_writer.go).
//	applyLoop    owns the applier, and so the keyspace (apply_loop.go). It executes writes on the leader,
//	             applies committed entries and answers confirmed reads. The event loops of clients may
//	             run it, too. guard.go ends a large command for which the node has no room.
//	snapshotter  writes a view of the keyspace to a file (snapshot.go).
//	diskWatcher  measures the disk, and deletes what is not needed if room is short (disk.go).
//	scrubber     checks the memory slowly, part by part (scrub.go).
//
// Each type groups its fields by what protects them. A part passes work to another one through a
// queue, and reads the atomic fields that the other one publishes. No part has a pointer to Node.
//
// Some goroutines need no type here:
//
//	values  writes the values that the applier has spilled (package cold).
//	fetch   reads old entries from the log files.
//	feed    writes the changes of keys for programs that follow them (package changes).
//
// A turn never blocks, never uses the disk and never runs a command. So a slow disk or a slow
// command never delays heartbeats.
//
// # Order
//
//  1. A message leaves when the write that it depends on is durable (raft.Send).
//  2. The applier gets each entry once, when it is committed and durable on this node.
//  3. The applier gets a read after every entry up to its read index.
//  4. The applier writes the replies, or a long read beside it. A turn answers batches that the
//     applier will never get.
//  5. A snapshot contains exactly the entries that the applier got before it. The log is cut only
//     when the snapshot's file is durable.
//
// # What does not pay
//
// These ways to save CPU time were measured. Measure again with a new Go.
//
//   - The goroutine that has read an append also writes it. No thread would watch the network during that fsync.
//   - Links between nodes wait in a thread of their own, or use raw system calls. Go's poller is as cheap.
//   - A follower applies entries every 5 ms. That saves at most 2 %, and subscribers get their messages later.
//   - RWF_DSYNC or O_DIRECT in place of pwrite and fdatasync: they sleep as often. Linux AIO only moves the work to
//     threads of the kernel.
package replica
