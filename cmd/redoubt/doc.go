// Command redoubt is a Redis-protocol-compatible replicated datastore.
//
// main.go calls the subcommands. Each has its own file: serve.go starts package node,
// config.go checks and shows its settings, which package config reads.
//
// # Exit codes
//
//	 0  done, or stopped by SIGTERM or SIGINT
//	 1  failed; the last line on standard error says why. For status and health: the
//	    cluster or the node has a problem, which they print. For member: the change
//	    is not complete, and the last line shows its progress
//	 2  wrong usage: unknown subcommand or setting, or contradictory settings. With a
//	    stack trace that begins with "panic:" or "fatal error:" it is a crash; with
//	    GOTRACEBACK=crash, a crash ends with the signal SIGABRT instead
//	 3  the cluster or the data directory refuses this node, or its state differs from
//	    the leader's; a restart is useless
//	 4  the data or the other members need another version of redoubt, or
//	    redoubt-convert is missing
//	74  the disk failed: a write or fsync failed, or the data is damaged
//	75  the disk is full; the node can continue after a restart when there is space
//
// prove has the codes 5 to 9 for its verdicts. prove.go lists them. check has 5 and 6.
package main
