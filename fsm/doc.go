// Package fsm is the replicated state machine: the keyspace and the commands.
//
// The leader executes an entry of commands with Store.Apply, within a round. That gives an entry of effects for the
// log, which the other nodes Play (effects.go).
//
// Invariant: the package is deterministic. The same log gives the same state and the same Hash on every node. So the
// package uses no clock, no randomness, no goroutine and no order of a Go map. A Store belongs to one goroutine.
//
// # Parts
//
//	state     what all nodes have in common
//	executor  the state, and the budgets of the current entry. A command can reach nothing else
//	observer  the counters and events of this node. The executor can only write to it
//	Store     all of these, and the reads of this node
//
// # The way of a command
//
//	Store.Apply        Store.ApplyBatch        Store.ReadPart
//	     │                    │                      │
//	     │              applyWithReads ──────┐       │     reads keep their place between the writes
//	     ▼                    ▼              ▼       ▼
//	  write: records the effects           readOwn: the limits of this node
//	  applyWrite: undo, waiters, the quota       │
//	  executeWrite: the meter and the guard      │
//	     ▼                                       ▼
//	  execute: rights, the stopwatch, and whether the command may wait
//	  invoke: the version, the seed, and the handler. Transactions, scripts and waiters enter here
//
// # Files
//
// Package registry has the table of commands. handlers.go names the function of each command.
//
// The engine:
//
//	store.go       Store: applies entries, executes reads, makes views
//	prefetch.go    finds the keys of several commands together
//	settled.go     commands whose replies wait, although their entry is applied
//	state.go       the replicated state, its hash, its two times and its history id
//	executor.go    runs commands and transactions, and undoes them
//	call.go        what a command uses: keys, arguments, replies and refuse; float.go parses as C does
//	edit.go        how a command changes a key
//	keys.go        the only place where keys change
//	entry.go       entries of commands; predecessor.go keeps those of a connection in order
//	effects*.go    entries of effects: their format, how a round records them, how nodes play and deliver them
//	ahead.go       the open rounds of a leader: their undo, and which of them a read would see
//	guard.go       a leader ends a command by its own clock, heap and disk
//	long_entry.go  entries that come in pieces
//	snapshot.go    the format of snapshots, and the check of the memory; snapshot_old.go reads older ones
//	cold.go        values that are not in memory
//	level.go       command levels
//	settings.go    the settings of the cluster
//	plan.go        the shares of the heap
//	limits.go      the limits that follow from the settings; quota.go has those of a pipeline
//	meter.go       counts the steps and the reply of a command; reply_buffer.go lets that reply grow
//	room.go        how a command asks for memory
//	background.go  the budget of the work that no client has asked for
//	expire.go      expiry
//	evict.go       eviction, and the accesses that LRU and LFU need
//	evict_saved.go the accesses across a restart or an import
//	index.go       keeps the indexes of package search up to date; index_report.go has their numbers
//	blocking.go    clients that wait; waiters.go keeps them in order, and blocking_snapshot.go has their format
//	acl.go         the check of rights, and the commands on users
//	events.go      what this node learns about changes, and keyspace notifications
//	event_buffer.go  how events wait for the end of their command
//	stopwatch.go   finds the slow commands of a batch
//
// Each file type_*.go has the commands of one data type. type_collection.go has what lists, hashes, sets
// and sorted sets share. Newer types have a package of their own (see package datatype), and registered.go runs their
// commands. The other commands:
//
//	cmd_keys.go     commands on keys of every type, and on databases
//	cursor.go       the cursors of SCAN, HSCAN, SSCAN and ZSCAN
//	cmd_dump.go     DUMP, RESTORE and RDB files
//	cmd_sort.go     SORT
//	cmd_script.go   scripts and functions; compiler.go keeps them compiled
//	cmd_server.go   COMMAND, PUBLISH and LOLWUT
//	cmd_redoubt.go  REDOUBT ONCE, locks and imports
//
// # Rules
//
//  1. Time is log time: the highest time of all entries applied so far. A key with an expiry
//     does not exist any more, for reads and for writes, when log time is above the expiry. It
//     does not matter whether the key was removed yet. With the setting import-mode, keys do not
//     expire by themselves (state.expiryCutoff). Clients send and see dates, which differ from log time
//     after a clock was set back (state.go).
//  2. A read changes nothing: it does not remove expired keys. Hits, misses and accesses are
//     recorded outside the replicated state.
//  3. Entries remove expired keys and fields while the budget has time, in the order of (expiry,
//     database, key). They go before any key is evicted (expire.go).
//  4. A command changes a key only through edit and done (edit.go).
//  5. Every change of a key gives it a new version (state.nextVersion). SWAPDB gives a new
//     version to both databases. WATCH compares versions (executor.watchVersion).
//  6. The order of keys is that of keyspace.Place. It depends on a secret, which is the seed of
//     the first entry. So clients cannot choose the order.
//  7. Every change of a key emits an event. The entry of effects has it, and the listener of each
//     node gets it at the commit (events.go).
//  8. Only the leader executes a write. So any release may change its reply, its steps and its limits.
//  9. If a command passes its limits or panics, its changes and events are undone (guard.go).
//  10. A command that finds a wrong argument or value calls refuse, which replies the error and ends
//     the command (call.go). It must do so before it replies or changes anything.
//
// # Entry of commands
//
// It takes a batch to the leader, and is never stored. effects.go has the format of the entries in the log.
//
// Fixed-size integers are little endian. n is an unsigned varint. A string is its length n,
// followed by its bytes.
//
//	offset  size
//	     0     1  version, 1
//	     1     8  time in ms              Stamp
//	     9     8  seed                    Stamp
//	    17     8  boot, 0: no origin      SetOrigin
//	    25     8  seq                     SetOrigin
//	    33        commands until the end
//
// A command begins with its kind:
//
//	1  command      protocol 1, user n, database n, arguments n, each a string
//	2  transaction  protocol 1, watches n, each database n, key string, version 8,
//	                then commands n, each of kind 1 or 3
//	3  reply        string: the reply of a queued command that the connection itself answers
//	4  waiting      since n, stop 1, then a command of kind 1 (see Waiting)
//	5  gone         since n, boot n (see Gone)
//	6  piece        id n, offset n, total n, then bytes until the end; the only content of its
//	                entry (long_entry.go)
//	7  victims      until the end: database n, place n, version n; the only content of its
//	                entry (evict.go)
//	8  full disk    nothing; only before all commands (see ForFullDisk)
//	10 predecessor  seq 8; only before all commands, after kind 8 (predecessor.go)
//
// The commands of an entry are writes. Only a transaction may also contain reads.
//
// A log entry with the version 0xC1 raises the command level (level.go). Its content is the level, 8 bytes.
//
// # Snapshot
//
//	magic      "redoubt-fsm" and the version 6
//	level      8; a later format has a higher level. Later formats keep all fields up to
//	           the secret (Head)
//	state      databases 4, log time 8, index 8, last version 8, numbers of keys expired and
//	           evicted so far 8 each, number of scripts so far 8, time of the newest request
//	           that was forgotten early 8, secret 16, the count of the settings 8, each with its
//	           number 8 and its value 8, for each database the version of its last SWAPDB 8,
//	           aheadMs 8, forgottenAhead 8, and the three numbers of importState, 8 each
//	users      their length in bytes 8, then the format of acl.Users.AppendTo
//	waiters    their length in bytes 8, then the format in blocking_snapshot.go
//	code       scripts and functions (cmd_script.go), see keyspace.Image
//	requests   those executed by REDOUBT ONCE, see keyspace.Image
//	keyspace   see keyspace.Image; a further database has the indexes
//
// The file that contains the snapshot has checksums (package wal). The digest at the end of the
// keyspace detects an error in the creation of the snapshot.
package fsm
