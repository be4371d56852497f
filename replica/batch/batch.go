package batch

import (
	"fmt"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/internal/bigbytes"
	"redoubt/raft"
	"redoubt/resp"
)

// Batch has the commands of one pipeline, in order, and their replies. A connection reuses its batch, unless
// it has several in a Chain.
//
// The connection fills Commands and calls Node.Execute. Until Execute returns, the batch and all
// its data belong to the node. If the commands take long, Execute returns after a part of them, and Commands
// has only that part. The caller then calls Next and Execute, until Next returns false.
type Batch struct {
	Commands []fsm.Command
	// Long is an argument of Commands that may become a part of the entry, see fsm.NewEntry. It may be
	// nil. The log keeps this argument after Execute, so the caller must never change it.
	Long *bigbytes.Padded
	// Reads is the consistency of a batch without writes.
	Reads Consistency
	// MaxReplyBytes limits the replies of a batch without writes; 0 = fsm.MaxReplyBytes. Longer
	// replies are cut.
	MaxReplyBytes int
	// QueuedMs is how long the commands have waited for memory. Without a leader, that counts for their timeout.
	QueuedMs int64
	// Wake is called when the client of a blocking command should send the command again, with its
	// Wait.Since. If it gets a Served with a reply, it may use that instead. Wake must not block.
	Wake func(*Served)
	// IsAbandoned reports whether the connection was closed. A long write then ends before its next
	// piece, so that it does not overwrite newer data much later. See also applier/abandoned.go. It may be nil,
	// and must not block.
	IsAbandoned func() bool
	// HasHungUp is netpoll.Conn.HasHungUp, or nil.
	HasHungUp func() bool
	// CloseIfGone closes the connection if its client may have left. Any goroutine may call it. It may be nil.
	CloseIfGone func()
	// Waiter is set if the connection is in an event loop. It must not change.
	Waiter Waiter
	// Chain is set if the connection may submit further batches before this one has its answer. Such a batch must be
	// short and must not block. Chain must be nil again before the next part.
	Chain *Chain
	// MayShareEntry allows the node to give the writes of other connections the same Index, see bundle.go. The
	// Stopwatch then gets no Scripts.
	MayShareEntry bool
	// Notify is called by any goroutine when the batch has its answer. It may be nil, and must not block.
	Notify func()
	// Wait is set if the last command is blocked and has no reply yet. It is valid after Execute.
	Wait *fsm.Wait
	// View, if set, gets the state instead of Commands, which must be one read. It runs in its own
	// goroutine, so it may take long. Only the caller of Execute waits for it.
	View func(*fsm.Store)
	// OnlyLog says that the batch reads no keys. So it is also answered while the state is in doubt.
	OnlyLog bool
	// Stopwatch finds slow commands. It may be nil.
	Stopwatch *fsm.Stopwatch
	// Reply has the replies to all Commands, in order. It is valid after Execute.
	Reply []byte
	// Spare is memory that the next Entry reuses. The connection may drop it.
	Spare []byte
	// Index is the log index of the entry with the writes, or 0. It is valid after Execute. For View,
	// Index and Term are those of the newest entry in the state.
	Index, Term uint64
	// Members has the members at Index. It is set only for View.
	Members raft.Configuration
	// BeganMicros and CommittedMicros are the node's notes for its metrics: when the batch arrived, and when its
	// entry was committed. They count from the start of the process.
	BeganMicros, CommittedMicros int64

	// The connection uses none of the following. The machine and the applier do, whichever has the batch.

	Entry      []byte // the writes, encoded as a log entry; nil when there are none
	NeedsClock bool
	DeadlineMs int64
	Proposal   Proposal
	Link       Link
	Refusal    string // the error reply if the batch was not executed, or ""
	// PostponedAt is the index of the first entry in a row that was postponed as a whole, or 0. See machine/backlog.go.
	PostponedAt  uint64
	IsPrefetched bool
	AwaitsTime   bool  // an early read of it has failed
	AppliedMs    int64 // uptime when its newest entry was applied; its settled reads got their views then

	Bundled []*Batch // only a bundle has them
	Bundle  *Batch   // that has this batch, or nil

	ownsEntry bool // its memory may become Spare
	canJoin   bool
	isIdle    bool          // see Reclaim
	whole     []fsm.Command // all commands, if Commands is only a part of them; otherwise nil
	from      int           // the position of Commands in whole
	wasShort  bool          // a part of Commands was postponed
	unknown   bool          // the client got -UNCERTAIN
	done      chan struct{}
}

