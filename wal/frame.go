package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"redoubt/internal/bigbytes"
	"redoubt/raft"
)

const (
	frameMagic       = 0x9fd2b3a5
	frameVersion     = 1
	frameHeaderBytes = 24

	recordHardState = 1
	recordEntry     = 2
	recordSnapshot  = 3
	recordLongEntry = 4 // its length has 8 bytes

	recordHeaderBytes     = 5 // type, length
	longRecordHeaderBytes = 9
	entryHeaderBytes      = 17 // index, term, type
	hardStateBytes        = 16 // term, commit; the vote follows
	markBytes             = 16 // index, term; the configuration follows

	// maxShortEntryBytes is the maximum length of Entry.Data in a frame of version 1.
	maxShortEntryBytes = 64 << 20

	maxNodeIDBytes  = 1 << 10
	maxPayloadBytes = maxShortEntryBytes + 1<<20 // the largest such entry, a hard state and a configuration
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frameSeed is the start value of all checksums of frames. It differs between data directories.
// So other bytes that look like a frame, such as a log that a client stored as a value, are
// never accepted as one.
func frameSeed(incarnation uint64) uint32 {
	return crc32.Checksum(binary.LittleEndian.AppendUint64(nil, incarnation), castagnoli)
}

// beginFrame empties dst and reserves room for the header, which sealChain writes.
func beginFrame(dst []byte) []byte {
	return append(dst[:0], make([]byte, frameHeaderBytes)...)
}

// sealChain writes the header of a frame, which may refer to long entries.
func sealChain(c *bigbytes.Chain, seed uint32, seq uint64) {
	if isLongFrame(c.Own) {
		sealLongChain(c, seed, seq)
	} else {
		sealHeader(c, frameVersion, seed, seq)
	}
}

// sealHeader writes the first 24 bytes, which are the same in all versions.
func sealHeader(c *bigbytes.Chain, version byte, seed uint32, seq uint64) {
	le, f := binary.LittleEndian, c.Own
	le.PutUint32(f[0:], frameMagic)
	le.PutUint32(f[8:], uint32(c.Len()-frameHeaderBytes))
	f[12] = version
	f[13] = 0
	le.PutUint64(f[16:], seq)
	le.PutUint16(f[14:], headerCheck(f, seed))
	le.PutUint32(f[4:], c.Checksum(seed, castagnoli, 8))
}

// headerCheck is a checksum of length and sequence number only. A search for frames in damaged
// bytes can reject a wrong length without computing the checksum of that many bytes.
func headerCheck(f []byte, seed uint32) uint16 {
	c := crc32.Update(seed, castagnoli, f[8:14])
	return uint16(crc32.Update(c, castagnoli, f[16:24]))
}

// decodeFrame decodes the frame at the start of b. records is the part of b after headBytes. If there is no
// intact frame, reason says why.
func decodeFrame(b []byte, seed uint32) (seq uint64, records []byte, reason string) {
	seq, records, reason = decodeHead(b, seed)
	if reason == "" && isLongFrame(b) {
		records, reason = longRecords(b, seed)
	}
	return seq, records, reason
}

// decodeHead decodes what all versions have in common: the header and the payload that it announces.
func decodeHead(b []byte, seed uint32) (seq uint64, payload []byte, reason string) {
	le := binary.LittleEndian
	switch {
	case len(b) < frameHeaderBytes:
		return 0, nil, "frame header cut short"
	case le.Uint32(b) != frameMagic:
		return 0, nil, "no frame magic"
	case le.Uint16(b[14:]) != headerCheck(b, seed):
		return 0, nil, "frame header check failed"
	}
	n := le.Uint32(b[8:])
	if uint64(n) > uint64(len(b)-frameHeaderBytes) {
		return 0, nil, "frame cut short"
	}
	end := frameHeaderBytes + int(n)
	if le.Uint32(b[4:]) != bigbytes.Checksum(seed, castagnoli, b[8:end]) {
		return 0, nil, "frame checksum failed"
	}
	if isLongFrame(b) && end != longHeadBytes {
		return 0, nil, "head of a long frame has a wrong length"
	}
	return le.Uint64(b[16:]), b[frameHeaderBytes:end:end], ""
}

// findFrame searches b for an intact frame with a sequence number of at least seq.
func findFrame(b []byte, seed uint32, seq uint64) (offset int, found uint64, ok bool) {
	magic := binary.LittleEndian.AppendUint32(nil, frameMagic)
	for at := 0; ; at++ {
		i := bytes.Index(b[at:], magic)
		if i < 0 {
			return 0, 0, false
		}
		at += i
		if s, _, reason := decodeFrame(b[at:], seed); reason == "" && s >= seq {
			return at, s, true
		}
	}
}

// beginRecord appends the header of a record.
func beginRecord(dst []byte, kind byte, bodyBytes int) []byte {
	return binary.LittleEndian.AppendUint32(append(dst, kind), uint32(bodyBytes))
}

func appendHardState(dst []byte, h raft.HardState) []byte {
	dst = beginRecord(dst, recordHardState, hardStateBytes+len(h.Vote))
	dst = binary.LittleEndian.AppendUint64(dst, h.Term)
	dst = binary.LittleEndian.AppendUint64(dst, h.Commit)
	return append(dst, h.Vote...)
}

// appendEntryHead appends the record of an entry without the data.
func appendEntryHead(dst []byte, e *raft.Entry, isLong bool) []byte {
	if bodyBytes := entryHeaderBytes + len(e.Data); isLong {
		dst = binary.LittleEndian.AppendUint64(append(dst, recordLongEntry), uint64(bodyBytes))
	} else {
		dst = beginRecord(dst, recordEntry, bodyBytes)
	}
	dst = binary.LittleEndian.AppendUint64(dst, e.Index)
	dst = binary.LittleEndian.AppendUint64(dst, e.Term)
	return append(dst, byte(e.Type))
}

func appendMark(dst []byte, m *raft.SnapshotMeta) []byte {
	config := m.Config.Append(nil)
	dst = beginRecord(dst, recordSnapshot, markBytes+len(config))
	dst = binary.LittleEndian.AppendUint64(dst, m.Index)
	dst = binary.LittleEndian.AppendUint64(dst, m.Term)
	return append(dst, config...)
}

// record is a decoded record. kind says which field is valid. It is recordEntry for a long entry too.
type record struct {
	kind      byte
	hardState raft.HardState
	entry     raft.Entry // Data is a part of the payload
	mark      raft.SnapshotMeta
}

// nextRecord decodes the record at the start of p and returns its size.
func nextRecord(p []byte) (r record, size int, reason string) {
	if len(p) < recordHeaderBytes {
		return r, 0, "record header cut short"
	}
	le := binary.LittleEndian
	r.kind = p[0]
	n, start := uint64(le.Uint32(p[1:])), recordHeaderBytes
	if r.kind == recordLongEntry {
		if len(p) < longRecordHeaderBytes {
			return r, 0, "record header cut short"
		}
		n, start = le.Uint64(p[1:]), longRecordHeaderBytes
	}
	if n > uint64(len(p)-start) {
		return r, 0, "record cut short"
	}
	size = start + int(n)
	b := p[start:size:size]
	switch r.kind {
	case recordHardState:
		if len(b) < hardStateBytes || len(b) > hardStateBytes+maxNodeIDBytes {
			return r, 0, "hard state has a wrong length"
		}
		r.hardState = raft.HardState{Term: le.Uint64(b), Commit: le.Uint64(b[8:]), Vote: raft.NodeID(b[16:])}
	case recordEntry, recordLongEntry:
		if len(b) < entryHeaderBytes || r.kind == recordEntry && len(b) > entryHeaderBytes+maxShortEntryBytes {
			return r, 0, "entry has a wrong length"
		}
		r.kind = recordEntry
		r.entry = raft.Entry{Index: le.Uint64(b), Term: le.Uint64(b[8:]), Type: raft.EntryType(b[16])}
		if len(b) > entryHeaderBytes {
			r.entry.Data = b[entryHeaderBytes:]
		}
	case recordSnapshot:
		if len(b) < markBytes {
			return r, 0, "snapshot mark has a wrong length"
		}
		config, err := raft.DecodeConfiguration(b[markBytes:])
		if err != nil {
			return r, 0, "snapshot mark: " + err.Error()
		}
		r.mark = raft.SnapshotMeta{Index: le.Uint64(b), Term: le.Uint64(b[8:]), Config: config}
	default:
		return r, 0, "unknown record type"
	}
	return r, size, ""
}
