package peer

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"pgregory.net/rapid"

	"redoubt/internal/wire"
	"redoubt/raft"
)

var messageTypes = []raft.MessageType{
	raft.MsgPreVote, raft.MsgPreVoteReply, raft.MsgVote, raft.MsgVoteReply, raft.MsgAppend, raft.MsgAppendReply,
	raft.MsgHeartbeat, raft.MsgHeartbeatReply, raft.MsgTimeoutNow, raft.MsgReadIndex, raft.MsgReadIndexReply,
	raft.MsgSnapshot, raft.MsgRemoved,
}

var replicaMessageTypes = []ReplicaMessageType{
	MsgForward, MsgForwardReply, MsgChange, MsgChangeReply, MsgHashes, MsgRPCRequest, MsgRPCResponse,
	MsgRejoin, MsgRejoinReply,
}

// drawMessage draws a message of any type, with all fields that this type can have in the format.
func drawMessage(t *rapid.T) Message {
	m := Message{
		Message: raft.Message{
			Term: rapid.Uint64().Draw(t, "term"), LogIndex: rapid.Uint64().Draw(t, "logIndex"),
			LogTerm: rapid.Uint64().Draw(t, "logTerm"), Commit: rapid.Uint64().Draw(t, "commit"),
			LowDisk: rapid.Bool().Draw(t, "lowDisk"),
		},
	}
	for _, v := range optionalNumbers(&m) {
		*v = rapid.Uint64().Draw(t, "optional")
	}
	count := rapid.IntRange(0, 5).Draw(t, "entries")
	data := func() []byte {
		if b := rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "data"); len(b) > 0 {
			return b
		}
		return nil
	}
	if rapid.Bool().Draw(t, "replica") {
		m.Replica = ReplicaMessage{
			Type: rapid.SampledFrom(replicaMessageTypes).Draw(t, "type"), Boot: rapid.Uint64().Draw(t, "boot"),
			ID: rapid.Uint64().Draw(t, "id"), Reject: rapid.Bool().Draw(t, "reject"), Result: rapid.Uint64().Draw(t, "result"),
		}
		for range count {
			m.Replica.Data = append(m.Replica.Data, data())
		}
		return m
	}
	m.Type = rapid.SampledFrom(messageTypes).Draw(t, "type")
	m.Index, m.ID, m.Reject = rapid.Uint64().Draw(t, "index"), rapid.Uint64().Draw(t, "id"), rapid.Bool().Draw(t, "reject")
	number, flag := rapid.Uint64().Draw(t, "round or nonce"), rapid.Bool().Draw(t, "force or needsClock")
	switch m.Type {
	case raft.MsgAppend, raft.MsgAppendReply, raft.MsgHeartbeat, raft.MsgHeartbeatReply:
		m.Round, m.Force = number, flag
	case raft.MsgReadIndex:
		m.Nonce, m.NeedsClock = number, flag
	default:
		m.Nonce, m.Force = number, flag
	}
	for range count {
		m.Entries = append(m.Entries, raft.Entry{
			Index: rapid.Uint64().Draw(t, "index"), Term: rapid.Uint64().Draw(t, "term"),
			Type: raft.EntryType(rapid.Byte().Draw(t, "type")), Data: data(),
		})
	}
	if m.Type == raft.MsgSnapshot {
		m.Snapshot = &raft.SnapshotMeta{
			Index: rapid.Uint64().Draw(t, "snapshotIndex"), Term: rapid.Uint64().Draw(t, "snapshotTerm"),
			Config: testConfiguration(),
		}
	}
	return m
}

func testConfiguration() raft.Configuration {
	return raft.Configuration{
		Members: []raft.Member{
			{ID: "n1", Role: raft.Voter, Addr: "127.0.0.1:7001", PeerAddr: "127.0.0.1:17001", Incarnation: 11},
			{ID: "n2", Role: raft.Learner, Addr: "127.0.0.1:7002", PeerAddr: "127.0.0.1:17002"},
		},
		Removed: []raft.NodeID{"n0"},
	}
}

func TestCodecRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := drawMessage(t)
		b := appendMessage([]byte("before"), &m)
		b = b[len("before"):]
		if len(b) != messageSize(&m) {
			t.Fatalf("encoded to %d bytes, messageSize says %d", len(b), messageSize(&m))
		}
		got, err := decodeMessage(b)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, m) {
			t.Fatalf("got  %+v\nwant %+v", got, m)
		}
	})
}

