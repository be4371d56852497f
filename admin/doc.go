// Package admin has what an operator does to a cluster or to a data directory. The subcommands of
// redoubt read their flags and call it.
//
//	change.go      redoubt member: request a change of the members, and wait until it is complete
//	cluster.go     finds the nodes that can be asked for that
//	health.go      redoubt health
//	directory.go   opens and reads the data directory of a node, and keeps the owner of its files
//	recover*.go    redoubt recover: a new cluster from one surviving node
//	restore.go     redoubt restore: a new cluster from a backup
//	state.go       redoubt state: compare the states of nodes, and give a node another one
//	reset_user.go  redoubt reset-user
package admin
