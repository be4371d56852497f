package raft

import (
	"errors"
	"fmt"
	"math/rand/v2"
)

// Errors of calls to the core. A refused call has no effect.
var (
	ErrNotLeader    = errors.New("raft: not the leader")
	ErrNoLeader     = errors.New("raft: no leader known")
	ErrBusy         = errors.New("raft: too many bytes not committed yet")
	ErrTransferring = errors.New("raft: leadership is being transferred")
	ErrNoTransferee = errors.New("raft: no such voter to transfer leadership to")
)

// Config holds the settings of a core. They never change.
type Config struct {
	ID          NodeID
	Incarnation uint64 // not 0
	// The election timeout is random, from [ElectionTicks, 2·ElectionTicks).
	ElectionTicks  int
	HeartbeatTicks int // < ElectionTicks
	// MaxAppendBytes limits the entries of one MsgAppend. MaxInflightBytes limits the
	// unacknowledged entries sent to one follower. A single entry may exceed both.
	MaxAppendBytes   int
	MaxInflightBytes int
	// MaxUncommittedBytes limits the entries that the leader has appended but not committed.
	MaxUncommittedBytes int
	// CacheBytes is about how much of the log stays in memory. Entries that are not yet
	// committed and durable here always stay in memory.
	CacheBytes int
	// DiskStallTicks is how long a write of the leader may take. After that the leader
	// transfers leadership to a voter with a faster disk. 0: never.
	// A write gets that time once more for each diskStallBytes of its entries, or of a long entry that shares
	// its sync. The wait behind a long entry does not count.
	DiskStallTicks int
	// PromiseMicros turns leases on. As a follower, this node promises with each read round not to vote
	// for this time. As the leader, it relies on promises up to this length. 0: no leases.
	PromiseMicros uint64
	// MaxPromiseMicros is the longest promise that any process with this data directory makes,
	// whatever its settings. A node that starts again does not vote for this time.
	MaxPromiseMicros uint64
	// Rand chooses the timeouts. Only the core uses it.
	Rand *rand.Rand
}

// State is what a node has found on its disk at startup.
type State struct {
	HardState HardState
	// Snapshot is the newest snapshot. If there is none, Index is 0 and Config is the
	// configuration that the cluster was created with; an empty Config means that the node has
	// not joined a cluster yet.
	Snapshot SnapshotMeta
	// Entries are the log after Snapshot.Index, or only its newest part.
	Entries []Entry
	older   *LogBuilder // describes the entries before Entries; nil: there are none
}

// Core is the Raft state machine of one member. Its methods change the state; Flush returns
// what the runtime must do next. It is not safe for concurrent use.
type Core struct {
	cfg     Config
	log     log
	configs configHistory

	term      uint64
	vote      NodeID
	role      Role
	leader    NodeID      // "": unknown
	seenRound uint64      // highest read round received in this term; see read.go
	lead      *leadership // nil unless role is Leader

	leaderDurable uint64 // highest index that the leader of this term has announced as durable
	isFar         bool   // see SetFar

	removed    bool // another member has answered that this node was removed
	lowDisk    bool // this node has too little free disk space
	lacksState bool // the state machine is gone until a snapshot comes

	votes map[NodeID]bool   // replies in the current election, by voter
	heard map[NodeID]uint64 // incarnations received, of members whose incarnation the log does not record yet

	ticks        uint64
	elapsedTicks int // since the last message of the leader, the last granted vote or the last lost election
	timeoutTicks int // length of the current election timeout
	extraTicks   int // lengthens the timeouts while machines or messages are late
	graceTicks   int // what is left of them before elapsedTicks begins to count

	nowMicros        uint64 // see SetClock
	promiseEndMicros uint64 // this node does not vote before; see lease.go

	nonce     uint64          // random number of this process; replies to an earlier process carry another one
	forwarded []forwardedRead // reads forwarded to the leader

	seq          uint64 // number of the last Write returned by Flush
	persistedSeq uint64
	hardSeq      uint64        // number of the Write that makes (term, vote) durable
	writtenHard  HardState     // as in the last Write
	snapshot     *SnapshotMeta // installed, but not yet returned by Flush

	own     fetchBuffer // committed entries read from disk for this node's state machine
	fetches []Fetch

	// Collected for the next Flush.
	ack       *pendingAck
	sends     []Send
	reads     []ReadState
	failed    []uint64
	elections Elections
}

