package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"redoubt/keyspace"
)

// The format of the waiters in a snapshot. Each waiter has: since, boot, timeout, kind and
// command; whether it was served and, if so, reply and undo; its keys and group.

// appendTo appends the total length and then the waiters.
func (ws *waiters) appendTo(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, 8)...)
	for _, w := range ws.all {
		dst = binary.AppendUvarint(dst, w.since)
		dst = binary.AppendUvarint(dst, w.boot)
		dst = binary.AppendUvarint(dst, uint64(w.timeoutMs))
		dst = append(dst, byte(w.kind))
		dst = appendCommand(dst, &w.command)
		dst = appendStrings(dst, w.keys)
		dst = appendBytes(dst, w.group)
		dst = appendBytes(dst, w.reply)
		dst = appendStrings(dst, w.undo)
	}
	binary.LittleEndian.PutUint64(dst[start:], uint64(len(dst)-start-8))
	return dst
}

func appendStrings(dst []byte, list [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, b := range list {
		dst = appendBytes(dst, b)
	}
	return dst
}

// readWaiters reads the format of appendTo.
func (s *Store) readWaiters(in io.Reader) error {
	all, err := readPart(in)
	if err != nil {
		return err
	}
	r := entryReader{rest: all, databases: s.config.Databases}
	for last := uint64(0); len(r.rest) > 0; {
		w := r.waiter()
		if r.err != nil {
			return r.err
		}
		if w.since <= last || w.since > s.index {
			return errors.New("the clients that wait are not in order")
		}
		last = w.since
		s.waiters.add(w)
	}
	return nil
}

// readPart reads a length of 8 bytes and then that many bytes.
func readPart(in io.Reader) ([]byte, error) {
	var length [8]byte
	if _, err := io.ReadFull(in, length[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint64(length[:])
	var part bytes.Buffer // grows with the data that was read, so a wrong length cannot waste memory
	if read, err := io.Copy(&part, io.LimitReader(in, int64(min(n, 1<<62)))); err != nil {
		return nil, err
	} else if uint64(read) < n {
		return nil, io.ErrUnexpectedEOF
	}
	return part.Bytes(), nil
}

func (r *entryReader) waiter() *waiter {
	w := &waiter{since: r.uvarint(), boot: r.uvarint(), timeoutMs: int64(r.uvarint())}
	w.kind, w.command = keyspace.Kind(r.byte()), r.queued()
	w.keys, w.group = r.strings(nil), r.bytes()
	if reply := r.bytes(); len(reply) > 0 {
		w.reply = reply
	}
	w.undo = r.strings(nil)
	return w
}
