package wal

import (
	"encoding/binary"
	"fmt"
	"math"

	"redoubt/internal/bigbytes"
	"redoubt/raft"
)

// A pack contains entries outside of a data directory, for example in a backup. It is a frame
// without a hard state. Its number is the index of its first entry.

// packSeed differs from the seed of every data directory, so no log accepts a pack as one of its
// own frames.
var packSeed = frameSeed(0)

// PackChain returns a pack of entries in a row, of which there is at least one. It refers to the data of long entries,
// and uses the memory of buffer for the rest.
func PackChain(buffer []byte, entries []raft.Entry) *bigbytes.Chain {
	c := &bigbytes.Chain{Own: append(buffer[:0], make([]byte, frameHeaderBytes)...)}
	if needsLongFrame(entries) {
		c.Own = lengthenHead(c.Own)
	}
	for i := range entries {
		e := &entries[i]
		c.Own = appendEntryHead(c.Own, e, len(e.Data) > maxShortEntryBytes)
		c.Append(e.Data)
	}
	sealChain(c, packSeed, entries[0].Index)
	return c
}

// PackHeadBytes is less than the length of any pack.
const PackHeadBytes = longHeadBytes

// PackBytes returns the length of the pack that begins with head. It compares no checksum.
func PackBytes(head [PackHeadBytes]byte) (bytes int64, ok bool) {
	le := binary.LittleEndian
	bytes = frameHeaderBytes + int64(le.Uint32(head[8:]))
	if isLongFrame(head[:]) {
		bytes += int64(min(le.Uint64(head[frameHeaderBytes:]), math.MaxInt64/4))
	}
	return bytes, le.Uint32(head[:]) == frameMagic
}

// needsLongFrame reports whether one of the entries, or their sum, is too long for a frame of version 1.
func needsLongFrame(entries []raft.Entry) bool {
	var sum uint64
	for i := range entries {
		sum += uint64(recordHeaderBytes + entryHeaderBytes + len(entries[i].Data))
		if len(entries[i].Data) > maxShortEntryBytes || sum > math.MaxUint32 {
			return true
		}
	}
	return false
}

// UnpackEntries returns the entries of all packs in data, which follow on each other. Their
// Data is part of data. Damage is a *CorruptError that names the file as path.
func UnpackEntries(path string, data []byte) (entries []raft.Entry, err error) {
	for offset := 0; offset < len(data); {
		first, payload, reason := decodeFrame(data[offset:], packSeed)
		if reason == "" {
			entries, reason = unpack(entries, first, payload)
		}
		if reason != "" {
			return nil, corrupt(path, int64(offset), "%s", reason)
		}
		offset += headBytes(data[offset:]) + len(payload)
	}
	if len(entries) == 0 {
		return nil, corrupt(path, 0, "the file has no entries")
	}
	return entries, nil
}

func unpack(entries []raft.Entry, first uint64, payload []byte) (_ []raft.Entry, reason string) {
	for want := first; len(payload) > 0; want++ {
		r, size, reason := nextRecord(payload)
		switch {
		case reason != "":
			return nil, reason
		case r.kind != recordEntry || r.entry.Index != want:
			return nil, fmt.Sprintf("entry %d is not where it belongs", want)
		}
		if n := len(entries); n > 0 && (entries[n-1].Index+1 != want || entries[n-1].Term > r.entry.Term) {
			return nil, fmt.Sprintf("entry %d of term %d does not follow entry %d of term %d",
				want, r.entry.Term, entries[n-1].Index, entries[n-1].Term)
		}
		entries, payload = append(entries, r.entry), payload[size:]
	}
	return entries, ""
}
