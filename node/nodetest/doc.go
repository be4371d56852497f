// Package nodetest runs redoubt inside a Go test. The nodes are real, with scripts, streams, users and
// failover, and any client of Redis connects to them:
//
//	cluster := nodetest.Start(t, 3)
//	client := redis.NewClient(&redis.Options{Addr: cluster.Addr()})
//
// The test needs no cleanup, and may run in parallel with others. If it fails, it shows the log of the nodes.
//
// A cluster keeps its ports until the test ends, so no other test can take the port of a killed node.
// Connections to such a node are therefore accepted and reset, and not refused.
//
// The nodes do not call fsync. Their data survives [Cluster.Kill], because the machine keeps running.
package nodetest
