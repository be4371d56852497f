package machine

import (
	"encoding/binary"
	"errors"
	"slices"

	"redoubt/internal/wire"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// Membership is a request of an operator to change the members or the leader.
type Membership struct {
	Change raft.MemberChange
	// Transfer asks the leader to transfer its leadership to Change.ID, or to the best voter if
	// that is empty.
	Transfer bool

	done       chan error // receives the outcome once
	deadlineMs int64
	open       []uint64 // attempts without a reply; each may have been successful
	refusal    error    // the newest refusal
	index      uint64   // of the configuration that contains the change; 0 = not accepted yet
	term       uint64   // of the oldest open attempt
	waitTicks  uint64   // until the next attempt; doubles each time
	askAgain   uint64   // the tick of the next attempt
}

// NewMembership returns a request for Machine.RequestMembership.
func NewMembership(change raft.MemberChange, transfer bool) *Membership {
	return &Membership{Change: change, Transfer: transfer, done: make(chan error, 1)}
}

// Done returns a channel that receives the outcome once.
func (r *Membership) Done() <-chan error { return r.done }

// Outcomes of a request that no leader has refused.
var (
	ErrNoLeader = errors.New("replica: no leader took the request in time; nothing was changed")
	ErrUnclear  = errors.New("replica: the change is not complete yet, and goes on if it was begun")
)

// membershipRetryTicks is the time between the first two attempts.
const membershipRetryTicks = 5

// RequestMembership starts a request. It is repeated until a leader accepts or refuses it. A
// repeated request does no harm.
func (m *Machine) RequestMembership(r *Membership) {
	r.deadlineMs, r.waitTicks = m.upMs()+m.limits.TimeoutMs, membershipRetryTicks
	m.requests = append(m.requests, r)
	m.ask(r)
}

// ask sends a request to the leader, which may be this node.
func (m *Machine) ask(r *Membership) {
	r.askAgain = m.ticks + r.waitTicks
	leader, term := m.Core.Leader()
	if !m.canPropose() {
		return
	}
	if len(r.open) == 0 {
		r.term = term
	}
	if leader == m.Core.ID() {
		index, err := m.decideMembership(r.Change, r.Transfer)
		m.membershipAnswered(r, index, err)
		return
	}
	m.requestID++
	r.waitTicks *= 2
	r.open = append(r.open, m.requestID)
	m.sendInTerm(leader, peer.ReplicaMessage{
		Type: peer.MsgChange,
		Boot: m.boot,
		ID:   m.requestID,
		Data: [][]byte{r.encode()},
	})
}

// decideMembership makes the leader's decision about a request. It returns the index of the new
// configuration.
func (m *Machine) decideMembership(change raft.MemberChange, transfer bool) (uint64, error) {
	switch leader, _ := m.Core.Leader(); {
	case transfer && leader == change.ID && leader == m.Core.ID():
		return 0, nil
	case transfer:
		return 0, m.Core.TransferLeadership(change.ID)
	}
	return m.Core.ChangeMembers(change)
}

// membershipAnswered handles the leader's decision. If the reason for a refusal may disappear soon,
// the request is repeated. Other refusals count only if no earlier attempt is open, because that
// one may have been accepted.
func (m *Machine) membershipAnswered(r *Membership, index uint64, err error) {
	switch {
	case err == nil && r.Transfer:
		r.index = 1
	case err == nil:
		r.index = max(index, 1)
	case slices.Contains(transientRefusals, err) || len(r.open) > 0:
		r.refusal = err
	default:
		m.settle(r, err)
	}
}

// requestOf returns the request of an open attempt, or nil.
func (m *Machine) requestOf(attempt uint64) *Membership {
	i := slices.IndexFunc(m.requests, func(r *Membership) bool { return slices.Contains(r.open, attempt) })
	if i < 0 {
		return nil
	}
	return m.requests[i]
}

func (r *Membership) answered(attempt uint64) {
	r.open = slices.DeleteFunc(r.open, func(id uint64) bool { return id == attempt })
}

// refusals are the leader's reasons, by the number that the Result of a MsgChangeReply has.
var refusals = []error{
	0:  errors.New("replica: the leader does not know this request"),
	1:  raft.ErrNotLeader,
	2:  raft.ErrTransferring,
	3:  raft.ErrChanging,
	4:  raft.ErrNoQuorum,
	5:  raft.ErrMember,
	6:  raft.ErrNoMember,
	7:  raft.ErrNotVoter,
	8:  raft.ErrRemoved,
	9:  raft.ErrLast,
	10: raft.ErrNoTransferee,
	11: raft.ErrTooLarge,
}

// transientRefusals are reasons that may disappear soon.
var transientRefusals = []error{raft.ErrNotLeader, raft.ErrTransferring, raft.ErrChanging, raft.ErrNoQuorum}

// membershipAsked replies to the request of another member.
func (m *Machine) membershipAsked(msg *peer.Message) {
	_, term := m.Core.Leader()
	m.seen.in(term)
	request := &msg.Replica
	if msg.Term != term || msg.Term <= m.bootTerm ||
		len(request.Data) != 1 || request.ID <= m.seen.asked[request.Boot] {
		return // a repeated request must not undo later changes; see also forwarded
	}
	m.seen.asked[request.Boot] = request.ID
	reply := peer.ReplicaMessage{Type: peer.MsgChangeReply, Boot: request.Boot, ID: request.ID}
	change, transfer, ok := decodeMembership(request.Data[0])
	index, err := uint64(0), refusals[0]
	if ok {
		index, err = m.decideMembership(change, transfer)
	}
	reply.Result = index
	if err != nil {
		reply.Reject = true
		reply.Result = uint64(max(slices.Index(refusals, err), 0))
	}
	m.sendInTerm(msg.From, reply)
}

func (m *Machine) membershipReplied(msg *peer.ReplicaMessage) {
	r := m.requestOf(msg.ID)
	if r == nil || r.index > 0 || msg.Boot != m.boot || msg.Reject && msg.Result >= uint64(len(refusals)) {
		return
	}
	r.answered(msg.ID)
	if msg.Reject {
		m.membershipAnswered(r, 0, refusals[msg.Result])
	} else {
		m.membershipAnswered(r, msg.Result, nil)
	}
}

// tickMembership repeats requests, and ends those that are complete or too old.
func (m *Machine) tickMembership() {
	for _, r := range slices.Clone(m.requests) {
		switch {
		case (r.index > 0 || r.Transfer && len(r.open) > 0) && m.isComplete(r):
			m.settle(r, nil)
		case r.index > 0 && m.isLost(r):
			r.index, r.askAgain = 0, m.ticks+1
		case m.expiredMs() >= r.deadlineMs && (r.index > 0 || len(r.open) > 0):
			m.settle(r, ErrUnclear)
		case m.expiredMs() >= r.deadlineMs && r.refusal != nil && r.refusal != raft.ErrNotLeader:
			m.settle(r, r.refusal)
		case m.expiredMs() >= r.deadlineMs:
			m.settle(r, ErrNoLeader)
		case r.index == 0 && m.ticks >= r.askAgain:
			m.ask(r)
		}
	}
}

func (m *Machine) isComplete(r *Membership) bool {
	leader, term := m.Core.Leader()
	switch me := m.Core.ID(); {
	case r.Transfer:
		return leader != "" && (term > r.term || leader == r.Change.ID)
	case m.Core.Removed(me): // it receives no more entries
		return r.Change.Kind == raft.Remove && r.Change.ID == me
	}
	complete, _ := m.Core.ChangeComplete(&r.Change, r.index)
	return complete
}

// isLost reports whether the accepting leader was replaced before the change was committed. Within
// one term nothing is lost. If the change is gone then, another change has undone it.
func (m *Machine) isLost(r *Membership) bool {
	_, lost := m.Core.ChangeComplete(&r.Change, r.index)
	_, term := m.Core.Leader()
	return lost && !r.Transfer && term > r.term
}

func (m *Machine) settle(r *Membership, err error) {
	m.requests = slices.DeleteFunc(m.requests, func(other *Membership) bool { return other == r })
	r.done <- err
}

// encode returns the format of MsgChange: kind 1 byte (0 = transfer), flags 1 byte, four strings
// with their lengths as uvarints, incarnation 8 bytes.
func (r *Membership) encode() []byte {
	ch := &r.Change
	b := []byte{byte(ch.Kind), 0}
	if r.Transfer {
		b[0] = 0
	}
	if ch.Force {
		b[1] = 1
	}
	for _, s := range []string{string(ch.ID), string(ch.Old), ch.Addr, ch.PeerAddr} {
		b = wire.AppendSized(b, s)
	}
	return binary.LittleEndian.AppendUint64(b, ch.Incarnation)
}

func decodeMembership(b []byte) (ch raft.MemberChange, transfer, ok bool) {
	d := wire.Decoder{Rest: b}
	kind, flags := d.Byte(), d.Byte()
	ch.Kind, ch.Force = raft.ChangeKind(kind), flags == 1
	ch.ID, ch.Old = raft.NodeID(d.Sized()), raft.NodeID(d.Sized())
	ch.Addr, ch.PeerAddr = string(d.Sized()), string(d.Sized())
	if flags > 1 || len(d.Rest) != 8 {
		return ch, false, false
	}
	ch.Incarnation = binary.LittleEndian.Uint64(d.Rest)
	return ch, kind == 0, true
}
