package fsm

import "redoubt/resp"

// The limits say how much memory a command may take. The code in this file gets that memory on this node.
// Values fill all free memory, so some values must leave first.
//
// The cache can give way at any time. Pages cannot, because the command may be reading any of them. So a command that
// finds no room is undone, pages are spilled, and the command runs again. Its last attempt goes on in any case.
//
// Invariant: no result of a logged command depends on the number of its attempts.

// askStepBytes is how much memory commands take before they ask for room.
const askStepBytes = 256 << 10

// room asks the node for the memory of commands. A nil room asks for nothing.
type room struct {
	makeRoom     func(bytes int, isNeeded bool) (fits bool) // from Config.MakeRoom; it may be nil
	awaitFree    func(bytes int) (fits bool)                // Config.AwaitFree; it may be nil
	takeFunc     func(bytes int)                            // takeForScript, bound once to save an allocation
	stepBytes    int
	unaskedBytes int
	askedBytes   int64 // in this attempt
	pacedBytes   int64 // askedBytes at the last step of defragment
	mayEnd       bool  // the attempt ends with noRoom if there is none

	guard
	largeBytes int64 // an attempt that asks for more makes its command large; 0: none does
}

// Requester stands for one goroutine that asks for room. When it asks again, it has allocated what it wanted before.
// That may be less than it has asked for.
type Requester struct {
	IsView bool // it only reads, in the background
}

// makeRoomForOne returns MakeRoom for a new Requester, or nil.
func (c *Config) makeRoomForOne(isView bool) func(bytes int, isNeeded bool) bool {
	if c.MakeRoom == nil {
		return nil
	}
	makeRoom, who := c.MakeRoom, &Requester{isView}
	return func(bytes int, isNeeded bool) bool { return makeRoom(who, bytes, isNeeded) }
}

// noRoom is the panic that ends an attempt.
type noRoom struct{}

// errNoRoom stands for noRoom among the texts of errors. No client gets it.
const errNoRoom = "no room"

// newRoom returns a room. With asksAlways, which is for tests, each allocation asks.
func newRoom(makeRoom func(bytes int, isNeeded bool) bool, asksAlways bool) *room {
	r := &room{makeRoom: makeRoom}
	r.takeFunc = r.takeForScript
	if !asksAlways {
		r.stepBytes = askStepBytes
	}
	return r
}

// take is called before an allocation.
func (r *room) take(bytes int) {
	if r == nil {
		return
	}
	r.unaskedBytes += bytes
	if r.unaskedBytes >= r.stepBytes {
		r.ask()
	}
}

// takeForScript implements script.Limits.MakeRoom.
func (r *room) takeForScript(bytes int) {
	if bytes == 0 {
		r.look()
	} else {
		r.take(bytes)
	}
}

// look lets the node collect garbage if the node needs to. look never ends an attempt: the next attempt must know how
// much room to make, and only an allocation can tell that.
func (r *room) look() {
	if r != nil {
		r.fits(0)
	}
}

// ask asks the node for the bytes that were taken since the last call. The node measures its heap to answer. So ask
// also notices memory that nobody has counted.
func (r *room) ask() {
	if r == nil || r.makeRoom == nil {
		return
	}
	bytes := r.unaskedBytes
	r.unaskedBytes = 0
	r.askedBytes += int64(bytes)
	r.isLarge = r.isLarge || r.largeBytes > 0 && r.askedBytes > r.largeBytes
	if !r.makeRoom(bytes, !r.mayEnd) && r.mayEnd {
		r.mayEnd = false
		panic(noRoom{})
	}
	r.obey()
}

func (r *room) beginAttempt(mayEnd bool) { r.askedBytes, r.pacedBytes, r.mayEnd = 0, 0, mayEnd }
func (r *room) endAttempt()              { r.mayEnd, r.mayRefuse = false, false }

// wantedBytes returns the memory to free after noRoom: twice what the attempt has asked for. So each attempt gets about
// twice as far as the one before, and all attempts together cost about twice as much as the last one.
func (r *room) wantedBytes() int64 { return 2 * max(r.askedBytes, askStepBytes) }

// defragment is called between the commands of a script or transaction. A second attempt would leave the same gaps in
// the heap, so the keyspace must close them now.
func (s *executor) defragment() {
	if bytes := s.room.askedBytes - s.room.pacedBytes; bytes >= longBytes {
		s.room.pacedBytes = s.room.askedBytes
		s.space.DefragmentInEntry(bytes)
	}
}