// Proposal is what the machine knows about its attempts to get the Entry of a batch into the log.
type Proposal struct {
	Seq         uint64     // number of the newest attempt in this process; 0: none
	Term        uint64     // of the leader that got it
	IsSent      bool       // that leader may have appended these bytes of Entry
	WasRefused  bool       // the leader refused it
	LostLeaders int        // how many leaders were lost before they committed the batch
	PiecesTerm  uint64     // if Entry is the last piece of a long one: the term of the leader that has the others
	Copy        *EntryCopy // of Entry, for the next attempt
}

// Waiter lets a connection in an event loop wait for its batch, while the loop serves others. The loop
// must call Node.Work after Await and after Nudge. When the node has stopped, it must end every Await.
type Waiter interface {
	// Await returns after Resume, or earlier.
	Await()
	// Resume and Nudge are called by any goroutine. They must not block.
	Resume()
	Nudge()
}

// New returns an empty batch.
func New() *Batch { return &Batch{done: make(chan struct{}, 1)} }

// Reset prepares the batch for the next pipeline and keeps its buffers.
func (b *Batch) Reset() {
	b.join()
	clear(b.Commands) // release the arguments
	b.Commands = b.Commands[:0]
	b.Reply, b.Reads, b.PostponedAt = b.Reply[:0], ReadsAsConfigured, 0
	b.AwaitsTime = false
	b.resetOutcome()
}

// maxSpareBytes is the largest Spare that a batch keeps.
const maxSpareBytes = MaxBundled * maxJoinBytes

// resetOutcome forgets the newest execution. The log may keep Long, so only one entry can use it.
func (b *Batch) resetOutcome() {
	// The log has effects. Once these are committed, no leader and no message needs the commands.
	if b.ownsEntry && b.Index > 0 && cap(b.Entry) <= maxSpareBytes {
		b.Spare = b.Entry[:0]
	}
	b.Long, b.Wait, b.wasShort = nil, nil, false
	b.Index, b.Term = 0, 0
	b.Entry, b.ownsEntry, b.NeedsClock, b.IsPrefetched = nil, false, false, false
	b.Proposal, b.Link, b.Bundle = Proposal{}, Link{}, nil
	b.Refusal, b.unknown = "", false
}

// HungUpPatienceMs is how long a command may wait although its client has hung up.
// Programs such as nc end their input and then wait for the replies.
const HungUpPatienceMs = 5000

// IsGivenUp reports whether a batch that has not begun may fail, because its client has probably left. Clients that
// retry after a timeout would otherwise leave work for hours, and take all places of maxclients.
func (b *Batch) IsGivenUp(upMs int64) bool {
	if b.IsBundle() {
		return b.allBundled(func(inner *Batch) bool { return inner.IsGivenUp(upMs) })
	}
	return b.WaitedMs(upMs) > HungUpPatienceMs && b.HasHungUp != nil && b.HasHungUp()
}

// WasAbandoned calls IsAbandoned, if there is one.
func (b *Batch) WasAbandoned() bool {
	if b.IsBundle() {
		return b.allBundled((*Batch).WasAbandoned)
	}
	return b.IsAbandoned != nil && b.IsAbandoned()
}

// WaitedMs returns how long the client has waited at an uptime.
func (b *Batch) WaitedMs(upMs int64) int64 { return upMs - b.BeganMicros/1000 + b.QueuedMs }

// Postpone shortens Commands by commands that were certainly not executed, see fsm.Result.Postponed.
func (b *Batch) Postpone(commands int) {
	if commands == 0 {
		return
	}
	if b.whole == nil {
		b.whole = b.Commands
	}
	b.Commands, b.wasShort = b.Commands[:len(b.Commands)-commands], true
}

// SeparateReads postpones the first write that follows a read, with all later commands. Then no read of this
// part needs a view, see fsm.Settled. Call it before Prepare.
func (b *Batch) SeparateReads() {
	hasRead := false
	for i := 0; i < len(b.Commands) && !IsSettled(b.Commands); i++ {
		class := b.Commands[i].Class()
		if hasRead && class == command.Write {
			b.Postpone(len(b.Commands) - i)
			return
		}
		hasRead = hasRead || class == command.Read
	}
}

// ViewBytes returns the memory that the reads before the last write may need, see fsm.Settled.
func (b *Batch) ViewBytes() (bytes int) {
	reads := 0
	for i := range b.Commands {
		switch b.Commands[i].Class() {
		case command.Read:
			reads++
		case command.Write:
			bytes = reads * fsm.SettledBytes
		}
	}
	return bytes
}

