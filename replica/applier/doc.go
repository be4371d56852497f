// Package applier owns the keyspace of a member. It plays committed effects, answers reads, and on the leader executes
// the writes. It is pure: no clock, no I/O, no goroutine. It gets its work as items (Item), mostly from the machine,
// and reports through Hooks. A replay of a log needs no machine.
//
//	applier.go     a round of items; checkpoint.go notes the hashes that nodes compare
//	ahead.go       executes writes before their commit; held.go keeps what nobody may see yet; guard.go ends a command
//	long_read.go   reads that run beside the applier; chain.go has those that cannot wait
//	cold.go        fetches values from the disk before they are needed
//	blocking.go    wakes the clients of blocking commands; abandoned.go answers those that have left
//	disk_pause.go  waits for room on the disk; discard.go gives up the state
//	evict.go       merges the accesses of all members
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
//	  - local (machine/read.go): the node has reads local, or the batch asks for it. It asks no leader. After a
//	    restart it waits until the state is as new as before.
//	  - waits for the read index (machine/read.go): the applier gets it after all entries up to that index.
//	  - quick attempt (long_read.go): it is answered at once if it needs at most 10,000 steps, little memory and no
//	    value from the disk.
//	  - held (held.go): the quick attempt on a leader has met an uncommitted write, and is answered at its commit.
//	  - steps aside (cold.go): other batches run until its value is in the cache. The fourth miss sends it to a lane.
//	  - slow lane (long_read.go): it runs on a view in another goroutine, one batch for each processor.
//	  - fast lane: the same while the slow lane is full, for one batch with at most 500,000 steps.
//	  - separated (batch/batch.go): a write follows the read, and the node has held views of settled reads for over
//	    a second. The batch ends before that write. This takes more entries, but keeps no old data for a slow client.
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
package applier
