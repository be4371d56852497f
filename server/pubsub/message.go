package pubsub

import "slices"

// Receiver is somebody who gets messages. Any goroutine may call its methods, and none of them waits
// for the client.
type Receiver interface {
	// Add queues a message. If it returns true, the caller must make sure that Flush is called soon.
	Add(*Message) (unflushed bool)
	// Flush begins to send the queued messages.
	Flush()
	// Disconnect ends the connection of a client that would miss messages.
	Disconnect()
	// TakesInvalidations reports whether the client can tell invalidations from replies.
	TakesInvalidations(redirected bool) bool
	// IsRevoked reports whether the client has lost its right to messages.
	IsRevoked() bool
	// Inherit changes the memory that counts for the client because others have left. The caller holds the hub's lock.
	Inherit(bytes int)
}

// flushesAtOnce is how many receivers are flushed before other goroutines may run.
const flushesAtOnce = 4

// flushAll flushes receivers. A message may go to thousands of clients, and each write takes long.
// So commands of other clients go first.
func flushAll(list []Receiver) {
	for i, r := range list {
		r.Flush()
		if i%flushesAtOnce == flushesAtOnce-1 {
			yield()
		}
	}
}

// Message is on its way to its receivers. Short messages that follow each other for the same
// receivers are combined. So it takes no longer to queue a thousand of them than one.
type Message struct {
	to    []*Subscription
	arena *arena    // of the audience; nil if there is none
	heads *[2]Block // the audience's heads, before each body
	body  *Block    // the part that all audiences share
	more  []*Block  // the bodies of the combined messages
	bytes int       // total size with heads
	whole [2]Span   // the complete text, built for the first receiver
}

// maxCopiedBytes is the longest head or body that is copied for each audience, however small that is. There may be very
// many patterns that match a channel.
const maxCopiedBytes = 1 << 10

// maxJoinedBytes limits the size of combined messages.
const maxJoinedBytes = 64 << 10

// copies reports whether a body is copied behind its head. For a large audience that needs less memory than two
// spans for each receiver.
func (m *Message) copies(body *Block) bool {
	return max(len(m.heads[0].Bytes), len(body.Bytes)) <= max(maxCopiedBytes, arenaBytes(len(m.to))/4)
}

// join adds a message for an audience to m if both can be combined.
func (m *Message) join(a *subscriberSet, body *Block) bool {
	size := len(a.heads[0].Bytes) + len(body.Bytes)
	if m.heads != &a.heads || len(m.to) != len(a.members) || &m.to[0] != &a.members[0] ||
		!m.copies(m.body) || !m.copies(body) || m.bytes+size > maxJoinedBytes {
		return false
	}
	m.more = append(m.more, body)
	m.bytes += size
	return true
}

// Text returns the message in a version of the protocol. A long message has two parts.
func (m *Message) Text(proto int) (first, second Span) {
	i := proto - 2
	switch {
	case m.whole[i].Block != nil:
	case m.arena == nil:
		m.whole[i] = spanOf(slices.Concat(m.heads[i].Bytes, m.body.Bytes))
	case !m.copies(m.body):
		return m.heads[i].Whole(), m.body.Whole()
	default:
		m.whole[i] = m.arena.reserve(proto, m.bytes)
		head := m.heads[i].Bytes
		all := append(append(m.whole[i].Bytes()[:0], head...), m.body.Bytes...)
		for _, body := range m.more {
			all = append(append(all, head...), body.Bytes...)
		}
	}
	return m.whole[i], Span{}
}
