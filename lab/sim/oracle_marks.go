package sim

import (
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// The marks that depend on the oracle's data.

func (o *oracle) electedMarks(n *node, v *knownNode, term uint64) {
	w := o.w
	last := uint64(0)
	for t := range o.leaders { // the order does not matter for the maximum
		if t < term {
			last = max(last, t)
		}
	}
	earlier, known := o.leaders[last]
	w.Marks.SameLeaderAgain.reachIf(known && earlier == n.index)
	w.Marks.FirstLeader.reachIf(!known)
	w.Marks.ElectedTermGap.reachIf(known && term > last+1)
	w.Marks.ElectedWithUncommitted.reachIf(v.now.last() > uint64(len(o.commits)))
	w.Marks.ElectedBehindInApply.reachIf(n.applier.Index() < uint64(len(o.commits)))
	w.Marks.ElectedBareMajority.reachIf(w.membersDown() == len(o.config.Members)-len(o.config.Members)/2-1)
	w.Marks.ElectedAfterAllDown.reachIf(w.Marks.AllDown > 0)
	w.Marks.ElectedWhilePaused.reachIf(w.count((*node).paused) > 0)
	config := n.machine.Core.Config()
	w.Marks.ElectedInJoint.reachIf(config.Joint())
	isInSnapshot := func(m *node) bool { return m.up() && (m.snapshot != nil || m.receipt != nil) }
	w.Marks.ElectedMidSnapshot.reachIf(w.count(isInSnapshot) > 0)
	lags := func(m *node) bool { return o.known[m.index].durable.last()+20 < uint64(len(o.commits)) }
	w.Marks.ElectedSomeoneLagging.reachIf(w.count(lags) > 0)
	alsoLeads := func(m *node) bool { return m != n && m.up() && o.known[m.index].term != 0 }
	w.Marks.TwoLeaders.reachIf(w.count(alsoLeads) > 0)
}

func (w *World) count(what func(*node) bool) (n int) {
	for _, m := range w.nodes {
		if what(m) {
			n++
		}
	}
	return n
}

func (o *oracle) committedMarks(n *node, v *knownNode, e *raft.Entry, copies int) {
	w := o.w
	w.Marks.CommittedByBareMajority.reachIf(copies == len(o.config.Members)/2+1)
	w.Marks.CommittedByAll.reachIf(copies == len(o.config.Members))
	w.Marks.CommittedOlderTerm.reachIf(v.term > e.Term)
	w.Marks.FollowerAppliesFirst.reachIf(v.term == 0)
	w.Marks.ConfigCommitted.reachIf(e.Type == raft.EntryConfig)
	w.Marks.BigEntry.reachIf(len(e.Data) > 100_000)
	if leader, ok := o.leaders[e.Term]; ok {
		l := &o.known[leader]
		w.Marks.CommittedWithoutLeadersDisk.reachIf(l.term == e.Term && l.durable.last() < e.Index)
	}
}

// overridden is called before the entries from first on are removed from a log.
func (o *oracle) overridden(v *knownNode, first uint64) {
	w := o.w
	w.Marks.SuffixOverridden.reach()
	w.Marks.LongSuffixOverridden.reachIf(v.now.last() >= first+9)
	chain := v.now.at(first)
	copies := w.count(func(m *node) bool { return o.known[m.index].durable.at(first) == chain })
	w.Marks.Figure8.reachIf(copies > len(o.known)/2)
	w.Marks.ConfigOverridden.reachIf(slices.ContainsFunc(o.configs, func(p placedConfig) bool {
		return p.index >= first && v.now.at(p.index) == o.chains[entryID{p.index, p.term}]
	}))
}

func (o *oracle) endedMarks(n *node, p *process, v *knownNode) {
	w := o.w
	w.Marks.LeaderCrashed.reachIf(v.term != 0)
	w.Marks.LeaderCrashedWithTail.reachIf(v.term != 0 && v.now.last() > uint64(len(o.commits)))
	w.Marks.CrashMidSnapshot.reachIf(p.snapshot != nil)
	w.Marks.CrashMidReceive.reachIf(p.receipt != nil)
	w.Marks.CrashWithQueue.reachIf(p.writing && p.hasWrites())
	w.Marks.CrashBetweenDiskAndAck.reachIf(p.writing && len(v.pending) > 0)
	w.Marks.CrashWithClients.reachIf(slices.ContainsFunc(p.sessions, func(s *session) bool { return s.call != nil }))
	role := p.machine.Core.Status().Role
	w.Marks.CandidateCrashed.reachIf(role == raft.Candidate || role == raft.PreCandidate)
	down := w.membersDown()
	w.Marks.MajorityDown.reachIf(down > len(o.config.Members)/2)
	w.Marks.AllDown.reachIf(down == len(o.config.Members))
}

// membersDown returns the number of members that are down.
func (w *World) membersDown() int {
	return w.count(func(n *node) bool { return w.isMember(n.id) && !n.up() })
}

func (o *oracle) sentMarks(m *peer.Message) {
	w := o.w
	w.Marks.ForwardRefused.reachIf(m.Replica.Type == peer.MsgForwardReply)
	w.Marks.VoteRefused.reachIf(m.Reject && m.Type == raft.MsgVoteReply)
	w.Marks.PreVoteRefused.reachIf(m.Reject && m.Type == raft.MsgPreVoteReply)
	w.Marks.AppendRefused.reachIf(m.Reject && m.Type == raft.MsgAppendReply)
	w.Marks.ReadRefused.reachIf(m.Reject && m.Type == raft.MsgReadIndexReply)
}

func (o *oracle) turnedMarks(n *node, v *knownNode, fx *machine.Effects) {
	w := o.w
	if fx.Compact > 0 {
		w.Marks.LogCompacted.reach()
		isBehindCut := func(m *node) bool { return o.known[m.index].durable.last() < fx.Compact }
		w.Marks.CompactedUnderLagging.reachIf(v.term != 0 && w.count(isBehindCut) > 0)
	}
}

func (o *oracle) snapshotMarks(n *node) {
	leads, _ := n.leads()
	o.w.Marks.SnapshotOnLeader.reachIf(leads)
	o.w.Marks.SnapshotOnFollower.reachIf(!leads)
	alsoWrites := func(m *node) bool { return m != n && m.up() && m.snapshot != nil }
	o.w.Marks.SnapshotsSideBySide.reachIf(o.w.count(alsoWrites) > 0)
}

func (o *oracle) recoveredMarks(v *knownNode, found *knownLog, rec *wal.Recovered) {
	w := o.w
	empty := found.last() == 0 && found.hard.Term == 0
	w.Marks.RecoveredEmpty.reachIf(empty && w.nowUs > 0)
	w.Marks.RecoveredClean.reachIf(rec.Clean)
	w.Marks.RecoveredEntries.reachIf(len(rec.Entries) > 0)
	w.Marks.RecoveredSnapshot.reachIf(rec.Snapshot.Index > 0)
	w.Marks.RecoveredSnapshotAhead.reachIf(rec.Snapshot.Index > v.durable.last())
	w.Marks.RecoveredVote.reachIf(found.hard.Vote != "")
	if len(v.pending) > 0 {
		w.Marks.CrashWhileWriting.reach()
		same := found.last() == v.durable.last() &&
			found.at(found.last()) == v.durable.at(found.last()) && found.hard.Term == v.durable.hard.Term
		w.Marks.RecoveredWithoutInflight.reachIf(same)
		w.Marks.RecoveredInflight.reachIf(!same)
	}
	if rec.TornBytes > 0 {
		w.Marks.TornTail.reach()
		w.Marks.TornTailNewSegment.reachIf(strings.HasSuffix(rec.TornFile, "-000000000000.torn"))
	}
}

func (o *oracle) answeredMarks(n *node, c *call) {
	w := o.w
	leads, term := n.leads()
	switch c.outcome {
	case outcomeUnknown:
		w.Marks.Unknown.reach()
	case outcomeNever:
		w.Marks.RefusedOutcome.reach()
	default:
		w.Marks.Forwarded.reachIf(!leads && c.writes)
		w.Marks.ReadFromFollower.reachIf(!leads && !c.writes)
		w.Marks.AnsweredAcrossLeaders.reachIf(c.writes && term > c.term && c.term > 0)
		w.Marks.LongPipeline.reachIf(len(c.batch.Commands) >= 20)
	}
	w.Marks.ProposedAgain.reachIf(c.attempts > 1)
	if len(c.batch.Commands) == 1 && c.batch.Commands[0].Exec != nil && c.outcome == outcomeDone {
		o.execMarks(&c.batch.Commands[0], c.batch.Reply, term)
	}
}

func (o *oracle) execMarks(c *fsm.Command, reply []byte, term uint64) {
	if len(c.Exec.Watches) == 0 {
		return
	}
	aborted := isNullArray(reply)
	o.w.Marks.ExecDone.reachIf(!aborted)
	o.w.Marks.ExecAborted.reachIf(aborted)
	o.w.Marks.ExecAbortedAcrossLeaders.reachIf(aborted && slices.ContainsFunc(c.Exec.Watches, func(w fsm.Watch) bool {
		seen := o.watchTerms[idOf(w)]
		return seen > 0 && seen < term
	}))
}

func (w *World) faultMarks(f Fault, n *node) {
	if leads, _ := n.leads(); leads {
		w.Marks.LeaderIsolated.reachIf(f.Kind == FaultIsolate)
		w.Marks.LeaderDeaf.reachIf(f.Kind == FaultDeaf)
		w.Marks.LeaderMute.reachIf(f.Kind == FaultMute)
		w.Marks.LeaderPaused.reachIf(f.Kind == FaultPause || f.Kind == FaultSuspend)
	}
}

// marksAtEnd sets the marks that depend on the whole run.
func (w *World) marksAtEnd() {
	for _, c := range w.oracle.unknown {
		w.Marks.UnknownNeverCommitted.reachIf(c.commits == 0)
	}
	w.Marks.NoFaults.reachIf(len(w.plan.Faults) == 0 && w.Stats.Elections == 1)
}

func (w *World) cutMarks(n *node, cut powerCut) {
	w.Marks.CutInStep.reach()
	w.Marks.CutInRecovery.reachIf(!n.up())
	w.Marks.CutInSnapshot.reachIf(cut.op == opRename && strings.HasSuffix(cut.name, ".snap") ||
		cut.op == opSyncDir && strings.HasSuffix(cut.name, "/snap"))
}
