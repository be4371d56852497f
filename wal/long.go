package wal

import (
	"encoding/binary"
	"fmt"

	"redoubt/internal/bigbytes"
	"redoubt/raft"
)

// An entry that is too long for a frame of version 1 gets a long frame. See "Long frames" in doc.go.

const (
	longFrameVersion = 2
	// longFrameLevel is the command level with which long frames begin.
	longFrameLevel = 6

	longHeadBytes = frameHeaderBytes + 12 // then length and checksum of the records
)

func isLongFrame(f []byte) bool { return f[12] == longFrameVersion && f[13] == 0 }

// headBytes returns where the records of frame f begin.
func headBytes(f []byte) int {
	if isLongFrame(f) {
		return longHeadBytes
	}
	return frameHeaderBytes
}

// lengthenHead makes a long frame of the empty frame at the end of dst.
func lengthenHead(dst []byte) []byte {
	dst[len(dst)-frameHeaderBytes+12] = longFrameVersion
	return append(dst, make([]byte, longHeadBytes-frameHeaderBytes)...)
}

// sealLongChain writes the head of a long frame.
func sealLongChain(c *bigbytes.Chain, seed uint32, seq uint64) {
	le, head := binary.LittleEndian, c.Own[:longHeadBytes]
	le.PutUint64(head[24:], uint64(c.Len()-longHeadBytes))
	le.PutUint32(head[32:], c.Checksum(seed, castagnoli, longHeadBytes))
	sealHeader(&bigbytes.Chain{Own: head}, longFrameVersion, seed, seq)
}

// longRecords returns the records of the long frame at the start of b, whose head is intact.
func longRecords(b []byte, seed uint32) (records []byte, reason string) {
	n := binary.LittleEndian.Uint64(b[24:])
	if n > uint64(len(b)-longHeadBytes) {
		return nil, "long frame cut short"
	}
	records = b[longHeadBytes:][:n:n]
	if binary.LittleEndian.Uint32(b[32:]) != bigbytes.Checksum(seed, castagnoli, records) {
		return nil, "long frame checksum failed"
	}
	return records, ""
}

// announcedBytes returns the length of the records of a long frame. It is 0 unless head is the intact head of one.
func announcedBytes(head []byte, seed uint32) uint64 {
	if _, payload, reason := decodeHead(head, seed); reason == "" && isLongFrame(head) {
		return binary.LittleEndian.Uint64(payload)
	}
	return 0
}

func (l *Log) isLong(e *raft.Entry) bool { return len(e.Data) > l.o.LongEntryBytes }

// beginLongFrame makes the current frame, which is empty, a long one and the first of a segment.
func (l *Log) beginLongFrame() error {
	// A follower may get the entry before it has applied the rise of the level. An older version would take the
	// large file for damage.
	if err := l.NoteLevel(longFrameLevel); err != nil {
		return err
	}
	if l.segments.tail().bytes > 0 {
		if err := l.beginSegment(); err != nil {
			return l.poison(err)
		}
	}
	l.frame.Own = lengthenHead(l.frame.Own)
	return nil
}

// writeLongHead makes the head of the current frame durable before the file grows. So after any crash the head
// explains the size of the file.
func (l *Log) writeLongHead() error {
	err := l.withRoom(func() error {
		if err := l.file.makeRoom(0, longHeadBytes); err != nil {
			return err
		}
		_, err := l.file.WriteAt(l.frame.Own[:longHeadBytes], 0)
		return err
	})
	if err == nil {
		err = l.file.Datasync()
	}
	if err != nil {
		return fmt.Errorf("head of frame %d: %w", l.seq+1, err)
	}
	return nil
}
