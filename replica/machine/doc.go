// Package machine has the rules of one member around the Raft core: what happens after a batch, a
// message, a tick, a finished write or an applied entry. It is pure: no clock, no I/O, no goroutine.
// Events go in, effects come out, and it never waits. Package replica and the simulator drive it.
//
// It decides what goes to the log and to the other members. Package applier has the keyspace. The two share no state,
// and talk only through items and hooks.
//
//	machine.go     a turn: Submit, Receive, Tick, Flush
//	chain.go       orders several batches of one connection; bundle.go joins those of several connections
//	forward.go     a follower passes its writes to the leader; long_write.go does so in pieces
//	staging.go     the leader lets its applier execute a write, and appends the effects; round.go says when
//	read.go        a read waits for its read index; early_read.go and long_execution.go bridge a long command
//	snapshot.go    when a snapshot is due; retention.go says how much of the log stays
//	disk.go        when a write has room; disk_*.go, discard.go and stuck.go handle a disk that has none
//	hashes.go      nodes compare their states
//	members.go     requests to change the members; admission.go, stale.go and rejoin.go say who takes part
//
// The other files each watch one thing: clock, memory limit, command level, readiness, timeouts, feeds.
//
// # One outcome for each batch
//
// The writes of a batch form one entry of commands, which only the leader executes. The log gets its effects. Both have
// an origin: a random number of the process (boot) and a sequence number of the batch. The node that received the batch
// recognises the effects at their commit, and answers the client. The replies for a follower are a part of the effects,
// so none is lost with a leader.
//
// A proposal belongs to the term of the leader that received it. The terms in a log never decrease.
// So when an entry of a later term is applied, and ours was not, ours will never be. The batch was
// certainly not executed, and the node proposes it again to the new leader. The client does not notice.
// The same happens to a proposal that a broken connection has lost (forward.go).
//
// The client gets -UNCERTAIN only if its timeout ends before the outcome is known, if a snapshot that
// may contain the entry replaces the state, or if the node stops.
//
// The short writes of several connections may be one batch, a bundle. It has one origin and one outcome. Where another
// batch would be proposed again or refused, a bundle is dissolved (batch/bundle.go).
//
// The leader ends a batch early if its commands take long. The connection submits the others as the next part.
//
// # Time
//
// The leader adds its time to every entry, and the keyspace knows no other time. If the clock is
// behind the log, log time continues with the monotonic clock (clock.go). When a key expires
// and nobody writes, the leader adds an entry without commands, called a tick. It does so for other background
// work too. A read waits for a tick if it could see an expired key or if its reply shows a time.
package machine
