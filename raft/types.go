package raft

import "fmt"

// NodeID names a member. An id that was removed from the configuration is never used again.
type NodeID string

// EntryType says how an Entry's Data is to be read.
type EntryType uint8

const (
	EntryCommand EntryType = 1 // Data belongs to the state machine
	EntryNoOp    EntryType = 2 // no Data; the first entry of every leader's term (§8)
	EntryConfig  EntryType = 3 // Data is an encoded Configuration
)

// Entry is one entry of the replicated log. Data never changes after the core has received the
// entry, because the log, the disk and the messages share the bytes.
type Entry struct {
	Index uint64
	Term  uint64
	Type  EntryType
	Data  []byte
}

// HardState must be durable before any message that depends on it is sent (Figure 2, "Persistent
// state"). The paper keeps Commit in memory only. Here it is stored, so that a restarted node can
// apply committed entries immediately.
type HardState struct {
	Term   uint64
	Vote   NodeID
	Commit uint64
}

// MemberRole says whether a member votes. Learners receive the log but do not vote.
type MemberRole uint8

const (
	Voter   MemberRole = 1
	Learner MemberRole = 2
	// Joining is a learner that the leader makes a voter when it has caught up.
	Joining MemberRole = 3
	// Leaving is a member that the next configuration, after this joint one, no longer
	// contains.
	Leaving MemberRole = 4
)

func (r MemberRole) String() string {
	switch r {
	case Voter:
		return "voter"
	case Learner:
		return "learner"
	case Joining:
		return "joining"
	case Leaving:
		return "leaving"
	}
	return fmt.Sprintf("MemberRole(%d)", uint8(r))
}

// Member is one node of a Configuration.
type Member struct {
	ID       NodeID
	Role     MemberRole
	Addr     string // client address, host:port
	PeerAddr string // node-to-node address, host:port
	// Incarnation is a random number that a data directory gets when it is created; 0: the log
	// has not recorded it yet. Votes and acknowledgements count only if they carry the recorded
	// incarnation: a new data directory under an old id does not remember what the old one
	// promised.
	Incarnation uint64
	// Outgoing is set in a joint configuration for the voters of the old configuration.
	Outgoing bool
	// Replaces names the voter that leaves when this Joining member becomes a voter; "": none.
	Replaces NodeID
}

// Configuration is the complete list of members. The latest configuration in the log is in
// force, even if it is not committed (thesis §4.1).
//
// To change voters, the leader first appends a joint configuration (§6). While it is in force,
// every decision needs two majorities: one of the Voters and one of the Outgoing members.
type Configuration struct {
	Members []Member // sorted by ID
	Removed []NodeID // ids of removed members, sorted
}

// SnapshotMeta describes a snapshot. It covers all entries up to and including Index. Config is
// the configuration in force at Index.
type SnapshotMeta struct {
	Index  uint64
	Term   uint64
	Config Configuration
}

// MessageType says which fields of a Message are in use; see the table in doc.go. The numbers are
// part of the format between nodes.
type MessageType uint8

const (
	MsgPreVote        MessageType = 1
	MsgPreVoteReply   MessageType = 2
	MsgVote           MessageType = 3
	MsgVoteReply      MessageType = 4
	MsgAppend         MessageType = 5
	MsgAppendReply    MessageType = 6
	MsgHeartbeat      MessageType = 7
	MsgHeartbeatReply MessageType = 8
	MsgTimeoutNow     MessageType = 9
	MsgReadIndex      MessageType = 10
	MsgReadIndexReply MessageType = 11
	MsgSnapshot       MessageType = 12
	// 13, 14, 16 and 17 are messages between nodes that are not for the core; see package peer.

	// MsgRemoved answers every message of a node that was removed from the cluster.
	MsgRemoved MessageType = 15
)

