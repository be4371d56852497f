// Package monitor observes a cluster: it asks all members for their status, and describes in words what
// has changed. Package watch shows that on a terminal, and package web in the console.
//
//	collect.go   asks the members with REDOUBT STATUS, all at the same time
//	snapshot.go  combines the answers: leader, quorum, lag
//	events.go    two snapshots → what happened in between
//	indirect.go  members that get no password: other nodes ask them
//	history.go   consecutive snapshots → rates, curves, since when a member is unreachable
//	table.go     a snapshot → the table of redoubt status
//
// Only collect.go and indirect.go do I/O. The rest is pure: the same snapshots give the same events.
//
// # What is shown
//
// The figures of a member are those that it reports itself. A member that does not answer is
// unreachable, with the reason and the time since then. If another member is connected to it, that is
// shown as well, because the problem is then between that member and this program. An unknown value is
// shown as a dash, never as zero.
package monitor
