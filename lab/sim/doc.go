// Package sim simulates whole clusters in one goroutine. It runs the real replicas, logs,
// keyspaces and client sessions with a simulated clock, network and disks, which depend only on
// a seed. The same seed always gives exactly the same run.
//
// Real code: raft.Core, machine.Machine and machine.Applier, the log and the snapshot files of
// package wal, package fsm, and the connections of package server with their parser, sessions,
// MULTI and WATCH.
//
// Simulated: the loops around them (node.go), the network between nodes (network*.go), the
// sockets of clients (session.go) and the file system (disk.go). The simulated disk knows for
// each sector and each file name what a power cut may leave.
//
// A seed first becomes a Plan: the number of nodes, the settings, the clients, and the faults
// with their times. Each plan leaves out about half of the kinds of faults, so that they do not
// hide each other. A World then runs the plan. During the run, the oracles (oracle*.go) check
// every step:
//
//	election safety       a term has at most one leader
//	leader append-only    a leader never replaces its own entries
//	durable promises      no term, vote or acknowledgement is sent before it is on the disk
//	durable commits       a committed entry is on the disks of a majority
//	exact recovery        a restart finds exactly what was written
//	state machine safety  all replicas apply the same entries in the same order; entries with the
//	                      same index and term have the same history; a new leader has all
//	                      committed entries
//	equal states          each node has the state and the replies of a second store, which only
//	                      applies the committed entries
//	linearizable          the replies fit one order of all commands that respects real time
//	session               executed commands match what the client has sent: its database, its
//	                      transaction, its watches
//	order of a pipeline   the parts of a pipeline, and the batches of a connection, run once and in order
//	honest outcomes       a refused command is never executed, and none is executed twice
//	changes of members    an operator gets true answers
//	liveness              after all faults end, there is a leader and all nodes become equal
//
// At the end of the plan all faults end. The cluster must then recover within a limited time.
//
// Each purpose has its own source of random numbers (stream). So a plan from which a fault was
// removed behaves the same in all other respects. Shrink uses this to find a small plan that
// still fails.
package sim
