package fsm

import (
	"encoding/binary"
	"slices"

	"redoubt/internal/bigbytes"
)

// A connection may have several entries on their way to the log. One of them can get lost, or end early. The later ones
// must not run then, or the commands of that connection would change their order. So an entry may name a predecessor:
// an earlier proposal of the same process. The leader postpones the whole entry unless it has completely executed the
// predecessor, and all proposals of that process since.
//
// The leader thus needs three numbers for each process, and nothing for each connection. The price is that the trouble
// of one connection may postpone an entry of another one.

const (
	// maxSequences is the number of processes that the leader remembers. It forgets the one that has written least
	// recently, and may then postpone an entry without need.
	maxSequences = 8
	// ReservedReplyBytes is the memory that a connection reserves for each command that it does not wait for: for its
	// reply, or for its view. The leader postpones the successors of an entry whose replies need more.
	ReservedReplyBytes = SettledBytes
)

// sequence says that a process's proposals from firstSeq to lastSeq were executed completely. It may be empty.
type sequence struct{ boot, firstSeq, lastSeq uint64 }

// sequences has one for each process, the newest first.
type sequences [maxSequences]sequence

func (all *sequences) position(boot uint64) int {
	return slices.IndexFunc(all[:], func(s sequence) bool { return s.boot == boot })
}

// allows reports whether an entry with this origin and predecessor may run.
func (all *sequences) allows(o Origin, predecessor uint64) bool {
	if predecessor == 0 {
		return true
	}
	i := all.position(o.Boot)
	return i >= 0 && all[i].firstSeq <= predecessor && all[i].lastSeq+1 == o.Seq
}

// add records an entry.
func (all *sequences) add(o Origin, isComplete bool) {
	next := sequence{o.Boot, o.Seq, o.Seq}
	i := all.position(o.Boot)
	switch {
	case !isComplete:
		next.firstSeq = o.Seq + 1
	case i >= 0 && all[i].lastSeq+1 == o.Seq:
		next.firstSeq = all[i].firstSeq
	}
	if i < 0 {
		i = maxSequences - 1
	}
	copy(all[1:i+1], all[:i])
	all[0] = next
}

// endSequence is called after the commands of an entry. It cannot know whether a full entry had further commands.
func (s *executor) endSequence() {
	hasLongReplies := s.entry.isSuccessor && s.quota.repliedBytes > int64(s.quota.commands)*ReservedReplyBytes
	s.quota.stopsSuccessors = s.quota.isFull || s.quota.hasEnded || hasLongReplies
	if s.entry.origin.Boot != 0 {
		s.sequences.add(s.entry.origin, !s.quota.stopsSuccessors)
	}
}

// predecessorBytes is the length of the tag and the number.
const predecessorBytes = 1 + 8

// NewSuccessorEntry is AppendEntry with room for SetPredecessor.
func NewSuccessorEntry(cmds []Command) []byte {
	entry := bigbytes.Grow([]byte(nil), entryBytes(cmds)+predecessorBytes)
	entry = append(appendHeader(entry), tagPredecessor)
	entry = binary.LittleEndian.AppendUint64(entry, 0)
	return appendWrites(entry, cmds, nil)
}

// SetPredecessor sets the Origin.Seq of the predecessor in an entry of NewSuccessorEntry; 0: it has none.
func SetPredecessor(entry []byte, seq uint64) {
	binary.LittleEndian.PutUint64(entry[headerLength+1:], seq)
}

// cutPredecessor removes the predecessor from the beginning of the commands of an entry.
func cutPredecessor(commands []byte) (rest []byte, seq uint64, found bool) {
	if len(commands) < predecessorBytes || commands[0] != tagPredecessor {
		return commands, 0, false
	}
	return commands[predecessorBytes:], binary.LittleEndian.Uint64(commands[1:]), true
}
