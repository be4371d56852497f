package fsm

import (
	"encoding/binary"
	"slices"

	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
	"redoubt/resp"
)

// reports are the changes and messages of one command that wait for the listener. A script can
// make millions, so they are packed into blocks.
type reports struct {
	blocks  [][]byte
	bytes   int
	areLost bool     // their description has failed
	events  []string // a report has the position of its event in this list
	words   [][]byte // memory that each reuses
}

type reportKind uint8

const (
	ownChange reportKind = iota // see Change.Own
	otherChange
	keyspaceNotification
	keyeventNotification
	plainMessage
	shardMessage
)

type report struct {
	kind   reportKind
	number int // the database; for a message see observer.published
	event  string
	key    []byte
	words  [][]byte // Change.Command, or the channel and the text of a message
}

const reportBlockBytes = 64 << 10

func (rs *reports) add(kind reportKind, number int, event string, key []byte, words [][]byte) {
	at := slices.Index(rs.events, event)
	if at < 0 {
		at, rs.events = len(rs.events), append(rs.events, event)
	}
	last, need := len(rs.blocks)-1, 5*binary.MaxVarintLen64+len(key)+bytesOf(words)
	if last < 0 || cap(rs.blocks[last])-len(rs.blocks[last]) < need {
		last, rs.blocks = last+1, append(rs.blocks, make([]byte, 0, max(need, reportBlockBytes)))
	}
	b := appendFlag(rs.blocks[last], key != nil)
	for _, n := range [...]int{int(kind), number, at, len(words)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = wire.AppendSized(b, key)
	for _, word := range words {
		b = wire.AppendSized(b, word)
	}
	rs.bytes += len(b) - len(rs.blocks[last])
	rs.blocks[last] = b
}

// each calls visit for all reports, in order.
func (rs *reports) each(visit func(r report)) {
	for _, b := range rs.blocks {
		for d := (wire.Decoder{Rest: b}); len(d.Rest) > 0; {
			hasKey := d.Byte() == 1
			r := report{kind: reportKind(d.Uvarint()), number: int(d.Uvarint()), event: rs.events[d.Uvarint()]}
			words, key := int(d.Uvarint()), d.Sized()
			if hasKey {
				r.key = key
			}
			for rs.words = rs.words[:0]; len(rs.words) < words; r.words = rs.words {
				rs.words = append(rs.words, d.Sized())
			}
			visit(r)
			clear(rs.words)
		}
	}
	if cap(rs.words) > maxIdleWords {
		rs.words = nil
	}
}

// reportsMark is a position to which cut returns.
type reportsMark struct {
	bytes   int
	areLost bool
}

func (rs *reports) mark() reportsMark { return reportsMark{rs.bytes, rs.areLost} }

// cut drops the reports after a mark. It keeps one block for the next ones.
func (rs *reports) cut(m reportsMark) {
	for rs.areLost = m.areLost; rs.bytes > m.bytes; {
		last := len(rs.blocks) - 1
		b := rs.blocks[last]
		n := min(len(b), rs.bytes-m.bytes)
		rs.blocks[last], rs.bytes = b[:len(b)-n], rs.bytes-n
		if n == len(b) && (last > 0 || cap(b) > reportBlockBytes) {
			rs.blocks = slices.Delete(rs.blocks, last, last+1)
		}
	}
}

// deliver passes the reports to the listener. Only now the numbers of receivers are known. deliver
// returns replies with these numbers in place of the 0 that PUBLISH has replied. areRead is
// false if no client gets the replies.
func (o *observer) deliver(replies []byte, areRead bool) []byte {
	defer o.reports.cut(reportsMark{})
	if o.reports.areLost {
		o.listener.Missed()
		return replies
	}
	var corrected []byte // replaces replies[start:done]
	start, done := 0, 0
	o.reports.each(func(r report) {
		if n := o.pass(&r, areRead && r.number > 0); n > 0 && r.number > 0 {
			zero := r.number - len(":0\r\n")
			if done == 0 {
				start, done = zero, zero
			}
			corrected, done = resp.AppendInt(bigbytes.Append(corrected, replies[done:zero]), int64(n)), r.number
		}
	})
	if done == 0 {
		return replies
	}
	return bigbytes.Append(replies[:start], bigbytes.Append(corrected, replies[done:]))
}

// pass passes one report to the listener. For PUBLISH it returns the number of receivers.
func (o *observer) pass(r *report, isCounted bool) (receivers int) {
	switch r.kind {
	case ownChange, otherChange:
		o.change = Change{
			Index: o.state.index, Number: o.change.Number + 1, TimeMs: o.state.Date(),
			DB: r.number, Event: r.event, Key: r.key, Own: r.kind == ownChange, Command: r.words,
		}
		o.listener.Changed(&o.change)
	case keyspaceNotification:
		o.listener.Published(notification("__keyspace@", r.number, r.key, []byte(r.event)))
	case keyeventNotification:
		o.listener.Published(notification("__keyevent@", r.number, []byte(r.event), r.key))
	default:
		return o.listener.Published(&Message{
			Channel: r.words[0], Text: r.words[1], Shard: r.kind == shardMessage, IsCounted: isCounted,
		})
	}
	return 0
}
