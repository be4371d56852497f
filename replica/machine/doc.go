// Package machine has the rules of one member around the Raft core: what happens after a batch, a
// message, a tick, a finished write or an applied entry. It is pure: no clock, no I/O, no goroutine.
// Events go in, effects come out, and it never waits. Package replica and the simulator drive it.
//
//	machine.go     a turn: Submit, Receive, Tick, Flush
//	batch.go       the commands of one pipeline, and their outcome
//	chain.go       several batches of one connection at a time; distance.go says when that is worth it
//	round.go       writes that share an fsync
//	backlog.go     new writes wait while the applier is late
//	forward.go     a follower passes its writes to the leader
//	long_write.go  an entry that goes to the leader in pieces
//	staging.go     the leader executes first, and logs effects; see also ahead.go and held.go
//	trial.go       below level 6, it does so only for a large command; see also trial_applier.go
//	read.go        a read waits for its read index, on the leader and on a follower
//	early_read.go  a follower reads while its leader executes a long command
//	applier.go     executes entries and reads; long_read.go, cold.go, blocking.go and abandoned.go belong to it
//	snapshot.go    when a snapshot is due, and how far the log is compacted
//	members.go     requests to change the members
//	hashes.go      nodes compare their states; checkpoint.go has the format
//	admission.go   messages that a node ignores; stale.go finds old copies of a data directory
//	rejoin.go      a copy that lacks nothing takes the place of its original
//	readiness.go   whether the node answers clients in time
//	timing.go      timeouts that adapt to a slow machine
//	disk.go        when a write has room on the disk; disk_account.go has the figures
//	disk_log.go    flow control for the room in the logs of the followers
//	disk_pause.go  when the applier waits for room
//	discard.go     a follower deletes its state to make room for a snapshot; stuck.go lets it skip its log
//	fitness.go     members that stand still, and a leader that gives way to a better one
//
// The other files each watch one thing: clock, memory limit, command level, import-mode, feeds.
//
// # One outcome for each batch
//
// The writes of a batch form one log entry. The entry has an origin: a random number of the process
// (boot) and a sequence number of the batch. The node that received the batch recognises the entry
// when it applies it, and answers the client. This works on the leader and on a follower that has
// forwarded the entry. The replies for a follower are in the entry of effects, so none is lost with a leader.
//
// A proposal belongs to the term of the leader that received it. The terms in a log never decrease.
// So when an entry of a later term is applied, and ours was not, ours will never be. The batch was
// certainly not executed, and the node proposes it again to the new leader. The client does not notice.
// The same happens to a proposal that a broken connection has lost (forward.go).
//
// The client gets -UNCERTAIN only if its timeout ends before the outcome is known, if a snapshot that
// may contain the entry replaces the state, or if the node stops.
//
// An entry whose commands take long ends early, on all nodes alike. The batch keeps the other commands, and
// its connection submits them as the next part (batch.go).
//
// A long entry goes to the leader in pieces (long_write.go). Only the last one executes the commands,
// so these rules decide the outcome of that piece. If an earlier one fails, the batch was not executed.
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
//	  - steps aside (cold.go): other batches run until its value is in the cache. The fourth miss sends it to a lane.
//	  - slow lane (long_read.go): it runs on a view in another goroutine, one batch for each processor.
//	  - fast lane: the same while the slow lane is full, for one batch with at most 500,000 steps.
//	  - separated (batch.go): a write follows the read, and the node has held views of settled reads for over a
//	    second. The batch ends before that write. This takes more entries, but keeps no old data for a slow client.
//	  - in the entry (fsm/store.go): only the node of the client executes the read, at its position among the writes.
//	  - settled: a write follows the read, and the reads of the entry have passed 250,000 steps, 8 MB of replies or 64
//	    waits for the disk. Or the read is in a chain, and not quick. It cannot be postponed, because all nodes execute
//	    that write. It gets a view at its position, and is answered from that later.
//	  - postponed: earlier commands of the batch have used its share, or the reply does not fit behind theirs. Or the
//	    read follows the last write, and is not quick or comes after a settled read. The connection submits the rest
//	    as a new batch, so replies keep their order.
//
// A read gets an error if its timeout ends before the applier gets it, or if the node lacks its state or is an old
// copy. In a lane it ends early if its connection is killed, the node stops, or the node needs what its view holds.
// The oldest script in the slow lane also ends with SCRIPT KILL.
package machine
