package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"

	"redoubt/pieces"
	"redoubt/raft"
)

const (
	codecVersion = 1
	// group is the number of the Raft group. There is only one today. Later versions can have
	// several on one connection.
	group = 0

	flagReject   = 1 << 0
	flagForce    = 1 << 1 // in a MsgReadIndex: NeedsClock
	flagSnapshot = 1 << 2
	flagLowDisk  = 1 << 3
	// flagOptional is the flag of the first of optionalNumbers. All higher flags announce a number, too.
	flagOptional = 1 << 4

	crcBytes = 4
	// minEntryBytes is the size of an entry without data: type, three one-byte numbers, crc.
	minEntryBytes = 4 + crcBytes
	// maxEntries limits the memory that a small message can use. An Entry in memory is six times as
	// large as the shortest one in a message.
	maxEntries = 1 << 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errMalformed is wrapped by all errors of decodeMessage.
var errMalformed = errors.New("malformed message")

// optionalNumbers returns the numbers that are sent only if they are not 0, in the order of their
// flags. Add a new one at the end. Older versions skip it.
func optionalNumbers(m *Message) []*uint64 {
	return []*uint64{
		&m.MaxMemory,
		&m.Level,
		&m.Waiting,
		&m.Unready,
		&m.DelayMs,
		&m.Versions.Own.Run, &m.Versions.Own.Writes,
		&m.Versions.Base.Run, &m.Versions.Base.Writes,
		&m.Versions.Seen.Run, &m.Versions.Seen.Writes,
		&m.ClockMs,
	}
}

// flags returns the flags of the format.
func (m *Message) flags() uint64 {
	var flags uint64
	if m.Reject || m.Replica.Reject {
		flags |= flagReject
	}
	if m.Force || m.NeedsClock {
		flags |= flagForce
	}
	if m.Snapshot != nil {
		flags |= flagSnapshot
	}
	if m.LowDisk {
		flags |= flagLowDisk
	}
	for i, v := range optionalNumbers(m) {
		if *v != 0 {
			flags |= flagOptional << i
		}
	}
	return flags
}

// appendMessage encodes m in the format of doc.go. It leaves out From, To and Incarnation, because
// the handshake has proven them for the connection.
func appendMessage(dst []byte, m *Message) []byte {
	start := len(dst)
	dst = binary.AppendUvarint(append(dst, codecVersion, m.typeNumber()), m.flags())
	dst = binary.AppendUvarint(dst, group)
	for _, v := range numbers(m) {
		dst = binary.AppendUvarint(dst, *v)
	}
	for _, v := range optionalNumbers(m) {
		if *v != 0 {
			dst = binary.AppendUvarint(dst, *v)
		}
	}
	if s := m.Snapshot; s != nil {
		config := s.Config.Append(nil)
		dst = binary.AppendUvarint(dst, s.Index)
		dst = binary.AppendUvarint(dst, s.Term)
		dst = binary.AppendUvarint(dst, uint64(len(config)))
		dst = append(dst, config...)
	}
	dst = binary.AppendUvarint(dst, uint64(m.entryCount()))
	dst = appendCRC(dst, start)
	for i := range m.Entries {
		dst = appendEntry(dst, &m.Entries[i])
	}
	for _, data := range m.Replica.Data {
		dst = appendEntry(dst, &raft.Entry{Data: data})
	}
	return dst
}

func appendEntry(dst []byte, e *raft.Entry) []byte {
	start := len(dst)
	dst = append(dst, byte(e.Type))
	dst = binary.AppendUvarint(dst, e.Index)
	dst = binary.AppendUvarint(dst, e.Term)
	dst = binary.AppendUvarint(dst, uint64(len(e.Data)))
	dst = pieces.Append(dst, e.Data)
	return appendCRC(dst, start)
}

// messageSize returns the exact size of an encoded message. RESP needs the length first, and the
// queues have a limit in bytes.
func messageSize(m *Message) int {
	n := 2 + uvarintSize(m.flags()) + uvarintSize(group) + uvarintSize(uint64(m.entryCount())) + crcBytes
	for _, v := range numbers(m) {
		n += uvarintSize(*v)
	}
	for _, v := range optionalNumbers(m) {
		if *v != 0 {
			n += uvarintSize(*v)
		}
	}
	if s := m.Snapshot; s != nil {
		config := len(s.Config.Append(nil))
		n += uvarintSize(s.Index) + uvarintSize(s.Term) + uvarintSize(uint64(config)) + config
	}
	for i := range m.Entries {
		n += entrySize(&m.Entries[i])
	}
	for _, data := range m.Replica.Data {
		n += entrySize(&raft.Entry{Data: data})
	}
	return n
}

func entrySize(e *raft.Entry) int {
	return 1 + uvarintSize(e.Index) + uvarintSize(e.Term) + uvarintSize(uint64(len(e.Data))) + len(e.Data) + crcBytes
}

// typeNumber returns the type as the format has it.
func (m *Message) typeNumber() byte {
	if m.Replica.Type != 0 {
		return byte(m.Replica.Type)
	}
	return byte(m.Type)
}

// setType sets the type, and the fields for the two flags whose meaning depends on it.
func (m *Message) setType(number byte, reject, force bool) {
	switch t := ReplicaMessageType(number); t {
	case MsgForward, MsgForwardReply, MsgChange, MsgChangeReply, MsgHashes, MsgVersions, MsgQuestion, MsgAnswer:
		m.Replica.Type, m.Replica.Reject = t, reject
		return
	}
	m.Type, m.Reject = raft.MessageType(number), reject
	if m.Type == raft.MsgReadIndex {
		m.NeedsClock = force
	} else {
		m.Force = force
	}
}

// entryCount returns the number of entries in the format.
func (m *Message) entryCount() int { return len(m.Entries) + len(m.Replica.Data) }

// numbers returns the plain numbers of a message in the order of the format. Round, Nonce and
// Boot share a place, because no type has two of them.
func numbers(m *Message) [7]*uint64 {
	round, index, id := &m.Nonce, &m.Index, &m.ID
	switch m.Type {
	case 0:
		round, index, id = &m.Replica.Boot, &m.Replica.Result, &m.Replica.ID
	case raft.MsgAppend, raft.MsgAppendReply, raft.MsgHeartbeat, raft.MsgHeartbeatReply:
		round = &m.Round
	}
	return [...]*uint64{&m.Term, &m.LogIndex, &m.LogTerm, &m.Commit, round, index, id}
}

func uvarintSize(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }

func appendCRC(dst []byte, start int) []byte {
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// decodeMessage decodes a message. The data of its entries are slices of b, which then belongs to
// the message. Each length is checked against the remaining bytes before it is used.
func decodeMessage(b []byte) (Message, error) {
	var m Message
	d := decoder{b: b}
	if version := d.byte(); version != codecVersion {
		return m, fmt.Errorf("%w: format version %d", errMalformed, version)
	}
	typ, flags := d.byte(), d.uvarint()
	m.LowDisk = flags&flagLowDisk != 0
	m.setType(typ, flags&flagReject != 0, flags&flagForce != 0)
	if g := d.uvarint(); g != group {
		return m, fmt.Errorf("%w: group %d", errMalformed, g)
	}
	for _, v := range numbers(&m) {
		*v = d.uvarint()
	}
	optional := flags / flagOptional
	for _, v := range optionalNumbers(&m) {
		if optional&1 != 0 {
			*v = d.uvarint()
		}
		optional >>= 1
	}
	for range bits.OnesCount64(optional) { // numbers of later versions
		d.uvarint()
	}
	var config []byte
	if flags&flagSnapshot != 0 {
		m.Snapshot = &raft.SnapshotMeta{Index: d.uvarint(), Term: d.uvarint()}
		config = d.bytes(d.uvarint())
	}
	count := d.uvarint()
	d.crc(0)
	if d.failed {
		return m, fmt.Errorf("%w: header cut short or damaged", errMalformed)
	}
	if m.Snapshot != nil {
		c, err := raft.DecodeConfiguration(config)
		if err != nil {
			return m, fmt.Errorf("%w: snapshot configuration: %w", errMalformed, err)
		}
		m.Snapshot.Config = c
	}
	if count > maxEntries || count > uint64(len(b)-d.off)/minEntryBytes {
		return m, fmt.Errorf("%w: %d entries in %d bytes", errMalformed, count, len(b)-d.off)
	}
	if err := d.entries(&m, int(count)); err != nil {
		return m, err
	}
	if d.off != len(b) {
		return m, fmt.Errorf("%w: %d bytes after the last entry", errMalformed, len(b)-d.off)
	}
	return m, nil
}

// entries decodes Entries, or Replica.Data.
func (d *decoder) entries(m *Message, count int) error {
	switch {
	case count == 0:
		return nil
	case m.Replica.Type != 0:
		m.Replica.Data = make([][]byte, count)
	default:
		m.Entries = make([]raft.Entry, count)
	}
	for i := range count {
		e := d.entry()
		if d.failed {
			return fmt.Errorf("%w: entry %d of %d cut short or damaged", errMalformed, i, count)
		}
		if m.Replica.Type != 0 {
			m.Replica.Data[i] = e.Data
		} else {
			m.Entries[i] = e
		}
	}
	return nil
}

func (d *decoder) entry() (e raft.Entry) {
	start := d.off
	e.Type = raft.EntryType(d.byte())
	e.Index = d.uvarint()
	e.Term = d.uvarint()
	e.Data = d.bytes(d.uvarint())
	d.crc(start)
	return e
}

// decoder reads b from the beginning. After an error it returns zeros, so the caller checks only
// once per section.
type decoder struct {
	b      []byte
	off    int
	failed bool
}

func (d *decoder) byte() byte {
	if d.failed || d.off == len(d.b) {
		d.failed = true
		return 0
	}
	d.off++
	return d.b[d.off-1]
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b[d.off:])
	if d.failed || n <= 0 {
		d.failed = true
		return 0
	}
	d.off += n
	return v
}

// bytes returns the next n bytes without copying them, or nil if n is 0. Their capacity ends there,
// so appending to the data of one entry cannot change the next entry.
func (d *decoder) bytes(n uint64) []byte {
	if d.failed || n > uint64(len(d.b)-d.off) {
		d.failed = true
		return nil
	}
	if n == 0 {
		return nil
	}
	end := d.off + int(n)
	p := d.b[d.off:end:end]
	d.off = end
	return p
}

// crc reads a checksum and compares it with the checksum of the bytes from start on.
func (d *decoder) crc(start int) {
	end := d.off
	p := d.bytes(crcBytes)
	if d.failed || binary.LittleEndian.Uint32(p) != crc32.Checksum(d.b[start:end], castagnoli) {
		d.failed = true
	}
}
