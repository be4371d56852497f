package sim

import (
	"iter"
	"reflect"
)

// Mark counts how often runs have reached an interesting state. If thousands of runs never reach a
// mark, the simulator no longer tests what it should.
type Mark uint32

func (m *Mark) reach() { *m++ }

func (m *Mark) reachIf(reached bool) {
	if reached {
		*m++
	}
}

// All returns each mark with its description.
func (m *Marks) All() iter.Seq2[string, Mark] {
	return func(yield func(string, Mark) bool) {
		marks := reflect.ValueOf(m).Elem()
		for i := range marks.NumField() {
			if !yield(marks.Type().Field(i).Tag.Get("is"), Mark(marks.Field(i).Uint())) {
				return
			}
		}
	}
}

// Add adds the counts of another run.
func (m *Marks) Add(o *Marks) {
	sum, other := reflect.ValueOf(m).Elem(), reflect.ValueOf(o).Elem()
	for i := range sum.NumField() {
		sum.Field(i).SetUint(sum.Field(i).Uint() + other.Field(i).Uint())
	}
}

// Marks has all marks.
type Marks struct {
	FirstLeader                 Mark `is:"the first leader of a cluster is elected"`
	SameLeaderAgain             Mark `is:"the leader of an earlier term is elected again"`
	TwoLeaders                  Mark `is:"two nodes lead, in different terms"`
	ElectedWithUncommitted      Mark `is:"a leader is elected with uncommitted entries"`
	ElectedMidSnapshot          Mark `is:"a leader is elected while a node writes or receives a snapshot"`
	ElectedTermGap              Mark `is:"terms pass without a leader before one is elected"`
	ElectedBareMajority         Mark `is:"a leader is elected while only a bare majority is up"`
	ElectedWhilePaused          Mark `is:"a leader is elected while a node is paused"`
	ElectedAfterAllDown         Mark `is:"a leader is elected after all nodes were down"`
	ElectedBehindInApply        Mark `is:"a leader is elected that has not applied all committed entries"`
	ElectedSomeoneLagging       Mark `is:"a leader is elected while a node lacks 20 committed entries"`
	CheckQuorumStepDown         Mark `is:"a leader that lost its majority steps down in its own term"`
	HigherTermStepDown          Mark `is:"a leader steps down because of a later term"`
	LeaderCrashed               Mark `is:"a leader crashes"`
	LeaderCrashedWithTail       Mark `is:"a leader crashes with uncommitted entries"`
	CandidateCrashed            Mark `is:"a candidate crashes"`
	Rewound                     Mark `is:"a leader undoes its open rounds for a snapshot"`
	ExecutedAgain               Mark `is:"a leader executes an entry at an index again"`
	UndoneEntryCommitted        Mark `is:"a client gets the replies of an entry that its node has undone"`
	ReadHeld                    Mark `is:"a read waits while rounds are open"`
	CrashMidSnapshot            Mark `is:"a node crashes while it writes a snapshot"`
	CrashMidReceive             Mark `is:"a node crashes while it receives a snapshot"`
	CrashWithQueue              Mark `is:"a node crashes with more writes queued behind the current one"`
	CrashBetweenDiskAndAck      Mark `is:"a node crashes after a frame is on the disk, before anybody knows it"`
	CrashWithClients            Mark `is:"a node crashes while clients wait for replies"`
	Stopped                     Mark `is:"a node is stopped and closes its log"`
	StoppedWithClients          Mark `is:"a node is stopped while clients wait for replies"`
	StopHandedOver              Mark `is:"a leader that is stopped has transferred its leadership"`
	RecoveredClean              Mark `is:"a node starts from a log that was closed"`
	MajorityDown                Mark `is:"a majority is down"`
	AllDown                     Mark `is:"all nodes are down"`
	CommittedByBareMajority     Mark `is:"an entry is committed that is on the disks of a bare majority"`
	CommittedByAll              Mark `is:"an entry is committed that is on all disks"`
	CommittedOlderTerm          Mark `is:"an entry of an earlier leader is committed by a later one"`
	CommittedWithoutLeadersDisk Mark `is:"an entry is committed that the leader's disk does not have yet"`
	FollowerAppliesFirst        Mark `is:"a follower applies an entry before the leader"`
	ConfigCommitted             Mark `is:"a configuration is committed"`
	IndexCompared               Mark `is:"a script compares an index with its keys"`
	BigEntry                    Mark `is:"an entry of more than 100 kB is committed"`
	LongEntry                   Mark `is:"an entry that was sent in pieces is executed"`
	LongEntryReplaced           Mark `is:"a node begins a long entry although its last one is unfinished"`
	Figure8                     Mark `is:"an entry on a majority of disks is replaced (Figure 8)"`
	SuffixOverridden            Mark `is:"entries of a log are replaced"`
	LongSuffixOverridden        Mark `is:"ten or more entries of a log are replaced"`
	VoteRefused                 Mark `is:"a vote is refused"`
	PreVoteRefused              Mark `is:"a pre-vote is refused"`
	AppendRefused               Mark `is:"an append does not fit the follower's log"`
	ForwardRefused              Mark `is:"a forwarded write is refused"`
	ReadFromFollower            Mark `is:"a follower answers a read"`
	ReadRefused                 Mark `is:"a follower's read is refused by the leader that it asks"`
	Lease                       Mark `is:"a leader has a lease"`
	LeaseEndedInTime            Mark `is:"a leader with leases does not know yet that it was replaced"`
	Forwarded                   Mark `is:"a write that was sent to a follower is answered"`
	FetchedToSend               Mark `is:"a leader reads entries for a follower from its disk"`
	FetchedToApply              Mark `is:"a node reads committed entries back from its disk"`
	LogCompacted                Mark `is:"a log is compacted"`
	CompactedUnderLagging       Mark `is:"a log is compacted although a node still needs the removed entries"`
	SegmentRotated              Mark `is:"a segment of the log is full"`
	SnapshotOnLeader            Mark `is:"a leader begins a snapshot"`
	SnapshotOnFollower          Mark `is:"a follower begins a snapshot"`
	SnapshotsSideBySide         Mark `is:"two nodes write snapshots at the same time"`
	SnapshotWritten             Mark `is:"a snapshot is written"`
	SnapshotDropped             Mark `is:"a snapshot is given up because a newer one was received"`
	SnapshotNoSpace             Mark `is:"there is no space for a snapshot"`
	SnapshotSent                Mark `is:"a snapshot is sent"`
	SnapshotReceived            Mark `is:"a snapshot was received"`
	SnapshotInstalled           Mark `is:"a snapshot replaces the state of a node"`
	TransferBroken              Mark `is:"the connection of a snapshot transfer breaks"`
	TransferResumed             Mark `is:"a snapshot transfer continues where it broke"`
	TransferAcrossLeaders       Mark `is:"a snapshot is received from a node that is no longer the leader"`
	RecoveredEmpty              Mark `is:"a node starts from an empty disk, not for the first time"`
	RecoveredEntries            Mark `is:"a node starts with entries"`
	RecoveredSnapshot           Mark `is:"a node starts from a snapshot"`
	RecoveredSnapshotAhead      Mark `is:"a node starts with a snapshot that is newer than its log"`
	RecoveredInflight           Mark `is:"a restart finds the frame that was being written"`
	RecoveredPartOfInflight     Mark `is:"a restart finds some of the frames that were being written"`
	RecoveredWithoutInflight    Mark `is:"a restart does not find the frame that was being written"`
	RecoveredVote               Mark `is:"a restarted node remembers its vote"`
	CrashWhileWriting           Mark `is:"a node crashes while a frame is being written"`
	TornTail                    Mark `is:"a torn frame is cut off"`
	TornTailNewSegment          Mark `is:"the torn frame is the first of its segment"`
	CutInStep                   Mark `is:"power is cut between two operations of one step"`
	CutInRecovery               Mark `is:"power is cut while a node recovers"`
	CutInSnapshot               Mark `is:"power is cut while a snapshot is renamed to its final name"`
	CutAtSnapshot               Mark `is:"power is cut when a snapshot is durable, before the node knows it"`
	DiskStall                   Mark `is:"a disk hangs"`
	DiskErrorInjected           Mark `is:"a disk fails"`
	DiskErrorAtRename           Mark `is:"a rename fails"`
	DiskErrorAtSyncDir          Mark `is:"the fsync of a directory fails"`
	DiskErrorStops              Mark `is:"a node stops after a disk error"`
	DiskErrorOnLeader           Mark `is:"a leader stops after a disk error"`
	DiskErrorInRecovery         Mark `is:"a node has a disk error while it starts"`
	DiskFullStops               Mark `is:"a node stops because its disk is full"`
	DiskFullRefuses             Mark `is:"a node refuses writes because its disk is nearly full"`
	DiskFullMajority            Mark `is:"the disks of a majority are nearly full"`
	CorruptionRefused           Mark `is:"a node refuses a damaged disk"`
	DamageHarmless              Mark `is:"a node starts although a file without importance is damaged"`
	RefusedIncarnation          Mark `is:"a node with a new disk under its old id is refused"`
	OldDiskRefused              Mark `is:"a node with an old copy of its disk stops, and the others show it"`
	CopyRejoins                 Mark `is:"a copy of a disk lacks nothing, and takes the place of its original"`
	CloneRefused                Mark `is:"a clone stops beside its original, and the others show it"`
	OtherClusterShown           Mark `is:"a node shows that another cluster has the address of a member"`
	Duplicate                   Mark `is:"a message arrives twice"`
	Replay                      Mark `is:"an old message arrives again"`
	LeaderPaused                Mark `is:"a leader is paused"`
	LeaderIsolated              Mark `is:"a leader is disconnected"`
	LeaderDeaf                  Mark `is:"a leader can send but not receive"`
	LeaderMute                  Mark `is:"a leader can receive but not send"`
	LeaderSlow                  Mark `is:"a leader is disconnected and its timer is slow"`
	StaleLeaderAsked            Mark `is:"a client asks a leader that has been replaced"`
	ClientTimeout               Mark `is:"a client stops waiting for a reply"`
	Unknown                     Mark `is:"a client gets the reply that the outcome is unknown"`
	UnknownCommitted            Mark `is:"a write of unknown outcome is committed later"`
	UnknownNeverCommitted       Mark `is:"a write of unknown outcome was never committed"`
	RefusedOutcome              Mark `is:"a client gets the reply that its command was certainly not executed"`
	ProposedAgain               Mark `is:"a write is proposed again without the client noticing"`
	AnsweredAcrossLeaders       Mark `is:"a write is answered in a later term than it was sent in"`
	ExecDone                    Mark `is:"EXEC runs with a watch"`
	ExecAborted                 Mark `is:"EXEC is aborted by a watch"`
	ExecAbortedAcrossLeaders    Mark `is:"EXEC is aborted by a watch of an earlier term"`
	ExecRefused                 Mark `is:"EXEC is refused because a command was not queued"`
	ExecBrokenWatch             Mark `is:"EXEC is aborted because a WATCH had failed"`
	ExecSelects                 Mark `is:"a transaction selects another database"`
	TransactionInPieces         Mark `is:"a transaction arrives in several pipelines"`
	LongPipeline                Mark `is:"a batch of 20 commands or more is answered"`
	EntryCut                    Mark `is:"an entry has used its share, and its other writes are postponed"`
	BundleCommitted             Mark `is:"the batches of several connections are committed as one entry"`
	BundleDissolved             Mark `is:"a batch of such a bundle is proposed again alone"`
	BatchPostponed              Mark `is:"a whole batch is postponed"`
	ReadSettled                 Mark `is:"a read between two writes is answered after its entry"`
	PartFailed                  Mark `is:"a later part of a pipeline is refused, or its outcome is unknown"`
	HungUpWithReplies           Mark `is:"a connection breaks while replies are due"`
	ServedAfterWaiting          Mark `is:"a client gets an element that it has waited for"`
	ServedWithOneCommit         Mark `is:"a waiting client gets its reply without a second entry"`
	WaiterGone                  Mark `is:"a client that was waiting disconnects"`
	WaitingNodeGone             Mark `is:"a node whose clients were waiting stops"`
	VictimsNamed                Mark `is:"a leader names the keys to evict"`
	VictimsOfFormerLeader       Mark `is:"such an entry is applied when its leader has been replaced"`
	ValueRead                   Mark `is:"a command needs a value from the disk"`
	ReadOvertaken               Mark `is:"entries are applied while a read waits for its values"`
	DryRun                      Mark `is:"a node makes a dry run in the middle of an entry"`
	ValueReadFailed             Mark `is:"a value cannot be read"`
	ValueDamaged                Mark `is:"a damaged value is found"`
	CommandFindsNoRoom          Mark `is:"a command runs again because the heap is full"`
	ValuesFindNoRoom            Mark `is:"the disk is too full for values"`
	ValueFilesReceived          Mark `is:"a node receives the value files of another"`
	ValueFileResumed            Mark `is:"a transfer continues within a value file"`
	HeadSnapshotBegun           Mark `is:"a node without a state begins a snapshot without keys"`
	StateDiscarded              Mark `is:"a node discards its state to make room for a snapshot"`
	StartedWithoutState         Mark `is:"a node starts after that, and before the snapshot has come"`
	DeltasLoaded                Mark `is:"a node starts from a snapshot and several deltas"`
	ThinSnapshotLoaded          Mark `is:"a node starts from a snapshot that leaves out values"`
	ValuesSwept                 Mark `is:"an entry sweeps its own garbage"`
	ValuesFreed                 Mark `is:"a value file is deleted"`
	ValuesCompacted             Mark `is:"value files are compacted"`
	KeyFellDue                  Mark `is:"a key expires"`
	ClockBehind                 Mark `is:"a leader's clock is behind the time of the log"`
	HashInLogCompared           Mark `is:"states are compared through the log"`
	DivergedLeaderEnds          Mark `is:"a leader with another state ends"`
	DivergedFollowerEnds        Mark `is:"a follower with another state ends"`
	LevelRaised                 Mark `is:"the command level is raised"`
	NoFaults                    Mark `is:"a run without faults elects only one leader"`
	JointCommitted              Mark `is:"a joint configuration is committed"`
	JointLeft                   Mark `is:"a joint configuration is completed"`
	JointLeftByNextLeader       Mark `is:"a joint configuration is completed by another leader than began it"`
	VoterAdded                  Mark `is:"a learner that has caught up becomes a voter"`
	VoterReplaced               Mark `is:"a voter replaces another one"`
	VoterDemoted                Mark `is:"a voter becomes a learner"`
	MemberLeft                  Mark `is:"a member leaves"`
	LeaderLeft                  Mark `is:"the leader leaves"`
	ElectedInJoint              Mark `is:"a leader is elected under a joint configuration"`
	ConfigOverridden            Mark `is:"a configuration is truncated"`
	RemovedAnswered             Mark `is:"a removed node gets the answer that it was removed"`
	ChunkMisplaced              Mark `is:"a chunk of a snapshot arrives twice or too early"`
	SnapshotReplayed            Mark `is:"a node gets the message about a received snapshot again"`
	ChangeAnswered              Mark `is:"an operator gets the answer that a change of the members is done"`
	ChangeRefused               Mark `is:"an operator gets the answer that a change of the members is refused"`
	RemovedStops                Mark `is:"a removed node stops"`

	CommittedOnFollower Mark `is:"a follower applies an entry before its leader knows of the commit"`
	AnnouncedEntryLost  Mark `is:"a leader is killed after it has announced an entry that only it has"`
	BatchesOverlap      Mark `is:"a connection submits a batch while another one is in flight"`
	ChainCut            Mark `is:"the state postpones an entry because of its predecessor"`
	ChainLostWrite      Mark `is:"a lost write of a chain returns to its connection"`
	ChainSettled        Mark `is:"a batch of reads in a chain gets views"`
}
