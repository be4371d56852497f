// Package freeport finds loopback ports for a server that listens later, and for an address at which nobody listens.
//
// It is not enough to listen on port 0 and to close the listener. The system may give this port to the next listener
// or connection of any process.
package freeport