func TestDecodeFindsEveryDamage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := drawMessage(t)
		b := appendMessage(nil, &m)
		bit := rapid.IntRange(0, 8*len(b)-1).Draw(t, "bit")
		flipped := slices.Clone(b)
		flipped[bit/8] ^= 1 << (bit % 8)
		if got, err := decodeMessage(flipped); err == nil {
			t.Fatalf("bit %d of %x flipped and still %+v", bit, b, got)
		}
		if _, err := decodeMessage(b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")]); err == nil {
			t.Fatal("a truncated message was accepted")
		}
		if _, err := decodeMessage(append(slices.Clone(b), 0)); err == nil {
			t.Fatal("an extra byte after the message was accepted")
		}
	})
}

// TestGoldenBytes pins the format, because nodes of two releases exchange messages during an
// upgrade. A change of these bytes needs a new codecVersion.
func TestGoldenBytes(t *testing.T) {
	t.Parallel()
	m := Message{Message: raft.Message{
		Type: raft.MsgAppend, From: "n1", To: "n2", Incarnation: 9, Term: 7, LogIndex: 300, LogTerm: 6, Commit: 299,
		Round: 1, Index: 2, ID: 3, Reject: true, Force: true,
		Entries: []raft.Entry{{Index: 301, Term: 7, Type: raft.EntryCommand, Data: []byte("abc")}, {Index: 302, Term: 7, Type: raft.EntryNoOp}},
	}}
	const golden = "" +
		"01" + "05" + "03" + "00" + // version, type, flags, group
		"07" + "ac02" + "06" + "ab02" + "01" + "02" + "03" + "02" + // numbers, count
		"6cb1d0ce" + // crc
		"01" + "ad02" + "07" + "03" + "616263" + "dded18c9" +
		"02" + "ae02" + "07" + "00" + "059ed6b7"
	got := hex.EncodeToString(appendMessage(nil, &m))
	if got != golden {
		t.Errorf("got  %s\nwant %s", got, golden)
	}
}

// Some numbers and flags have a different meaning for each type, but the same position in the
// format.
func TestGoldenBytesOfTypes(t *testing.T) {
	t.Parallel()
	for golden, m := range map[string]Message{
		"0103020007ac020600010000006ea7690d":         {Message: raft.Message{Type: raft.MsgVote, Term: 7, LogIndex: 300, LogTerm: 6, Nonce: 1, Force: true}},
		"0108780007000000010000ac020203000f6645d9":   {Message: raft.Message{Type: raft.MsgHeartbeatReply, Term: 7, Round: 1, LowDisk: true}, MaxMemory: 300, Level: 2, Waiting: 3},
		"010a020007000000010203004149f452":           {Message: raft.Message{Type: raft.MsgReadIndex, Term: 7, Nonce: 1, Index: 2, ID: 3}, NeedsClock: true},
		"01088080040007000000010000a08d060014bff999": {Message: raft.Message{Type: raft.MsgHeartbeatReply, Term: 7, Round: 1, PromiseMicros: 100_000}},
		"010f00000700000000000000f15d17a6":           {Message: raft.Message{Type: raft.MsgRemoved, Term: 7}},
		"010d2000070000000000000202d13a624c00000003616263997f338f00000001643fea8cf0": {
			Message: raft.Message{Term: 7}, Replica: ReplicaMessage{Type: MsgForward, Data: [][]byte{[]byte("abc"), []byte("d")}}, Level: 2,
		},
		"010e01000000000001020300bd84a4a6": {Replica: ReplicaMessage{Type: MsgForwardReply, Boot: 1, ID: 3, Result: 2, Reject: true}},
		"011000000700000001000301225811a600000003616263997f338f": {
			Message: raft.Message{Term: 7}, Replica: ReplicaMessage{Type: MsgChange, Boot: 1, ID: 3, Data: [][]byte{[]byte("abc")}},
		},
		"011100000700000001020300ed7e648c": {Message: raft.Message{Term: 7}, Replica: ReplicaMessage{Type: MsgChangeReply, Boot: 1, ID: 3, Result: 2}},
	} {
		b := appendMessage(nil, &m)
		if got := hex.EncodeToString(b); got != golden {
			t.Errorf("%+v\ngot  %s\nwant %s", m, got, golden)
		}
		if got, err := decodeMessage(b); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%s\ngot  %+v, %v\nwant %+v", golden, got, err, m)
		}
	}
}

