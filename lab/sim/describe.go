package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

var messageNames = map[raft.MessageType]string{
	raft.MsgPreVote:        "PreVote",
	raft.MsgPreVoteReply:   "PreVoteReply",
	raft.MsgVote:           "Vote",
	raft.MsgVoteReply:      "VoteReply",
	raft.MsgAppend:         "Append",
	raft.MsgAppendReply:    "AppendReply",
	raft.MsgHeartbeat:      "Heartbeat",
	raft.MsgHeartbeatReply: "HeartbeatReply",
	raft.MsgTimeoutNow:     "TimeoutNow",
	raft.MsgReadIndex:      "ReadIndex",
	raft.MsgReadIndexReply: "ReadIndexReply",
	raft.MsgSnapshot:       "Snapshot",
	raft.MsgRemoved:        "Removed",
}

var replicaMessageNames = map[peer.ReplicaMessageType]string{
	peer.MsgForward:      "Forward",
	peer.MsgForwardReply: "ForwardReply",
	peer.MsgChange:       "Change",
	peer.MsgChangeReply:  "ChangeReply",
	peer.MsgVersions:     "Versions",
	peer.MsgRejoin:       "Rejoin",
	peer.MsgRejoinReply:  "RejoinReply",
	peer.MsgAccesses:     "Accesses",
	peer.MsgHashes:       "Hashes",
}

func messageName(m *peer.Message) string {
	if m.Replica.Type != 0 {
		return replicaMessageNames[m.Replica.Type]
	}
	return messageNames[m.Type]
}

// describe describes a message.
func describe(m *peer.Message) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s term %d", messageName(m), m.Term)
	if m.LogIndex > 0 || m.LogTerm > 0 {
		fmt.Fprintf(&b, " log %d/%d", m.LogIndex, m.LogTerm)
	}
	if n := len(m.Entries); n > 0 {
		fmt.Fprintf(&b, " entries %d", n)
		if m.Entries[0].Index > 0 {
			fmt.Fprintf(&b, " up to %d", m.Entries[n-1].Index)
		}
	}
	if n := len(m.Replica.Data); n > 0 {
		fmt.Fprintf(&b, " entries %d", n)
	}
	if m.Replica.Result > 0 {
		fmt.Fprintf(&b, " result %d", m.Replica.Result)
	}
	if m.Index > 0 {
		fmt.Fprintf(&b, " index %d", m.Index)
	}
	if m.Commit > 0 {
		fmt.Fprintf(&b, " commit %d", m.Commit)
	}
	if m.Snapshot != nil {
		fmt.Fprintf(&b, " snapshot %d/%d", m.Snapshot.Index, m.Snapshot.Term)
	}
	if m.Reject || m.Replica.Reject {
		b.WriteString(" reject")
	}
	return b.String()
}

// describeCommands describes the commands of a batch.
func describeCommands(commands []fsm.Command) string {
	var b strings.Builder
	for i := range commands {
		if i == 8 {
			fmt.Fprintf(&b, " … (%d commands)", len(commands))
			break
		}
		describeCommand(&b, &commands[i])
	}
	return b.String()
}

func describeCommand(b *strings.Builder, c *fsm.Command) {
	switch {
	case c.Exec != nil:
		fmt.Fprintf(b, " [EXEC, %d watches:", len(c.Exec.Watches))
		for i := range c.Exec.Commands {
			describeCommand(b, &c.Exec.Commands[i])
		}
		b.WriteString("]")
	case c.Literal != nil:
		fmt.Fprintf(b, " [literal %.20q]", c.Literal)
	default:
		fmt.Fprintf(b, " [%.80q db %d]", bytes.Join(c.Args, []byte(" ")), c.DB)
	}
}

// sortedKeys returns the keys of a map in a fixed order, so that runs are repeatable.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
