// Package machine has the rules of one member around the Raft core: what happens after a batch, a
// message, a tick, a finished write or an applied entry. It is pure: no clock, no I/O, no goroutine.
// Events go in, effects come out, and it never waits. Package replica and the simulator drive it.
//
// It has two owners of state, which talk only through items (ApplyItem) and hooks (ApplierHooks). Machine decides what
// goes to the log and to the other members. Applier has the keyspace.
//
//	machine.go     a turn: Submit, Receive, Tick, Flush
//	batch.go       the commands of one pipeline, and their outcome; chain.go orders several of one connection
//	forward.go     a follower passes its writes to the leader; long_write.go does so in pieces
//	staging.go     the leader lets its applier execute a write, and appends the effects; round.go says when
//	read.go        a read waits for its read index; early_read.go and long_execution.go bridge a long command
//	applier.go     plays effects and answers reads; long_read.go, cold.go and blocking.go belong to it
//	ahead.go       executes writes before their commit; held.go keeps what nobody may see yet; guard.go ends a command
//	snapshot.go    when a snapshot is due; retention.go says how much of the log stays
//	disk.go        when a write has room; disk_*.go, discard.go and stuck.go handle a disk that has none
//	hashes.go      nodes compare their states
//	members.go     requests to change the members; admission.go, stale.go and rejoin.go say who takes part
//
// The other files each watch one thing: clock, memory limit, command level, readiness, timeouts, feeds.
//
// # One outcome for each batch
//
// The writes of a batch form one entry of commands, which only the leader executes. The log gets its effects. Both have
// an origin: a random number of the process (boot) and a sequence number of the batch. The node that received the batch
// recognises the effects at their commit, and answers the client. The replies for a follower are a part of the effects,
// so none is lost with a leader.
//
// A proposal belongs to the term of the leader that received it. The terms in a log never decrease.
// So when an entry of a later term is applied, and ours was not, ours will never be. The batch was
// certainly not executed, and the node proposes it again to the new leader. The client does not notice.
// The same happens to a proposal that a broken connection has lost (forward.go).
//
// The client gets -UNCERTAIN only if its timeout ends before the outcome is known, if a snapshot that
// may contain the entry replaces the state, or if the node stops.
//
// The leader ends a batch early if its commands take long. The connection submits the others as the next part.
//
// # Time
//
// The leader adds its time to every entry, and the keyspace knows no other time. If the clock is
// behind the log, log time continues with the monotonic clock (clock.go). When a key expires
// and nobody writes, the leader adds an entry without commands, called a tick. A read waits for such a
// tick if it could see an expired key or if its reply shows a time.
//
// # States of a read
//
//		batch without writes                          batch with writes ──► separated ──► two batches
//		 │       │                                            │
//		 ▼       ▼                                            ▼
//		local   waits for the read index                 in the entry ──► answered
//		 │       │                                        │        │
//		 ▼       ▼                                        ▼        ▼
//		quick attempt ◄─────────────────────────────── settled   postponed ──► a new batch
//		 │    │    │    ▲                                          ▲
//		 │    │    │    └──► steps aside                           │ the rest of the batch
//		 │    │    └───────► answered at once ─────────────────────┤
//		 │    ▼                                                    │
//		 │   fast lane ────► answered ─────────────────────────────┤
//		 ▼    ▼                                                    │
//		slow lane ─────────► answered ─────────────────────────────┘
//
//	  - local (read.go): the node has reads local, or the batch asks for it. It asks no leader. After a restart it
//	    waits until the state is as new as before.
//	  - waits for the read index (read.go): the applier gets it after all entries up to that index.
//	  - quick attempt (long_read.go): it is answered at once if it needs at most 10,000 steps, little memory and no
//	    value from the disk.
//	  - held (held.go): the quick attempt on a leader has met an uncommitted write, and is answered at its commit.
//	  - steps aside (cold.go): other batches run until its value is in the cache. The fourth miss sends it to a lane.
//	  - slow lane (long_read.go): it runs on a view in another goroutine, one batch for each processor.
//	  - fast lane: the same while the slow lane is full, for one batch with at most 500,000 steps.
//	  - separated (batch.go): a write follows the read, and the node has held views of settled reads for over a
//	    second. The batch ends before that write. This takes more entries, but keeps no old data for a slow client.
//	  - in the entry (fsm/store.go): only the node of the client executes the read, at its position among the writes.
//	  - settled: a write follows the read, and the reads of the entry have passed 250,000 steps, 8 MB of replies or 64
//	    waits for the disk. Or the read is in a chain, and not quick. It cannot be postponed, because that write has
//	    run. It gets a view at its position, and is answered from that later.
//	  - postponed: earlier commands of the batch have used its share, or the reply does not fit behind theirs. Or the
//	    read follows the last write, and is not quick or comes after a settled read. The connection submits the rest
//	    as a new batch, so replies keep their order.
//
// A read gets an error if its timeout ends before the applier gets it, or if the node lacks its state or is an old
// copy. In a lane it ends early if its connection is killed, the node stops, or the node needs what its view holds.
// The oldest script in the slow lane also ends with SCRIPT KILL.
package machine
