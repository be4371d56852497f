// Command redoubt-convert converts the log of a stopped node from commands to effects (package convert).
//
//	redoubt-convert [--ignore-hashes] [--allow-long-entries] DIRECTORY
//
// Later releases start the program of release 0.4.0. So its command line, its output and its exit codes never change.
// It prints nothing, except the reason of a failure on standard error. Its memory follows the cgroup and GOMEMLIMIT.
//
// # Exit codes
//
//	 0  the directory has a log of effects, now or already
//	 1  failed, for example because a node runs there
//	 2  wrong usage; with a stack trace it is a crash
//	 3  the log has another hash than the replay, and --ignore-hashes was not given
//	 4  the data are of a later release, or have writes below command level 4
//	74  the disk failed, or the data are damaged
//	75  the disk is full
package main
