package peer

import (
	"strconv"
	"syscall"
	"time"

	"redoubt/internal/bigbytes"
)

const (
	// flushBytes is the size of one write.
	flushBytes = 256 << 10
	// keepBufferBytes is the largest buffer that a stream keeps.
	keepBufferBytes = 1 << 20

	messagePrefix = "*2\r\n$8\r\nRAFT.MSG\r\n$"
)

// outgoing has encoded messages that are being written. stream.writing guards it.
type outgoing struct {
	frames   bigbytes.Chain // refers to long entries
	written  int            // how many bytes of frames are written
	messages int            // number of messages in frames
	bytes    int            // their size in the queue
}

// next returns the bytes for the next write.
func (o *outgoing) next() []byte {
	b := o.frames.At(o.written)
	return b[:min(len(b), flushBytes)]
}

// writeNow writes as much as the socket accepts without waiting. The stream's goroutine writes the
// rest. It also writes everything if there is much to write, because heartbeats may wait for the
// caller.
func (s *stream) writeNow() {
	k, messages, bytes := s.status()
	switch {
	case k == nil || messages == 0:
		return
	case bytes > flushBytes || !s.writing.TryLock():
		// The goroutine that is writing may not have seen the newest message.
		signal(s.wake)
		return
	}
	defer s.writing.Unlock()
	k, _, _ = s.status()
	if k == nil {
		return
	}
	if k.raw != nil && s.encode() {
		s.wrote(tryWrite(k.raw, s.out.next()))
	}
	_, messages, _ = s.status()
	if messages > 0 {
		signal(s.wake)
	}
}

// write writes what writeNow has left, and waits until the socket accepts it.
func (s *stream) write(k *link) error {
	for {
		select {
		case <-s.wake:
		case <-k.ctx.Done():
			return errLinkClosed
		}
		if err := s.writeAll(k); err != nil {
			return err
		}
	}
}

func (s *stream) writeAll(k *link) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	for s.encode() {
		// The deadline applies to each piece. So it ends the connection to a peer that reads
		// nothing, but not a large message on a slow connection.
		if err := k.SetWriteDeadline(time.Now().Add(s.peer.t.config.WriteTimeout)); err != nil {
			return err
		}
		n, err := k.Write(s.out.next())
		s.wrote(n)
		if err != nil {
			return err
		}
	}
	return k.SetWriteDeadline(time.Time{}) // otherwise it would also apply to writeNow
}

// encode encodes the next messages, unless there are encoded ones. It returns false if there is
// nothing to write.
func (s *stream) encode() bool {
	o := &s.out
	if o.written < o.frames.Len() {
		return true
	}
	batch := s.take()
	for i := range batch {
		addFrame(&o.frames, &batch[i])
		o.bytes += batch[i].size
	}
	o.messages = len(batch)
	clear(batch) // release the entries
	return o.messages > 0
}

// wrote records that n more bytes are written. If these were the last, it frees the messages' room
// in the queue.
func (s *stream) wrote(n int) {
	o := &s.out
	o.written += n
	s.peer.traffic.bytesOut.Add(uint64(n))
	if o.written < o.frames.Len() {
		return
	}
	s.mu.Lock()
	s.held -= o.messages
	s.bytes -= o.bytes
	s.mu.Unlock()
	own := o.frames.Own[:0]
	if cap(own) > keepBufferBytes {
		own = nil
	}
	*o = outgoing{frames: bigbytes.Chain{Own: own}}
}

// tryWrite writes as many bytes as the socket accepts without waiting, and returns their number.
// The next normal write returns any error.
func tryWrite(socket syscall.RawConn, b []byte) int {
	n := 0
	_ = socket.Write(func(fd uintptr) (done bool) {
		n, _ = syscall.Write(int(fd), b)
		return true
	})
	return max(n, 0)
}

func addFrame(c *bigbytes.Chain, q *queued) {
	c.Own = strconv.AppendInt(append(c.Own, messagePrefix...), int64(q.size), 10)
	c.Own = append(c.Own, "\r\n"...)
	addMessage(c, &q.message)
	c.Own = append(c.Own, "\r\n"...)
}