// Unanswered returns Commands and all later ones. Call it only while the batch is divided into parts.
func (b *Batch) Unanswered() []fsm.Command { return b.whole[b.from:] }

// HasNext reports whether commands remain after the part that was executed.
func (b *Batch) HasNext() bool { return b.from+len(b.Commands) < len(b.whole) }

// Next makes Commands the next part. Its replies will be appended to Reply. If there is none, Next returns
// false, and Commands has all commands again.
//
// A part has as many commands as were executed last time, or twice as many if none was postponed. With all
// remaining commands in each entry, the log would grow with the square of their number.
func (b *Batch) Next() bool {
	if !b.HasNext() {
		b.join()
		return false
	}
	size := len(b.Commands)
	b.from += size
	rest, lostLeaders := b.whole[b.from:], 0
	switch {
	case IsSettled(rest):
		size = 1
		for IsSettled(rest[size:]) {
			size++
		}
	case size == 0 && b.Proposal.LostLeaders > 0: // any of these commands may be what ends the leaders
		size, lostLeaders = len(rest), b.Proposal.LostLeaders
	case !b.wasShort:
		size *= 2
	}
	b.Commands = rest[:min(max(size, 1), len(rest))]
	b.resetOutcome()
	b.Proposal.LostLeaders = lostLeaders
	return true
}

// IsReturned reports whether all commands were postponed, and may be submitted again as they are.
func (b *Batch) IsReturned() bool {
	return len(b.Commands) == 0 && b.HasNext() && !b.IsNextSettled()
}

// Restore gives a returned batch its commands again.
func (b *Batch) Restore() {
	b.join()
	b.resetOutcome()
}

// IsNextSettled reports whether the next part only collects the replies of an entry that is applied. The caller
// must execute it even if nobody wants these, see fsm.Settled.
func (b *Batch) IsNextSettled() bool {
	return b.HasNext() && IsSettled(b.whole[b.from+len(b.Commands):])
}

// IsSettled reports whether commands begin with a read whose writes are executed, see fsm.Settled.
func IsSettled(commands []fsm.Command) bool { return len(commands) > 0 && commands[0].Settled != nil }

// join ends the division into parts.
func (b *Batch) join() {
	if b.whole != nil {
		b.Commands, b.whole, b.from = b.whole, nil, 0
	}
}

// takeRest adds all later parts to Commands, because they must not run after a part that has failed.
func (b *Batch) takeRest() {
	if b.whole != nil {
		b.Commands = b.whole[b.from:]
	}
}

// Consistency says how new the state must be that a read sees.
type Consistency uint8

const (
	// ReadsAsConfigured uses the consistency that Config.LocalReads sets.
	ReadsAsConfigured Consistency = iota
	// ReadsLinearizable see every write that was answered before the read began.
	ReadsLinearizable
	// ReadsLocal see the state of this node, however old it is. They need no leader.
	ReadsLocal
)

// Answered reports whether the batch has its replies. It returns true only once.
func (b *Batch) Answered() bool {
	select {
	case <-b.done:
		return true
	default:
		return false
	}
}

// HasAnswer reports whether Answered would return true.
func (b *Batch) HasAnswer() bool { return len(b.done) > 0 }

// Done returns a channel that receives a value when the batch has its replies. It is the blocking form
// of Answered.
func (b *Batch) Done() <-chan struct{} { return b.done }

// HasWrites reports whether the batch needs a log entry. It is valid after Prepare.
func (b *Batch) HasWrites() bool { return b.Entry != nil }

// Failure says why a batch has errors instead of the replies of its commands.
type Failure struct {
	Refusal     string // the error reply if the batch was certainly not executed, or ""
	IsUncertain bool   // the client got -UNCERTAIN
	WasBusy     bool   // the leader refused the last attempt
	Term        uint64 // of the leader that got the last proposal
}

// Failure returns the failure of an answered batch. ok is false if the batch was executed.
func (b *Batch) Failure() (f Failure, ok bool) {
	return Failure{b.Refusal, b.unknown, b.Proposal.WasRefused, b.Proposal.Term}, b.Refusal != "" || b.unknown
}

