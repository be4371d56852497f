// Package sim simulates whole clusters in one goroutine. It runs the real replicas, logs,
// keyspaces and client sessions with a simulated clock, network and disks, which depend only on
// a seed. The same seed always gives exactly the same run.
//
// Real code: raft.Core, machine.Machine and applier.Applier, the log and the snapshot files of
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
//	equal states          each node has the state of a second store, which only plays the committed entries
//	nothing uncommitted is seen
//	                      replies and effects are those of that store, although the leader is ahead of the commit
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
//
// # Further oracles
//
//	one vote, monotone    nobody votes twice in a term; terms and commit indexes never decrease
//	durable here          a node applies only what is on its own disk
//	command level         the level rises only when all members support it
//	log time              it runs at nine tenths of real time at least; one wrong clock does not change it
//	locks stay            no policy evicts a lock
//	one small node        a member never lowers the memory limit to less than the data
//	search                a script finds that an index and its keys agree
//	history               porcupine explains what all clients saw, in a third of the plans
//	no needless election  without faults there is only one election
//	lack of CPU           a starved cluster keeps its leader; a starved minority does not lead
//	readiness             a node whose disk hangs, or that lacks old entries, is not ready
//	order of chunks       a node accepts the parts of a snapshot only in order
//	bounds                uncommitted data, data on their way, snapshot files and events are limited
//	no unexplained stop   a node stops only for a known reason, and names the file and position of damage
package sim
