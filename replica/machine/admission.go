package machine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/raft"
	"redoubt/replica/peer"
)

// Names of problems.
const (
	ProblemOtherCluster = "other_cluster"
	ProblemTermJump     = "term_jump"
)

// ErrRefused means that the node has the wrong cluster id, or that its name was removed or belongs to
// another data directory. It is useless to start it again.
var ErrRefused = errors.New("replica: the cluster refuses this node")

// MaxTermJump is how far the term of a message may be ahead at a node that has a leader. The limit
// grows by this much with each tick without a leader. So a node that is behind always catches up, but
// it takes 2^38 messages or ticks to use up all terms.
const MaxTermJump = 1 << 24

const (
	// wrongClusterAfterMs: a node that has found no leader in this time after its start may be in the wrong cluster.
	wrongClusterAfterMs = 3000
	// otherClusterMs is how long a report of OtherCluster is valid. The transport repeats it.
	otherClusterMs = 5000
	// termJumpShownMs is how long a refused term is shown. An alert needs this time.
	termJumpShownMs = 120_000
)

// admission is what a node knows about senders that it does not listen to.
type admission struct {
	ledTick     uint64                // the newest tick with a leader; 0: none since the start
	aloneMs     int64                 // time of the first tick
	foreignAtMs map[raft.NodeID]int64 // when another cluster answered at the address of a member
	jumpAtMs    map[raft.NodeID]int64 // when a member sent an impossible term; "": a node that is no member
}

// Refusal returns why this node must stop for good, or nil. The error wraps ErrRefused.
func (m *Machine) Refusal() error { return m.refusal }

// admit reports whether a message may be processed.
func (m *Machine) admit(msg *peer.Message) bool {
	if m.refusal != nil || !m.admitVersions(msg) || isAboutVersions(msg) {
		return false
	}
	a := &m.admission
	if _, term := m.Core.Leader(); msg.Term > term && (msg.Term-term)/MaxTermJump > m.ticks-a.ledTick {
		sender, _ := m.Core.Member(msg.From)
		a.jumpAtMs[sender.ID] = m.upMs()
		return false
	}
	if index := m.Core.Contradiction(&msg.Message); index > 0 {
		m.refusal = fmt.Errorf("%w: the leader %s lacks the committed entry %d, so a disk has lost data; "+
			"keep this data directory, it has confirmed writes that the others lack", ErrRefused, msg.From, index)
		return false
	}
	return true
}

// OtherCluster reports that a node of another cluster answers at the address of a member. successor:
// redoubt recover has made that cluster from this one.
//
// Such a node cannot know who is in the wrong place. So this node stops only if it has never had a
// leader since its start, and if its cluster is gone: it has a successor, or other clusters have the
// addresses of a majority.
func (m *Machine) OtherCluster(at raft.NodeID, successor bool) {
	a := &m.admission
	a.foreignAtMs[at] = m.upMs()
	if a.ledTick > 0 || m.ticks == 0 || m.upMs()-a.aloneMs < wrongClusterAfterMs {
		return
	}
	config := m.Core.Config()
	foreign := func(member raft.Member) bool { _, ok := a.foreignAtMs[member.ID]; return ok }
	if m.isMember(at) && (successor || config.HasQuorum(foreign)) {
		m.refusal = fmt.Errorf("%w: another cluster answers at the address of %s", ErrRefused, names(a.foreignAtMs))
	}
}

func (m *Machine) tickAdmission() {
	a := &m.admission
	if m.ticks == 1 {
		a.aloneMs = m.upMs()
	}
	if leader, _ := m.Core.Leader(); leader != "" {
		a.ledTick = m.ticks
	}
	if len(a.foreignAtMs)+len(a.jumpAtMs) == 0 {
		return
	}
	maps.DeleteFunc(a.foreignAtMs, func(_ raft.NodeID, at int64) bool { return m.upMs()-at >= otherClusterMs })
	maps.DeleteFunc(a.jumpAtMs, func(_ raft.NodeID, at int64) bool { return m.upMs()-at >= termJumpShownMs })
	m.showMembers(ProblemOtherCluster, "another cluster answers at the address of %s", a.foreignAtMs)
	m.showMembers(ProblemTermJump, "a message of %s had an impossible term, and was ignored", a.jumpAtMs)
}

func (m *Machine) isMember(id raft.NodeID) bool {
	_, ok := m.Core.Member(id)
	return ok
}

// showMembers shows a problem as long as it concerns a node.
func (m *Machine) showMembers(name, format string, nodes map[raft.NodeID]int64) {
	if len(nodes) == 0 {
		m.Resolve(name)
		return
	}
	m.Raise(Problem{Name: name, Text: fmt.Sprintf(format, names(nodes))})
}

func names(nodes map[raft.NodeID]int64) string {
	var list []string
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		if id == "" {
			id = "an unknown node"
		}
		list = append(list, string(id))
	}
	return strings.Join(list, ", ")
}
