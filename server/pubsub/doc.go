// Package pubsub decides who hears which message. It knows no connection and no socket: a client is
// a [Receiver].
//
//   - A [Hub] has the subscribers of channels and patterns, and the clients that use MONITOR. Each
//     client keeps its own list in [Subscriptions].
//   - The hubs of all nodes tell each other how many subscribers they have (counts.go).
//   - The text of a message is in a [Block], which all its receivers share.
//   - [Tracking] tells clients that keys which they have read have changed (CLIENT TRACKING).
//
// # Rules
//
//  1. The applier never waits for a client. It adds to a queue of limited size, and a goroutine
//     does the rest.
//  2. A receiver gets its messages in the order of the log.
//  3. Nobody misses a message without noticing. A subscriber that would is disconnected, and a
//     client that keeps values is told to delete all of them.
package pubsub