// attempts are those at one logged command. One that fails or passes a limit of the meter has no effect:
//
//	for a.next(seeds) {
//		a.errText = s.metered(m, work)
//	}
type attempts struct {
	executor *executor
	meter    *meter
	command  *Command

	count   int    // that have begun
	errText string // of the newest one

	// As they were before the first one.
	unused     meterCounts
	firstSeeds seeds
	arguments  int
	indexSteps int64

	before      savepoint
	wantedBytes int64
}

// next ends an attempt, and begins another one if the command needs it. As a field, seeds would move to the heap.
func (a *attempts) next(seeds *seeds) bool {
	s, m, mayEnd := a.executor, a.meter, true
	if a.count == 0 {
		if m.isUsedUp() {
			a.errText = resp.ErrPipelineOverLimit
			return false
		}
		a.unused, a.firstSeeds, a.arguments, a.indexSteps = m.meterCounts, *seeds, s.quota.arguments, s.quota.indexSteps
		s.observer.saveCounters()
	} else {
		s.keepUnless(&a.before, a.errText != "")
		s.room.endAttempt()
		if a.errText != errNoRoom {
			return false
		}
		m.meterCounts, *seeds, s.quota.arguments, s.quota.indexSteps = a.unused, a.firstSeeds, a.arguments, a.indexSteps
		s.call = call{} // it has the reply of the attempt
		s.observer.restoreCounters()
		a.wantedBytes = max(2*a.wantedBytes, s.room.wantedBytes())
		mayEnd = s.space.GiveWay(a.wantedBytes)
	}
	a.count++
	clear(s.touched)
	s.room.beginAttempt(mayEnd)
	m.onlyCounts = a.command.Spec != nil && a.command.Spec.Trims
	s.room.mayRefuse = m == &s.meters.writes && s.isGuarded && !m.onlyCounts
	s.save(&a.before)
	s.call.spec = nil
	return true
}

// retryForRoom makes the attempts at some work for c, and returns the text of an error.
func (s *executor) retryForRoom(m *meter, c *Command, seeds *seeds, work func()) (errText string) {
	a := attempts{executor: s, meter: m, command: c}
	for a.next(seeds) {
		a.errText = s.metered(m, work)
	}
	return a.errText
}

// readWithRoom is readOwn for a read between the writes of a batch. If the read finds no room, values are spilled and
// the read runs again, like a write. The read cannot run later, because the next write changes the state. A view does
// not help, because the view would keep the values that must leave the memory. The read gets an error if the node has
// waited for memory in vain.
func (s *Store) readWithRoom(c *Command, own *localReads, dst []byte) []byte {
	const maxWaits = 3
	unused, seeds, counters := s.reads.meterCounts, own.seeds, s.observer.counters
	for waits := 0; ; {
		s.wantedBytes = 0
		s.space.OnWait(s.countDiskWait)
		out := s.readOwn(c, own, dst)
		s.space.OnWait(nil)
		if s.wantedBytes == 0 {
			return out
		}
		s.reads.meterCounts, own.seeds, s.observer.counters = unused, seeds, counters
		hasRoom := !own.lacksRoom && s.space.GiveWay(s.wantedBytes)
		if !hasRoom {
			waits++
			own.lacksRoom = own.lacksRoom || waits > maxWaits || !s.room.await(int(s.wantedBytes))
		}
		if own.lacksRoom {
			return out
		}
		s.stopwatch.repeats()
	}
}

// fits reports whether an allocation that is not needed has room.
func (r *room) fits(bytes int) bool { return r.makeRoom == nil || r.makeRoom(bytes, false) }

// await reports whether so much memory is free. It may first wait until others have freed it.
func (r *room) await(bytes int) (fits bool) {
	if r.awaitFree != nil {
		return r.awaitFree(bytes)
	}
	return r.makeRoom == nil || r.makeRoom(bytes, true)
}

// prepareRoom makes room for an allocation between two commands.
func (s *executor) prepareRoom(bytes int, isNeeded bool) {
	if bytes >= askStepBytes && !s.room.fits(bytes) {
		s.space.GiveWay(int64(bytes))
		s.room.makeRoom(bytes, isNeeded)
	}
}

// MakeRoom is for the owner of the Store, before it allocates much memory between two entries. Values give way.
func (s *Store) MakeRoom(bytes int) { s.prepareRoom(bytes, true) }

// resetReaders drops the memory of the readers of entries. The one for prefetches gives up without room.
func (s *Store) resetReaders() {
	s.prefetchReader = entryReader{makeRoom: s.room.fits}
	s.entry = entryReader{makeRoom: func(bytes int) bool {
		s.prepareRoom(bytes, true)
		return true
	}}
}
