package fsm

import (
	"encoding/binary"
	"math"
	"slices"

	"redoubt/internal/wire"
)

// eventBuffer has the changes and messages of one command that wait for the listener. A script can
// make millions, so they are packed into blocks. An entry of effects has them in the same format.
type eventBuffer struct {
	blocks      [][]byte
	bytes       int
	areLost     bool // their description has failed
	hasMessages bool // one of them may be a message or a notification
	reader      eventReader
}

// eventKind is in entries of effects, so the numbers stay.
type eventKind uint8

const (
	ownChange            eventKind = 0 // a command of the entry made the change
	otherChange          eventKind = 1
	keyspaceNotification eventKind = 2
	keyeventNotification eventKind = 3
	plainMessage         eventKind = 4
	shardMessage         eventKind = 5
)

type bufferedEvent struct {
	kind   eventKind
	number int // the database; for a message see observer.published
	event  string
	key    []byte
	words  [][]byte // Change.Command, or the channel and the text of a message
}

func (e *bufferedEvent) isMessage() bool { return e.kind >= plainMessage }

const eventBlockBytes = 64 << 10

// An event is its kind 1, its number, its name, the form of its key 1, and the list of its words.
const (
	noKey     = 0
	ownKey    = 1 // the key follows
	sharedKey = 2 // its offset and length in the newest operations on keys follow
)

// add takes the offset of the key in the operations of the same write, or 0 if they do not have it.
func (buffer *eventBuffer) add(e *bufferedEvent, keyAt int) {
	last, need := len(buffer.blocks)-1, 5*binary.MaxVarintLen64+len(e.event)+len(e.key)+bytesOf(e.words)
	if last < 0 || cap(buffer.blocks[last])-len(buffer.blocks[last]) < need {
		last = buffer.addBlock(need)
	}
	b := binary.AppendUvarint(append(buffer.blocks[last], byte(e.kind)), uint64(e.number))
	b = append(append(b, byte(len(e.event))), e.event...)
	switch {
	case keyAt > 0:
		b = appendUvarints(append(b, sharedKey), uint64(keyAt), uint64(len(e.key)))
	case e.key != nil:
		b = wire.AppendSized(append(b, ownKey), e.key)
	default:
		b = append(b, noKey)
	}
	b = appendStrings(b, e.words)
	buffer.bytes += len(b) - len(buffer.blocks[last])
	buffer.blocks[last] = b
	buffer.hasMessages = buffer.hasMessages || e.kind > otherChange
}

// addBlock returns the index of a new block with room for an event. The limits count only the lengths of events, so
// blocks must be nearly full. Later blocks are larger, because they waste a smaller part for long events.
func (buffer *eventBuffer) addBlock(needBytes int) int {
	const wastedPart, maxDoublings = 16, 3
	if last := len(buffer.blocks) - 1; last >= 0 {
		switch b := buffer.blocks[last]; {
		case len(b) == 0:
			buffer.blocks = slices.Delete(buffer.blocks, last, last+1)
		case cap(b)-len(b) > cap(b)/wastedPart:
			buffer.blocks[last] = slices.Clone(b)
		}
	}
	blockBytes := eventBlockBytes << min(buffer.bytes/longBytes, maxDoublings)
	if needBytes <= blockBytes/4 {
		needBytes = blockBytes
	}
	buffer.blocks = append(buffer.blocks, make([]byte, 0, needBytes))
	return len(buffer.blocks) - 1
}

// each calls visit for all events, in order.
func (buffer *eventBuffer) each(operations []byte, visit func(*bufferedEvent)) {
	for _, b := range buffer.blocks {
		buffer.reader.each(b, operations, visit)
	}
}

// empty drops all events.
func (buffer *eventBuffer) empty() {
	buffer.cut(eventsMark{})
	buffer.hasMessages = false
}

// eventReader decodes events. It reuses its memory.
type eventReader struct {
	event bufferedEvent
	names []string // of recent events
	words [][]byte
}

// each calls visit for the events in b, which are untrusted input. It returns false at one that is malformed.
func (r *eventReader) each(b, operations []byte, visit func(*bufferedEvent)) (ok bool) {
	d := wire.Decoder{Rest: b}
	for len(d.Rest) > 0 && r.next(&d, operations) {
		visit(&r.event)
		clear(r.words)
	}
	r.event = bufferedEvent{}
	if cap(r.words) > maxIdleWords {
		r.words = nil
	}
	return !d.Failed
}

func (r *eventReader) next(d *wire.Decoder, operations []byte) (ok bool) {
	e := &r.event
	*e = bufferedEvent{kind: eventKind(d.Byte()), number: int(min(d.Uvarint(), math.MaxInt64))}
	e.event = r.name(d.Sized())
	keys := wire.Decoder{Rest: operations}
	switch d.Byte() {
	case noKey:
	case ownKey:
		e.key = d.Sized()
	default:
		keys.Bytes(d.Uvarint())
		e.key = keys.Bytes(d.Uvarint())
	}
	n := d.Uvarint()
	for r.words = withRoomFor(r.words[:0], int(min(n, uint64(len(d.Rest)))), nil); n > 0 && !d.Failed; n-- {
		r.words = append(r.words, d.Sized())
		e.words = r.words
	}
	if keys.Failed || e.kind > shardMessage || e.isMessage() && len(e.words) != 2 {
		*d = wire.Decoder{Failed: true}
	}
	return !d.Failed
}

// name saves an allocation for each event.
func (r *eventReader) name(text []byte) string {
	const maxNames = 256
	for _, name := range r.names {
		if name == string(text) {
			return name
		}
	}
	r.names = append(r.names[:len(r.names)%maxNames], string(text))
	return r.names[len(r.names)-1]
}

// eventsMark is a position to which cut returns.
type eventsMark struct {
	bytes   int
	areLost bool
}

func (buffer *eventBuffer) mark() eventsMark { return eventsMark{buffer.bytes, buffer.areLost} }

// cut drops the events after a mark. It keeps one block for the next ones.
func (buffer *eventBuffer) cut(m eventsMark) {
	for buffer.areLost = m.areLost; buffer.bytes > m.bytes; {
		last := len(buffer.blocks) - 1
		b := buffer.blocks[last]
		n := min(len(b), buffer.bytes-m.bytes)
		buffer.blocks[last], buffer.bytes = b[:len(b)-n], buffer.bytes-n
		if n == len(b) && (last > 0 || cap(b) != eventBlockBytes) {
			buffer.blocks = slices.Delete(buffer.blocks, last, last+1)
		}
	}
}
