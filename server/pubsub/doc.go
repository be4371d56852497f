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
//
// # Costs
//
// The queue has a message once, with the list of its receivers. If it is full, the applier helps to empty it. So a
// script with very many messages for large audiences takes time for each message and receiver, as in Redis.
//
// Patterns have a budget of work, and no limit on their number. One pattern can cost as much as thousands.
package pubsub
