// Package replica runs one member of a cluster. It connects the Raft core (package raft) with the
// log, the keyspace and the connections to the other members.
//
// # The parts
//
//	machine   the rules: what happens after a batch, a message, a tick, a finished write or an
//	          applied entry. It is pure: no clock, no I/O, no goroutine. Events go in, effects
//	          come out, and it never waits.
//	Node      everything around the machine. A goroutine with an event for the machine takes a
//	          turn (turn.go): it handles all waiting events, flushes the core once and starts the
//	          effects. A turn never blocks, never uses the disk and never runs a command. These
//	          goroutines do:
//	  logger    writes the log: all waiting writes in one frame, with one fsync.
//	  applier   owns the keyspace. It applies committed entries and answers confirmed reads, in
//	            the order in which it gets them. The event loops of clients may run it, too
//	            (apply_loop.go).
//	  snapshot  writes a view of the keyspace to a file.
//	  fetch     reads old entries from the log files.
//	  feed      writes the changes of keys for programs that follow them (package changes).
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
//
// # One outcome for each batch
//
// The writes of a batch form one log entry. The entry has an origin: a random number of the process
// (boot) and a sequence number of the batch. The node that received the batch recognises the entry
// when it applies it, and answers the client. This works on the leader and on a follower that has
// forwarded the entry. So no reply crosses the network.
//
// A proposal belongs to the term of the leader that received it. The terms in a log never decrease.
// So when an entry of a later term is applied, and ours was not, ours will never be. The batch was
// certainly not executed, and the node proposes it again to the new leader. The client does not notice.
// The same happens to a proposal that a broken connection has lost (machine_forward.go).
//
// The client gets -UNCERTAIN only if its timeout ends before the outcome is known, if a snapshot that
// may contain the entry replaces the state, or if the node stops.
//
// A long entry goes through the log in pieces (machine_long.go). Only the last one executes the commands,
// so these rules decide the outcome of that piece. If an earlier one fails, the batch was not executed.
//
// # Time
//
// The leader adds its time to every entry, and the keyspace knows no other time. If the clock is
// behind the log, log time continues with the monotonic clock (machine_clock.go). When a key expires
// and nobody writes, the leader adds an entry without commands, called a tick. A read waits for such a
// tick if it could see an expired key or if its reply shows a time.
package replica
