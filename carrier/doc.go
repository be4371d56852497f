// Package carrier moves the bytes of a client's connection, and waits for them. It knows nothing
// about commands.
//
// The code of a connection in package server calls a [Carrier] whenever it must wait. [Socket] blocks
// the goroutine of the connection. The carrier of the simulator lets other simulated events run, until
// bytes arrive or the deadline passes.
package carrier
