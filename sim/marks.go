package sim

// Mark is an interesting state that a run can reach. If thousands of runs never reach a mark,
// the simulator no longer tests what it should.
type Mark int

// Marks counts how often each mark was reached.
type Marks [markCount]uint32

// Add adds the counts of another run.
func (m *Marks) Add(o *Marks) {
	for i := range m {
		m[i] += o[i]
	}
}

func (w *World) mark(m Mark) { w.Marks[m]++ }

func (w *World) markIf(reached bool, m Mark) {
	if reached {
		w.Marks[m]++
	}
}

// String returns a description.
func (m Mark) String() string { return markNames[m] }

// The marks; markNames describes them.
const (
	MarkFirstLeader Mark = iota
	MarkSameLeaderAgain
	MarkTwoLeaders
	MarkElectedWithUncommitted
	MarkElectedMidSnapshot
	MarkElectedTermGap
	MarkElectedBareMajority
	MarkElectedWhilePaused
	MarkElectedAfterAllDown
	MarkElectedBehindInApply
	MarkElectedSomeoneLagging
	MarkCheckQuorumStepDown
	MarkHigherTermStepDown
	MarkLeaderCrashed
	MarkLeaderCrashedWithTail
	MarkCandidateCrashed
	MarkCrashMidSnapshot
	MarkCrashMidReceive
	MarkCrashWithQueue
	MarkCrashBetweenDiskAndAck
	MarkCrashWithClients
	MarkStopped
	MarkStoppedWithClients
	MarkStopHandedOver
	MarkRecoveredClean
	MarkMajorityDown
	MarkAllDown
	MarkCommittedByBareMajority
	MarkCommittedByAll
	MarkCommittedOlderTerm
	MarkCommittedWithoutLeadersDisk
	MarkFollowerAppliesFirst
	MarkConfigCommitted
	MarkBigEntry
	MarkFigure8
	MarkSuffixOverridden
	MarkLongSuffixOverridden
	MarkVoteRefused
	MarkPreVoteRefused
	MarkAppendRefused
	MarkForwardRefused
	MarkReadFromFollower
	MarkReadRefused
	MarkForwarded
	MarkFetchedToSend
	MarkFetchedToApply
	MarkLogCompacted
	MarkCompactedUnderLagging
	MarkSegmentRotated
	MarkSnapshotOnLeader
	MarkSnapshotOnFollower
	MarkSnapshotsSideBySide
	MarkSnapshotWritten
	MarkSnapshotDropped
	MarkSnapshotNoSpace
	MarkSnapshotSent
	MarkSnapshotReceived
	MarkSnapshotInstalled
	MarkTransferBroken
	MarkTransferResumed
	MarkTransferAcrossLeaders
	MarkRecoveredEmpty
	MarkRecoveredEntries
	MarkRecoveredSnapshot
	MarkRecoveredSnapshotAhead
	MarkRecoveredInflight
	MarkRecoveredPartOfInflight
	MarkRecoveredWithoutInflight
	MarkRecoveredVote
	MarkCrashWhileWriting
	MarkTornTail
	MarkTornTailNewSegment
	MarkCutInStep
	MarkCutInRecovery
	MarkCutInSnapshot
	MarkCutAtSnapshot
	MarkDiskStall
	MarkDiskErrorInjected
	MarkDiskErrorAtRename
	MarkDiskErrorAtSyncDir
	MarkDiskErrorStops
	MarkDiskErrorOnLeader
	MarkDiskErrorInRecovery
	MarkDiskFullStops
	MarkDiskFullRefuses
	MarkDiskFullMajority
	MarkCorruptionRefused
	MarkDamageHarmless
	MarkRefusedIncarnation
	MarkOldDiskRefused
	MarkCloneRefused
	MarkOtherClusterShown
	MarkDuplicate
	MarkReplay
	MarkLeaderPaused
	MarkLeaderIsolated
	MarkLeaderDeaf
	MarkLeaderMute
	MarkLeaderSlow
	MarkStaleLeaderAsked
	MarkClientTimeout
	MarkUnknown
	MarkUnknownCommitted
	MarkUnknownNeverCommitted
	MarkRefusedOutcome
	MarkProposedAgain
	MarkAnsweredAcrossLeaders
	MarkExecDone
	MarkExecAborted
	MarkExecAbortedAcrossLeaders
	MarkExecRefused
	MarkExecBrokenWatch
	MarkExecSelects
	MarkTransactionInPieces
	MarkLongPipeline
	MarkHungUpWithReplies
	MarkServedAfterWaiting
	MarkWaiterGone
	MarkWaitingNodeGone
	MarkKeyFellDue
	MarkClockBehind
	MarkCheckpointCompared
	MarkDivergedLeaderEnds
	MarkDivergedFollowerEnds
	MarkLevelRaised
	MarkNoFaults
	MarkJointCommitted
	MarkJointLeft
	MarkJointLeftByNextLeader
	MarkVoterAdded
	MarkVoterReplaced
	MarkVoterDemoted
	MarkMemberLeft
	MarkLeaderLeft
	MarkElectedInJoint
	MarkConfigOverridden
	MarkRemovedAnswered
	MarkChunkMisplaced
	MarkSnapshotReplayed
	MarkChangeAnswered
	MarkChangeRefused
	MarkRemovedStops
	markCount
)

