package machine

import (
	"fmt"
	"slices"

	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// A node is ready if it answers clients now. It measures this: it always times one linearizable
// read and one write to its log. If no client reads, the node reads by itself.

// Problems that make a node too slow for clients.
const (
	ProblemDiskStalled = "disk_stalled"
	ProblemBehind      = "behind"
)

// SampleEveryMs is the usual value of Limits.SampleEveryMs.
const SampleEveryMs = 1000

// sample times one operation after the other.
type sample struct {
	running bool
	beganMs int64
	late    bool // the running operation, or the one before it, took too long
}

func (s *sample) begin(upMs int64) { s.running, s.beganMs = true, upMs }

// updateSample ends the running operation if it is done. Only an operation that is done in time clears
// late.
func (m *Machine) updateSample(s *sample, done bool) {
	if s.running {
		s.late = m.upMs()-s.beganMs > m.readyLimitMs() || s.late && !done
		s.running = !done
	}
}

// readSample is a linearizable read without a command.
type readSample struct {
	sample
	served      bool       // a read has ended in time since the start, or since a long time without a leader
	leader      leadership // confirms the read
	id          uint64     // of the request for the read index; 0 = none is open
	askedMicros int64      // UpMicros of that request; 0: a lease answers it
	retryTick   uint64     // no request before this tick
	index       uint64     // the read ends when this entry is applied; 0 = not known yet
}

// writeSample is a write to the log.
type writeSample struct {
	sample
	seq    uint64
	newest uint64 // number of the newest write that needs a sync
}

// Ready reports whether the node answers clients now. This is the only rule for readiness.
func (m *Machine) Ready() bool {
	hasProblem := slices.ContainsFunc(m.problems, func(p Problem) bool { return p.Unready })
	return m.caughtUp() && !m.diskFull && !hasProblem
}

// caughtUp reports whether linearizable reads end in time.
func (m *Machine) caughtUp() bool {
	leader, _ := m.Core.Leader()
	return leader != "" && (m.limits.SampleEveryMs == 0 || m.readSample.served && !m.readSample.late)
}

// readyLimitMs returns how long a read or a write of a ready node may take.
func (m *Machine) readyLimitMs() int64 {
	return min(max(m.Timeouts().Command.Milliseconds()/2, 1000), 2000)
}

// sampleRead continues the timed read, or begins the next one. clients is the number
// of the request for the reads of this turn, or 0. The sample shares this request.
func (m *Machine) sampleRead(clients uint64) {
	if m.limits.SampleEveryMs == 0 {
		return
	}
	s, now := &m.readSample, m.upMs()
	leader, term := m.Core.Leader()
	if s.leader != (leadership{leader, term}) {
		if s.leader.id == "" && s.late { // the time without a leader says nothing about this node
			*s = readSample{}
		}
		s.leader, s.id, s.index = leadership{leader, term}, 0, 0
	}
	m.endSample()
	if !s.running && (clients > 0 || !m.caughtUp() || now-s.beganMs >= m.limits.SampleEveryMs) {
		s.begin(now)
	}
	if !s.running || s.id > 0 || s.index > 0 {
		return
	}
	s.id, s.askedMicros = clients, m.UpMicros
	if m.Core.HasLease() {
		s.askedMicros = 0
	}
	if s.id == 0 && m.ticks >= s.retryTick && m.canPropose() {
		m.reads.id++
		s.id = m.reads.id
		_ = m.Core.Read(s.id, 0) // fails only without a leader
	}
}

// endSample ends the read if its entry is applied.
func (m *Machine) endSample() {
	s := &m.readSample
	done := s.index > 0 && m.applied >= s.index
	m.updateSample(&s.sample, done)
	if done {
		s.served, s.index = s.served || !s.late, 0
	}
}

// sampleConfirmed handles the core's answer to the request of the sample.
func (m *Machine) sampleConfirmed(states []raft.ReadState, failed []uint64) {
	s := &m.readSample
	if slices.Contains(failed, s.id) {
		s.id, s.retryTick = 0, m.ticks+1
	}
	for _, state := range states {
		if state.ID != s.id {
			continue
		}
		if s.askedMicros > 0 {
			m.noteRoundTrip(m.UpMicros - s.askedMicros)
		}
		s.id, s.index = 0, state.Index
		if m.stamp.term == s.leader.term { // a leader must also be able to commit its writes
			s.index = max(s.index, m.stamp.index)
		}
	}
	m.endSample()
}

// sampleWrite times the writes to the log. w is the write of this turn, or nil. A write that needs
// no sync is not timed, because the log writer takes it only with the next one.
func (m *Machine) sampleWrite(w *raft.Write) {
	s := &m.writeSample
	if w != nil && w.MustSync {
		s.newest = w.Seq
	}
	m.updateSample(&s.sample, m.persisted >= s.seq)
	switch {
	case m.persisted >= s.newest:
		s.late = false
	case !s.running:
		s.seq = s.newest
		s.begin(m.upMs())
	}
}

// maxHeld limits the messages that wait for a disk that hangs. Further ones count as lost.
const maxHeld = 1024

// diskHangs reports whether a write to the log takes longer than a client waits.
func (m *Machine) diskHangs() bool {
	s := &m.writeSample
	return s.late && m.upMs()-s.beganMs > m.Timeouts().Command.Milliseconds()
}

// delay returns the problem that makes the clients of this node wait. Its name is "" if there is none.
func (m *Machine) delay() (name, text string) {
	s := &m.readSample
	switch {
	case m.writeSample.late && m.diskClosed:
		return ProblemDiskStalled, "the disk of this node has no room for the log"
	case m.writeSample.late:
		return ProblemDiskStalled, "the disk of this node does not finish a write to the log in time"
	case !s.late || s.leader.id == "":
		return "", ""
	case m.applied < m.snapshot.meta.Index && !m.Leads():
		return ProblemBehind, "this node loads a snapshot of the leader"
	case m.isExecuting():
		return ProblemBehind, "this node leads and executes a long command"
	case m.Leads() && (s.index == 0 || s.index > m.handed && m.applied == m.handed):
		return ProblemBehind, "this node leads but no majority confirms its commands in time"
	case m.Leads() || s.index > 0 && s.index <= m.handed:
		return ProblemBehind, "this node does not execute the committed commands in time"
	case m.diskClosed:
		return ProblemBehind, "the disk of this node is too full for the writes of the leader"
	}
	return ProblemBehind, fmt.Sprintf("this node does not get the data of the leader %s in time", s.leader.id)
}

// reportDelay makes the list of problems agree with the samples.
func (m *Machine) reportDelay() {
	if !m.writeSample.late && !m.readSample.late && len(m.problems) == 0 {
		return
	}
	name, text := m.delay()
	for _, problem := range []string{ProblemDiskStalled, ProblemBehind} {
		if problem == name {
			m.Raise(Problem{Name: name, Text: text, Unready: true})
		} else {
			m.Resolve(problem)
		}
	}
}

// timeoutTexts returns the error for a command that was not executed in time, and the reason why
// the outcome of a write is unknown.
func (m *Machine) timeoutTexts() (notExecuted, unknown string) {
	if _, text := m.delay(); text != "" {
		return resp.ClusterDown("Not ready: " + text), text
	}
	return resp.ErrClusterDown, "no majority confirmed the write in time"
}

// Sentinel and Cluster replies must not send clients to a member that is not ready. So each follower
// reports its readiness to the leader, and the leader's heartbeats report that of all members.

// Values of peer.Message.Unready in the reply of a follower.
const (
	unreadyBehind = 1
	unreadyOther  = 2
)

const silenceEveryTicks = 10

// peerReport is what this node knows about the readiness of another member.
type peerReport struct {
	unready bool
	atMs    int64
}

func isFollowerReply(t raft.MessageType) bool {
	return t == raft.MsgHeartbeatReply || t == raft.MsgAppendReply
}

// MemberReady reports whether a member is ready, as far as this node knows.
func (m *Machine) MemberReady(id raft.NodeID) bool {
	if id == m.Core.ID() {
		return m.Ready()
	}
	return !m.peers.get(id).unready
}

// unreadyFor returns peer.Message.Unready for a message of this type.
func (m *Machine) unreadyFor(t raft.MessageType) (unready uint64) {
	switch {
	case t == raft.MsgHeartbeat:
		for i, member := range m.Core.Members() {
			if !m.MemberReady(member.ID) {
				unready |= 1 << i
			}
		}
		return unready
	case !isFollowerReply(t) || m.Ready() && !m.IsStopping:
		return 0
	case m.caughtUp():
		return unreadyOther
	}
	return unreadyBehind
}

// heardUnready records the readiness that a message reports. During a change of the members, the
// bits of a heartbeat may mean other members here. The first heartbeat after the change corrects this.
func (m *Machine) heardUnready(msg *peer.Message) {
	switch _, term := m.Core.Leader(); {
	case msg.Term != term:
	case msg.Type == raft.MsgHeartbeat:
		for i, member := range m.Core.Members() {
			m.peers.set(member.ID, peerReport{msg.Unready>>i&1 == 1, m.upMs()})
		}
	case isFollowerReply(msg.Type):
		m.peers.set(msg.From, peerReport{msg.Unready != 0, m.upMs()})
		m.Core.SetBehind(msg.From, msg.Unready == unreadyBehind || m.lacksRoomToVote(msg.From))
	}
}

// tickPeers lets the leader count a silent member as not ready. A member whose disk hangs sends
// nothing in a new term, and its connections stay open.
func (m *Machine) tickPeers() {
	if m.ticks%silenceEveryTicks != 0 || !m.Leads() {
		return
	}
	for _, p := range m.Core.Status().Peers {
		if !p.Active && m.upMs()-m.peers.get(p.ID).atMs > m.readyLimitMs() {
			m.peers.set(p.ID, peerReport{unready: true})
		}
	}
}

// leadership is the leader of a term.
type leadership struct {
	id   raft.NodeID
	term uint64
}
