package fsm

import "unsafe"

// A command asks the node for room before it allocates. The pages of the keyspace always leave the share of commands
// free (MemoryPlan.MaxPageBytes). Only the cache borrows that memory, and it can give it back at any moment. So a
// write runs once: a small one goes on in any case, and a large one ends if the heap has no room (guard.go).

// askStepBytes is how much memory commands take before they ask for room.
const askStepBytes = 256 << 10

// room asks the node for the memory of commands.
type room struct {
	makeRoom     func(bytes int, isNeeded bool) (fits bool) // from Config.MakeRoom; it may be nil
	awaitFree    func(bytes int) (fits bool)                // Config.AwaitFree; it may be nil
	asked        func()                                     // is called after each request of a write; it may be nil
	takeFunc     func(bytes int)                            // takeForScript, bound once to save an allocation
	stepBytes    int
	unaskedBytes int
	takenBytes   int64 // by the current command, with its garbage
	isOptional   bool  // the work changes nothing, so it ends with noRoom if there is none
	quickBytes   int64 // the longest allocation of a quick read, see ReadLimits.Steps; 0: no limit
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

// noRoom is the panic that ends a read.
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

// begin is called before a command.
func (r *room) begin(isOptional bool) { r.takenBytes, r.isOptional = 0, isOptional }

// take is called before an allocation. A nil room asks for nothing.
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
	r.takenBytes += (scriptCopies - 1) * int64(bytes)
	if bytes == 0 {
		r.look(0)
	} else {
		r.take(bytes)
	}
}

// look lets the node measure its heap after work that may have left so much garbage. It seldom ends a read, because one
// that runs again keeps its request in memory for longer.
func (r *room) look(garbageBytes int) {
	if r.isOptional {
		r.fits(0)
		r.take(garbageBytes / 8)
	} else {
		r.unaskedBytes += garbageBytes
		r.ask()
	}
}

// ask asks the node for the bytes that were taken since the last call. The node measures its heap to answer. So ask
// also notices memory that nobody has counted.
func (r *room) ask() {
	bytes := r.unaskedBytes
	r.unaskedBytes = 0
	r.takenBytes += int64(bytes)
	fits := r.makeRoom == nil || r.makeRoom(bytes, !r.isOptional)
	switch {
	case r.isOptional && !fits:
		r.isOptional = false
		panic(noRoom{})
	case !r.isOptional && r.asked != nil:
		r.asked()
	}
}

// wantedBytes returns what should be free for a command that has found no room. Nobody knows how far it has got.
func (r *room) wantedBytes() int64 { return 2 * max(r.takenBytes, askStepBytes) }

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

// allocate asks for memory that the command is about to allocate. Unlike countMemory it takes no steps.
func (c *call) allocate(bytes int) { c.store.room.take(bytes) }

// copied returns text unchanged, and asks for the copies that the command is about to make of it. The text is usually
// short: a number, a name, or an argument that an error quotes.
func (c *call) copied(text []byte) []byte {
	const copies = 6
	if len(text) > entryFreeBytes {
		c.allocate(copies * len(text))
	}
	return text
}

// collect is append for a list that grows with the data.
func collect[T any](c *call, list []T, item T) []T {
	return append(withRoomFor(list, 1, c.store.room), item)
}

// withRoomFor returns list with a capacity for n more items. It asks for the memory of a longer one.
func withRoomFor[T any](list []T, n int, room *room) []T {
	if len(list)+n <= cap(list) {
		return list
	}
	var item T
	capacity := len(list) + max(n, len(list)/2, 8)
	room.take(capacity * int(unsafe.Sizeof(item)))
	return append(make([]T, 0, capacity), list...)
}

// askForKeyLists is called before the table of commands finds the keys among args. It makes two lists of them,
// and one may grow on the way.
func (s *executor) askForKeyLists(args [][]byte) { s.room.take(3 * len(args) * sliceHeaderBytes) }

// maxBatchBytes bounds the names that work without a limit collects at a time.
const maxBatchBytes = 1 << 20

// openedBytes is about the memory for each key that a command has open.
const openedBytes = 256

// sliceHeaderBytes is the memory of a slice without its content.
const sliceHeaderBytes = 24
