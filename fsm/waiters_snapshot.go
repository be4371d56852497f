package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"redoubt/fsm/keyspace"
	"redoubt/internal/wire"
)

// The format of the waiters in a snapshot. Each waiter has: since, boot, timeout, kind and
// command; whether it was served and, if so, reply and undo; its keys and group. The kind
// may have the bit hasClaim. Then the idle time and the due time follow at the end.

const hasClaim = 0x80

// appendTo appends the total length and then the waiters.
func (ws *waiters) appendTo(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, 8)...)
	for _, w := range ws.all {
		dst = binary.AppendUvarint(dst, w.since)
		dst = binary.AppendUvarint(dst, w.boot)
		dst = binary.AppendUvarint(dst, uint64(w.timeoutMs))
		dst = append(dst, byte(w.kind)|hasClaim*byte(countPresent(w.claim.isOn)))
		dst = appendCommand(dst, &w.command, nil)
		dst = appendStrings(dst, w.keys)
		dst = wire.AppendSized(dst, w.group)
		dst = wire.AppendSized(dst, w.reply)
		dst = appendStrings(dst, w.undo)
		if w.claim.isOn {
			dst = binary.AppendUvarint(dst, uint64(w.claim.minIdleMs))
			dst = binary.AppendUvarint(dst, uint64(w.claim.dueMs))
		}
	}
	binary.LittleEndian.PutUint64(dst[start:], uint64(len(dst)-start-8))
	return dst
}

func appendStrings(dst []byte, list [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, b := range list {
		dst = wire.AppendSized(dst, b)
	}
	return dst
}

// readWaiters reads the format of appendTo.
func (s *Store) readWaiters(in io.Reader) error {
	all, err := readSized(in)
	if err != nil {
		return err
	}
	r := entryReader{Decoder: wire.Decoder{Rest: all}, databases: s.config.Databases}
	for last := uint64(0); len(r.Rest) > 0; {
		w := r.waiter()
		if r.Failed {
			return r.err()
		}
		if w.since <= last || w.since > s.index {
			return errors.New("the clients that wait are not in order")
		}
		last = w.since
		s.waiters.add(w)
	}
	return nil
}

// readSized reads a length of 8 bytes and then that many bytes.
func readSized(in io.Reader) ([]byte, error) {
	var length uint64
	if err := binary.Read(in, binary.LittleEndian, &length); err != nil {
		return nil, err
	}
	var part bytes.Buffer // grows with the data that was read, so a wrong length cannot waste memory
	_, err := io.CopyN(&part, in, int64(min(length, 1<<62)))
	return part.Bytes(), err
}

func (r *entryReader) waiter() *waiter {
	w := &waiter{since: r.Uvarint(), boot: r.Uvarint(), timeoutMs: int64(r.Uvarint())}
	kind := r.Byte()
	w.kind, w.command = keyspace.Kind(kind&^hasClaim), r.queued()
	w.keys, w.group = r.strings(nil), r.Sized()
	if reply := r.Sized(); len(reply) > 0 {
		w.reply = reply
	}
	w.undo = r.strings(nil)
	if kind&hasClaim != 0 {
		w.claim = claim{isOn: true, minIdleMs: int64(r.Uvarint()), dueMs: int64(r.Uvarint())}
	}
	return w
}
