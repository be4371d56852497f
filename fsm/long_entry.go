package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
	"redoubt/resp"
)

// A long entry may go through the log in pieces. Each piece is a short entry, and other
// entries may lie between them. The state collects the bytes. The last piece has none: it executes the
// long entry, with its own index, time, seed and origin. No other piece changes a key.
//
// From LevelEffects on, only the leader has the bytes. The effects of the last piece are one entry of any length.
//
// A process sends one long entry at a time, so its boot number identifies the bytes. The state drops them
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
	NeedsTrial    bool // only for the last piece: IsTrialEntry is true for the long entry, and so for this piece
}

// IsLast reports whether the piece executes the long entry.
func (p Piece) IsLast() bool { return p.Offset == p.Total }

// PieceEntry returns the log entry of a piece. Data comes last, so the caller may append it later.
func PieceEntry(p Piece) []byte {
	entry := AppendEntry(nil, nil)
	if p.NeedsTrial {
		entry = append(entry, tagTrial)
	}
	entry = append(entry, tagPiece)
	for _, n := range [...]uint64{p.ID, uint64(p.Offset), uint64(p.Total)} {
		entry = binary.AppendUvarint(entry, n)
	}
	return append(entry, p.Data...)
}

// EntryPiece returns the piece in an entry; ok is false if the entry is not a valid piece.
func EntryPiece(entry []byte) (p Piece, ok bool) {
	if len(entry) <= headerLength || entry[0] != entryVersion {
		return Piece{}, false
	}
	rest, needsTrial := bytes.CutPrefix(entry[headerLength:], []byte{tagTrial})
	if len(rest) == 0 || rest[0] != tagPiece {
		return Piece{}, false
	}
	d := wire.Decoder{Rest: rest[1:]}
	id, offset, total := d.Uvarint(), d.Uvarint(), d.Uvarint()
	if d.Failed || total > MaxLongEntryBytes || offset > total || uint64(len(d.Rest)) > total-offset {
		return Piece{}, false
	}
	return Piece{id, int(offset), int(total), d.Rest, needsTrial}, !needsTrial || offset == total
}

// longEntry is a long entry that was not executed yet.
type longEntry struct {
	boot, id uint64
	total    int
	lastMs   int64  // log time of the newest piece
	data     []byte // only grows, so a view may share it
	crc      uint32 // of data
}

// Write appends bytes.
func (e *longEntry) Write(b []byte) (int, error) {
	e.data, e.crc = bigbytes.Append(e.data, b), crc32.Update(e.crc, crc32.IEEETable, b)
	return len(b), nil
}

// takePiece applies a piece. It returns the long entry if that must be executed now.
func (s *executor) takePiece(p Piece) (whole []byte, errText string) {
	e := s.removeLongEntry(s.entry.origin.Boot)
	if p.Offset == 0 {
		if m := s.newMeter(); s.LongEntryBytes()+int64(p.Total) > m.spareBytes() {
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
		isValid := checkCommands(e.data, s.databases()) == nil && IsTrialEntry(e.data) == p.NeedsTrial
		if !isValid { // the leader has seen only pieces
			return nil, resp.ErrCommandFailed
		}
		return e.data, ""
	}
	if cap(e.data) < e.total { // one allocation, so that no piece copies all earlier ones
		s.prepareRoom(e.total, true)
		e.data = bigbytes.Append(make([]byte, 0, e.total), e.data)
	}
	_, _ = e.Write(p.Data) // it never fails
	e.lastMs = s.now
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

// numbers returns what describes e in the hash and in a snapshot.
func (e *longEntry) numbers() [5]uint64 {
	return [...]uint64{e.boot, e.id, uint64(e.total), uint64(e.lastMs), uint64(e.crc)}
}

func (s *state) storesLongEntries() bool {
	return s.level >= levelLongEntries && s.level < LevelEffects
}

// longEntriesImage returns the long entries as a snapshot has them. It does not copy their bytes.
func (s *state) longEntriesImage() [][]byte {
	if !s.storesLongEntries() {
		return nil
	}
	parts := [][]byte{binary.LittleEndian.AppendUint64(nil, uint64(len(s.longEntries)))}
	for _, e := range s.longEntries {
		var head []byte
		for _, n := range e.numbers() {
			head = binary.LittleEndian.AppendUint64(head, n)
		}
		parts = append(parts, binary.LittleEndian.AppendUint64(head, uint64(len(e.data))), e.data)
	}
	return parts
}

// readLongEntries reads the format of longEntriesImage.
func (s *state) readLongEntries(in io.Reader) (err error) {
	var count uint64
	if s.storesLongEntries() {
		err = binary.Read(in, binary.LittleEndian, &count)
	}
	for ; count > 0 && err == nil; count-- {
		var n struct{ Boot, ID, Total, LastMs, CRC, Length uint64 }
		if err = binary.Read(in, binary.LittleEndian, &n); err != nil {
			return err
		}
		e := longEntry{boot: n.Boot, id: n.ID, total: int(n.Total), lastMs: int64(n.LastMs)}
		if _, err = io.CopyN(&e, in, int64(min(n.Length, MaxLongEntryBytes))); err != nil {
			return err
		}
		if n.Total > MaxLongEntryBytes || n.Length > n.Total || uint64(e.crc) != n.CRC {
			return errors.New("the pieces of a long entry are damaged")
		}
		s.longEntries = append(s.longEntries, e)
	}
	return err
}
