package fsm

import (
	"encoding/binary"

	"redoubt/fsm/keyspace"
)

// An entry of effects says what the commands of a round have done, so that other nodes need not execute them. The
// leader writes it (effects_record.go). All nodes deliver its messages and replies when it is committed, and all but
// the leader also play its changes (effects_play.go).
//
// Invariant: at the reply of a write, all that a read can see is up to date. So a node can run the reads of a pipeline
// there. Counters follow at the end of the batch.

// The header has the version 1, the date after the entry 8, Store.Hash 8, the origin of the batch 16, the last
// version of a key 8, and flags 1. Version, date and origin are where an entry of commands has them. Records follow
// until the end.
const (
	effectsVersion = 2

	hashOffset          = seedOffset
	lastVersionOffset   = headerLength
	flagsOffset         = lastVersionOffset + 8
	effectsHeaderLength = flagsOffset + 1

	hasCommandsFlag = 1 // see RoundOptions
	hasWritesFlag   = 2 // for HasCommands
	isFlushFlag     = 4 // for EntryFrees
)

// A record is one byte, and the fields below. Numbers and strings are as in doc.go, and a list follows its length.
const (
	// Changes of the state.
	recordKeys          = 1  // position in state.spaces 1, string with effects of package keyspace
	recordNumber        = 2  // number, value; see numbers
	recordSwapped       = 3  // database, version
	recordUsers         = 4  // string from acl.Users.AppendChanges
	recordIndexes       = 5  // list of the names whose definitions have changed; so may the backfills
	recordWaiterAdded   = 6  // its head as in a snapshot, idle time, due time
	recordWaiterServed  = 7  // since, due time, reply, list with the undo; the client is woken
	recordWaiterRemoved = 8  // since
	recordWaiterDue     = 9  // since, due time
	recordLockKept      = 10 // since

	// Changes of what each node keeps beside the state.
	recordScriptsFlushed = 11
	recordAccess         = 12 // hash of the key, time of its change, signed idle seconds, signed frequency
	recordChangeCount    = 13 // what Stats.Changes grows by

	// What clients get.
	recordChanges    = 14 // string with events (event_buffer.go) that only a listener to changes needs
	recordEvents     = 15 // where the reply of the write has begun, string with events of any kind
	recordEventsLost = 16
	recordWoken      = 17 // since, expected bytes
	recordBatch      = 18 // flags 1, refusal
	recordReply      = 19 // string; one for each executed write of a batch with batchHasReplies
	recordBatchEnd   = 20 // flags 1; with batchWaits: since, timeout

	// What the node of a client has asked the leader to measure. The number is that of a command within its write.
	recordSlow     = 21 // number, nanoseconds
	recordScripted = 22 // number, database, list with the arguments of a command that the script has called
)

// The flags of recordBatch.
const (
	batchHasReplies       = 1
	batchLacksPredecessor = 2
	batchHasOrigin        = 4 // reserved: no release has written it
)

// The flags of recordBatchEnd. A converted log may have the flag 1, which means nothing any more.
const (
	batchStopsSuccessors = 2
	batchWaits           = 4
	batchWaitIsTimed     = 8
)

// IsEffects reports whether an entry is one of effects.
func IsEffects(entry []byte) bool {
	return len(entry) >= effectsHeaderLength && entry[0] == effectsVersion
}

// EffectsHash returns Store.Hash after an entry of effects.
func EffectsHash(entry []byte) uint64 { return binary.LittleEndian.Uint64(entry[hashOffset:]) }

// numbers are the small parts of the state, by their numbers in recordNumber. The settings follow from
// firstSettingNumber on. The last version changes with each write, and no read needs it. So it is in the header.
type numbers [12]uint64

const firstSettingNumber = 64

func (s *state) numbers() numbers {
	i := &s.imports
	return numbers{
		uint64(s.now), s.secret.K0, s.secret.K1, s.expired, s.evicted, s.scripts, s.forgotten,
		s.aheadMs, s.forgottenAhead, i.renewedMs, i.untilMs, i.ownsData,
	}
}

// setNumber is the opposite of numbers. It returns false for a wrong number or value.
func (s *state) setNumber(number, value uint64) (ok bool) {
	const now, firstOfSecret, lastOfSecret = 0, 1, 2
	i := &s.imports
	fields := [...]*uint64{
		firstOfSecret: &s.secret.K0, &s.secret.K1, &s.expired, &s.evicted, &s.scripts, &s.forgotten,
		&s.aheadMs, &s.forgottenAhead, &i.renewedMs, &i.untilMs, &i.ownsData,
	}
	switch {
	case number == now:
		ok, s.now = int64(value) >= s.now, int64(value)
		return ok
	case number <= lastOfSecret:
		*fields[number] = value
		ok = s.space.Bytes()+s.code.Bytes()+s.requests.Bytes() == 0
		s.createSpaces()
		return ok
	case number < uint64(len(fields)):
		*fields[number] = value
		return true
	case number >= firstSettingNumber:
		return s.settings.set(number-firstSettingNumber, value)
	}
	return false
}

func appendUvarints(dst []byte, all ...uint64) []byte {
	for _, n := range all {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// flagIf returns flag or 0.
func flagIf(isSet bool, flag byte) byte {
	if isSet {
		return flag
	}
	return 0
}

// keysSpace is the position of the keys of clients in state.spaces.
const keysSpace = 0

// recorders has one for each of state.spaces.
type recorders [3]keyspace.Recorder
