// Package transfers is the deterministic simulator for package transfer. It runs Load, Migrate, Follow
// and Export against simulated servers, while clients write and faults happen.
//
//	world.go        the plan of a seed, the clock, and the user who starts the transfer again
//	process.go      one run of a transfer, as a coroutine
//	conn.go         a connection that can break after any byte
//	server.go       a Redis or a cluster, on a real fsm.Store
//	session.go      the commands of a connection
//	replication.go  PSYNC, SYNC and the feed of changes
//	clients.go      random writes at the source
//	faults.go       what goes wrong
//	oracle.go       what is checked
//	contents.go     reads the data for the oracles, and shares no code with package transfer
//
// A step ends whenever a process waits. Between two steps, clients write and faults happen.
//
// # Faults
//
// Harmless: a connection breaks after any byte, also silently; the process dies, or runs twice; a failover; LOADING,
// CLUSTERDOWN and UNCERTAIN; full memory or disk; a short backlog; one node loses its feed.
//
// Harmful: a server loses writes or restarts empty; the target is flushed, evicts, or gets writes of clients; a name
// leads to another server; a short retention; the user gives up.
//
// # Oracles
//
//	equal contents        after a success both sides have the same keys, expiries, groups, functions and indexes
//	nothing is deleted    a new copy deletes no data of others, unless --replace has named it
//	states of the source  between two transactions the target has a state that the source had, except during a copy
//	                      and inside a transaction that is too long for it
//	no false alarm        after harmless faults a transfer reports no difference and needs no --replace
//	progress              when the faults have ended, the transfer succeeds
//	nothing is left       after a success, or five minutes after an import has died, the target has no mark, no
//	                      temporary key and no import mode
//
// The oracles accept what no transfer can see. Clients do not write to the target during a comparison. A key that a
// client writes between the last look at a target and its FLUSHALL may be deleted, unless the import mode protects it.
// A source that restarts after the last comparison may accept writes.
//
// Not simulated: rights, TLS, modules that redoubt lacks, a replica as the source, and clocks that differ.
package transfers
