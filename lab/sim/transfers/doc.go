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
package transfers