// A later version may add numbers, each with its own flag. This version skips them.
func TestDecodeWithFlagsOfALaterVersion(t *testing.T) {
	t.Parallel()
	b := []byte{codecVersion, byte(raft.MsgHeartbeat)}
	b = binary.AppendUvarint(b, 32|1<<40|1<<60)
	b = append(b, group, 1, 2, 3, 4, 5, 6, 7)
	b = append(b, 8)      // Level
	b = append(b, 99, 99) // a number that this version does not know
	b = appendCRC(append(b, 0), 0)
	want := Message{Message: raft.Message{Type: raft.MsgHeartbeat, Term: 1, LogIndex: 2, LogTerm: 3, Commit: 4, Round: 5, Index: 6, ID: 7}, Level: 8}
	if got, err := decodeMessage(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestDecodeSharesTheBufferButNotTheCapacity(t *testing.T) {
	t.Parallel()
	m := Message{Replica: ReplicaMessage{Type: MsgForward, Data: [][]byte{[]byte("first"), []byte("second")}}}
	b := appendMessage(nil, &m)
	got, err := decodeMessage(b)
	if err != nil {
		t.Fatal(err)
	}
	b[bytes.Index(b, []byte("first"))] = 'F'
	if string(got.Replica.Data[0]) != "First" {
		t.Error("Data was copied")
	}
	_ = append(got.Replica.Data[0], "overwritten"...)
	if string(got.Replica.Data[1]) != "second" {
		t.Error("appending to one entry changed the next one")
	}
}

func TestCodecAllocations(t *testing.T) {
	m := Message{Message: raft.Message{Type: raft.MsgAppend, Entries: make([]raft.Entry, 100)}}
	for i := range m.Entries {
		m.Entries[i] = raft.Entry{Index: uint64(i), Term: 1, Type: raft.EntryCommand, Data: make([]byte, 100)}
	}
	b := appendMessage(nil, &m)
	if n := testing.AllocsPerRun(100, func() { messageSize(&m); b = appendMessage(b[:0], &m) }); n != 0 {
		t.Errorf("encoding allocates %v times", n)
	}
	if n := testing.AllocsPerRun(100, func() { decodeMessage(b) }); n != 1 {
		t.Errorf("decoding 100 entries allocates %v times, want 1", n)
	}
}

func BenchmarkCodec(b *testing.B) {
	m := Message{Message: raft.Message{Type: raft.MsgAppend, Entries: make([]raft.Entry, 100)}}
	for i := range m.Entries {
		m.Entries[i] = raft.Entry{Index: 1 << 30, Term: 1, Type: raft.EntryCommand, Data: make([]byte, 128)}
	}
	buf := appendMessage(nil, &m)
	b.Run("encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			messageSize(&m)
			buf = appendMessage(buf[:0], &m)
		}
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			decodeMessage(buf)
		}
	})
}

func FuzzDecode(f *testing.F) {
	for _, typ := range replicaMessageTypes {
		m := Message{Message: raft.Message{Term: 3}, Replica: ReplicaMessage{Type: typ, ID: 5, Data: [][]byte{[]byte("data"), nil}}}
		f.Add(appendMessage(nil, &m), true)
	}
	for _, typ := range messageTypes {
		m := Message{Message: raft.Message{Type: typ, Term: 3, LogIndex: 1 << 40, Index: 5}}
		switch typ {
		case raft.MsgAppend:
			m.Entries = []raft.Entry{{Index: 1, Term: 2, Type: raft.EntryCommand, Data: []byte("data")}, {}}
		case raft.MsgSnapshot:
			m.Snapshot = &raft.SnapshotMeta{Index: 4, Term: 2, Config: testConfiguration()}
		}
		f.Add(appendMessage(nil, &m), true)
	}
	f.Fuzz(func(t *testing.T, b []byte, seal bool) {
		if seal { // correct the header checksum, so that decoding continues
			b = sealHeader(b)
		}
		m, err := decodeMessage(b)
		size := cap(m.Entries)*int(unsafe.Sizeof(raft.Entry{})) + cap(m.Replica.Data)*int(unsafe.Sizeof([]byte{}))
		if size > 6*len(b) || cap(m.Entries)+cap(m.Replica.Data) > maxEntries {
			t.Fatalf("%d bytes of input caused an allocation of %d", len(b), size)
		}
		if err != nil {
			return
		}
		again, err := decodeMessage(appendMessage(nil, &m))
		if err != nil || !reflect.DeepEqual(again, m) {
			t.Fatalf("got %+v, %v\nwant %+v", again, err, m)
		}
	})
}

// sealHeader writes the correct header checksum into b.
func sealHeader(b []byte) []byte {
	d := wire.Decoder{Rest: b}
	d.Byte()
	d.Byte()
	flags := d.Uvarint()
	for range 8 {
		d.Uvarint()
	}
	if flags&flagSnapshot != 0 {
		d.Uvarint()
		d.Uvarint()
		d.Sized()
	}
	d.Uvarint()
	if d.Failed || len(d.Rest) < crcBytes {
		return b
	}
	return append(appendCRC(slices.Clone(b[:len(b)-len(d.Rest)]), 0), d.Rest[crcBytes:]...)
}
