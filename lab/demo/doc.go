// Package demo is a guided tour of a cluster of real processes. It tells a story in steps, executes
// each step, and shows the result.
//
//	story.go    the steps: their texts, and the acts of each step
//	acts.go     the acts: the leader dies, the network splits, and so on
//	members.go  more acts: a node joins, the leader is removed
//	keys.go     more acts: what the keys do with the selected node
//	actor.go    executes an act: the steps that acts consist of, and how they fail
//	stage.go    the cluster, its clients and their current state
//	load.go     the clients that write all the time, and the check of their writes on each node
//	frame.go    the content of the screen
//	tour.go     the terminal program, on package screen: the keys and the place in the story
//	play.go     the same story as plain text, without a terminal and without keys
//
// # Everything is real
//
// The nodes are processes of the same binary, each with its own data directory. They are killed with
// SIGKILL, and isolated with the links of package cluster. All numbers are measured during the demo.
// If the result of a step differs from its text, the step fails with an error.
//
// # Writes
//
// There is one client per node. It writes through that node, one key after the other, and never
// repeats a write. A write is confirmed, refused with an error which guarantees that it was not
// executed, or has an unknown outcome. The proof checks all of them: confirmed writes must exist,
// refused ones must not, and the others may.
//
// # Ownership
//
// Only one act or key at a time changes the cluster, because a cluster.Node belongs to one goroutine.
// Any goroutine may read Stage and Load. Close ends all processes and removes all files. It is called
// on every way out, except if this process gets SIGKILL. Then the kernel kills the nodes, but the
// files remain.
package demo
