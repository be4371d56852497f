package sim

// scenario is a failure that was seen in a replicated system, and the tests for it here. The
// numbers come from a list of such failures that is older than redoubt. They are never changed.
type scenario struct {
	number string
	what   string
	source string // where it was seen
	// tests are files of testdata/scenarios, traces of raft/testdata, or tests of other
	// packages ("raft.TestX", "raft.TestX/subtest").
	tests []string
	waits feature // the missing feature that the scenario, or its part rest, needs
	rest  string
}

// feature is something that redoubt does not have yet.
type feature string

const repairFromPeers feature = "repair of a damaged log from the other nodes"

func at(tests ...string) []string { return tests }

var scenarios = []scenario{
	// Terms, votes, elections.
	{"S1", "a candidate asks for votes before its term is on disk; a committed entry is lost", "etcd/raft, asynchronous storage writes",
		at("raft/testdata/async_lost_commit.txt", "raft/testdata/async_term.txt"), "", ""},
	{"S2", "a node is elected twice in one term, with two logs", "etcd/raft, asynchronous storage writes", at("raft/testdata/async_twice.txt"), "", ""},
	{"S3", "term and vote reach the disk one after the other", "hashicorp/raft#661, SOFAJRaft#1241, braft",
		at("s04_crash_at_each_step_of_a_vote.txt", "raft.TestVoteLeavesOnlyWhenDurable"), "", ""},
	{"S4", "the reply to a candidate is sent before the vote is on disk", "the paper's Figure 2, SOFAJRaft, NebulaGraph#3415",
		at("s04_crash_at_each_step_of_a_vote.txt", "raft.TestVoteLeavesOnlyWhenDurable"), "", ""},
	{"S5", "the vote cannot be written, but the node grants it nevertheless", "braft, SOFAJRaft#96", at("s05_failed_write_of_a_vote.txt"), "", ""},
	{"S6", "a node that lost its term and vote starts with term 0", "SOFAJRaft, PySyncObj#201, PySyncObj#202",
		at("s06_lost_terms.txt", "s06_all_lose_their_terms.txt", "wal.TestOlderTermThanWasDurable"), "", ""},
	{"S7", "a vote granted in an earlier term counts", "Xraft#33, little-raft#44",
		at("raft.TestVoteOfEarlierTermDoesNotCount", "raft.TestPreVoteOfEarlierTermDoesNotCount"), "", ""},
	{"S8", "stepping down within a term forgets the vote", "akka-raft#56, Truxify#6913, CCF#8094", at("raft.TestSteppingDownWithinTermKeepsVote"), "", ""},
	{"S9", "a node votes in a term whose leader it follows", "CCF#3808, CCF#3810", at("raft.TestFollowerOfALeaderDoesNotVoteInItsTerm"), "", ""},
	{"S10", "logs are compared by index and term separately", "openraft a48a3282", at("raft.TestPaperUpToDate"), "", ""},
	{"S11", "a leader grants pre-votes, or heartbeats are no shorter than timeouts", "DaosRaft#70, braft#365, braft#366, braft#492",
		at("raft.TestLeaderAndItsFollowersRefuseVotes", "server/config.TestRefusals/--heartbeat 100ms"), "", ""},
	{"S12", "the longer log has the lower term, and with pre-votes nobody can win", "etcd#8243, etcd#8501, etcd#10355, canonical/raft#142, openraft#1796",
		at("raft.TestLongOldLogsAndShortNewLogsElectALeader", "raft.TestLongLogWithOldTermGetsElected", "s12_halves_of_a_joint_configuration.txt"), "", ""},
	{"S13", "a removed node campaigns for ever", "thesis §4.2.3, RedisRaft#136, SOFAJRaft",
		at("s13_removed_node_campaigns.txt", "raft.TestRemovedMembersGetAnAnswer", "raft.TestPaperRemovedMembersDoNotDisrupt", "replica/peer.TestARemovedMemberIsCutOff"), "", ""},
	{"S14", "two of five nodes are connected with only one other node each, and leaders are deposed again and again", "Cloudflare, 2020", at("raft.TestPartialMeshKeepsItsLeader"), "", ""},
	{"S15", "links that work in one direction only", "Consul#4084, Hoverbear's Raft#27",
		at("s15_one_way_links.txt", "raft.TestNodeThatReceivesNothingDoesNotDisturb", "raft.TestLeaderWithOneWayLinksIsReplaced"), "", ""},
	{"S16", "an old leader that reaches one node keeps a connected majority without a leader", "openraft#2080",
		at("s16_bridge.txt", "raft.TestLeaderWithoutMajorityStepsDownAndFallsSilent"), "", ""},
	{"S17", "a leader counts refusals as contact with its followers", "hashicorp/raft#666", at("raft.TestRefusalWithHigherTermDeposesTheLeader"), "", ""},
	{"S18", "a node whose timer runs too slowly never starts an election", "dragonboat 0045aa2, openraft 228077a6",
		at("s18_slow_timer.txt", "raft.TestRefusedVoteDoesNotPutOffOwnElection"), "", ""},
	{"S19", "a heartbeat of a later term arrives while the leader appends", "hashicorp/raft#695",
		at("raft.TestEntryHasTheTermInWhichItWasProposed", "raft.TestExhaustive"), "", ""},
	{"S20", "votes are split again and again if all timeouts are equal", "the paper's §5.2", at("s20_split_votes.txt", "raft.TestPaperTimeoutsAreRandom"), "", ""},

	// Replication.
	{"S21", "entries of an earlier term are committed by counting, or never", "the paper's Figure 8, LogCabin#44, PySyncObj#169, async-raft#106, RaftOS#30",
		at("raft/testdata/figure8.txt", "raft/testdata/figure8_committed.txt", "raft.TestPaperOldTermsAreNotCounted"), "", ""},
	{"S22", "a late, short append truncates the log", "openraft 9540c904, CCF#5991, CCF#6016, RaftOS#26, NebulaGraph#2483, RedisRaft#53",
		at("raft.TestShortOldAppendDoesNotCutTheLog"), "", ""},
	{"S23", "an append without entries commits what the leader never sent", "Copycat#265", at("raft.TestEmptyAppendCommitsOnlyWhatItProves"), "", ""},
	{"S24", "the reply to a heartbeat changes the match index", "RATIS-2605, openraft#1500",
		at("raft.TestHeartbeatReplyDoesNotMoveMatch", "raft.TestHeartbeatDoesNotCommitAnotherEntry"), "", ""},
	{"S25", "old replies decrease the next or match index", "PySyncObj#167, RaftOS#25, WRaft, CCF#5991",
		at("raft.TestOldAnswersInAnyOrder", "raft.TestStaleAnswersAreHarmless"), "", ""},
	{"S26", "long conflicts need one round trip per entry, or are never resolved", "openraft 6d53aa12, CCF#2803, hashicorp/raft#73",
		at("raft.TestLongConflictsConvergeInOneTripPerTerm"), "", ""},
	{"S27", "an append begins below the follower's snapshot", "openraft#510, openraft#511, WRaft#118", at("raft.TestAppendBelowTheFollowersSnapshotIsTrimmed"), "", ""},
	{"S28", "an append begins exactly at the first entry of the log", "WRaft#118, RedisLabs/raft#47, etcd 76f1249", at("raft.TestFollowerAtTheEdgeOfTheLog"), "", ""},
	{"S29", "messages to a follower are lost and never sent again", "etcd#14633, hashicorp/raft#612",
		at("s29_lost_window.txt", "raft.TestLostWindowIsFoundWithoutNewProposals", "raft/testdata/lagging.txt"), "", ""},
	{"S30", "a late report of the disk is counted for entries that have replaced the written ones", "etcd/raft, append ABA race",
		at("raft.TestLateWriteReportDoesNotCountForOverriddenEntries"), "", ""},
	{"S31", "a leader's disk reports a write of an earlier leadership", "etcd/raft, self-acknowledgement after a change of term",
		at("raft.TestWriteReportOfAnEarlierLeadershipDoesNotCommit"), "", ""},
	{"S32", "a leader counts itself before its disk has the entry", "RedisRaft#76",
		at("raft.TestLeaderCountsItselfWhenDurable", "raft.TestOthersCommitWhatTheLeadersDiskLacks"), "", ""},
	{"S33", "learners commit", "openraft beb0302b, openraft 6c0ccaf3",
		at("raft.TestAcknowledgementsOfLearnersDoNotCommit", "raft.TestSingleVoterCommitsWithoutItsLearner", "s33_half_of_a_joint_configuration.txt", "raft.TestPaperJointNeedsBothMajorities"), "", ""},
	{"S34", "a new leader's commit index is lower, and a follower decreases its own", "PySyncObj#166", at("raft.TestCommitNeverGoesBack"), "", ""},
	{"S35", "the uncommitted entries of a disconnected leader grow without limit", "etcd/raft, bounded growth with a partition", at("raft.TestUncommittedTailIsBoundedAndDoesNotLeak"), "", ""},
	{"S36", "messages of an earlier process of the sender arrive late, twice and in the wrong order", "any transport that reconnects",
		at("s36_old_messages_again.txt", "raft/testdata/old_process.txt"), "", ""},
	{"S37", "messages of another cluster, or from an address that was used by another node", "dragonboat, RedisRaft",
		at("replica/peer.TestRefusals", "raft.TestOtherIncarnationIsIgnored", "raft.TestNonMembersMayLeadAndAskForVotes"), "", ""},
	{"S38", "limits are off by one, or entries are larger than all limits", "RedisRaft#109",
		at("s38_least_limits.txt", "raft.TestLimitsAreExact", "raft.TestOversizedEntryPassesAlone", "wal.TestBigBatchIsSplit", "replica/machine.TestTooLargeTransactionIsRefused"), "", ""},

	// Commit, reads, transfer of leadership.
	{"S39", "a new leader reads before its no-op is committed", "etcd#7331, RedisRaft#18, RedisRaft#19, d-engine#381", at("raft.TestReadOfANewLeaderCoversItsNoOp"), "", ""},
	{"S40", "a read is served before its read round is confirmed", "d-engine#381", at("raft.TestPaperReadsNeedMajority"), "", ""},
	{"S41", "a late reply to one read confirms another one", "etcd#20418", at("raft.TestReadIsNotAnsweredByAnEarlierRound", "raft.TestFollowersReads"), "", ""},
	{"S42", "a single node serves a state older than what it answered, after a restart", "etcd-io/raft#105",
		at("s42_single_node.txt", "replica.TestSingleNodeKeepsAcknowledgedWrites"), "", ""},
	{"S43", "a leader is paused between a request and its reply", "etcd#20418, Jepsen on etcd and RedisRaft", at("s43_paused_leader.txt", "lab/e2e.TestPausedLeader"), "", ""},
	{"S44", "a lease is longer than the promise that it depends on", "etcd-io/raft#166", at("raft.TestLeaseEndsBeforeThePromise"), "", ""},
	{"S45", "a voter restarts and forgets its promise for a lease", "etcd/raft", at("raft.TestPromiseIsKept"), "", ""},
	{"S46", "a leader that has transferred its leadership serves reads by its lease", "etcd#12704, etcd-io/raft#99, TiKV#4680, TiKV#4688, openraft#1747, openraft#1748",
		at("raft.TestNoReadIsServedAfterATransfer", "raft.TestNoLeaseAfterATransferHasBegun"), "", ""},
	{"S47", "a lease was granted by a configuration that is no longer in force", "any lease", at("raft.TestLeaseNeedsThePromisesOfAQuorum"), "", ""},
	{"S48", "clocks that drift and jump", "systems that trust clocks", at("s48_clocks.txt", "raft.TestLeaseEndsBeforeThePromise"), "", ""},
	{"S49", "leadership is transferred to a node that is behind, fails or does not exist, while clients write", "hashicorp/raft#493, hashicorp/raft#696, dragonboat#223, etcd/raft",
		at("s49_transfer.txt", "s49_transfer_to_one_that_leaves.txt", "raft.TestTransferees", "raft.TestTransferWaitsForTheLogAndTimesOut", "raft.TestTransferEndsWithTheLeadership", "raft.TestTransferWorksAlthoughTheLeaderIsAlive", "raft/testdata/transfer.txt"),
		"", ""},
	{"S50", "a late request to start an election is followed by any node that gets it", "hashicorp/raft, braft b9e1293", at("s50_late_order.txt", "raft.TestTimeoutNowIsObeyedOnlyByAFollowerOfItsSender"), "", ""},
	{"S51", "a follower's read waits for a reply that never arrives", "etcd/raft", at("s51_read_of_a_follower.txt", "s51_read_while_a_voter_leaves.txt", "raft.TestFollowersReads"), "", ""},
	{"S52", "a forwarded command is executed by the leader and by the node that forwarded it", "RedisRaft#13", at("s52_forwarded_twice.txt", "s52_every_message_twice.txt"), "", ""},
	{"S53", "a command in progress is reported as not executed, but is committed later", "RedisRaft#23, uhaha", at("s53_unknown_outcome.txt", "s53_behind_a_snapshot.txt"), "", ""},
	{"S54", "the states of nodes differ, or are lost, without being noticed", "RedisRaft#14, RedisRaft#28, RedisRaft#44", at("s54_states_are_compared.txt", "s54_minority_ends.txt", "s54_no_majority_of_hashes.txt", "s54_no_copy_of_a_disputed_state.txt", "replica/machine.TestMajorityOfHashes"), "", ""},
	{"S55", "commands depend on the node's clock, on random numbers or on the order of a map", "RedisRaft", at("s55_time_of_the_log.txt", "fsm.TestEveryNodeAgrees"), "", ""},
	{"S55b", "a fast clock is set back, and no key expires until it has the old time again", "redoubt",
		at("s55_clock_forth_and_back.txt", "replica/machine.TestKeysExpireWhileTheClockIsBehind"), "", ""},

	// Snapshots.
	{"S56", "a snapshot is installed while older entries are being applied", "openraft eed681d5, etcd#10219",
		at("s56_install_while_applying.txt", "raft.TestAppliedDoesNotGoBackWithAnInstall"), "", ""},
	{"S57", "a crash happens between writing a snapshot and replacing the log", "openraft 674e78aa, braft 10cd9e3", at("s57_crash_while_installing.txt", "s57_conflicting_log.txt", "wal.TestSnapshotWithoutItsMark"), "", ""},
	{"S58", "a snapshot is older than the state, and installing it decreases the term", "hashicorp/raft, WRaft#118", at("raft.TestOldSnapshotIsIgnored"), "", ""},
	{"S59", "the transfer of a snapshot takes so long that the log is compacted in the meantime, and the next snapshot is needed", "hashicorp/raft#212, hashicorp/raft#444, rqlite, Zeebe#4451",
		at("s59_slow_install.txt", "s59_slow_catching_up.txt"), "", ""},
	{"S60", "a snapshot is lost during its transfer, and the receiver never gets anything again", "Dgraph#2707, etcd-io/raft#124", at("s60_broken_transfer.txt", "raft.TestSnapshotStateEnds/lost"), "", ""},
	{"S61", "a follower has caught up by itself, but still waits for its snapshot", "etcd/raft", at("raft.TestSnapshotStateEnds/the member has caught up by itself"), "", ""},
	{"S62", "a follower that receives a snapshot is considered down", "dragonboat", at("raft.TestSnapshotStateEnds/the receiver is active"), "", ""},
	{"S63", "a crash during compaction leaves a gap between snapshot and log", "RedisRaft#43, RedisRaft#51, RedisRaft#54, RedisRaft#189",
		at("s63_crash_while_compacting.txt", "wal.TestCrashWithinCompact", "wal.TestLogThatBeginsAfterTheSnapshot"), "", ""},
	{"S64", "a snapshot contains the newest configuration instead of the one at its index", "openraft dba24036, openraft 447dc11c, dragonboat ac6a472, RedisRaft#48",
		at("raft.TestSnapshotHasTheConfigurationOfItsIndex"), "", ""},
	{"S65", "chunks of a snapshot are out of order, repeated, damaged, or from another snapshot", "openraft 2eccb9e1, openraft eee8e534, dragonboat, braft 5204e09",
		at("replica/peer.TestRefusedSnapshotOffers", "replica/peer.TestADamagedChunkIsSentAgain", "replica/peer.TestOnlyOneSnapshotIsReceivedAtATime", "wal.TestReceiveSnapshot", "wal.TestReceivedDamageIsFoundAtCommit"), "", ""},
	{"S66", "an error while saving is reported as success", "dragonboat#409, braft#461, braft#462", at("wal.TestEveryOperationFails", "wal.TestShortWritePoisons"), "", ""},
	{"S67", "a new leader is elected while the old one sends a snapshot to a follower", "Zeebe#4451", at("s67_new_leader_while_installing.txt"), "", ""},

	// Membership.
	{"S68", "the majorities of two changes of the members, by leaders of different terms, do not overlap", "Ongaro on raft-dev, 2015",
		at("s68_changes_of_two_leaders.txt", "raft.TestNoChangeBeforeAnEntryOfTheOwnTerm", "raft.TestExhaustive"), "", ""},
	{"S69", "a configuration is in force only when it is applied, so candidates use an old one", "etcd#5004, etcd#7280, etcd#11284, etcd-io/raft#456, etcd-io/raft#469",
		at("s69_configuration_taken_back.txt", "raft.TestPaperLatestConfigurationInLog", "raft.TestPaperConfigurationIsUsedImmediately"), "", ""},
	{"S70", "no leader can be elected between two configurations", "etcd#12359", at("s70_between_two_configurations.txt", "raft.TestVoterVotesBeforeItKnowsThatItIsOne"), "", ""},
	{"S71", "after a change of leader, a joint configuration is never completed", "etcd#12136, openraft", at("s71_joint_left_behind.txt", "raft.TestNextLeaderLeavesAJointConfiguration"), "", ""},
	{"S72", "a majority is removed in one step", "etcd-io/raft#372", at("s72_majority_removed.txt", "raft.TestNoChangeThatLeavesNoLiveMajority"), "", ""},
	{"S73", "a leader removes itself, or the failed one of two nodes", "RedisRaft#3, RedisLabs/raft#19, openraft 0023cff1",
		at("s73_leader_removes_itself.txt", "raft.TestPaperLeaderThatLeavesStepsDownWhenThatIsCommitted", "raft.TestPaperRemovedMemberIsNeededUntilThatIsCommitted", "replica.TestLeaderLeaves"), "", ""},
	{"S74", "a learner that does not know of its promotion does not vote", "etcd/raft", at("raft.TestLearnerThatIsAskedVotes", "raft.TestVoterVotesBeforeItKnowsThatItIsOne"), "", ""},
	{"S75", "a restarted node does not know the address of a new voter", "etcd#3699", at("s75_unknown_voter.txt", "raft.TestConfigurationCodec", "replica.TestNodeLearnsOfANewMember"), "", ""},
	{"S76a", "a node is removed and added again in one term, and old acknowledgements count", "drmingdrmer/raft-rejoin-bug", at("s76_removed_id_returns.txt", "raft.TestInvalidChanges/a removed id returns"), "", ""},
	{"S76b", "a node loses its disk and comes back with an empty one under its old id", "RedisRaft#2, dragonboat#256, dragonboat#354, MatrixOne#25029",
		at("s76_wiped_disk.txt", "raft/testdata/wiped.txt", "raft/testdata/wiped_early.txt", "raft.TestReplacedNodeTakesNoPart", "lab/e2e.TestWipedNodeIsRefused"), "", ""},
	{"S77", "a learner restarts as a follower and campaigns", "openraft 39690593, hashicorp/raft#398", at("raft.TestLearnerStaysOneAfterARestart"), "", ""},
	{"S77b", "a change of the membership is replayed by a node that starts from an old snapshot", "braft#407", at("s77_old_snapshot.txt", "raft.TestRemovedWhileDown"), "", ""},

	// Disks.
	{"S78", "a single node answers before its log is on disk", "etcd#14370, etcd#10508", at("s78_single_node_power.txt"), "", ""},
	{"S79", "after a failed fsync the page may be lost, although the next fsync succeeds", "PostgreSQL, etcd#14140, etcd#14143; USENIX ATC 2020",
		at("s79_failed_fsync.txt", "wal.TestFailedFsyncPoisons", "lab/e2e.TestFailingFsyncStopsTheNode"), "", ""},
	{"S80", "power is cut, and everything that was not synced is lost", "the paper's Figure 2", at("s80_lost_page_cache.txt"), "", ""},
	{"S81", "sectors of the last frame reach the disk in any order, or not at all", "etcd#6378; ALICE, OSDI 2014",
		at("s81_torn_tail.txt", "wal.TestEveryOffsetDamaged", "wal.TestCrashWithinAnAppend"), "", ""},
	{"S82", "the state on disk is newer than the log, or has a wrong index", "etcd#13967", at("s82_crash_within_a_snapshot.txt"), "", ""},
	{"S83", "a bit of a committed entry flips in the middle of a log", "Protocol-Aware Recovery, FAST 2018",
		at("s83_rot_in_the_middle.txt", "wal.TestEveryBitFlipped"), repairFromPeers, "instead of refusing to start"},
	{"S84", "bits flip in the logs of a majority", "Protocol-Aware Recovery, FAST 2018", at("s84_rot_on_a_majority.txt"), repairFromPeers, "as long as one copy of each entry is whole"},
	{"S85", "a disk is full: at an append, at a vote, at a snapshot", "any system with a log",
		at("s85_disk_fills_up.txt", "s85_leaders_disk_is_full.txt", "s85_no_room_for_a_snapshot.txt", "lab/e2e.TestDiskFullWithinAWrite", "lab/e2e.TestAlmostFullDisks"), "", ""},
	{"S86", "the leader's disk hangs, but it continues to send heartbeats", "hashicorp/raft#503, etcd#13527, Consul#3552",
		at("s86_leaders_disk_hangs.txt", "s86_all_disks_are_slow.txt", "raft.TestStalledDiskTransfersLeadership"), "", ""},
	{"S87", "a node that cannot write keeps winning elections", "hashicorp/raft#614", at("s87_disk_that_fails.txt", "s05_failed_write_of_a_vote.txt"), "", ""},
	{"S88", "files of the log are missing, and the node is taken for a new one", "raft-wal, braft#494",
		at("s88_lost_segment.txt", "wal.TestMissingAndStrayFiles", "wal.TestFirstSegmentOfVotesMissing"), "", ""},

	// Load and operation.
	{"S89", "large appends delay heartbeats", "hashicorp/raft", at("replica/peer.TestLanes", "replica/peer.TestABlockedReceiverDoesNotBlockTheSender"), "", ""},
	{"S90", "the state machine is slow, on the leader and elsewhere", "NebulaGraph, TiKV", at("s90_slow_commands.txt", "s90_joiner_is_slow.txt"), "", ""},
	{"S91", "a node has a long log to replay when it starts", "any system with a log", at("s91_long_replay.txt"), "", ""},
	{"S92", "nodes of different versions", "etcd#8501, hashicorp/raft",
		at("s92_rolling_upgrade.txt", "lab/upgrade.TestUpgrade", "lab/e2e.TestRollingUpgradeToANewLevel", "lab/e2e.TestVersionsWithOtherErrorTexts", "replica/peer.TestOtherProtocolVersion", "wal.TestOtherFormatVersionIsRefused", "wal.TestFrameOfAnotherVersion"), "", ""},
	{"S93", "all nodes restart, in every order, under load", "any system with a log", at("s93_restarts_in_every_order.txt", "lab/e2e.TestKillsLoseNothing"), "", ""},
	{"S94", "a follower is too slow for a long time", "any system with a log", at("s94_slow_follower.txt", "raft.TestWindowLimitsUnacknowledgedBytes"), "", ""},
	{"S95", "a follower refuses entries because its disk is full, and the leader takes this for a conflict", "dragonboat", at("s95_follower_that_cannot_take.txt"), "", ""},
	{"S96", "a thousand clients send their commands again and again while there is no leader", "any system with clients", at("s96_crowd_at_failover.txt"), "", ""},
	{"S97", "two new clusters, or one that was created twice, merge", "RedisRaft#187, rqlite",
		at("raft.TestNewClusterNeedsAllVotersOnce", "replica/peer.TestRefusals/other cluster", "wal.TestIdentityIsChecked", "s97_joining.txt"), "", ""},
	{"S98", "a healthy cluster has elections and errors", "RedisRaft#21, RedisRaft#42", at("s98_quiet.txt"), "", ""},
}
