package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
)

// The format of the waiters in a snapshot. Each waiter has a head: since, boot, timeout, kind, command, keys and group.
// Its reply and its undo follow, which are empty if it was not served. The kind may have the bit hasClaim. Then the
// idle time and the due time follow at the end.
//
// Reply and undo may take much of the memory. So nobody has a second copy of them.

const (
	hasClaim = 0x80
	// maxWaiterHeadBytes also covers the lengths of the arguments, which maxWaiterBytes does not count.
	maxWaiterHeadBytes = 2 * maxWaiterBytes
)

// imageBytes returns the length of all waiters in a snapshot. It stands before them.
func (ws *waiters) imageBytes() (n uint64) {
	var own, data []byte
	for _, w := range ws.all {
		for i := range w.parts() {
			own, data = w.appendPart(own[:0], i)
			n += uint64(len(own) + len(data))
		}
	}
	return n
}

func (w *waiter) parts() int { return len(w.undo) + 3 }

// appendPart appends the beginning of part i of the format. data is the rest of the part.
func (w *waiter) appendPart(dst []byte, i int) (_, data []byte) {
	switch {
	case i == 0:
		return binary.AppendUvarint(w.appendHead(dst), uint64(len(w.reply))), w.reply
	case i == 1:
		return binary.AppendUvarint(dst, uint64(len(w.undo))), nil
	case i-2 < len(w.undo):
		return binary.AppendUvarint(dst, uint64(len(w.undo[i-2]))), w.undo[i-2]
	case w.claim.isOn:
		dst = binary.AppendUvarint(dst, uint64(w.claim.minIdleMs))
		dst = binary.AppendUvarint(dst, uint64(w.claim.dueMs))
	}
	return dst, nil
}

func (w *waiter) appendHead(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, w.since)
	dst = binary.AppendUvarint(dst, w.boot)
	dst = binary.AppendUvarint(dst, uint64(w.timeoutMs))
	dst = append(dst, byte(w.kind)|hasClaim*byte(countPresent(w.claim.isOn)))
	dst = appendCommand(dst, &w.command, nil)
	dst = appendStrings(dst, w.keys)
	return wire.AppendSized(dst, []byte(w.group))
}

func appendStrings(dst []byte, list [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, b := range list {
		dst = wire.AppendSized(dst, b)
	}
	return dst
}

// readWaiters reads imageBytes and the waiters.
func (s *Store) readWaiters(snapshot io.Reader) error {
	var length uint64
	if err := binary.Read(snapshot, binary.LittleEndian, &length); err != nil || length == 0 {
		return err
	}
	rest := &io.LimitedReader{R: snapshot, N: int64(min(length, math.MaxInt64))}
	in := bufio.NewReaderSize(rest, int(min(length, maxWaiterHeadBytes)))
	for last := uint64(0); rest.N > 0 || in.Buffered() > 0; {
		w, err := s.readWaiterHead(in)
		if err == nil {
			err = w.readRest(in)
		}
		if err != nil {
			return err
		}
		if w.since <= last || w.since > s.index {
			return errors.New("the clients that wait are not in order")
		}
		last = w.since
		s.waiters.add(w)
	}
	return nil
}

// readWaiterHead fills the buffer only if the head is not in it. Each fill moves its content.
func (s *Store) readWaiterHead(in *bufio.Reader) (_ *waiter, err error) {
	for _, bytes := range []int{in.Buffered(), in.Size()} {
		buffered, readErr := in.Peek(bytes)
		if readErr != nil && readErr != io.EOF {
			return nil, readErr
		}
		r := entryReader{Decoder: wire.Decoder{Rest: buffered}, databases: s.config.Databases}
		w := r.waiterHead()
		if !r.Failed {
			_, err = in.Discard(len(buffered) - len(r.Rest))
			return w, err
		}
		err = r.err()
	}
	return nil, err
}

// waiterHead returns a waiter that does not refer to the input.
func (r *entryReader) waiterHead() *waiter {
	w := &waiter{since: r.Uvarint(), boot: r.Uvarint(), timeoutMs: int64(r.Uvarint())}
	kind := r.Byte()
	w.kind, w.claim.isOn = keyspace.Kind(kind&^hasClaim), kind&hasClaim != 0
	w.command = r.queued()
	r.failIf(w.command.Spec == nil, errEntryCommand)
	w.command.Args = cloneAll(w.command.Args)
	w.keys, w.group = cloneAll(r.strings(nil)), string(r.Sized())
	return w
}

// readRest reads what follows the head.
func (w *waiter) readRest(in *bufio.Reader) (err error) {
	number := func() (n uint64) {
		if err == nil {
			n, err = binary.ReadUvarint(in)
		}
		return n
	}
	sized := func() (b []byte) {
		if n := number(); err == nil {
			b, err = bigbytes.Read(in, n)
		}
		return b
	}
	if reply := sized(); len(reply) > 0 {
		w.reply = reply
	}
	for n := number(); n > 0 && err == nil; n-- {
		w.undo = append(w.undo, sized())
	}
	if w.claim.isOn {
		w.claim.minIdleMs = int64(number())
		w.claim.dueMs = int64(number())
	}
	return err
}

// readSized reads a length of 8 bytes and then that many bytes.
func readSized(in io.Reader) ([]byte, error) {
	var length uint64
	if err := binary.Read(in, binary.LittleEndian, &length); err != nil {
		return nil, err
	}
	return bigbytes.Read(in, length)
}
