package fsm

import (
	"math"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
)

// Below LevelEffects, nobody knows the work of a command before it is in the log. So hundreds of endless scripts can
// get there before the first has ended, and all nodes would execute them for hours, also after their clients have left.
//
// So the state adds up the least time that the entries can have taken, and subtracts the time between their stamps. If
// much time remains, the next entry must have waited in the log, and its writes are postponed. The client's node sends
// the writes again with a later stamp, if the client still waits.
//
// The real time may be hundreds of times the least time. So entries that were stamped within a tenth of a second could
// bring a minute of work. Therefore the leader marks the entries that it appends while its applier is behind. For a
// marked entry, the state subtracts only a small part of the time between the stamps.

const (
	// fastestStepsPerUs is about fifty times the usual speed.
	fastestStepsPerUs = 500
	// A step of Lua counts as luaWeight others. A script can repeat the one operation whose price is far too low.
	luaWeight = 10
	// New memory is filled with at most 2 GB/s. Its steps alone would allow thirty times as much. On a full node,
	// each long reply also needs a read of the disk and a garbage collection.
	filledBytesPerStep = 4
	// fastestColdReadUs is little more than the access takes if the value is in memory. A disk needs a hundred times
	// as long. A single command has up to freeColdReads, so its rate has no limit.
	fastestColdReadUs, freeColdReads = 4, 2
	// maxQueuedUs is about three seconds of usual work, or five seconds of a disk.
	maxQueuedUs = 50_000
	// A marked entry empties the bucket by behindUsPerMs for each millisecond. Usual work fills it more slowly.
	behindUsPerMs = 60
	// maxBurstUs bounds the time for which writes are postponed on an idle node.
	maxBurstUs = 1_000_000
	// A charge of advanceSteps or more pays for work that has not begun.
	advanceSteps = 1 << 20
)

// burst is a leaky bucket. Entries fill it with their least time, and stamps empty it. An empty one is the zero value.
type burst struct{ queuedUs, stampMs uint64 }

// behindBit marks an entry that the leader has appended while its applier was behind. The mark is a bit of the seed, so
// nodes of any level can read the entry.
const behindBit = 1 << 63

// MarkSeed returns the seed for Stamp. isBehind says whether the applier of the leader is behind its log.
func MarkSeed(random uint64, isBehind bool) uint64 {
	if isBehind {
		return random | behindBit
	}
	return random &^ behindBit
}

// beginEntry reports whether the writes of an entry must be postponed.
func (b *burst) beginEntry(stampMs int64, seed uint64) (isFull bool) {
	passedMs := min(max(stampMs-int64(b.stampMs), 0), math.MaxInt32) // a clock may go back
	usPerMs := int64(1000)
	if seed&behindBit != 0 {
		usPerMs = behindUsPerMs
	}
	if queuedUs := int64(b.queuedUs) - usPerMs*passedMs; queuedUs > 0 {
		*b = burst{uint64(queuedUs), uint64(stampMs)}
	} else {
		*b = burst{}
	}
	return b.queuedUs > maxQueuedUs
}

// endEntry counts the steps that an entry has really executed.
func (b *burst) endEntry(stampMs, steps int64) {
	if us := steps / fastestStepsPerUs; us > 0 {
		*b = burst{min(b.queuedUs+uint64(us), maxBurstUs), uint64(stampMs)}
	}
}

// countBurst is called after a logged command and the clients that it has served, also if it has failed.
func (s *executor) countBurst(c *Command, before usage, errText string) {
	isOfNode := c.User == acl.Node // an import has one stamp for all entries
	if s.level >= LevelEffects || !s.followsPlan() || isOfNode || s.quota.hasFailed {
		return
	}
	after := s.meters.taken()
	steps := after.steps - before.steps
	if m := &s.meters.writes; errText != "" && m.lastChargeSteps >= advanceSteps {
		steps -= m.lastChargeSteps
	}
	steps = max(steps, s.scriptUsage.stepsTaken) - s.scriptUsage.stepsForfeited + s.scriptUsage.burstSteps
	readSteps := (after.coldReads - before.coldReads - freeColdReads) * fastestColdReadUs * fastestStepsPerUs
	s.quota.burstSteps += max(steps, readSteps, (after.filledBytes-before.filledBytes)/filledBytesPerStep)
}

// waitsForBurst reports whether a burst postpones a command. Any write may be long, whatever its flags say. But a
// client that is blocked already must be able to get its reply, or to leave.
func (s *executor) waitsForBurst(c *Command) bool {
	isBlocked := c.Gone != nil || c.Waiting != nil && (c.Waiting.Stop || s.waiters.find(c.Waiting.Since) != nil)
	return c.Class() == command.Write && !isBlocked && (c.Exec != nil || c.User != acl.Node)
}
