package fsm

import "math"

// Background work is what no client has asked for: expiry, eviction, work on indexes, and the removal of old requests.
// The leader does it within its entries, as jobs of small pieces. All jobs share one TimeBudget.
//
// A new job is a loop over job.goesOn in executor.end, and a condition in HasBackgroundWork.

// TimeBudget decides how long background work may take. It sees the real time, so waits for the disk count too.
type TimeBudget interface {
	// BeginJob ends a time in which the Store has done no background work.
	BeginJob()
	// HasTime is called before the first piece of a job, and after each.
	HasTime() bool
}

// piecesWithoutBudget is the background work of each entry in a Store without a TimeBudget. So tools and tests need no
// clock.
const piecesWithoutBudget = 256

// UseTimeBudget sets the budget for all later entries.
func (s *Store) UseTimeBudget(b TimeBudget) { s.timeBudget = b }

// job is one run of background work. Later entries go on with what it leaves.
type job struct {
	executor     *executor
	maxDiskBytes int64 // for takenDiskBytes, because each piece may write a cold leaf again
}

// beginJob reads the clock, so call it only if there is work.
func (s *executor) beginJob() job {
	const minDiskBytes = 1 << 20
	if s.timeBudget != nil {
		s.timeBudget.BeginJob()
	}
	if !s.mayUseDisk() {
		return job{s, math.MaxInt64}
	}
	return job{s, s.takenDiskBytes() + max(s.disk.WriteBytes/8, minDiskBytes)}
}

// goesOn reports whether the job may do another piece. It must be the first condition of the loop, or the time of the
// last piece would not count.
func (j job) goesOn() bool { return j.hasTime() && j.hasRoom() }

func (j job) hasTime() bool {
	s := j.executor
	if s.timeBudget != nil {
		return s.timeBudget.HasTime()
	}
	s.pieces++
	return s.pieces <= piecesWithoutBudget
}

// hasRoom leaves most of the memory and the disk of an entry to its commands. It also binds work that cannot wait.
func (j job) hasRoom() bool {
	s := j.executor
	if j.maxDiskBytes < math.MaxInt64 && s.takenDiskBytes() >= j.maxDiskBytes {
		return false
	}
	return !s.followsPlan() || s.waitingEffectsBytes() < s.limits.largeBytes/6
}

// HasBackgroundWork reports whether the leader should add an entry without commands now. For expiry, see NextExpiry.
func (s *executor) HasBackgroundWork() bool { return s.needsEviction() || s.hasIndexWork() }
