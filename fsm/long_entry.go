package fsm

import (
	"encoding/binary"
	"slices"

	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
	"redoubt/resp"
)

// A long entry of commands goes to the leader in pieces. Each piece is a short entry, and other entries may lie between
// them. Only the leader collects the bytes. The last piece has none: it executes the long entry, with its own index,
// time, seed and origin. Its effects are one entry of any length. No other piece changes a key.
//
// A process sends one long entry at a time, so its boot number identifies the bytes. The leader drops them
// when that process begins another long entry, or sends no piece for maxPieceGapMs.

const (
	// MaxLongEntryBytes limits an entry that is sent in pieces. It has room for a command of 1 GB.
	MaxLongEntryBytes = 1<<30 + 1<<20
	maxPieceGapMs     = 60_000
	// stalledAfterMs: an entry without a piece for so long is probably from a process that has crashed.
	stalledAfterMs = 2000
)

// Piece is a part of a long entry.
type Piece struct {
	ID            uint64 // differs between the long entries of a process
	Offset, Total int    // in bytes of the long entry
	Data          []byte
}

// IsLast reports whether the piece executes the long entry.
func (p Piece) IsLast() bool { return p.Offset == p.Total }

// PieceEntry returns the log entry of a piece. Data comes last, so the caller may append it later.
func PieceEntry(p Piece) []byte {
	entry := append(AppendEntry(nil, nil), tagPiece)
	for _, n := range [...]uint64{p.ID, uint64(p.Offset), uint64(p.Total)} {
		entry = binary.AppendUvarint(entry, n)
	}
	return append(entry, p.Data...)
}

// EntryPiece returns the piece in an entry; ok is false if the entry is not a valid piece.
func EntryPiece(entry []byte) (p Piece, ok bool) {
	if len(entry) <= headerLength || entry[0] != entryVersion || entry[headerLength] != tagPiece {
		return Piece{}, false
	}
	d := wire.Decoder{Rest: entry[headerLength+1:]}
	id, offset, total := d.Uvarint(), d.Uvarint(), d.Uvarint()
	if d.Failed || total > MaxLongEntryBytes || offset > total || uint64(len(d.Rest)) > total-offset {
		return Piece{}, false
	}
	return Piece{id, int(offset), int(total), d.Rest}, true
}

// longEntry is a long entry that was not executed yet.
type longEntry struct {
	boot, id uint64
	total    int
	lastMs   int64  // log time of the newest piece
	data     []byte // only grows, so an open round may share it
}

// takePiece applies a piece. It returns the long entry if that must be executed now.
func (s *executor) takePiece(p Piece) (whole []byte, errText string) {
	e := s.removeLongEntry(s.entry.origin.Boot)
	if p.Offset == 0 {
		if s.LongEntryBytes()+int64(p.Total) > min(s.limits.dataBytes-s.space.Bytes(), s.maxEffectsBytes()) {
			return nil, resp.ErrTooMuchMemory
		}
		if s.exceedsReplies(p.Total) {
			return nil, resp.ErrTooMuchMemory
		}
		e = longEntry{boot: s.entry.origin.Boot, id: p.ID, total: p.Total}
	}
	if e.id != p.ID || e.total != p.Total || len(e.data) != p.Offset {
		return nil, resp.ErrPiecesDropped
	}
	if p.IsLast() {
		if checkCommands(e.data, s.databases()) != nil { // the leader has seen only pieces
			return nil, resp.ErrCommandFailed
		}
		return e.data, ""
	}
	if cap(e.data) < e.total { // one allocation, so that no piece copies all earlier ones
		s.prepareRoom(e.total, true)
		e.data = bigbytes.Append(make([]byte, 0, e.total), e.data)
	}
	e.data, e.lastMs = bigbytes.Append(e.data, p.Data), s.now
	s.longEntries = append(s.longEntries, e)
	return nil, ""
}

// exceedsReplies reports whether maxmemory is too low for a write that replies with this many bytes. So
// one command can pop all that another one has pushed.
func (s *executor) exceedsReplies(bytes int) bool {
	return int64(min(bytes, s.maxReplyBytes)) > s.newMeter().replyBytes
}

// removeLongEntry removes the long entry of a process and returns it. It is zero if there is none.
func (s *state) removeLongEntry(boot uint64) (e longEntry) {
	if i := slices.IndexFunc(s.longEntries, func(e longEntry) bool { return e.boot == boot }); i >= 0 {
		e = s.longEntries[i]
		s.longEntries = slices.Delete(s.longEntries, i, i+1)
	}
	return e
}

// nextDrop returns the log time at which the state drops a long entry that gets no more pieces.
func (s *state) nextDrop() (ms int64, ok bool) {
	if len(s.longEntries) == 0 {
		return 0, false
	}
	return s.longEntries[0].lastMs + maxPieceGapMs, true
}

// dropAbandoned drops the long entries whose next piece is overdue.
func (s *state) dropAbandoned() {
	for ms, ok := s.nextDrop(); ok && ms <= s.now; ms, ok = s.nextDrop() {
		s.longEntries = slices.Delete(s.longEntries, 0, 1)
	}
}

// LongEntryBytes returns the memory of the long entries that were not executed yet. MemoryBytes does not
// include it.
func (s *state) LongEntryBytes() (n int64) {
	for i := range s.longEntries {
		n += int64(s.longEntries[i].total)
	}
	return n
}

// stalledEntryBytes is the part of LongEntryBytes that may stay for long. The others are bytes in flight, and must not
// make a cache evict.
func (s *state) stalledEntryBytes() (n int64) {
	for i := range s.longEntries {
		if e := &s.longEntries[i]; s.now-e.lastMs >= stalledAfterMs {
			n += int64(e.total)
		}
	}
	return n
}