// New creates a core from the state found on disk. It panics if cfg or st is invalid.
func New(cfg Config, st State) *Core {
	if err := cfg.check(); err != nil {
		panic(err)
	}
	c := &Core{
		cfg:         cfg,
		term:        st.HardState.Term,
		vote:        st.HardState.Vote,
		role:        Follower,
		writtenHard: st.HardState,
		heard:       map[NodeID]uint64{},
		nonce:       cfg.Rand.Uint64(),
	}
	snap := st.Snapshot
	if err := snap.Config.check(); err != nil {
		panic(err)
	}
	c.configs = configHistory{{index: snap.Index, config: snap.Config.clone()}}
	c.log = log{cache: newCache(snap.Index, snap.Term, cfg.CacheBytes), delivered: snap.Index, applied: snap.Index}
	if st.older != nil {
		c.log.cache, c.log.maxBytes = st.older.cache, cfg.CacheBytes
		c.configs = c.configs.note(st.older.configs)
	}
	c.log.commit = c.log.last()
	c.appendEntries(st.Entries)
	c.log.written, c.log.durable = c.log.last(), c.log.last()
	if c.log.lastTerm() > c.term || st.HardState.Commit > c.log.last() {
		panic(fmt.Sprintf("raft: recovered %+v with a log up to %d/t%d", st.HardState, c.log.last(), c.log.lastTerm()))
	}
	c.log.commitTo(st.HardState.Commit)
	if c.term > 0 { // otherwise no earlier process has replied to a leader
		c.promiseEndMicros = cfg.MaxPromiseMicros
	}
	c.redrawTimeout()
	return c
}

func (cfg *Config) check() error {
	switch {
	case cfg.ID == "" || cfg.Incarnation == 0 || cfg.Rand == nil:
		return errors.New("raft: Config without ID, Incarnation or Rand")
	case cfg.HeartbeatTicks < 1 || cfg.ElectionTicks <= cfg.HeartbeatTicks:
		return fmt.Errorf("raft: Config with election after %d and heartbeat after %d ticks",
			cfg.ElectionTicks, cfg.HeartbeatTicks)
	case cfg.MaxAppendBytes < 1 || cfg.MaxInflightBytes < 1 || cfg.MaxUncommittedBytes < 1 || cfg.CacheBytes < 1:
		return errors.New("raft: Config without a bound on bytes")
	case cfg.PromiseMicros > cfg.MaxPromiseMicros:
		return errors.New("raft: Config with a promise that a restart would break")
	}
	return nil
}

// ID returns the id of this node.
func (c *Core) ID() NodeID { return c.cfg.ID }

// Leader returns the leader of the current term ("": unknown) and that term.
func (c *Core) Leader() (NodeID, uint64) { return c.leader, c.term }

// TermSeq returns the number of the Write that makes the current term durable. Every message
// with this term must wait for it.
func (c *Core) TermSeq() uint64 { return c.hardSeq }

// LastEntryUpTo returns the last entry whose term is not above term. If that entry is compacted, it returns the
// last compacted one, whose term is higher.
func (c *Core) LastEntryUpTo(term uint64) (index, itsTerm uint64) {
	return c.log.lastNotAfter(c.log.last(), term)
}

// TruncatedTerm returns the highest term of an entry that a leader has replaced since New; 0: none.
func (c *Core) TruncatedTerm() uint64 { return c.log.truncatedTerm }

// AllCommitted reports whether every entry of the log is committed.
func (c *Core) AllCommitted() bool { return c.log.commit == c.log.last() }

// UncommittedBytes returns Status.Uncommitted of a leader, and allocates nothing.
func (c *Core) UncommittedBytes() int { return c.log.uncommitted }

// LogBytesAfter returns the approximate size of the entries after an index that the log still has, in memory and
// on disk.
func (c *Core) LogBytesAfter(index uint64) int {
	return c.log.size() - c.log.bytesBetween(0, max(index, c.log.base()))
}

// UnappliedBytes returns about the size of the committed entries that are not applied.
func (c *Core) UnappliedBytes() int { return c.log.bytesBetween(c.log.applied, c.log.commit) }

// Tick advances the core's clock by one.
func (c *Core) Tick() {
	c.ticks++
	c.tickElectionTimer()
	c.expireForwarded()
	if c.role == Leader {
		c.tickLeader()
		return
	}
	switch {
	case c.elapsedTicks < c.timeoutTicks:
	case c.promised():
		c.postponeElection()
	default:
		c.electionTimeout()
	}
}

// IdleTicks returns how many ticks the runtime may skip if nothing else happens. A follower
// must wake up when a heartbeat is late, not only at the election timeout. If the process was
// paused, this gives it time to receive the waiting messages before it starts an election.
func (c *Core) IdleTicks() int {
	switch {
	case c.role == Leader && c.lead.transferee == "":
		return c.cfg.HeartbeatTicks - c.lead.beatTicks
	case c.role == Follower:
		return min(2*c.cfg.HeartbeatTicks, max(1, c.timeoutTicks-c.elapsedTicks))
	}
	return 1
}

