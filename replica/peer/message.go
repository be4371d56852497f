package peer

import "redoubt/raft"

// Message is what one node sends to another: a message of the Raft core or, if Replica.Type is not
// 0, a message of package replica.
type Message struct {
	// Message is for the core. In a message of package replica only its From, To, Incarnation and Term
	// are set.
	raft.Message
	Replica ReplicaMessage

	// The other fields are what package replica adds to the messages of the core and to its own.

	MaxMemory uint64 // how many bytes of data From can hold; 0: no limit
	Level     uint64 // the highest command level that From supports; 0: unknown
	Waiting   uint64 // the boot number of From if it has clients that may wait; 0: no client waits
	// MaxPinned is the part of the data that From can hold in its memory; 0: no limit.
	MaxPinned uint64
	// MaxOnDisk is how many bytes of data fit into the room that others have left on the disk of From; 0: no limit.
	MaxOnDisk uint64
	// DiscardedUpTo: From has no state, and needs a snapshot of a later entry; 0: it has one.
	DiscardedUpTo uint64
	// StuckAt: the disk of From has had no room for some time, and its log ends at this entry; 0: it has room.
	// MaxAfterDiscard is then what MaxOnDisk would be without the present files.
	StuckAt, MaxAfterDiscard uint64
	// Windows says how many more bytes the disk of From takes: of any writes, of consumers, of deletions of keys, and
	// of deletions of items; 0: no limit.
	Windows [4]uint64
	// Unready: in a heartbeat, bit i is set if member i of the configuration is not ready. In the
	// reply of a follower, it is 1 if From is behind, and 2 if From is not ready for another reason.
	Unready uint64
	// DelayMs is how late timers and replies are on From or, if From leads, on the fastest majority.
	DelayMs uint64
	// Versions shows whether a data directory is a copy.
	Versions Versions
	ClockMs  uint64 // the clock of From; 0: unknown
	Marks    uint64 // a set of the constants below

	// SlowFromNs: in a MsgForward, From wants the times of commands that take at least 1 ns less than this; 0: of none.
	SlowFromNs uint64

	// NeedsClock: in a MsgReadIndex, the replies to the reads show the time.
	NeedsClock bool

	retired uint64 // keeps the place of a number that nobody sends
}

// The bits of Message.Marks.
const (
	IsExecuting  = 1 // From leads, and its applier makes progress with writes that are not in the log yet
	KeepsChanges = 2 // From has a feed of changes, so entries must carry their commands
	IsMonitored  = 4 // in a MsgForward: From wants the commands that scripts call

	HasLateEntry = 8  // From leads, and can append no entry with the time now
	IsEarlyRead  = 16 // in a MsgReadIndex: From looks for expired keys itself
)

// ReplicaMessage is a message of package replica: a follower passes requests of its clients and
// operators to the leader, and the leader replies. The types of raft.Message and ReplicaMessage share
// one byte of the format, so no number has two meanings.
type ReplicaMessage struct {
	Type ReplicaMessageType
	// Boot is the boot number of the process that sent the request, and ID is the number that it gave the
	// request. A MsgForward has neither, because its entries contain them.
	Boot uint64
	ID   uint64
	// Data has the entries of a MsgForward, the encoded change of a MsgChange, or the hashes.
	Data [][]byte
	// Reject: the leader refuses the request. Result is the reason then. Otherwise it is the index of the
	// new configuration.
	Reject bool
	Result uint64
}

// ReplicaMessageType says what a ReplicaMessage is for.
type ReplicaMessageType uint8

const (
	MsgForward      ReplicaMessageType = 13 // writes of clients
	MsgForwardReply ReplicaMessageType = 14 // one of these writes was refused
	MsgChange       ReplicaMessageType = 16 // a change of the members or of the leader
	MsgChangeReply  ReplicaMessageType = 17
	MsgHashes       ReplicaMessageType = 18 // hashes of the state; any member sends them to any other
	MsgVersions     ReplicaMessageType = 20 // only Message.Versions; Reject: the sender is a copy, and stops
	MsgRPCRequest   ReplicaMessageType = 21 // of Transport.Call; Data has the method and the body
	MsgRPCResponse  ReplicaMessageType = 22 // ID is that of the RPC; Reject: there is no answer
	MsgRejoin       ReplicaMessageType = 23 // of a copy; Boot is its run, LogIndex and LogTerm its last entry
	MsgRejoinReply  ReplicaMessageType = 24
	MsgAccesses     ReplicaMessageType = 25 // a report for LRU and LFU; any member sends it to any other
)
