package sim

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// oracle checks the rules at every step. It keeps its own copy of each log, which it derives
// only from the writes that the nodes request.
type oracle struct {
	w            *World
	known        []knownNode
	leaders      map[uint64]int         // by term: index of the leader
	chains       map[entryID]uint64     // log matching: hash of the history up to each entry
	commits      []commit               // by index - 1
	watchTerms   map[watchID]uint64     // the term in which each WATCH was made
	origins      map[fsm.Origin][]*call // batches proposed for clients
	calls        map[*batch.Batch]*call // in progress
	unknown      []*call                // with an unknown outcome
	settled      uint64                 // highest index of any answered command
	failed       int                    // number of batches that were refused or got -UNCERTAIN
	history      []*operation           // as the clients have seen them, for Plan.Registers
	clocks       clockOracle
	queues       queueOracle
	long         longOracle
	executed     map[entryID]*executedEntry
	newestLed    uint64               // the newest term with a leader
	largestBytes int                  // of the largest entry ever written
	recorded     uint64               // index of the entry that records the incarnations
	config       raft.Configuration   // the latest committed one
	configs      []placedConfig       // all that were ever written
	inForce      []raft.Configuration // the bootstrap configuration and all committed ones
	refused      []*request           // refused changes of the members
	undisturbed  bool                 // this run has no faults at all
}

type entryID struct{ index, term uint64 }

// commit is a committed entry.
type commit struct {
	raft.Entry // if it has effects, Data has the commands that they came from
	effects    []byte
	executed   *executedEntry // with effects
	result     fsm.Result     // of these commands
	whole      []byte         // the long entry that it executes, if it is a piece
	chain      uint64
	state      uint64 // hash of the state after it; 0: nobody has applied it yet
}

// knownNode is what the oracle knows about one node.
type knownNode struct {
	now         knownLog               // including writes in progress
	durable     knownLog               // the durable part
	pending     []raft.Write           // the frame that is being written
	term        uint64                 // the node leads this term; 0: it does not lead
	delivered   uint64                 // newest entry passed to the applier by this process
	votes       map[uint64]raft.NodeID // all votes that were ever durable, by term
	stamp       stamp                  // of the newest entry that it has staged
	holdsStaged bool                   // the next executions may be from earlier turns
	wiped       knownLog               // the log on a lost disk: its acknowledgements may still count
	// unfinished is the number of unfinished snapshots when the process started.
	unfinished int
}

// onDisk returns what is true for a copy of the node's disk.
func (v *knownNode) onDisk() knownNode {
	return knownNode{durable: v.durable.clone(), pending: slices.Clone(v.pending), votes: maps.Clone(v.votes)}
}

// knownLog is a log: its hard state and, for each entry, a hash of the history up to it.
type knownLog struct {
	hard  raft.HardState
	chain []uint64 // by index - 1
}

func (v *knownLog) last() uint64 { return uint64(len(v.chain)) }

func (v *knownLog) at(index uint64) uint64 {
	if index == 0 || index > v.last() {
		return 0
	}
	return v.chain[index-1]
}

func (v *knownLog) clone() knownLog {
	return knownLog{v.hard, slices.Clone(v.chain)}
}

// write changes v as the write w changes the log.
func (o *oracle) write(v *knownLog, w *raft.Write) {
	v.hard = w.HardState
	if w.Snapshot != nil {
		v.chain = v.chain[:0]
		for _, c := range o.commitsUpTo(w.Snapshot.Index) {
			v.chain = append(v.chain, c.chain)
		}
	}
	for i := range w.Entries {
		e := &w.Entries[i]
		h := trace{hash: v.at(e.Index - 1)}
		h.mix(e.Index, e.Term, uint64(e.Type), xxhash.Sum64(e.Data))
		v.chain = append(v.chain[:e.Index-1], h.hash|1)
	}
}

// commitsUpTo returns the entries that a snapshot at index contains.
func (o *oracle) commitsUpTo(index uint64) []commit {
	if uint64(len(o.commits)) < index {
		o.w.fail("state machine safety",
			"a snapshot at index %d, but only %d entries are committed", index, len(o.commits))
		return nil
	}
	return o.commits[:index]
}

func newOracle(w *World, bootstrap raft.Configuration) oracle {
	k := &w.plan.Knobs
	o := oracle{
		w: w, leaders: map[uint64]int{}, chains: map[entryID]uint64{}, watchTerms: map[watchID]uint64{},
		origins: map[fsm.Origin][]*call{}, calls: map[*batch.Batch]*call{}, executed: map[entryID]*executedEntry{},
		long: longOracle{}, config: bootstrap, inForce: []raft.Configuration{bootstrap},
		undisturbed: len(w.plan.Faults) == 0 && !k.Reorder && k.LossPermille == 0 &&
			k.LoopUs <= 1000 && k.NetUs <= 2000 && k.DiskUs <= 300,
	}
	for range w.nodes {
		o.known = append(o.known, knownNode{votes: map[uint64]raft.NodeID{}})
	}
	return o
}

