// Package clients has only tests. They run common client libraries with their default settings while
// faults happen in the cluster.
//
// A client program gets a mode (plain, sentinel or cluster), a key and the addresses of the nodes. It
// increments the key repeatedly and prints a line per attempt: the new value, or "-" and the error.
// The programs in programs/ need their libraries; without them they are skipped. go-redis is always
// available. The program for rueidis is a module of its own in testdata, and the test builds it.
//
//	apt-get install python3-redis ruby-redis libhiredis-dev gcc
//	npm install --prefix .clients redis ioredis
//	micromamba create --prefix .clients/python --channel conda-forge redis-py
//	make clients
//
// All programs run at the same time. The test prints a table of the results. If a value is skipped, a
// write was executed twice. This is an error, unless the client got an error in between: then the
// outcome of that write was unknown.
//
// With the arguments "pipelines", a mode and an address, a program reads lines such as "pipeline:GET a,INCR b".
// The first word may also be "command" or "transaction". It sends the commands with the library's default retries,
// and prints one line. TestRetries uses this to count how often a write is executed after each error of a node.
//
// TestExamples runs the programs of docs/CLIENTS.md. The one in Java needs a JDK, and Jedis with its
// libraries in CLASSPATH. The one for .NET is not run. TestShardingLosesNothing runs the examples for
// several clusters. It needs haproxy and nutcracker.
package clients
