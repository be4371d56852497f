// Package node connects the parts of a node and runs them: the ports, the server for clients, the HTTP
// port and the replica. [Fit] adapts the settings to the machine, and [Run] runs the node.
//
//	node.go          the order of the start and of the shutdown
//	ports.go         opens the ports and serves them
//	identity.go      reads or creates the identity of the data directory
//	join.go          adds a node without data to a running cluster
//	lost.go          replaces a member that has lost its data
//	limits.go        memory, open files and the garbage collector
//	sysmon.go        keeps Go's monitor thread from waking up all the time
//	lease_clock.go   the clock of lease reads
//	certificates.go  reads new certificates, and reports an expired one
//	status.go        the greeting, and the figures for Prometheus
//	addresses.go     the file by which redoubt health finds the node
//	reset_user.go    executes the request of redoubt reset-user
package node