// turned checks the effects of a turn before they are carried out.
func (o *oracle) turned(n *node, fx *machine.Effects) {
	v := &o.known[n.index]
	for _, c := range n.calls {
		o.proposed(c)
	}
	o.clocks.turned(n)
	leader, term := n.machine.Core.Leader()
	for i := range fx.Writes {
		o.written(n, v, &fx.Writes[i], leader == n.id)
		if leader == n.id {
			o.took(n, &fx.Writes[i], term)
			o.raised(n, &fx.Writes[i], term)
		}
	}
	if leader != n.id {
		o.w.Marks.CheckQuorumStepDown.reachIf(v.term != 0 && term == v.term)
		o.w.Marks.HigherTermStepDown.reachIf(v.term != 0 && term > v.term)
		v.term = 0
	} else if v.term != term {
		v.term, v.holdsStaged = term, true
		o.elected(n, v, term)
	}
	o.leased(n)
	o.staged(n, v, fx.Apply)
	for i := range fx.Sends {
		o.sent(n, v, &fx.Sends[i])
		o.sentMarks(&fx.Sends[i])
	}
	o.turnedMarks(n, v, fx)
	for _, item := range fx.Apply {
		switch it := item.(type) {
		case *applier.ApplyEntry:
			o.committed(n, v, &it.Entry)
		case applier.InstallSnapshot:
			v.delivered = it.Meta.Index
		}
	}
}

// written checks that terms and commit indexes grow, that a node votes once per term, and that
// a leader only appends.
func (o *oracle) written(n *node, v *knownNode, w *raft.Write, leads bool) {
	old := v.now.hard
	switch {
	case w.HardState.Term < old.Term:
		o.w.fail("monotone", "%s goes from term %d back to %d", n.id, old.Term, w.HardState.Term)
	case w.HardState.Commit < old.Commit:
		o.w.fail("monotone", "%s goes from commit index %d back to %d", n.id, old.Commit, w.HardState.Commit)
	case w.HardState.Term == old.Term && old.Vote != "" && w.HardState.Vote != old.Vote:
		o.w.fail("one vote per term", "%s votes for %q and %q in term %d", n.id, old.Vote, w.HardState.Vote, old.Term)
	}
	if len(w.Entries) > 0 {
		first, last := w.Entries[0].Index, v.now.last()
		if w.Snapshot != nil {
			last = w.Snapshot.Index // the snapshot comes before the entries
		}
		switch {
		case first > last+1:
			o.w.fail("state machine safety", "log matching: %s writes entry %d after %d", n.id, first, last)
			return
		case leads && v.term == w.HardState.Term && first <= v.now.last():
			o.w.fail("leader append-only", "%s leads term %d and overrides entry %d of %d",
				n.id, v.term, first, v.now.last())
		case first <= v.now.last():
			o.overridden(v, first)
		}
	}
	o.write(&v.now, w)
	for i := range w.Entries {
		e := &w.Entries[i]
		o.match(n, entryID{e.Index, e.Term}, v.now.at(e.Index))
		o.largestBytes = max(o.largestBytes, len(e.Data)+entryOverheadBytes)
		o.noteConfig(e)
	}
}

// match checks the Log Matching Property (§5.3).
func (o *oracle) match(n *node, id entryID, chain uint64) {
	if known, ok := o.chains[id]; !ok {
		o.chains[id] = chain
	} else if known != chain {
		o.w.fail("state machine safety",
			"log matching: %s has another history behind entry %d of term %d", n.id, id.index, id.term)
	}
}

// elected checks that the term has no other leader (§5.2) and that the new leader has all
// committed entries (§5.4.3). If it lacked one, it would make other nodes apply something else.
func (o *oracle) elected(n *node, v *knownNode, term uint64) {
	o.w.Stats.Elections++
	o.w.tracef("%s leads term %d, log up to %d", n.id, term, v.now.last())
	o.electedMarks(n, v, term)
	if other, ok := o.leaders[term]; ok && other != n.index {
		o.w.fail("election safety", "%s and %s lead term %d", o.w.nodes[other].id, n.id, term)
	}
	o.leaders[term], o.newestLed = n.index, max(o.newestLed, term)
	for _, other := range o.w.nodes {
		o.leased(other)
	}
	o.w.hunt(n)
	for i := len(o.commits); i > 0; i-- {
		if c := o.commits[i-1]; c.Term < term {
			if v.now.at(uint64(i)) != c.chain {
				o.w.fail("state machine safety",
					"leader completeness: %s leads term %d without the committed entry %d of term %d",
					n.id, term, i, c.Term)
			}
			break
		}
	}
}

