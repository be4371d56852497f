package peer

import (
	"fmt"
	"slices"
	"strings"

	"redoubt/raft"
	"redoubt/wal"
)

// Versions is what two nodes tell each other about their data directories. Package replica has the
// rules.
type Versions struct {
	Own  wal.Version // of the sender's directory
	Base wal.Version // an earlier version from which Own descends
	Seen wal.Version // the newest version of the receiver's directory that the sender knows
}

// A node sends messages only to the address of a member. So a clone at another address would never
// learn that it is one. Therefore both sides of a handshake repeat their newest MsgVersions. It
// follows the release in the same argument.
const versionsFormat = "%x.%x %x.%x %x.%x %t"

// releaseFor returns that argument for a handshake with id.
func (t *Transport) releaseFor(id raft.NodeID) string {
	t.mu.Lock()
	m := t.versions[id]
	t.mu.Unlock()
	v := m.Versions
	return fmt.Sprintf("%s;"+versionsFormat, t.config.Self.Version,
		v.Own.Run, v.Own.Writes, v.Base.Run, v.Base.Writes, v.Seen.Run, v.Seen.Writes, m.Replica.Reject)
}

// parseRelease divides the result of releaseFor. It returns false for any other text.
func parseRelease(text string) (release string, m Message, ok bool) {
	release, rest, _ := strings.Cut(text, ";")
	m.Replica.Type = MsgVersions
	v := &m.Versions
	_, err := fmt.Sscanf(rest, versionsFormat,
		&v.Own.Run, &v.Own.Writes, &v.Base.Run, &v.Base.Writes,
		&v.Seen.Run, &v.Seen.Writes, &m.Replica.Reject)
	if err != nil {
		return release, Message{}, false
	}
	return release, m, true
}

// checkRelease refuses a node from before release 0.4.0. So every node that takes part supports fsm.LevelEffects.
// The builds before 0.1.0 send no versions.
func checkRelease(text string) *refusal {
	release, _, ok := parseRelease(text)
	isOfRelease := func(prefix string) bool { return strings.HasPrefix(release, prefix) }
	if ok && !slices.ContainsFunc([]string{"0.1.", "0.2.", "0.3."}, isOfRelease) {
		return nil
	}
	return &refusal{word: refusedProtocol, text: "a node is older than redoubt 0.4.0: upgrade all nodes to 0.4.0 first"}
}

// runOf returns the run in the result of releaseFor; 0: unknown.
func runOf(text string) uint64 {
	_, m, _ := parseRelease(text)
	return m.Versions.Own.Run
}

// deliverVersions passes the message of a handshake to the node. That of a duplicate has no Base,
// so that it cannot take the place of the process that is connected.
func (t *Transport) deliverVersions(from raft.NodeID, incarnation uint64, text string, duplicate bool) {
	_, m, _ := parseRelease(text)
	if duplicate {
		m.Versions.Base = wal.Version{}
	}
	if m.Versions.Own.Run != 0 {
		m.From, m.To, m.Incarnation = from, t.config.Self.NodeID, incarnation
		t.config.Handler.Message(m)
	}
}

// isDuplicate reports whether this node is connected to another process with the caller's name.
func (t *Transport) isDuplicate(h hello) bool {
	k, run := t.controlLink(h.from), runOf(h.version)
	return k != nil && k.run != 0 && run != 0 && run != k.run
}
