package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"

	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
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
func optionalNumbers(m *Message) [26]*uint64 {
	return [...]*uint64{
		0:  &m.MaxMemory,
		1:  &m.Level,
		2:  &m.Waiting,
		3:  &m.Unready,
		4:  &m.DelayMs,
		5:  &m.Versions.Own.Run,
		6:  &m.Versions.Own.Writes,
		7:  &m.Versions.Base.Run,
		8:  &m.Versions.Base.Writes,
		9:  &m.Versions.Seen.Run,
		10: &m.Versions.Seen.Writes,
		11: &m.ClockMs,
		12: &m.PromiseMicros,
		13: &m.retired,
		14: &m.MaxPinned,
		15: &m.MaxOnDisk,
		16: &m.DiscardedUpTo,
		17: &m.StuckAt,
		18: &m.MaxAfterDiscard,
		19: &m.Windows[0],
		20: &m.Windows[1],
		21: &m.Windows[2],
		22: &m.Windows[3],
		23: &m.Durable,
		24: &m.Marks,
		25: &m.SlowFromNs,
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

// addMessage encodes m in the format of doc.go. It leaves out From, To and Incarnation, because
// the handshake has proven them for the connection. c refers to the data of long entries.
func addMessage(c *bigbytes.Chain, m *Message) {
	c.Own = appendHeader(c.Own, m)
	for i := range m.Entries {
		addEntry(c, &m.Entries[i])
	}
	for _, data := range m.Replica.Data {
		addEntry(c, &raft.Entry{Data: data})
	}
}

// appendMessage is addMessage for a slice.
func appendMessage(dst []byte, m *Message) []byte {
	c := bigbytes.Chain{Own: dst}
	addMessage(&c, m)
	return c.Joined()
}

func appendHeader(dst []byte, m *Message) []byte {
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
		dst = binary.AppendUvarint(dst, s.Index)
		dst = binary.AppendUvarint(dst, s.Term)
		dst = wire.AppendSized(dst, s.Config.Append(nil))
	}
	dst = binary.AppendUvarint(dst, uint64(m.entryCount()))
	return appendCRC(dst, start)
}

func addEntry(c *bigbytes.Chain, e *raft.Entry) {
	start := c.Len()
	head := binary.AppendUvarint(append(c.Own, byte(e.Type)), e.Index)
	head = binary.AppendUvarint(head, e.Term)
	c.Own = binary.AppendUvarint(head, uint64(len(e.Data)))
	c.Append(e.Data)
	c.Own = binary.LittleEndian.AppendUint32(c.Own, c.Checksum(0, castagnoli, start))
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
	case MsgForward, MsgForwardReply, MsgChange, MsgChangeReply, MsgHashes, MsgVersions, MsgRPCRequest, MsgRPCResponse,
		MsgRejoin, MsgRejoinReply, MsgAccesses:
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
	d := wire.Decoder{Rest: b}
	if version := d.Byte(); version != codecVersion {
		return m, fmt.Errorf("%w: format version %d", errMalformed, version)
	}
	typ, flags := d.Byte(), d.Uvarint()
	m.LowDisk = flags&flagLowDisk != 0
	m.setType(typ, flags&flagReject != 0, flags&flagForce != 0)
	if g := d.Uvarint(); g != group {
		return m, fmt.Errorf("%w: group %d", errMalformed, g)
	}
	for _, v := range numbers(&m) {
		*v = d.Uvarint()
	}
	optional := flags / flagOptional
	for _, v := range optionalNumbers(&m) {
		if optional&1 != 0 {
			*v = d.Uvarint()
		}
		optional >>= 1
	}
	for range bits.OnesCount64(optional) { // numbers of later versions
		d.Uvarint()
	}
	var config []byte
	if flags&flagSnapshot != 0 {
		m.Snapshot = &raft.SnapshotMeta{Index: d.Uvarint(), Term: d.Uvarint()}
		config = d.Sized()
	}
	count := d.Uvarint()
	if !checkCRC(&d, b) {
		return m, fmt.Errorf("%w: header cut short or damaged", errMalformed)
	}
	if m.Snapshot != nil {
		c, err := raft.DecodeConfiguration(config)
		if err != nil {
			return m, fmt.Errorf("%w: snapshot configuration: %w", errMalformed, err)
		}
		m.Snapshot.Config = c
	}
	if count > maxEntries || count > uint64(len(d.Rest))/minEntryBytes {
		return m, fmt.Errorf("%w: %d entries in %d bytes", errMalformed, count, len(d.Rest))
	}
	if err := decodeEntries(&d, &m, int(count)); err != nil {
		return m, err
	}
	if len(d.Rest) > 0 {
		return m, fmt.Errorf("%w: %d bytes after the last entry", errMalformed, len(d.Rest))
	}
	return m, nil
}

// decodeEntries decodes Entries, or Replica.Data.
func decodeEntries(d *wire.Decoder, m *Message, count int) error {
	switch {
	case count == 0:
		return nil
	case m.Replica.Type != 0:
		m.Replica.Data = make([][]byte, count)
	default:
		m.Entries = make([]raft.Entry, count)
	}
	for i := range count {
		start := d.Rest
		e := raft.Entry{Type: raft.EntryType(d.Byte()), Index: d.Uvarint(), Term: d.Uvarint()}
		if data := d.Sized(); len(data) > 0 {
			e.Data = data
		}
		if !checkCRC(d, start) {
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

// checkCRC reads a checksum and compares it with that of the bytes before it. start is d.Rest at the
// first of them.
func checkCRC(d *wire.Decoder, start []byte) bool {
	covered := start[:len(start)-len(d.Rest)]
	sum := d.Bytes(crcBytes)
	return !d.Failed && binary.LittleEndian.Uint32(sum) == bigbytes.Checksum(0, castagnoli, covered)
}
