// Package web is the HTTP port of a node: metrics, health, status, events, keys over REST, and the
// console.
//
// # Paths
//
//	/                   the console: console/, embedded, without a build step
//	/v1/keys/{key}      keys.go: GET, HEAD, PUT, DELETE
//	/v1/search          search.go: a page of the keys that match a pattern
//	/v1/value           value.go: a page of a value of any type; view.go bounds all pages
//	/v1/indexes         indexes.go: a page of the indexes
//	/v1/query           indexes.go: a page of the hits of FT.SEARCH
//	/v1/command         command.go: one command, with the rights of the user
//	/v1/ticket          tickets.go: tells a command or an edit from its repeat
//	/v1/login           guard.go: checks a login
//	/v1/slowlog         slowlog.go: the slow commands of a member
//	/v1/changes         changes.go: changes of keys, from a position on
//	/v1/cluster         cluster.go: all members, as this node sees them; alarms.go: what is wrong
//	/v1/actions/…       actions.go: transfer, snapshot; edit.go: edit
//	/events             hub.go: events and states, as Server-Sent Events
//	/status /livez /healthz /readyz /metrics /debug/pprof/   health.go
//
// docs/HTTP.md describes them for users. All errors of the API are problems (problem.go).
// response.go writes whole responses and streams.
//
// # Rules
//
//  1. No event waits for a reader. The hub gives each stream a bounded queue and closes the stream
//     when the queue is full.
//  2. Before a request is authorized, it uses a bounded amount of memory and time. The guard
//     (guard.go) runs before the body is read. Until then a newer connection may take the place
//     (connections.go). Package server slows down wrong passwords.
//  3. The guard protects keys, changes, commands, the slow log and actions. All other paths only show
//     figures of the nodes and names of indexes, and never a key, a value or the address of a client.
//  4. An error says whether the request had an effect. With 504, and with 502 of an action, this is
//     unknown. With all other errors nothing was changed.
//  5. A page of another origin can neither read nor change anything, with or without a password.
//
// # Goroutines
//
// Run has two loops. One compares the state of this node with the previous one and sends the
// differences as events (watch.go). The other asks the members (cluster.go) and sends the state of the
// cluster. It asks other members only while there are readers. Both loops give their messages to the
// hub (hub.go), whose lock is only held to fill queues.
package web
