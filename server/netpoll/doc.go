// Package netpoll moves the bytes of a client's connection, and waits for them. It knows nothing
// about commands.
//
// The code of a connection in package server is its owner. It calls a [Conn] whenever it must wait.
// There are three kinds:
//
//   - [PolledConn] lets a [Loop] continue with other connections. It serves plain connections on Linux.
//   - [BlockingConn] blocks the goroutine of the connection. It serves TLS, and other systems.
//   - The Conn of the simulator lets other simulated events run.
//
// # The event loop
//
// One goroutine, the runner, runs the owners as coroutines. An owner is in one of these states:
//
//	           ┌─ Rest, and return ─► resting, without a stack ─┐
//	running ───┼─ Read ─────────────► waiting for input ────────┼─ an event ─► ready ─► running
//	           └─ Await ────────────► waiting for Resume ───────┘
//
// Rules:
//
//  1. An event is never lost. It stays in the connection's set until the owner takes it.
//  2. A connection reads once each time it runs, and ready connections run in order. So all get their share.
//  3. Nothing holds a loop for long. An owner that will block calls Detach, and a new goroutine becomes the
//     runner. The old one stays with the owner until that waits again. A watchdog does the same for any step
//     that takes too long, such as a long script.
//  4. Nobody uses a descriptor after it is closed, because it may then belong to another client.
//  5. During a shortage of memory, only owners in Await and those of ended connections run.
//
// # Why not a library
//
// The gain comes from one turn for all sockets of a pass. panjf2000/gnet has no callback for the end of a pass, and a
// slow callback stops its loop. cloudwego/netpoll starts a task in another goroutine for each request, which is the
// cost that we avoid. The watchdog replaces a list of slow commands: nobody knows in advance how long a script takes.
package netpoll