// Persisted reports that write seq and all earlier writes are durable.
func (c *Core) Persisted(seq uint64) {
	if seq > c.seq {
		panic(fmt.Sprintf("raft: write %d reported durable, %d is the last one", seq, c.seq))
	}
	if seq <= c.persistedSeq {
		return
	}
	c.persistedSeq = seq
	wasDurable := c.log.durable
	c.log.persisted(seq)
	c.excuseQueuedWrites(wasDurable)
	switch c.role {
	case Follower:
		c.commitAnnounced()
	case Candidate:
		c.countOwnVote()
	case Leader:
		c.advanceCommit()
	}
}

// Applied reports that the state machine has applied all entries up to index.
func (c *Core) Applied(index uint64) {
	if index > c.log.delivered {
		panic(fmt.Sprintf("raft: %d reported applied, %d delivered", index, c.log.delivered))
	}
	c.log.applied = max(c.log.applied, index)
}

// Compact removes entries up to upTo from the log. It keeps entries that the durable snapshot
// snap does not cover and entries that are not applied yet. It returns the index of the last
// removed entry.
func (c *Core) Compact(snap SnapshotMeta, upTo uint64) uint64 {
	if t, ok := c.log.term(snap.Index); ok && t != snap.Term {
		panic(fmt.Sprintf("raft: snapshot %d/t%d, log has t%d there", snap.Index, snap.Term, t))
	}
	upTo = min(upTo, snap.Index, c.log.applied)
	if upTo > c.log.base() {
		c.log.compact(upTo)
		c.configs = c.configs.compact(upTo)
	}
	return c.log.base()
}

// PeerDown reports a broken connection. This is only a hint: it saves waiting for a timeout.
func (c *Core) PeerDown(id NodeID) {
	if c.role == Leader {
		if p := c.lead.progress[id]; p != nil {
			p.down = true
			if p.state == StateReplicate {
				p.probe(p.match + 1)
			}
		}
		return
	}
	if c.role != Follower || c.leader != id {
		return
	}
	// The leader may still be alive and connected to the others; the pre-vote finds out.
	c.setLeader("")
	c.graceTicks = 0
	c.elapsedTicks = max(c.elapsedTicks, c.timeoutTicks-c.shortDelayTicks())
}

// shortDelayTicks returns a random delay that keeps followers from starting elections at the same time.
func (c *Core) shortDelayTicks() int { return c.cfg.Rand.IntN(2*c.cfg.HeartbeatTicks + 1) }

// setTerm moves to a later term. Vote and leader of the old term no longer count (§5.1).
func (c *Core) setTerm(term uint64, vote NodeID) {
	if term <= c.term {
		panic(fmt.Sprintf("raft: %s: term %d after %d", c.cfg.ID, term, c.term))
	}
	c.flushAck()
	c.setLeader("")
	c.term, c.vote = term, vote
	c.hardSeq = c.seq + 1
	c.seenRound, c.leaderDurable = 0, 0
	clear(c.heard)
}

// setVote records the vote. Invariant: a node votes for at most one candidate per term.
func (c *Core) setVote(id NodeID) {
	if c.vote == id {
		return
	}
	if c.vote != "" {
		panic(fmt.Sprintf("raft: %s: vote for %s after %s in term %d", c.cfg.ID, id, c.vote, c.term))
	}
	c.vote = id
	c.hardSeq = c.seq + 1
}

// setLeader changes the known leader. Reads forwarded to the old leader fail.
func (c *Core) setLeader(id NodeID) {
	if c.leader != id {
		c.failReads()
		c.leader = id
	}
}

// becomeFollower ends any other role.
func (c *Core) becomeFollower() {
	switch c.role {
	case PreCandidate:
		c.elections.PreVoteLost++
	case Candidate:
		c.elections.Lost++
	case Leader:
		c.failReads()
		c.lead = nil
		c.leader = ""
	}
	if c.role != Follower {
		c.elapsedTicks = 0
	}
	c.role = Follower
	c.votes = nil
	c.redrawTimeout()
}

func (c *Core) redrawTimeout() {
	c.timeoutTicks = c.cfg.ElectionTicks + c.cfg.Rand.IntN(c.cfg.ElectionTicks)
}

// appendOwn appends an entry of the current term. Only the leader may call it.
func (c *Core) appendOwn(typ EntryType, data []byte) uint64 {
	c.appendEntries([]Entry{{Index: c.log.last() + 1, Term: c.term, Type: typ, Data: data}})
	if typ == EntryConfig {
		c.trackMembers()
		// The remaining voters may already have confirmed the current read round, and no
		// further reply may come. Check now. This is safe: see "Changes of the members" in
		// doc.go.
		c.confirmReads()
	}
	return c.log.last()
}

func (c *Core) appendEntries(entries []Entry) {
	c.log.append(entries...)
	c.configs = c.configs.note(entries)
}

// broken panics with the state. It is for violated invariants, which no input can cause.
func (c *Core) broken(format string, args ...any) {
	panic(fmt.Sprintf("raft: %s: %s: %+v", c.cfg.ID, fmt.Sprintf(format, args...), c.Status()))
}