// sent checks that a message promises nothing that is not durable.
func (o *oracle) sent(n *node, v *knownNode, m *peer.Message) {
	hard := v.durable.hard
	if m.Type != raft.MsgPreVote && !(m.Type == raft.MsgPreVoteReply && !m.Reject) && m.Term > hard.Term {
		o.w.fail("durable promises", "%s sends %s of term %d, but term %d is durable",
			n.id, describe(m), m.Term, hard.Term)
	}
	switch m.Type {
	case raft.MsgVote:
		if m.Term == hard.Term && hard.Vote != n.id {
			o.w.fail("durable promises",
				"%s asks for votes in term %d, its durable vote is %q", n.id, m.Term, hard.Vote)
		}
	case raft.MsgVoteReply:
		// A vote may be overtaken by a later term before it is written. It needs no record
		// then, because the node cannot vote in the old term again.
		vote := v.votes[m.Term]
		if !m.Reject && vote != m.To && (vote != "" || m.Term >= hard.Term) {
			o.w.fail("durable promises", "%s grants %s term %d, its durable vote is %q, in term %d %q",
				n.id, m.To, m.Term, vote, hard.Term, hard.Vote)
		}
		if !m.Reject {
			v.votes[m.Term] = m.To
		}
	case raft.MsgAppendReply:
		if m.Reject || m.Term < hard.Term {
			return // an acknowledgement of an earlier term does not count
		}
		if m.Index > v.durable.last() {
			o.w.fail("durable promises", "%s acknowledges entry %d, durable is %d", n.id, m.Index, v.durable.last())
		}
		if leader, ok := o.leaders[m.Term]; ok && m.Index > 0 {
			if l := &o.known[leader]; l.term == m.Term && l.now.at(m.Index) != v.durable.at(m.Index) {
				o.w.fail("state machine safety",
					"log matching: %s acknowledges entry %d, which is not the leader's", n.id, m.Index)
			}
		}
	}
}

// committed checks that all nodes apply the same entries in the same order (§5.4.3), and that
// committed entries are on the disks of a majority.
func (o *oracle) committed(n *node, v *knownNode, e *raft.Entry) {
	if e.Index != v.delivered+1 {
		o.w.fail("state machine safety", "%s applies entry %d after %d", n.id, e.Index, v.delivered)
	}
	v.delivered = e.Index
	chain := v.now.at(e.Index)
	if v.durable.at(e.Index) != chain {
		o.w.fail("applied is durable here", "%s applies entry %d of term %d, its disk has %d entries",
			n.id, e.Index, e.Term, v.durable.last())
	}
	if e.Index <= uint64(len(o.commits)) {
		if c := o.commits[e.Index-1]; c.chain != chain {
			o.w.fail("state machine safety", "%s applies entry %d of term %d, committed was one of term %d",
				n.id, e.Index, e.Term, c.Term)
		}
		return
	}
	if e.Index != uint64(len(o.commits))+1 {
		o.w.fail("state machine safety", "%s applies entry %d, only %d are committed", n.id, e.Index, len(o.commits))
		return
	}
	o.commits = append(o.commits, commit{Entry: *e, chain: chain})
	o.commits[e.Index-1].Data = bytes.Clone(e.Data)
	o.committedEffects(&o.commits[e.Index-1])
	o.committedPiece(&o.commits[e.Index-1])
	if o.w.tracing() {
		o.w.tracef("%s is the first to apply entry %d of term %d:%s",
			n.id, e.Index, e.Term, describeCommands(o.commandsAt(e.Index)))
	}
	copies := o.w.count(func(m *node) bool { return o.known[m.index].durable.at(e.Index) == chain && !m.lost })
	if !o.onQuorum(e.Index, chain) {
		o.w.fail("durable commits", "%s applies entry %d, which is on %d disks, and these are no majority of %v",
			n.id, e.Index, copies, o.deciding(e.Index))
	}
	if e.Type == raft.EntryConfig {
		o.committedConfig(e)
	}
	if leader, ok := o.leaders[e.Term]; ok && o.known[leader].term == e.Term {
		o.w.Marks.CommittedOnFollower.reachIf(o.w.nodes[leader].machine.Core.Status().Commit < e.Index)
	}
	o.committedOrigin(&o.commits[e.Index-1].Entry)
	o.committedMarks(n, v, e, copies)
}

