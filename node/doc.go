// Package node runs a node of redoubt inside a Go program. [Start] returns a node that is ready for any
// client of Redis, and [Node.Close] stops it. Package nodetest does both for a test.
//
// A node does not change its process. It handles no signals, never exits, and leaves the garbage
// collector, GOMAXPROCS, the limits, the default logger and the default registry of Prometheus alone.
// So a process can run many nodes. A broken invariant is the exception: it panics.
//
// Later versions keep Start, [Config] and [Node]. [Run], [Program] and [ReadAddresses] are for the
// program redoubt, and may change.
//
// # Files
//
//	start.go         Start, and what the owner of a node can do
//	node.go          Run: the order of the start and of the shutdown
//	ports.go         opens the ports and serves them
//	identity.go      reads or creates the identity of the data directory
//	import.go        gives a new node the data of the Redis that had its directory
//	redis_files.go   lets a Redis have the directory again, with package redisdir
//	start_values.go  puts the settings of the cluster and the users of a start into force
//	join.go          adds a node without data to a running cluster
//	lost.go          replaces a member that has lost its data
//	lease_clock.go   the clock of lease reads
//	certificates.go  reads new certificates, and reports an expired one
//	status.go        the greeting, and the figures for Prometheus
//	addresses.go     the file by which redoubt health finds the node
//	reset_user.go    executes the request of redoubt reset-user
package node
