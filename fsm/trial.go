package fsm

import (
	"bytes"
	"slices"

	"redoubt/fsm/acl"
)

// This file is for logs of commands. From LevelEffects on, it only says which commands are large, see guard.go.
//
// The limits of a command are estimates. If one is too low, a node runs out of memory or disk in the middle of a
// committed entry, and so do all others, and again at each start. So a large command reaches the log only after the
// leader has executed it with its real memory and disk. That is its trial (see replica/machine/trial.go).
//
// The steps are an estimate too: they cannot know how long a disk takes. Only a trial may look at a clock. So a command
// that may take long needs one as well.
//
// Nobody knows the size of a command before it runs. So each one begins as usual. When it has taken a small part of
// what the limits allow, all nodes undo and postpone it. Its node sends it again, alone and with NeedsTrial.

// errNeedsTrial ends such a command. No client gets it.
const errNeedsTrial = "needs a trial"

// untriedBytes returns how large a command may be without a trial; 0: there is no limit.
func (s *executor) untriedBytes(c *Command) int64 {
	if !s.followsPlan() || !s.isOfClient(c) || c.NeedsTrial && s.level < LevelEffects {
		return 0
	}
	bytes := lowerLimit(s.settings.MaxPinnedBytes()/4, int64(s.settings[maxRewrite])/2)
	return max(bytes, quotaBytes) + s.quota.entryBytes
}

// isOfClient reports whether a client can get an error for a write that begins now.
func (s *executor) isOfClient(c *Command) bool {
	return s.entry.origin.Boot != 0 && (c.Exec != nil || c.User != acl.Node) && c.Waiting == nil
}

// sizeOfStep is for work whose memory and disk nobody counts. The instructions of Lua are no such work.
const sizeOfStep = 16

// countSize adds to the size of a command: what it allocates, what it may write to the disk, and its steps. The values
// that it holds and its reply count too. The sum is rough. It only has to be right within the factor between
// untriedBytes and the real room.
func (m *meter) countSize(bytes int64) {
	m.sizeBytes += bytes
	m.needTrialIf(m.sizeBytes+m.heldBytes+m.repliedBytes > m.maxUntriedBytes)
}

const (
	// maxUntriedSteps is about two seconds of work. A command needs a trial if it takes more.
	maxUntriedSteps = 20_000_000
	// maxUntriedScriptSteps is that limit for its scripts, whose prices are less certain.
	maxUntriedScriptSteps = maxUntriedSteps / luaWeight
)

// countTime adds to the time that a command may need, besides the instructions of its scripts.
func (m *meter) countTime(steps int) {
	m.timeSteps += int64(steps)
	m.needTrialIf(m.timeSteps > maxUntriedSteps)
}

// needTrialIf ends the first attempt of a large command. It does nothing in a trial, or if the command never gets one.
// From LevelEffects on, the attempt goes on as its own trial (guard.go).
func (m *meter) needTrialIf(isLarge bool) {
	switch {
	case !isLarge || m.maxUntriedBytes == 0 || m.onlyCounts:
	case m.state.level >= LevelEffects:
		m.room.isLarge = true
	default:
		m.needsTrial = true
		panic(overLimit(errNeedsTrial))
	}
}

// scriptStepsLeft returns what the next script may take, and whether it would get more in a trial.
func (s *executor) scriptStepsLeft() (steps int64, isUntried bool) {
	steps = int64(s.settings[scriptMaxSteps])
	if s.meter.maxUntriedBytes > 0 && steps > maxUntriedScriptSteps && s.level < LevelEffects {
		steps, isUntried = maxUntriedScriptSteps, true
	}
	return max(0, steps-s.scriptUsage.stepsTaken), isUntried
}

// MaxTrialMs returns how long a trial may take. That is the usual time for the steps that a command may take.
// A limit of steps below the default does not shorten it.
func (s *Store) MaxTrialMs() int64 {
	const stepsPerMs = 10_000
	return max(s.maxSteps(), higherDefaults[commandMaxSteps]) / stepsPerMs
}

// IsTrialEntry reports whether the command of an entry has NeedsTrial.
func IsTrialEntry(entry []byte) bool {
	if !IsCommands(entry) {
		return false
	}
	commands := bytes.TrimPrefix(entry[headerLength:], []byte{tagFullDisk})
	return len(commands) > 0 && commands[0] == tagTrial
}

