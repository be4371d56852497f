package fsm

import (
	"encoding/binary"

	"redoubt/fsm/keyspace"
)

// An entry of effects says what the commands of a round have done, so that other nodes need not execute them. The
// leader writes it (effects_record.go). All nodes deliver its messages and replies when it is committed, and all but
// the leader also play its changes (effects_play.go). docs/dev/EFFECTS.md has the format. No log has such entries yet.
//
// Invariant: after the record that ends a write, the state is whole. So a node can run the reads of a pipeline there.

const (
	effectsVersion = 2

	// The first byte and the time are where an entry of commands has them.
	hashOffset          = timeOffset + 8
	lastVersionOffset   = hashOffset + 8
	flagsOffset         = lastVersionOffset + 8
	effectsHeaderLength = flagsOffset + 1

	hasCommandsFlag = 1
)

// The first byte of a record.
const (
	// Changes of the state.
	recordKeys          = 1
	recordNumber        = 2
	recordSwapped       = 3
	recordUsers         = 4
	recordIndexes       = 5
	recordWaiterAdded   = 6
	recordWaiterServed  = 7
	recordWaiterRemoved = 8
	recordWaiterDue     = 9
	recordLockKept      = 10

	// Changes of what each node keeps beside the state.
	recordScriptsFlushed = 11
	recordAccess         = 12
	recordChangeCount    = 13

	// What clients get.
	recordEvent      = 14
	recordEventsLost = 15
	recordWoken      = 16
	recordBatch      = 17
	recordReply      = 18
	recordBatchEnd   = 19
)

// The flags of recordBatch.
const (
	batchHasReplies = 1 << iota
	batchLacksPredecessor
)

// The flags of recordBatchEnd.
const (
	batchNeedsTrial = 1 << iota // the first write without a reply
	batchStopsSuccessors
	batchWaits
	batchWaitIsTimed
)

// The forms of the key of an event.
const (
	noKey     = 0
	ownKey    = 1
	sharedKey = 2 // it is in the newest operations on keys
)

// numbers are the small parts of the state, by their numbers in recordNumber. The last version changes with each write,
// and no read needs it. So it is in the header.
type numbers struct {
	own      [12]uint64
	settings Settings // from firstSettingNumber on
}

const firstSettingNumber = 64

func (s *state) numbers() numbers {
	i := &s.imports
	return numbers{[...]uint64{
		uint64(s.now), s.secret.K0, s.secret.K1, s.expired, s.evicted, s.scripts, s.forgotten,
		s.aheadMs, s.forgottenAhead, i.renewedMs, i.untilMs, i.ownsData,
	}, s.settings}
}

// setNumber is the opposite of numbers. It returns false for a wrong number or value.
func (s *state) setNumber(number, value uint64) (ok bool) {
	const now, firstOfSecret, lastOfSecret = 0, 1, 2
	i := &s.imports
	fields := [...]*uint64{
		firstOfSecret: &s.secret.K0, &s.secret.K1, &s.expired, &s.evicted, &s.scripts, &s.forgotten,
		&s.aheadMs, &s.forgottenAhead, &i.renewedMs, &i.untilMs, &i.ownsData,
	}
	switch setting := number - firstSettingNumber; {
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
	case setting < settingCount:
		words := settingWords[settingRows[setting].form]
		s.settings[setting] = value
		return words == nil || value < uint64(len(words))
	}
	return false
}

// effectsHash is Hash without the parts that only the node needs which executes commands.
func (s *state) effectsHash() uint64 {
	played := *s
	played.burst, played.sequences, played.longEntries = burst{}, sequences{}, nil
	return played.Hash()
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
