// Package carrier moves the bytes of a client's connection, and waits for them. It knows nothing
// about commands.
//
// Package server runs a connection as straight code that waits where it must. A [Carrier] decides
// what waiting means. [Socket] blocks a goroutine. The simulator's carrier returns to the simulated
// world, and continues when the bytes or the time have come.
package carrier
