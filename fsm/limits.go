package fsm

import (
	"cmp"
	"math"
)

// The limits in this file follow from the settings. Those that the leader measures are in guard.go.

const (
	// entryFreeBytes is what an entry may always add to the data. So a client can delete however full the memory is.
	entryFreeBytes = 64 << 10
	// minSpareBytes is the least memory beyond maxmemory that commands and replies may take, if the nodes have it.
	minSpareBytes = 64 << 20
	// minBoundBytes is the least of any limit that follows the memory.
	minBoundBytes = 8 << 20
	// longReadFactor is how many times more steps than an entry a batch of reads may take. It
	// runs on a view and delays no writes.
	longReadFactor = 10
)

// limits are those of one command.
type limits struct {
	steps          int64
	replyBytes     int64
	longValueBytes int64 // that one value of a reply may have besides replyBytes
	partBytes      int64 // of one allocation, so that no value is longer than a reply
	scriptBytes    int64 // script-max-memory
	dataBytes      int64 // how far a command may take the data beyond maxmemory
	pinnedBytes    int64 // the same for Store.PinnedBytes
	largeBytes     int64 // a command that has taken more is large, see guard; 0: none is

	// The others follow from these.
	settings      Settings
	maxReplyBytes int
}

// updateLimits is called before each command. Settings seldom change.
func (s *executor) updateLimits() {
	if s.limits.maxReplyBytes != s.maxReplyBytes || s.limits.settings != s.settings {
		s.limits = s.limitsOfSettings()
	}
}

func (s *executor) limitsOfSettings() limits {
	l := limits{
		steps: s.maxSteps(), replyBytes: int64(s.maxReplyBytes), scriptBytes: s.scriptMemoryBytes(),
		partBytes: math.MaxInt, dataBytes: math.MaxInt64, pinnedBytes: math.MaxInt64,
		settings: s.settings, maxReplyBytes: s.maxReplyBytes,
	}
	if !s.settings.hasLimit() {
		return l
	}
	capacity, leastSpare := s.capacityBytes(), max(lowerLimit(minSpareBytes, s.clientBytes()), minBoundBytes)
	spare := max(capacity/2, leastSpare)
	l.replyBytes = min(l.replyBytes, spare)
	l.partBytes = max(capacity, leastSpare) // a node closes a client with a longer reply
	l.longValueBytes = min(l.partBytes+replyHeadBytes, int64(s.maxReplyBytes)) - l.replyBytes
	if s.settings.MaxMemoryBytes() > 0 {
		l.dataBytes = s.settings.dataCapacityBytes() + spare
	}
	if keyBytes := s.settings.MaxPinnedBytes(); keyBytes > 0 {
		l.pinnedBytes = keyBytes + keyOvershootBytes(keyBytes)
		l.largeBytes = s.settings.leastPlan().MaxCommandBytes()
	}
	return l
}

func (s *state) maxSteps() int64 {
	return int64(max(s.settings[commandMaxSteps], 2*s.settings[scriptMaxSteps]))
}

// clientBytes returns the memory that every node has for replies, or 0 if that is not known.
func (s *state) clientBytes() int64 { return s.settings.leastPlan().MaxClientBytes() }

// capacityBytes is clientBytes, or less if the nodes have a low maxmemory.
func (s *state) capacityBytes() int64 {
	return lowerLimit(s.settings.dataCapacityBytes(), s.clientBytes())
}

// dataCapacityBytes returns how much data every node can hold, or 0 if that is not known.
func (s *Settings) dataCapacityBytes() int64 {
	return min(max(s.MaxMemoryBytes(), s.MaxMemoryOfNodes()), math.MaxInt64/2)
}

// ArgumentBytes is what a decoded argument counts besides its content.
const ArgumentBytes = 40

// scriptMemoryBytes returns script-max-memory. With auto it is half of maxmemory, from 64 to 512 MB, but at most half
// of the memory for clients.
func (s *state) scriptMemoryBytes() int64 { return s.settings.scriptMemoryBytes(s.clientBytes()) }