var markNames = [markCount]string{
	MarkFirstLeader:                 "the first leader of a cluster is elected",
	MarkSameLeaderAgain:             "the leader of an earlier term is elected again",
	MarkTwoLeaders:                  "two nodes lead, in different terms",
	MarkElectedWithUncommitted:      "a leader is elected with uncommitted entries",
	MarkElectedMidSnapshot:          "a leader is elected while a node writes or receives a snapshot",
	MarkElectedTermGap:              "terms pass without a leader before one is elected",
	MarkElectedBareMajority:         "a leader is elected while only a bare majority is up",
	MarkElectedWhilePaused:          "a leader is elected while a node is paused",
	MarkElectedAfterAllDown:         "a leader is elected after all nodes were down",
	MarkElectedBehindInApply:        "a leader is elected that has not applied all committed entries",
	MarkElectedSomeoneLagging:       "a leader is elected while a node lacks 20 committed entries",
	MarkCheckQuorumStepDown:         "a leader that lost its majority steps down in its own term",
	MarkHigherTermStepDown:          "a leader steps down because of a later term",
	MarkLeaderCrashed:               "a leader crashes",
	MarkLeaderCrashedWithTail:       "a leader crashes with uncommitted entries",
	MarkCandidateCrashed:            "a candidate crashes",
	MarkCrashMidSnapshot:            "a node crashes while it writes a snapshot",
	MarkCrashMidReceive:             "a node crashes while it receives a snapshot",
	MarkCrashWithQueue:              "a node crashes with more writes queued behind the current one",
	MarkCrashBetweenDiskAndAck:      "a node crashes after a frame is on the disk, before anybody knows it",
	MarkCrashWithClients:            "a node crashes while clients wait for replies",
	MarkStopped:                     "a node is stopped and closes its log",
	MarkStoppedWithClients:          "a node is stopped while clients wait for replies",
	MarkStopHandedOver:              "a leader that is stopped has transferred its leadership",
	MarkRecoveredClean:              "a node starts from a log that was closed",
	MarkMajorityDown:                "a majority is down",
	MarkAllDown:                     "all nodes are down",
	MarkCommittedByBareMajority:     "an entry is committed that is on the disks of a bare majority",
	MarkCommittedByAll:              "an entry is committed that is on all disks",
	MarkCommittedOlderTerm:          "an entry of an earlier leader is committed by a later one",
	MarkCommittedWithoutLeadersDisk: "an entry is committed that the leader's disk does not have yet",
	MarkFollowerAppliesFirst:        "a follower applies an entry before the leader",
	MarkConfigCommitted:             "a configuration is committed",
	MarkBigEntry:                    "an entry of more than 100 kB is committed",
	MarkFigure8:                     "an entry on a majority of disks is replaced (Figure 8)",
	MarkSuffixOverridden:            "entries of a log are replaced",
	MarkLongSuffixOverridden:        "ten or more entries of a log are replaced",
	MarkVoteRefused:                 "a vote is refused",
	MarkPreVoteRefused:              "a pre-vote is refused",
	MarkAppendRefused:               "an append does not fit the follower's log",
	MarkForwardRefused:              "a forwarded write is refused",
	MarkReadFromFollower:            "a follower answers a read",
	MarkReadRefused:                 "a follower's read is refused by the leader that it asks",
	MarkForwarded:                   "a write that was sent to a follower is answered",
	MarkFetchedToSend:               "a leader reads entries for a follower from its disk",
	MarkFetchedToApply:              "a node reads committed entries back from its disk",
	MarkLogCompacted:                "a log is compacted",
	MarkCompactedUnderLagging:       "a log is compacted although a node still needs the removed entries",
	MarkSegmentRotated:              "a segment of the log is full",
	MarkSnapshotOnLeader:            "a leader begins a snapshot",
	MarkSnapshotOnFollower:          "a follower begins a snapshot",
	MarkSnapshotsSideBySide:         "two nodes write snapshots at the same time",
	MarkSnapshotWritten:             "a snapshot is written",
	MarkSnapshotDropped:             "a snapshot is given up because a newer one was received",
	MarkSnapshotNoSpace:             "there is no space for a snapshot",
	MarkSnapshotSent:                "a snapshot is sent",
	MarkSnapshotReceived:            "a snapshot was received",
	MarkSnapshotInstalled:           "a snapshot replaces the state of a node",
	MarkTransferBroken:              "the connection of a snapshot transfer breaks",
	MarkTransferResumed:             "a snapshot transfer continues where it broke",
	MarkTransferAcrossLeaders:       "a snapshot is received from a node that is no longer the leader",
	MarkRecoveredEmpty:              "a node starts from an empty disk, not for the first time",
	MarkRecoveredEntries:            "a node starts with entries",
	MarkRecoveredSnapshot:           "a node starts from a snapshot",
	MarkRecoveredSnapshotAhead:      "a node starts with a snapshot that is newer than its log",
	MarkRecoveredInflight:           "a restart finds the frame that was being written",
	MarkRecoveredPartOfInflight:     "a restart finds some of the frames that were being written",
	MarkRecoveredWithoutInflight:    "a restart does not find the frame that was being written",
	MarkRecoveredVote:               "a restarted node remembers its vote",
	MarkCrashWhileWriting:           "a node crashes while a frame is being written",
	MarkTornTail:                    "a torn frame is cut off",
	MarkTornTailNewSegment:          "the torn frame is the first of its segment",
	MarkCutInStep:                   "power is cut between two operations of one step",
	MarkCutInRecovery:               "power is cut while a node recovers",
	MarkCutInSnapshot:               "power is cut while a snapshot is renamed to its final name",
	MarkCutAtSnapshot:               "power is cut when a snapshot is durable, before the node knows it",
	MarkDiskStall:                   "a disk hangs",
	MarkDiskErrorInjected:           "a disk fails",
	MarkDiskErrorAtRename:           "a rename fails",
	MarkDiskErrorAtSyncDir:          "the fsync of a directory fails",
	MarkDiskErrorStops:              "a node stops after a disk error",
	MarkDiskErrorOnLeader:           "a leader stops after a disk error",
	MarkDiskErrorInRecovery:         "a node has a disk error while it starts",
	MarkDiskFullStops:               "a node stops because its disk is full",
	MarkDiskFullRefuses:             "a node refuses writes because its disk is nearly full",
	MarkDiskFullMajority:            "the disks of a majority are nearly full",
	MarkCorruptionRefused:           "a node refuses a damaged disk",
	MarkDamageHarmless:              "a node starts although a file without importance is damaged",
	MarkRefusedIncarnation:          "a node with a new disk under its old id is refused",
	MarkOldDiskRefused:              "a node with an old copy of its disk stops, and the others show it",
	MarkCloneRefused:                "a clone stops beside its original, and the others show it",
	MarkOtherClusterShown:           "a node shows that another cluster has the address of a member",
	MarkDuplicate:                   "a message arrives twice",
	MarkReplay:                      "an old message arrives again",
	MarkLeaderPaused:                "a leader is paused",
	MarkLeaderIsolated:              "a leader is disconnected",
	MarkLeaderDeaf:                  "a leader can send but not receive",
	MarkLeaderMute:                  "a leader can receive but not send",
	MarkLeaderSlow:                  "a leader is disconnected and its timer is slow",
	MarkStaleLeaderAsked:            "a client asks a leader that has been replaced",
	MarkClientTimeout:               "a client stops waiting for a reply",
	MarkUnknown:                     "a client gets the reply that the outcome is unknown",
	MarkUnknownCommitted:            "a write of unknown outcome is committed later",
	MarkUnknownNeverCommitted:       "a write of unknown outcome was never committed",
	MarkRefusedOutcome:              "a client gets the reply that its command was certainly not executed",
	MarkProposedAgain:               "a write is proposed again without the client noticing",
	MarkAnsweredAcrossLeaders:       "a write is answered in a later term than it was sent in",
	MarkExecDone:                    "EXEC runs with a watch",
	MarkExecAborted:                 "EXEC is aborted by a watch",
	MarkExecAbortedAcrossLeaders:    "EXEC is aborted by a watch of an earlier term",
	MarkExecRefused:                 "EXEC is refused because a command was not queued",
	MarkExecBrokenWatch:             "EXEC is aborted because a WATCH had failed",
	MarkExecSelects:                 "a transaction selects another database",
	MarkTransactionInPieces:         "a transaction arrives in several pipelines",
	MarkLongPipeline:                "a batch of 20 commands or more is answered",
	MarkHungUpWithReplies:           "a connection breaks while replies are due",
	MarkServedAfterWaiting:          "a client gets an element that it has waited for",
	MarkWaiterGone:                  "a client that was waiting disconnects",
	MarkWaitingNodeGone:             "a node whose clients were waiting stops",
	MarkKeyFellDue:                  "a key expires",
	MarkClockBehind:                 "a leader's clock is behind the time of the log",
	MarkDivergedLeaderEnds:          "a leader with another state ends",
	MarkDivergedFollowerEnds:        "a follower with another state ends",
	MarkCheckpointCompared:          "states are compared through the log",
	MarkLevelRaised:                 "the command level is raised",
	MarkNoFaults:                    "a run without faults elects only one leader",
	MarkJointCommitted:              "a joint configuration is committed",
	MarkJointLeft:                   "a joint configuration is completed",
	MarkJointLeftByNextLeader:       "a joint configuration is completed by another leader than began it",
	MarkVoterAdded:                  "a learner that has caught up becomes a voter",
	MarkVoterReplaced:               "a voter replaces another one",
	MarkVoterDemoted:                "a voter becomes a learner",
	MarkMemberLeft:                  "a member leaves",
	MarkLeaderLeft:                  "the leader leaves",
	MarkElectedInJoint:              "a leader is elected under a joint configuration",
	MarkConfigOverridden:            "a configuration is truncated",
	MarkRemovedAnswered:             "a removed node gets the answer that it was removed",
	MarkChunkMisplaced:              "a chunk of a snapshot arrives twice or too early",
	MarkSnapshotReplayed:            "a node gets the message about a received snapshot again",
	MarkChangeAnswered:              "an operator gets the answer that a change of the members is done",
	MarkChangeRefused:               "an operator gets the answer that a change of the members is refused",
	MarkRemovedStops:                "a removed node stops",
}
