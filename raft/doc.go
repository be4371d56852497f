// Package raft implements the Raft consensus algorithm as a state machine. It has no I/O, no
// clock, no goroutines, no locks and no randomness of its own: the same calls give the same
// outputs.
//
// Comments cite "In Search of an Understandable Consensus Algorithm (extended version)" by
// Ongaro and Ousterhout as §n, and Ongaro's dissertation as "thesis §n".
//
// # Inputs and outputs
//
// The program around the core is called the runtime. It calls methods, which change the
// core's state, and then Flush, which returns everything that the runtime has to do. The calls
// up to a Flush are one turn.
//
//	input                     meaning
//	Tick                      time passes
//	SetClock(micros)          the time of this turn, for leases and promises
//	Receive(Message)          a message from another node (untrusted)
//	Propose(data)             append a command (leader only)
//	Read(id, minIndex)        at which index may I read?
//	Persisted(seq)            Write seq and all earlier writes are durable
//	Fetched(fetch, entries)   entries that the core asked for, read from disk
//	Applied(index)            the state machine has applied everything up to index
//	Compact(snapshot, upTo)   remove entries that a snapshot covers
//	TransferLeadership(to)    make another voter the leader (leader only)
//	ChangeMembers(change)     begin a change of the members (leader only)
//	PeerDown(id)              a connection broke; only a hint
//	SnapshotSent(to, ok)      the transfer requested by SnapshotTo has ended
//	NotifyCommit(to)          a client of that member waits for the commit
//	SetEager(id, eager)       whether clients of a member wait for the commits of others
//	SetLowDisk(low)           whether the disk is low on free space
//	LoseState()               the state machine is gone, and needs a snapshot
//	LearnCommitted(index)     such a follower knows more of the commit index than its leader
//	SetBehind(id, behind)     whether the state machine of a member is far behind
//	SetFar(far)               whether a round trip to a majority takes long
//
//	output                    what the runtime must do
//	Write                     write to disk, in the order of Seq; fsync if MustSync
//	Sends                     send each message when write number After is durable
//	Install                   replace the state machine by this snapshot
//	Committed                 apply these entries, after Install
//	Reads                     serve these reads when Index is applied
//	FailedReads               tell the callers to ask again
//	SnapshotTo                send the newest snapshot to these members
//	Fetch                     read entries from disk, then call Fetched
//
// # Ordering rules
//
//  1. A message with term T is sent only after T and the vote in T are durable. Otherwise a
//     node could forget both in a crash and be elected twice in one term. (A pre-vote only
//     proposes a term; it waits for the sender's present term.) Entries may be sent before
//     they are durable.
//  2. An acknowledgement (MsgAppendReply without Reject) also waits until its entries are
//     durable.
//  3. A candidate counts its own vote when the vote is durable. A leader counts its own log as
//     far as it is durable.
//  4. Writes become durable in order. Persisted counts only for entries that are still in the
//     log, not for entries that were replaced after the write.
//  5. Committed contains entries that are committed and durable here, each once and in order.
//     After a restart it begins after the snapshot.
//  6. Install comes before the Committed of the same Output. The file of a snapshot is durable
//     before Receive gets MsgSnapshot.
//  7. Write.Entries replace everything on disk from their first index on. Write.Snapshot
//     replaces the whole log on disk; the Entries of the same Write follow it.
//
// # The log in memory
//
// The core keeps about Config.CacheBytes of the newest entries in memory, and always those that
// are not yet committed and durable here. For older entries it knows only the terms. That is
// enough for elections and for the consistency check (§5.3).
//
// If a follower or the state machine needs older entries, the core asks the runtime to read
// them from disk (Fetch). The answer may come late. An entry in it counts only if it is
// committed and the log still has the same index and term.
//
// # Messages
//
// All messages carry From, To, Incarnation (of From), Term and LowDisk. A message with an old
// term is answered with a reply that has Reject and the current term, if it is a MsgPreVote,
// MsgVote, MsgAppend, MsgSnapshot or MsgHeartbeat.
//
// A nonce is a random number that a process chooses when it starts. Requests carry it and
// replies repeat it, so that replies to an earlier process can be ignored. A read round is a
// number with which the leader confirms that it still leads (see readQueue). A reply with a
// Round also has PromiseMicros. Appends, heartbeats and their replies also have Durable.
//
//	type               fields
//	MsgPreVote         Term = own term + 1 (proposed); LogIndex, LogTerm: last entry; Nonce
//	MsgPreVoteReply    granted: Term = the proposed one; Reject: Term = own term; Nonce
//	MsgVote            LogIndex, LogTerm: last entry; Nonce; Force: the leader asked for it
//	MsgVoteReply       Reject; Nonce
//	MsgAppend          LogIndex, LogTerm: entry before Entries; Entries; Commit; Round
//	MsgAppendReply     Index: everything up to it is durable; Round
//	                   Reject: Index = rejected LogIndex; LogIndex, LogTerm: hint; Round
//	MsgHeartbeat       Commit ≤ what To has acknowledged; LogTerm: term of Commit; Round
//	MsgHeartbeatReply  Round: highest read round received in this term
//	MsgTimeoutNow      –
//	MsgReadIndex       ID; Index: lowest index accepted; Nonce
//	MsgReadIndexReply  ID; Index; Commit; Nonce; Reject
//	MsgSnapshot        Snapshot
//	MsgRemoved         –
//
// How each role processes a message of the current term:
//
//	message         follower          (pre-)candidate     leader
//	PreVote         answer            answer              refuse
//	PreVoteReply    –                 count (if pre-)     –
//	Vote            answer            refuse [1]          refuse
//	VoteReply       –                 count (if not pre-) –
//	Append          append            follow, append      – [2]
//	Heartbeat       commit            follow, commit      – [2]
//	Snapshot        install           follow, install     – [2]
//	AppendReply     –                 –                   progress, commit, read round
//	HeartbeatReply  –                 –                   read round, probe
//	TimeoutNow      campaign [3]      –                   –
//	ReadIndex       refuse            refuse              answer, or next round
//	ReadIndexReply  answer the read   –                   –
//	Removed         stop              stop                stop
//
// [1] A pre-candidate has not voted yet and may grant its vote. [2] A term has only one leader,
// so such a message is forged. [3] Only if it comes from the leader that this node follows.
//
// A message with a later term first makes the receiver a follower of that term. There are two
// exceptions: a pre-vote only proposes its term, and a vote request without Force is ignored
// while the leader is heard from. Removed is processed in any term.
//
// # Where the paper's rules are
//
//	§5.1 terms                        message.go: adoptTerm, receiveOld
//	§5.2 elections                    candidate.go; quorum.go: election
//	§5.3 replication, consistency     follower.go: handleAppend; leader.go: replicate
//	§5.4.1 up-to-date logs            candidate.go: upToDate
//	§5.4.2 commit by own term         leader.go: advanceCommit
//	§7 snapshots                      follower.go: handleSnapshot; log.go: restart
//	§8 no-op, read-only requests      leader.go: becomeLeader; read.go
//	thesis §3.10 transfer             transfer.go
//	§6 joint configurations           quorum.go: HasQuorum; change.go
//	thesis §4.1 configurations        config.go; members.go: admitSender, settled
//	thesis §4.2.1 catching up         progress.go: caughtUp
//	thesis §4.2.2 removed leaders     change.go: continueChange, mustStepDown; candidate.go: mayCampaign
//	thesis §4.2.3 removed members     members.go: refuseRemoved
//	thesis §4.2.3, §9.6 PreVote       follower.go: hearsLeader; candidate.go
//	thesis §6.2 stepping down         leader.go: tickLeader
//	thesis §6.4.1 leases              lease.go
//	thesis §10.2.1 parallel disk      rules 1 to 3
//
// # Differences from the paper
//
//   - An election begins with a pre-vote, and a node that hears the leader grants no vote,
//     unless the leader itself asked for the election. With Figure 2 alone, a node that was
//     disconnected for a while could depose a working leader.
//   - A leader steps down if it has not heard from a majority for an election timeout. Then its
//     clients and followers look for another leader.
//   - A refused pre-vote carries the current term. Otherwise a node with the best log but an
//     old term could never win.
//   - Append and heartbeat are different messages. An empty append checks that the logs match
//     up to the entry before it. A heartbeat checks nothing, so it never changes the leader's
//     match index, and its Commit is limited to what the follower has acknowledged.
//   - A follower that refuses an append names the last entry at which the logs may agree. The
//     leader continues the search in its own log. This takes one round trip per conflicting
//     term.
//   - The leader sends appends without waiting, within a window. After a refusal it sends one at a
//     time until the next heartbeat, so that late replies cannot multiply the messages (progress.go).
//   - Reads need no heartbeats of their own (§8). Every append and heartbeat carries the number
//     of the newest read round, and the replies repeat it.
//   - A follower's read needs no round if the follower and the leader are a majority.
//   - Such a follower also commits entries by itself, see "Commits on followers".
//   - Every change of the voters uses a joint configuration, even if only one voter changes. So
//     there is only one rule, and a failed voter can be replaced in one step, without a time
//     with four voters.
//   - A leader changes the members only after it has committed an entry of its own term, and
//     only if enough of the remaining voters are up.
//   - Removed ids stay in the configuration as tombstones and are never used again, so an old
//     acknowledgement cannot count for a new member. A removed node that sends a message gets
//     MsgRemoved as the answer; in the paper it learns nothing.
//   - The commit index is part of the hard state, so that a restarted node can serve sooner. It
//     causes no fsync of its own.
//
// # Changes of the members
//
// An EntryConfig contains all members. It is in force as soon as it is in the log. If it is
// truncated, the configuration before it is in force again.
//
//	change                       configurations that the leader appends
//	AddVoter                     +Joining; when caught up: joint with +Voter; final
//	Replace                      +Joining; when caught up: joint with +Voter, −old; final
//	Remove a voter               joint with −voter; final
//	Demote                       joint with voter → Learner; final
//	Promote                      learner → Joining; when caught up: joint with +Voter; final
//	AddLearner, Readdress,
//	Remove a learner             final
//
// After the first configuration, the leader appends the others by itself. So does the next
// leader if the first one fails, because the configuration contains everything it needs. Before
// each step two things must be committed (settled): the configuration in force, and an entry of
// the leader's own term.
//
// Why this is safe: call two configurations adjacent if one directly follows the other in a
// log. Majorities of adjacent configurations overlap. For a joint configuration this holds
// because it needs a majority of the old and of the new voters. Two adjacent configurations
// that are not joint have the same voters.
//
// Let entry e be committed in term T under configuration C. Assume that a later leader lacks e,
// and let U be the first term with such a leader. Let C′ be the configuration under which it
// was elected. In a leader's log, every configuration except the last is committed or has the
// same voters as the last (entries that only record incarnations). So there are two cases:
//
//   - C′ is C or adjacent to C. Then a voter that has e also voted for the leader of U. But it
//     votes only for candidates whose log is as up-to-date as its own (§5.4.1), and these have
//     e.
//   - C′ is further away. Then the configurations between C and C′ are committed, and leaders
//     of terms before U appended them. These leaders had e, so e is before C′ in every log that
//     contains C′, also in that of the leader of U.
//
// Both cases contradict the assumption: every later leader has e. The same argument holds for
// read rounds: a majority that confirms a round contains a voter that knows every leader
// elected before the round began.
//
// A node also accepts messages of leaders and candidates that are not in its own configuration,
// because they may have a later one (thesis §4.1). The receiver of votes and acknowledgements
// counts them by its own configuration.
//
// # Leases
//
// With Config.PromiseMicros, a follower that receives a new read round promises not to vote for
// that time, not even for itself. Its replies state the promise. While the promises of a quorum
// last, the leader has a lease: it answers reads without a round. The rules:
//
//   - The leader counts each promise from the beginning of its round, and relies on four fifths of
//     it. So every clock may be 10 % fast or slow. A member that states no promise gives no lease.
//   - Promises and leases use SetClock, never ticks. Ticks get lost while a process does not run.
//   - A promise holds whatever else happens: a broken connection, a timeout, a later term. A node
//     that starts again has forgotten its promise, so it waits for the longest possible one.
//   - The quorum is that of the configuration in force at the time of the read.
//   - The votes of a transfer (Force) ignore promises. So a leader has no lease from its
//     MsgTimeoutNow to the end of its term. That message may arrive at any later time.
//
// Why this is safe: at the time of a read, no member of some quorum has voted in a later term.
// This is all that a read round proves. A forced vote in term T+1 needs a MsgTimeoutNow of the
// leader of T. That leader has no lease any more, and all earlier leases had ended when it was
// elected.
//
// # Commits on followers
//
// A write through a follower would take two round trips: to the leader and back with the entry, then the
// acknowledgement and back with the commit index. But an entry is committed as soon as a quorum has it on disk, whoever
// knows that. With three voters, the leader and one follower are a quorum. So the leader announces its durable index
// to a follower that waits, and the follower commits what both have (follower_commit.go). The rules:
//
//  1. The leader announces only entries that are durable on its disk.
//  2. It announces them only to a member with which it forms a quorum, in the configuration in force.
//  3. It announces nothing while a configuration or the first entry of its term is not committed.
//  4. The follower commits only entries that are durable on its own disk, and only up to an entry of the leader's term.
//  5. An announcement counts only in its term.
//  6. A read covers each index that a follower can have committed before the read began. This is all that was announced
//     by then, unless the follower reports a lower durable index in the round of the read.
//  7. A leader with leases announces nothing, because its reads would have to wait for rule 6.
//
// Why this is safe: by rules 1, 4 and 5, both nodes have stored the entry while they were in its term. By rule 2 they
// are a quorum. The leader would commit the entry with the same facts (§5.4.2), and the proof for that does not need
// the leader to learn them. So every later leader has the entry, and reads wait for the first entry of that leader.
// Within the term, rule 6 replaces the commit index of §8, which may now lack an answered write.
//
// Changes of the members: the follower may commit long after the announcement, when the leader has appended another
// configuration. If that one is not committed, it is adjacent to the configuration of the announcement, and their
// majorities overlap. If it is committed, so are the entries before it.
//
// Lost disks: the entry is on a majority, as any other. A member with a new data directory may get announcements that
// are meant for the old one. But it takes no part once it has the configuration that records its incarnation, and by
// rule 3 all entries before that one are committed anyway. An old copy of a data directory is as unsafe as ever.
// Package machine notices one by the acknowledgements that it lacks, so it misses one that lacks only the newest write
// if the acknowledgement of that write was lost.
//
// The exception in rule 6 keeps reads available while the disks of all followers hang. Reads stop only if a follower
// fails just after an announcement, and the other one cannot store the entry. Then nobody knows what was committed.
//
// The read of a follower takes one round trip, too: the leader answers with the announced index at once, and announces
// it to that follower. If the follower is slow to acknowledge, its reads take a round instead.
//
// # Incarnations
//
// Raft needs voters that remember their votes and acknowledgements. If a member loses its data
// directory and starts with an empty one under the same id, it has forgotten them. Therefore
// each data directory has a random number, its incarnation. Every message carries it, and the
// configuration records it for each member:
//
//   - A message is dropped if its incarnation differs from the recorded one. A node that finds
//     another incarnation recorded for its own id takes no part: it does not vote, acknowledge
//     or start elections (Status.Replaced).
//   - The first configuration of a new cluster records no incarnations. The first leader
//     appends a configuration with them directly after its no-op. Until then acknowledgements
//     do not count.
//   - If voters are not recorded, an election needs the votes of all voters. So the first
//     election of a new cluster needs every voter, and later ones need a majority.
//   - A new member becomes a voter only after its incarnation is recorded.
//   - A vote counts only for the process that asked for it. Otherwise a leader that lost its
//     data directory could win the same term again with the votes that its old process
//     received.
//
// Why this is safe: let entry e be committed by a majority Q, and let a minority of the data
// directories be lost afterwards. Take a candidate that lacks e.
//
//   - If its log records the incarnations, new data directories cannot vote for it. Its
//     majority overlaps Q in a node that still has e and refuses (§5.4.1).
//   - If its log does not record them, it needs the votes of all voters, including a member of
//     Q that still has e.
//
// Without the rule that needs all voters, a node that was down since the cluster was created
// and a node with a lost data directory could elect each other with empty logs. They look
// exactly like a new cluster.
//
// After changes of the members, Q may contain none of the first voters. But a majority of the
// first voters has stored the entries of the first leader. All these data directories must be
// lost before an empty log can win. And these members cannot come back under their ids: every
// current member rejects them, because another incarnation or a tombstone is recorded. One case
// remains that no rule can detect: a majority of the first voters starts again with empty
// directories and the first list of members, and cannot reach any current member.
//
// # After a lost majority
//
// If a majority of the voters is lost for ever, an operator can make a new cluster from one
// remaining node (Configuration.Alone). No majority agrees to this. It is safe only if the new
// cluster receives no messages of the old one. Therefore the caller must choose a new cluster
// id and a term higher than any in the log.
package raft