// TrialClient is what a trial needs of a client of this node. It does not refer to the batch, which may be answered
// and reused meanwhile.
type TrialClient struct {
	stopwatch *Stopwatch
	noTouch   bool
}

// TrialClient takes the command with NeedsTrial. w is the Stopwatch of its batch, and may be nil.
func (w *Stopwatch) TrialClient(c *Command) *TrialClient { return &TrialClient{w.another(), c.NoTouch} }

// trialResult is what a trial keeps for CommitTrial.
type trialResult struct {
	reply       []byte
	timing      timing
	isPostponed bool
}

// Try applies an entry for which IsTrialEntry is true, although it is not in the log yet. The entry must have the time
// of the one before it. client is nil if the entry is from another node.
//
// If the command exceeds a limit, Try returns the error. The state is then as before if it has the same Hash. If the
// command succeeds, the Store must not be used before CommitTrial, and nobody learns of the changes until then. In all
// other cases, drop the Store.
func (s *Store) Try(index uint64, entry []byte, client *TrialClient) (errText string) {
	indexBefore, burstBefore, longEntriesBefore := s.index, s.burst, slices.Clone(s.longEntries)
	s.isTrial, s.trial = true, trialResult{}
	entry = s.beginEntry(index, entry)
	if s.refusal == "" { // it may be a last piece whose earlier ones were dropped
		s.tryCommand(&s.nextWrites()[0], client)
	}
	if s.refusal == "" {
		s.endEntry(entry)
		return ""
	}
	s.index, s.burst, s.longEntries, s.isTrial = indexBefore, burstBefore, longEntriesBefore, false
	s.endDryRuns()
	s.forgetEntry(entry)
	return s.refusal
}

func (s *Store) tryCommand(c *Command, client *TrialClient) {
	if client != nil {
		c.NoTouch, s.stopwatch = client.noTouch, client.stopwatch
		s.observer.beginOwn(c)
	}
	s.stopwatch.start()
	s.trial.isPostponed = s.postpones(c)
	if !s.trial.isPostponed {
		s.trial.reply = s.applyWrite(c, &seeds{s.entry.seed}, nil)
		s.trial.timing = s.stopwatch.timingOf(c)
	}
	*c, s.stopwatch = Command{}, nil
}

// CommitTrial reports the changes of Try, and appends the reply. batch is as for ApplyBatch, or nil on a node where
// nobody reads the reply.
func (s *Store) CommitTrial(batch []Command, dst []byte) Result {
	result := s.trial
	s.isTrial, s.trial, s.isReplaying, s.postponed = false, trialResult{}, batch == nil, 0
	result.reply = s.deliverEvents(result.reply)
	s.endEvents()
	s.isReplaying, s.call.out = false, nil
	s.stopwatch.start()
	switch {
	case result.isPostponed:
		s.postponed = 1
	case batch != nil:
		s.stopwatch.add(&batch[0], result.timing)
	}
	if len(dst) == 0 && len(result.reply) > cap(dst) {
		return s.resultOfEntry(result.reply)
	}
	return s.resultOfEntry(s.appendFinalReply(dst, result.reply))
}

// dropLargeJournal is called between the commands of a script or transaction. One with NeedsTrial can do without its
// undo: in the log it is sure to succeed, and in a trial the leader can load its state again. The undo is only the
// cheaper way, and the way to a second attempt. So each node drops its journal before that fills its disk.
// A round needs its journal until the commit.
func (s *executor) dropLargeJournal() {
	if !s.needsNoUndo || s.isInRound || !s.space.JournalIsTooLarge() {
		return
	}
	s.space.DropJournal(&s.journals[0][0])
	s.room.endAttempt()
	if s.meter.followsPlan { // no second attempt will make this room
		s.prepareRoom(int(s.plan().MaxCommandBytes()), false)
	}
	for depth := range s.savepoints {
		s.space.Savepoint(&s.journals[depth][0])
	}
}

// undoWithScript ends a command whose script was undone, if the command must then leave nothing at all. Otherwise
// EVAL would store its code, and REDOUBT ONCE its error.
func (s *executor) undoWithScript() {
	if errText := s.meter.undoneScript; errText != "" && (s.meter.needsTrial || s.isTrial || s.isGuarded) {
		panic(overLimit(errText))
	}
}