// Prepare encodes the writes. It runs before the turn, because others wait for the turn.
func (b *Batch) Prepare() {
	hasWrites, hasOnlyWrites := false, true
	for i := range b.Commands {
		c := &b.Commands[i]
		isWrite := c.Class() == command.Write
		hasWrites, hasOnlyWrites = hasWrites || isWrite, hasOnlyWrites && isWrite && c.HasWholeReply()
		b.NeedsClock = b.NeedsClock || c.NeedsClock()
	}
	switch {
	case !hasWrites || IsSettled(b.Commands):
	case b.Chain != nil:
		b.Entry = fsm.NewSuccessorEntry(b.Commands)
	case b.Long != nil:
		b.Entry = fsm.NewEntry(b.Commands, b.Long)
	default:
		b.Entry = fsm.AppendEntry(b.takeSpare(), b.Commands)
	}
	isShort := len(b.Commands) <= maxJoinCommands && len(b.Entry) <= maxJoinBytes
	b.canJoin = b.MayShareEntry && b.Entry != nil && b.Chain == nil && b.whole == nil && hasOnlyWrites && isShort
}

// takeSpare returns the memory for Entry. It may be nil.
func (b *Batch) takeSpare() (spare []byte) {
	spare, b.Spare, b.ownsEntry = b.Spare, nil, true
	return spare
}

// Fail answers all commands that need the keyspace with an error. The caller must be certain that
// the batch is never executed.
func (b *Batch) Fail(text string) {
	b.Refusal = text
	b.takeRest()
	for i := range b.Commands {
		if c := &b.Commands[i]; c.Class() == command.Session {
			b.Reply = append(b.Reply, c.Literal...)
		} else if c.MayHaveRun() {
			b.Reply = resp.AppendError(b.Reply, resp.Uncertain("the node could not end the wait"))
		} else {
			b.Reply = resp.AppendError(b.Reply, text)
		}
	}
	b.Finish()
}

// FailUncertain answers a batch whose entry may still be committed. Its reads were not executed.
func (b *Batch) FailUncertain(why string) {
	b.unknown = true
	b.takeRest()
	for i := range b.Commands {
		switch c := &b.Commands[i]; c.Class() {
		case command.Session:
			b.Reply = append(b.Reply, c.Literal...)
		case command.Read:
			b.Reply = resp.AppendError(b.Reply, resp.ErrTryAgain)
		default:
			b.Reply = resp.AppendError(b.Reply, resp.Uncertain(why))
		}
	}
	b.Finish()
}

// Finish returns the batch to its connection.
func (b *Batch) Finish() {
	if b.IsBundle() {
		b.finishBundled()
		return
	}
	b.LeaveChain()
	notify := b.Notify
	select {
	case b.done <- struct{}{}:
		if b.Waiter != nil {
			b.Waiter.Resume()
		}
		if notify != nil {
			notify()
		}
	default: // the connection may already reuse the batch
		panic(fmt.Sprintf("replica: a batch of %d commands is answered twice, now with %.100q",
			len(b.Commands), b.Reply))
	}
}

// Served is what an entry has done for a blocking command. A connection that uses Reply must call Node.Replied.
type Served struct {
	Since uint64 // the log index at which the client began to wait
	Index uint64 // of the entry that has served the client
	// Reply is fsm.Store.FinalReply. It belongs to the state; do not change it. nil: send the command again.
	Reply []byte
	// These are as in fsm.Woken.
	IsRemoved     bool
	ExpectedBytes int
}

// NeedsPrefetch reports whether a batch uses the values of keys, and cannot step aside. It is valid after Prepare.
// A postponed batch must not miss its turn.
func (b *Batch) NeedsPrefetch() bool {
	return b.KeepsItsPlace() && b.PostponedAt == 0 && fsm.NeedsValues(b.Commands)
}

// KeepsItsPlace reports whether a batch cannot step aside for a value on the disk.
func (b *Batch) KeepsItsPlace() bool { return b.HasWrites() || b.Chain != nil }

// Each proposal of a batch changes the head of its entry. But a log or a message may still use the bytes
// of the attempt before. So a batch that is proposed again needs a copy of its entry.

// EntryCopy asks the node to copy a long entry outside the turn, where it would delay heartbeats. The
// node calls Run in any goroutine, and then Machine.Copied. It does not refer to the batch, which may be
// answered and reused meanwhile.
type EntryCopy struct {
	From, To []byte
	IsDone   bool // only the turn uses it
}

// Run makes the copy. It follows the head of a piece, if there is one.
func (c *EntryCopy) Run() { c.To = bigbytes.Append(c.To, c.From) }

// Bytes returns the length of the copy.
func (c *EntryCopy) Bytes() int { return len(c.To) + len(c.From) }