// wrote records that the frame is on the disk.
func (o *oracle) wrote(n *node, batch []raft.Write) {
	v := &o.known[n.index]
	v.pending = nil
	for i := range batch {
		o.write(&v.durable, &batch[i])
		if h := batch[i].HardState; h.Vote != "" {
			v.votes[h.Term] = h.Vote
		}
	}
}

// stopped checks that a process stops only for a known reason: the error was injected, the disk was
// damaged before, or the node has an older version and was not a member when the command level was
// raised (see raised).
func (o *oracle) stopped(n *node, err error) {
	var damage *wal.CorruptError
	isKnown := errors.Is(err, errInjected) || errors.Is(err, errNoSpace) || errors.Is(err, fsm.ErrLevel)
	if errors.As(err, &damage) {
		isKnown = n.damaged && damage.File != ""
	}
	if !isKnown {
		o.w.fail("no unexplained stop", "%s stops: %v", n.id, err)
	}
	switch leads, _ := n.leads(); {
	case damage != nil:
		o.w.Marks.CorruptionRefused.reach()
		n.lost = true // acknowledged data may be lost
	case errors.Is(err, fsm.ErrLevel):
	case errors.Is(err, errNoSpace):
		o.w.Marks.DiskFullStops.reach()
	default:
		o.w.Marks.DiskErrorStops.reach()
		o.w.Marks.DiskErrorOnLeader.reachIf(leads)
		o.w.Marks.DiskErrorInRecovery.reachIf(!n.up())
	}
}

// recordedEverywhere reports whether the incarnations are recorded on the disks of all nodes.
// Before that, the first election needs all of them.
func (o *oracle) recordedEverywhere() bool {
	return o.recorded > 0 &&
		!slices.ContainsFunc(o.known[:o.w.plan.Nodes], func(v knownNode) bool { return v.durable.last() < o.recorded })
}

// wiped records that a node has an empty disk.
func (o *oracle) wiped(n *node) {
	v := &o.known[n.index]
	*v = knownNode{votes: map[uint64]raft.NodeID{}, wiped: v.durable}
}

// bounded checks that a node stays within its limits.
func (o *oracle) bounded(n *node) {
	k := &o.w.plan.Knobs
	st := n.machine.Core.Status()
	for _, p := range st.Peers {
		if p.InflightBytes > max(k.MaxInflightBytes, o.largestBytes) { // one entry may always be sent
			o.w.fail("bounds", "%s has %d bytes on their way to %s, allowed are %d",
				n.id, p.InflightBytes, p.ID, k.MaxInflightBytes)
		}
	}
	// Some snapshots may not be loaded yet. A power cut may restore unfinished ones whose
	// removal was not durable.
	snapshots, unfinished := n.snapshotFiles()
	if snapshots > keepSnapshots+3 || unfinished > max(2, o.known[n.index].unfinished+1) {
		o.w.fail("bounds", "%s has %d snapshots and %d unfinished ones: %q",
			n.id, snapshots, unfinished, n.disk.files(dataDir+"/snap/"))
	}
}

func (n *node) snapshotFiles() (snapshots, unfinished int) {
	for _, name := range n.disk.files(dataDir + "/snap/") {
		if strings.HasSuffix(name, ".snap") {
			snapshots++
		} else if !strings.HasSuffix(name, ".delta") {
			unfinished++
		}
	}
	return snapshots, unfinished
}

// entryOverheadBytes is the size of an entry in addition to its data.
const entryOverheadBytes = 64

// took checks that a leader accepts a command only if the uncommitted entries have room for it
// or are empty. When the leader was elected, there may have been more.
func (o *oracle) took(n *node, w *raft.Write, term uint64) {
	limit, others, commands := o.w.plan.Knobs.MaxUncommittedBytes, 0, false
	if limit >= 16<<20 { // no run gets near this limit, and the check takes time
		return
	}
	for i := range w.Entries {
		switch e := &w.Entries[i]; {
		case e.Term != term:
		case e.Type == raft.EntryCommand:
			limit, commands = max(limit, len(e.Data)+entryOverheadBytes), true
		default:
			others += len(e.Data) + entryOverheadBytes
		}
	}
	if !commands {
		return
	}
	if st := n.machine.Core.Status(); st.Uncommitted > limit+others {
		o.w.fail("bounds", "%s has %d uncommitted bytes and accepts more, allowed are %d", n.id, st.Uncommitted, limit)
	}
}

// calm checks that a run without faults elects only one leader.
func (o *oracle) calm() {
	if o.undisturbed && o.w.Stats.Elections != 1 {
		o.w.fail("no needless election", "%d leaders were elected although there were no faults", o.w.Stats.Elections)
	}
}

// ended is called when a process has ended.
func (o *oracle) ended(n *node, p *process) {
	v := &o.known[n.index]
	o.endedMarks(n, p, v)
	v.term = 0
}