// Message is a message from the core of one node to that of another.
type Message struct {
	Type        MessageType
	From        NodeID
	To          NodeID
	Incarnation uint64 // of From
	Term        uint64

	// LogIndex and LogTerm identify an entry:
	//   - MsgPreVote, MsgVote: the candidate's last entry
	//   - MsgAppend: the entry before Entries
	//   - MsgHeartbeat: LogTerm is the term of entry Commit
	//   - MsgAppendReply with Reject: the last entry at which the logs may still agree
	LogIndex uint64
	LogTerm  uint64
	Entries  []Entry // MsgAppend
	Commit   uint64  // MsgAppend, MsgHeartbeat, MsgReadIndexReply: the leader's commit index
	Round    uint64  // MsgAppend(Reply), MsgHeartbeat(Reply): the read round; see readQueue
	// Durable is an index up to which the log of From is on its disk. See "Commits on followers" in
	// doc.go. MsgAppend(Reply), MsgHeartbeat(Reply).
	Durable uint64
	// PromiseMicros is how long From does not vote after it has first received Round: MsgAppendReply,
	// MsgHeartbeatReply.
	PromiseMicros uint64
	// Nonce is the random number of the process that sent the request: MsgPreVote(Reply),
	// MsgVote(Reply), MsgReadIndex(Reply).
	Nonce uint64
	// Index depends on the type:
	//   - MsgAppendReply: the highest matching index, or the rejected LogIndex
	//   - MsgReadIndex: the lowest index that the reader accepts
	//   - MsgReadIndexReply: the index to wait for
	Index    uint64
	ID       uint64        // MsgReadIndex(Reply): the request's number
	Reject   bool          // all replies
	Force    bool          // MsgVote after a transfer: vote even if the leader is alive
	LowDisk  bool          // From has too little free disk space
	Snapshot *SnapshotMeta // MsgSnapshot
}

// Write is written to disk in one step, with one fsync. Entries may replace a suffix of the log
// on disk: an entry with index i deletes all older entries from i on.
type Write struct {
	Seq       uint64    // the current one, even if it has not changed
	HardState HardState // always the current one
	Entries   []Entry
	// Snapshot is set when an installed snapshot replaces the log. Its file is durable already.
	// Entries follow it.
	Snapshot *SnapshotMeta
	// MustSync is false when only the commit index has changed. Such a write needs no fsync of
	// its own.
	MustSync bool
}

// Send is a message that may be sent as soon as write number After is durable; 0: immediately.
type Send struct {
	Msg   Message
	After uint64
}

// ReadState answers Core.Read: the state machine may serve the read when it has applied Index.
type ReadState struct {
	ID    uint64
	Index uint64
}

// Output is what the runtime must do after a turn. It may start everything at the same time,
// except where a field states an order.
type Output struct {
	Write *Write // nil: nothing to write
	Sends []Send
	// Install: replace the state machine by the snapshot of this index, then apply Committed.
	Install *SnapshotMeta
	// Committed entries are durable here. Apply them in order. The slice is read-only.
	Committed []Entry
	Reads     []ReadState
	// FailedReads could not be confirmed, because the leader changed or is unknown. The caller
	// may ask again.
	FailedReads []uint64
	// SnapshotTo lists followers that need a snapshot, because the log no longer has the
	// entries they lack. The runtime sends it and calls Core.SnapshotSent.
	SnapshotTo []NodeID
	// Fetch lists entries to read from disk. Answer each one with Core.Fetched.
	Fetch []Fetch
}

// Role is a node's part in the protocol.
type Role uint8

const (
	Follower Role = iota + 1
	PreCandidate
	Candidate
	Leader
)

func (r Role) String() string {
	switch r {
	case Follower:
		return "follower"
	case PreCandidate:
		return "pre_candidate"
	case Candidate:
		return "candidate"
	case Leader:
		return "leader"
	}
	return fmt.Sprintf("Role(%d)", uint8(r))
}

// PeerStatus is what the leader knows about another member.
type PeerStatus struct {
	ID            NodeID
	Match         uint64
	Next          uint64
	State         string // probe, replicate, snapshot
	Active        bool   // has sent a message within the last election timeout
	InflightBytes int
}

// Status is a copy of the core's state.
type Status struct {
	ID          NodeID
	Role        Role
	Learner     bool
	Replaced    bool // the log has another incarnation for this id, so the node takes no part
	Removed     bool // this id was removed from the cluster, so the node takes no part
	Term        uint64
	TermSeq     uint64 // number of the Write that makes Term durable; messages that carry Term must wait for it
	Vote        NodeID
	Leader      NodeID // "" when unknown
	Commit      uint64
	Applied     uint64
	FirstIndex  uint64 // of the log
	LastIndex   uint64
	Persisted   uint64 // highest index durable here
	LogBytes    int    // approximate
	Config      Configuration
	Peers       []PeerStatus // leader only
	Transferee  NodeID
	Elections   Elections
	Uncommitted int // bytes of uncommitted entries, leader only
}

// Elections counts the elections that this node started, by result.
type Elections struct {
	Won, Lost, PreVoteLost uint64
}