func (s *Settings) scriptMemoryBytes(clientBytes int64) int64 {
	if bytes := int64(s[scriptMaxMemory]); bytes != automatic {
		return bytes
	}
	bytes := min(max(cmp.Or(s.dataCapacityBytes(), math.MaxInt64)/2, minSpareBytes), DefaultMaxBulkBytes)
	return max(lowerLimit(bytes, clientBytes/2), minBoundBytes)
}

// keptBytes returns the memory that commands have left behind, and that does not count as data.
func (s *state) keptBytes() int64 {
	return s.waitersBytes() + s.waiters.servedBytes() + s.code.Bytes() + s.requests.Bytes() + s.stalledEntryBytes()
}

// borrowedBytes returns the memory that waiters, scripts, users and the like take from the share of the keys. They were
// allowed to take that memory while there were few keys, or while the members had more memory. Nothing frees the memory
// when the keys grow or a smaller member joins. So it counts as pinned.
func (s *state) borrowedBytes() int64 {
	return s.borrowedKeptBytes() + s.borrowedUserBytes() + s.indexes.MemoryBytes()
}

func (s *state) borrowedUserBytes() int64 {
	bytes := s.users.MemoryBytes()
	if bytes <= minPartBytes/4 || !s.followsPlan() { // each plan has room for so many
		return 0
	}
	return max(0, bytes-s.settings.leastPlan().MaxUserBytes())
}

func (s *state) borrowedKeptBytes() int64 {
	keptBytes := s.keptBytes()
	if keptBytes <= minPartBytes || !s.followsPlan() {
		return 0
	}
	return max(0, keptBytes-s.settings.leastPlan().MaxCommandBytes()/2)
}

// KeptBytes estimates what a snapshot has besides the keys: blocked clients, scripts, users, replies of
// REDOUBT ONCE, and stalled long entries.
func (s *state) KeptBytes() int64 { return s.keptBytes() + s.users.MemoryBytes() }

func (s *state) waitersBytes() int64 { return int64(s.waiters.bytes + s.waiters.extraBytes) }

// bound returns the limit for one part of keptBytes. Without a plan it is a part of the capacity.
func (s *state) bound(maxBytes, divisor int64) int64 {
	if s.followsPlan() {
		return min(maxBytes, s.plan().MaxKeptBytes())
	}
	capacity := s.capacityBytes()
	if capacity == 0 {
		return maxBytes
	}
	return min(maxBytes, max(capacity/divisor, minBoundBytes))
}

// storedBound lowers a limit when the disk is short. It applies to things that each snapshot contains and that no
// deletion of keys frees, such as scripts and users. They stay while the data grow, so each gets only a small part of
// the room.
func (s *executor) storedBound(maxBytes int64) int64 {
	if s.disk.WriteBytes == 0 {
		return maxBytes
	}
	leastBytes := max(lowerLimit(minPartBytes, s.settings.dataCapacityBytes()/16), minPartBytes/4)
	return min(maxBytes, max(s.disk.WriteBytes/16, leastBytes))
}

// compiledBound limits the programs that stay compiled.
func (s *state) compiledBound() int64 {
	if !s.followsPlan() {
		return math.MaxInt64
	}
	return s.plan().MaxScriptBytes()
}

func (s *executor) waitersBound() int64  { return s.bound(s.storedBound(maxWaitersBytes), 2) }
func (s *executor) requestsBound() int64 { return s.bound(s.storedBound(maxOnceBytes), 4) }
func (s *executor) codeBound() int64     { return s.bound(s.storedBound(maxCodeBytes), 4) }
func (s *state) librariesBound() int64   { return s.bound(maxLibraryBytes, 4) }

// loadBound limits what a new library allocates while it loads; 0: no limit. Garbage counts too, because the gaps that
// it leaves in the heap stay as long as the library. The bound assumes that the keys are at their limit, because a
// later load of the same library must not fail.
func (s *state) loadBound() int64 {
	const maxBytes = 24 << 20
	if !s.followsPlan() {
		return maxBytes
	}
	return min(maxBytes, s.settings.leastPlan().MaxCommandBytes()/2)
}

// usersBound limits the memory of the users. It assumes that the keys are at their limit, because users stay when the
// keys grow.
func (s *executor) usersBound() int64 { return s.storedBound(s.settings.leastPlan().MaxUserBytes()) }
