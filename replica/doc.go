// Package replica runs one member of a cluster. It connects the Raft core (package raft) with the
// log, the keyspace and the connections to the other members.
//
// # The parts
//
//	machine   the rules, in package machine. They give each batch one honest outcome.
//	Node      everything around the machine. A goroutine with an event for the machine takes a
//	          turn (turn.go): it handles all waiting events, flushes the core once and starts the
//	          effects. A turn never blocks, never uses the disk and never runs a command. These
//	          goroutines do:
//	  log writer  writes the log: all waiting writes in one frame, with one fsync.
//	  applier     owns the keyspace. It applies committed entries and answers confirmed reads, in
//	              the order in which it gets them. The event loops of clients may run it, too
//	              (apply_loop.go).
//	  snapshot    writes a view of the keyspace to a file.
//	  values      writes the values that the applier has spilled (package cold).
//	  scrubber    checks the memory slowly, part by part.
//	  fetch       reads old entries from the log files.
//	  feed        writes the changes of keys for programs that follow them (package changes).
//
// So a slow disk or a slow command never delays heartbeats.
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
package replica
