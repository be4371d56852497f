// Package server serves clients. It accepts connections, turns commands into batches for the replica,
// and writes the replies in order.
//
// The prefix of a file says what it has: conn_ the path of a request through its connection, login who a
// client is, and cmd_ the handlers of the commands that do not need the keyspace. Package fsm has the others.
// stats.go and status.go gather the values of a running server for the packages with these names.
// settings.go applies the settings that package config defines. cursor.go keeps the results of FT.AGGREGATE for
// FT.CURSOR.
//
// # One connection
//
// Each connection runs in an event loop (server.go) or in its own goroutine. Its code is the same in both
// cases, and "its goroutine" means either. It has one [batch.Batch]:
//
//	guard → reader → pipeline of commands → dispatch → batch → Execute → one write
//
// The guard ([resp.Guard]) checks the lengths in untrusted requests.
// The connection reads the next pipeline when it has answered the last one. So each client has at most
// one batch in progress, and its size is limited. Further commands wait in the kernel's socket buffer. Only if the
// other nodes are far away, it has several (conn_overlap.go).
// It does not wait until the client has read the replies (conn_write.go). The node may execute a batch in
// parts. The connection then sends the long replies of each part before it continues (conn_pipeline.go).
//
// # Order
//
//  1. Replies leave in the order of the commands. The connection answers some commands itself, the
//     session commands. Their replies are in the batch as Literals, so they keep their places.
//  2. Some session commands depend on earlier commands, or change something for them. These are
//     barriers: the current batch is executed first (field barrier of the handlers' rows).
//  3. A handler never flushes the batch, because the Literal that it writes would lose its memory.
//  4. The commands of a MULTI form one Exec with the watched versions. They are checked and executed
//     in one log entry. Session commands in a transaction run after the Exec has succeeded, and their
//     replies are inserted at their places. A failed transaction changes nothing.
//  5. The outbox of a connection combines messages and replies. A message never comes in the middle of
//     a reply or of the replies of an EXEC.
//  6. If a WATCH gets an error that Redis would not give, the next EXEC fails as if a key had changed.
//  7. No error makes a library repeat a pipeline that may have written (conn_retry.go).
//
// # State
//
// The session (conn_session.go) is what a connection is: database, protocol, MULTI, watches, subscriptions,
// reply mode, and whether it runs, waits or closes. That file has the drawings of its states. The
// session belongs to the connection's goroutine. Other goroutines see a copy for CLIENT LIST, which is
// updated once per pipeline.
//
// A [netpoll.Conn] reads, writes and waits. To end a connection, other goroutines close its socket.
// For anything else they leave a signal and wake the socket (conn_wait.go). So when the server shuts
// down, a connection first answers what it has read.
//
// A handler that may wait for long calls blockOn or workOn. conn_wait.go has the rules of all waits.
//
// # Limits
//
// Before AUTH a client may send ten arguments of 16 KiB, gets at most 64 KiB of replies, and has ten
// seconds. conn_limit.go decides who gets a slot, and login_throttle.go slows down wrong
// passwords. [config.Settings] has the other limits. After most errors the connection stays open. It is closed if
// the client stops reading its replies (conn_progress.go), or if one batch exceeds client-output-buffer-limit. A
// subscriber that is too slow is disconnected, so it never misses a message without noticing. conn_memory.go
// counts what all clients hold, and conn_admission.go lets requests wait for memory.
//
// # Differences from Redis
//
//   - Offsets in INFO and ROLE are log indexes, not bytes.
//   - CLIENT LIST, KILL and UNBLOCK ask the other nodes (cmd_client_list.go), and say so if one is silent.
//   - CLIENT UNPAUSE and the commands before AUTH work during CLIENT PAUSE ALL. A pause ends when the
//     server shuts down, and the delayed commands are not executed.
//   - SUBSCRIBE and AUTH within a transaction take effect at the end of the transaction.
//   - A connection whose user was deleted still gets replies to the commands that it has sent. They are
//     errors.
//   - With CLIENT TRACKING a client may get an unnecessary invalidation, if a write comes just before its
//     read. It gets one for SWAPDB, and with NOLOOP still follows a key that it has changed itself. Without
//     a leader, clients must delete all kept values (package pubsub).
//   - The slow log and the latency monitor have the time in which a command is executed (stats.go).
//
// # Users
//
// The state machine checks what a user may do with keys, see fsm.Denied. This package checks session
// commands, and commands that MULTI queues, with its own copy of the users (login_users.go). The leader confirms
// this copy first (login_confirm.go).
//
// # Other protocols
//
// Clients that do not use RESP, such as the REST interface of package web, use [Server.Execute] and
// [Server.Authenticate]. The same rules apply to them. [Server.StartCommand] also runs session commands.
package server
