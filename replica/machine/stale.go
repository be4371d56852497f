package machine

import (
	"fmt"
	"maps"
	"slices"

	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// A copy of a data directory has the incarnation of the original, but lacks its later votes and
// entries. So each node reports the version of its directory, and the others remember it:
//
//  1. A node reports only durable versions. So no crash takes a reported version away.
//  2. A node ignores a new run of a member until that run descends from the remembered version.
//  3. A node is stale if a member remembers a version that the node lacks. It believes only members that
//     pass rule 2, so a copy cannot stop an original.
//  4. A stale node takes no part. If it cannot rejoin (rejoin.go), it tells the others and stops.

// ProblemStaleCopy is the name of a Problem.
const ProblemStaleCopy = "stale_copy"

const staleText = "the data directory of this node is an old copy or a clone"

const (
	// saveRunsMs is the time between two saves. Each save is a new version, also without clients. It
	// notes the end of the log as well, so a single node saves when its log has grown.
	saveRunsMs = 1000
	// staleStopMs is the time in which a stale node tells the others before it stops.
	staleStopMs = 2000
	// staleShownMs is how long a copy is shown if the original still runs. An alert needs this time.
	staleShownMs = 120_000
)

// ErrStale: the data directory is an old copy, or another copy of it has run.
var ErrStale = fmt.Errorf("%w: its data directory is an old copy or a clone", ErrRefused)

// staleCheck is the state for these rules. They are off until BeginRun.
type staleCheck struct {
	runs      wal.Runs                    // Saves counts only the saves that are durable
	saved     wal.Runs                    // the newest durable content of the file
	saving    *wal.Runs                   // nil: no save runs
	saveMs    int64                       // when the next save is due
	stopMs    int64                       // when this node stops; 0: it does not
	bases     map[raft.NodeID]wal.Version // the end of the earlier run that a member remembers
	due       []raft.NodeID               // members that get a MsgVersions at the next tick
	staleAtMs map[raft.NodeID]int64       // when a copy of a member reported that it is stale
	tookPart  bool                        // this node had accepted one of these copies

	rejoin     rejoin
	heardTerms byMember[uint64] // the highest term in which a member may have promised something
	agreedRuns byMember[uint64] // the run of a copy that this node knows only from its request to rejoin
}

// BeginRun gives the machine the result of wal.Log.BeginRun.
func (m *Machine) BeginRun(runs wal.Runs) {
	m.stale = staleCheck{runs: runs, bases: map[raft.NodeID]wal.Version{}, staleAtMs: map[raft.NodeID]int64{}}
	m.noteLastEntry()
	if runs.Stale != "" {
		m.becomeStale(raft.NodeID(runs.Stale))
	}
}

// Stale reports whether this node knows that its data directory is a copy. That ends when the node
// has saved that it has rejoined.
func (m *Machine) Stale() bool { return m.stale.runs.Stale != "" || m.stale.saved.Stale != "" }

func (c *staleCheck) stops() bool { return c.stopMs != 0 }

func (c *staleCheck) rejoins() bool { return c.runs.Stale != "" && !c.stops() }

// Version returns the version of this node's data directory.
func (m *Machine) Version() wal.Version {
	return wal.Version{Run: m.stale.runs.Current, Writes: m.stale.runs.Saves + m.DurableFrames}
}

// admitVersions applies the rules, and reports whether the message may be processed.
func (m *Machine) admitVersions(msg *peer.Message) bool {
	c, v := &m.stale, &msg.Versions
	if c.runs.Current == 0 || v.Own.Run == 0 || c.stops() {
		return !m.Stale()
	}
	if msg.Replica.Type == peer.MsgVersions && msg.Replica.Reject {
		c.staleAtMs[msg.From] = m.upMs()
		if c.runs.Seen[msg.Incarnation].Run == v.Own.Run && c.agreedRuns.get(msg.From) != v.Own.Run {
			c.tookPart = true
		}
		return false
	}
	ours := m.hasVersion(msg.From, v.Seen)
	if member, ok := m.Core.Member(msg.From); member.Incarnation != msg.Incarnation {
		if own, _ := m.Core.Member(m.Core.ID()); !ours && ok && member.Incarnation == 0 && own.Incarnation == 0 {
			// The copy is older than the first leader's entries. A newer directory believes only
			// recorded members, because others may be left from an earlier cluster.
			m.beginStop(msg.From)
		}
		return ours && !m.Stale() // the core decides about senders that the log does not record
	}
	if msg.Replica.Type == peer.MsgRejoin {
		m.rejoinAsked(msg)
	}
	admitted := m.admitRun(msg)
	if admitted && !ours && c.runs.Stale == "" {
		m.becomeStale(msg.From)
	}
	if c.rejoins() {
		m.watch(msg, ours)
	}
	if c.rejoins() && msg.Replica.Type == peer.MsgRejoinReply {
		m.rejoinAnswered(msg, admitted)
	}
	return admitted && !m.Stale()
}

// isAdmitted reports whether a sender passes rule 2 at a node that remembers seen.
func isAdmitted(v *peer.Versions, seen wal.Version) bool {
	return v.Own.Run == seen.Run || seen.Run == 0 || v.Base.Includes(seen)
}

// admitRun applies rule 2, and remembers the version and the term of a sender that passes it.
func (m *Machine) admitRun(msg *peer.Message) bool {
	c, v := &m.stale, &msg.Versions
	seen := c.runs.Seen[msg.Incarnation]
	if !isAdmitted(v, seen) {
		if msg.Replica.Type != peer.MsgVersions {
			c.tell(msg.From)
		}
		return false
	}
	if v.Own.Run != seen.Run {
		c.saveMs = 0
	}
	if !seen.Includes(v.Own) {
		c.runs.Seen[msg.Incarnation] = v.Own
	}
	if msg.Term > c.heardTerms.get(msg.From) && !msg.ProposesTerm() {
		c.heardTerms.set(msg.From, msg.Term)
	}
	if at, ok := c.staleAtMs[msg.From]; ok && m.upMs()-at >= staleShownMs {
		delete(c.staleAtMs, msg.From)
	}
	return true
}

// isAboutVersions reports whether only these rules read a message. A stale node sends no others.
func isAboutVersions(msg *peer.Message) bool {
	t := msg.Replica.Type
	return t == peer.MsgVersions || t == peer.MsgRejoin || t == peer.MsgRejoinReply
}

// hasVersion reports whether this directory has the version that a member remembers. If it is one of
// an earlier run, the member gets the end of that run as Base.
func (m *Machine) hasVersion(id raft.NodeID, seen wal.Version) bool {
	if seen.Run == 0 || m.Version().Includes(seen) {
		return true
	}
	c := &m.stale
	end, ok := c.runs.End(seen)
	if ok && c.bases[id] != end {
		c.bases[id] = end
		c.tell(id)
	}
	return ok
}

func (c *staleCheck) tell(id raft.NodeID) {
	if !slices.Contains(c.due, id) {
		c.due = append(c.due, id)
	}
}

func (m *Machine) becomeStale(witness raft.NodeID) {
	c := &m.stale
	c.runs.Stale, c.saveMs = string(witness), 0
	c.rejoin.restart()
	m.showRejoin()
}

func (m *Machine) beginStop(witness raft.NodeID) {
	c := &m.stale
	c.runs.Stale, c.saveMs, c.stopMs = string(witness), 0, m.upMs()+staleStopMs
	m.Raise(Problem{Name: ProblemStaleCopy, Text: staleText, Unready: true})
}

// tickStaleCheck saves and sends the versions when they are due.
func (m *Machine) tickStaleCheck() {
	c := &m.stale
	if c.runs.Current == 0 {
		return
	}
	if m.upMs() >= c.saveMs && c.saving == nil {
		c.saveMs = m.upMs() + saveRunsMs
		if len(m.Core.Members()) > 1 || m.DurableFrames > c.saved.Frames {
			c.saving = m.RunsToSave()
			m.fx.SaveRuns = c.saving
		}
	}
	for _, id := range c.due {
		m.fx.Sends = append(m.fx.Sends, m.VersionsMessage(id))
	}
	c.due = c.due[:0]
	maps.DeleteFunc(c.staleAtMs, func(id raft.NodeID, _ int64) bool { return !m.isMember(id) })
	switch {
	case !m.Stale():
		text := "an old copy or a clone of the data directory of %s was started, and is refused"
		c.tookPart = c.tookPart && len(c.staleAtMs) > 0
		if c.tookPart {
			text += "; it took part before, so confirmed writes may be lost"
		}
		m.showMembers(ProblemStaleCopy, text, c.staleAtMs)
	case c.rejoins():
		m.showRejoin()
	case c.stops() && m.upMs() >= c.stopMs:
		m.refusal = fmt.Errorf("%w: %s has seen a later state of it; replace this node unless the original still runs",
			ErrStale, c.runs.Stale)
	}
}

// RunsToSave returns the next content of the file.
func (m *Machine) RunsToSave() *wal.Runs {
	runs := m.stale.runs
	runs.Saves++
	runs.Frames = max(runs.Frames, m.DurableFrames)
	runs.Seen = maps.Clone(runs.Seen)
	return &runs
}

// RunsSaved reports the end of Effects.SaveRuns. All members get the new version, because followers
// send each other nothing else.
func (m *Machine) RunsSaved(durable bool) {
	c := &m.stale
	if durable {
		c.runs.Saves++
		c.saved = *c.saving
	}
	c.saving = nil
	for _, member := range m.Core.Members() {
		if member.ID != m.Core.ID() {
			c.tell(member.ID)
		}
	}
	if c.rejoins() && c.saved.Stale != "" {
		m.askToRejoin()
	}
}

// VersionsMessage returns the message that tells a member the versions of the data directories.
func (m *Machine) VersionsMessage(to raft.NodeID) peer.Message {
	return peer.Message{
		Message: raft.Message{From: m.Core.ID(), To: to},
		Replica: peer.ReplicaMessage{Type: peer.MsgVersions, Reject: m.stale.stops()}, Versions: m.versionsFor(to),
	}
}

func (m *Machine) versionsFor(id raft.NodeID) peer.Versions {
	c := &m.stale
	base, known := c.bases[id]
	if n := len(c.runs.Ended); !known && n > 0 {
		base = c.runs.Ended[n-1] // most members remember the previous run
	}
	member, _ := m.Core.Member(id)
	return peer.Versions{Own: m.Version(), Base: base, Seen: c.runs.Seen[member.Incarnation]}
}

// addVersions completes the messages of a turn. It runs last, so that the version in an
// acknowledgement includes the acknowledged write.
func (m *Machine) addVersions() {
	if m.stale.runs.Current == 0 {
		return
	}
	if m.Stale() {
		m.fx.Sends = slices.DeleteFunc(m.fx.Sends, func(msg peer.Message) bool { return !isAboutVersions(&msg) })
	}
	for i := range m.fx.Sends {
		m.fx.Sends[i].Versions = m.versionsFor(m.fx.Sends[i].To)
	}
}
