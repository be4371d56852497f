package peer

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"syscall"
	"time"

	"redoubt/raft"
	"redoubt/replica/valuefile"
	"redoubt/resp"
	"redoubt/wal"
)

const (
	offerSnapshot = "RAFT.SNAP"
	offerFiles    = "RAFT.FILES"
	chunkPrefix   = "*2\r\n$10\r\nRAFT.CHUNK\r\n$"
	// maxOfferBytes limits each part of an offer: a configuration, or the names of 16,000 value files.
	maxOfferBytes = 1 << 20
)

// incomingSnapshot is a snapshot that is being received. A node receives one at a time.
type incomingSnapshot struct {
	from     raft.NodeID
	term     uint64
	link     *link
	finished chan struct{} // closed when the file is closed
}

// offer is the content of RAFT.SNAP or RAFT.FILES.
type offer struct {
	message Message
	id      string
	size    int64 // of the snapshot
	isThin  bool
	values  valuefile.Manifest
}

// Receiver is a *wal.SnapshotReceiver or a *valuefile.Incoming.
type Receiver interface {
	Stored() []int64
	Append(chunk []byte, offset int64) error
	Commit() (wal.SnapshotFile, error)
	Close() error
}

func (t *Transport) readOffer(in *inbound) (offer, error) {
	if err := in.link.SetReadDeadline(time.Now().Add(t.config.SnapshotTimeout)); err != nil {
		return offer{}, err
	}
	name, count := offerSnapshot, 3
	if start, _ := in.link.reader.r.Peek(2); string(start) == "*5" { // command reports an error
		name, count = offerFiles, 4
	}
	args, err := in.link.reader.command(name, count, maxOfferBytes)
	if err != nil {
		return offer{}, err
	}
	o := offer{id: string(args[1]), isThin: name == offerFiles}
	if o.isThin {
		if o.values, err = valuefile.ParseManifest(string(args[3])); err != nil {
			return o, fmt.Errorf("%w: %w", errMalformed, err)
		}
	}
	if o.message, err = decodeMessage(args[0]); err != nil {
		return o, err
	}
	if o.message.Type != raft.MsgSnapshot || o.message.Snapshot == nil {
		return o, fmt.Errorf("%w: RAFT.SNAP without a snapshot message", errMalformed)
	}
	if o.size, err = strconv.ParseInt(string(args[2]), 10, 64); err != nil || o.size <= 0 {
		return o, fmt.Errorf("%w: bad snapshot size", errMalformed)
	}
	o.message.From, o.message.To, o.message.Incarnation = in.from, t.config.Self.NodeID, in.incarnation
	return o, nil
}

// receiveSnapshot receives one snapshot, and passes its message to the node when the file is
// durable. "-ERR …" tells the sender to give this snapshot up. If the connection just ends, the
// sender continues later where it stopped.
func (t *Transport) receiveSnapshot(in *inbound) error {
	o, err := t.readOffer(in)
	if err != nil {
		return err
	}
	r := &incomingSnapshot{in.from, o.message.Term, in.link, make(chan struct{})}
	if err := t.takeTurn(r); err != nil {
		return t.reject(in, err)
	}
	began := time.Now()
	err = t.store(in, o)
	t.config.Handler.SnapshotReceived(time.Since(began), err)
	t.mu.Lock()
	t.receipt = nil
	t.mu.Unlock()
	close(r.finished)
	if err != nil {
		return err
	}
	_, err = in.link.Write(resp.AppendOK(nil))
	return err
}

// takeTurn makes r the only receipt. It ends an earlier one, which is a broken connection of the
// same sender, or comes from a leader of an earlier term.
func (t *Transport) takeTurn(r *incomingSnapshot) error {
	for {
		t.mu.Lock()
		current := t.receipt
		if current == nil {
			t.receipt = r
		}
		t.mu.Unlock()
		if current == nil {
			return nil
		}
		if current.from != r.from && r.term <= current.term {
			return fmt.Errorf("a snapshot of term %d is coming in from %s", current.term, current.from)
		}
		current.link.cancel()
		select {
		case <-current.finished:
		case <-r.link.ctx.Done():
			return r.link.ctx.Err()
		}
	}
}

func (t *Transport) receiverFor(o offer) (Receiver, error) {
	if o.isThin {
		return t.config.Values.Receive(o.id, *o.message.Snapshot, o.size, o.values)
	}
	r, _, err := t.config.DataDir.ReceiveSnapshot(o.id, *o.message.Snapshot, o.size)
	if errors.Is(err, wal.ErrNoSpace) && t.config.Values != nil { // the value files of a thin attempt are of no use
		return nil, cmp.Or(t.config.Values.RemoveAbandoned(), err)
	}
	return r, err
}

// loadBytes returns the room that the load of a snapshot may need. Its sender may have more memory, so all values may
// be spilled. The older snapshots are deleted before that.
func (t *Transport) loadBytes(o offer, storedBytes int64) int64 {
	if most := t.config.MemoryBytes; most == 0 || o.size <= most {
		return 0
	}
	olderBytes := max(0, t.config.DataDir.SnapshotsBytes()-storedBytes)
	return max(0, o.size-olderBytes)
}

// checkRoomForLoad refuses a snapshot whose load would fill the disk. Then not even a smaller one would find room.
func (t *Transport) checkRoomForLoad(o offer, storedBytes int64) error {
	missingBytes, loadBytes := o.values.Bytes()+o.size-storedBytes, t.loadBytes(o, storedBytes)
	if missingBytes == 0 || loadBytes == 0 {
		return nil
	}
	gainedBytes := loadBytes - t.config.Values.Stats().FileBytes
	return t.config.DataDir.CheckRoom(o.id, missingBytes+max(0, gainedBytes))
}

// store writes the files and delivers the message.
func (t *Transport) store(in *inbound, o offer) (err error) {
	offset, size := int64(0), o.values.Bytes()+o.size
	file, err := t.receiverFor(o)
	if err == nil {
		defer file.Close()
		offset = sum(file.Stored())
		err = t.checkRoomForLoad(o, offset)
	}
	if errors.Is(err, wal.ErrNoSpace) && t.config.Handler.LacksRoom != nil {
		t.config.Handler.LacksRoom(o.message.Message, size+t.loadBytes(o, offset))
	}
	if err != nil {
		return t.notStored(in, err)
	}
	t.config.Log.Info("receiving snapshot", "peer", in.from, "snapshot", o.id, "bytes", size, "offset", offset)
	for _, stored := range file.Stored() {
		if err := ack(in, stored); err != nil {
			return err
		}
	}
	task := t.beginTask(TaskReceive, in.from, offset, size)
	defer task.End()
	var chunk []byte
	for offset < size {
		if chunk, err = t.readChunk(in, chunk, offset, size); err != nil {
			return err
		}
		data := chunk[chunkHeaderBytes:]
		if err := file.Append(data, offset); err != nil {
			return t.notStored(in, err)
		}
		offset += int64(len(data))
		task.Set(offset)
		if err := ack(in, offset); err != nil {
			return err
		}
	}
	if err := t.deliver(o, file); err != nil {
		return t.notStored(in, err)
	}
	return nil
}

// deliver passes a complete snapshot to the node. That may ignore it, for example because it has another leader by
// now. Then the files must not take the room of the next snapshot.
func (t *Transport) deliver(o offer, r Receiver) error {
	file, err := r.Commit()
	if err != nil {
		return err
	}
	t.config.Handler.Message(o.message)
	if ignores := t.config.Handler.Ignores; ignores != nil && ignores(file.Meta) {
		return file.Withdraw()
	}
	return nil
}

// notStored distinguishes a failing disk from a full disk and from a damaged file.
func (t *Transport) notStored(in *inbound, err error) error {
	if _, ofSystem := errors.AsType[syscall.Errno](err); ofSystem && !wal.IsTransient(err) {
		t.config.Handler.DiskFailed(fmt.Errorf("peer: snapshot from %s: %w", in.from, err))
	}
	return t.reject(in, err)
}

// readChunk reads the chunk for this offset and checks it.
func (t *Transport) readChunk(in *inbound, buf []byte, offset, size int64) ([]byte, error) {
	if err := in.link.SetReadDeadline(time.Now().Add(t.config.SnapshotTimeout)); err != nil {
		return nil, err
	}
	if err := in.link.reader.open("RAFT.CHUNK", 1); err != nil {
		return nil, unexpected(err)
	}
	chunk, err := in.link.reader.bulkInto(buf, chunkHeaderBytes+chunkBytes)
	if err != nil {
		return nil, unexpected(err)
	}
	in.traffic.bytesIn.Add(uint64(len(chunkPrefix) + len(chunk)))
	switch n := int64(len(chunk)) - chunkHeaderBytes; {
	case n <= 0 || n > size-offset:
		return nil, fmt.Errorf("%w: chunk of %d bytes at %d of %d", errMalformed, n, offset, size)
	case binary.LittleEndian.Uint32(chunk) != crc32.Checksum(chunk[crcBytes:], castagnoli):
		return nil, fmt.Errorf("%w: snapshot chunk at %d is damaged", errMalformed, offset)
	case binary.LittleEndian.Uint64(chunk[crcBytes:]) != uint64(offset):
		return nil, fmt.Errorf("%w: snapshot chunk is not the one at %d", errMalformed, offset)
	}
	return chunk, nil
}

func ack(in *inbound, offset int64) error {
	_, err := in.link.Write(resp.AppendInt(nil, offset))
	return err
}

// reject tells the sender to give this snapshot up.
func (t *Transport) reject(in *inbound, err error) error {
	// Errors do not matter: the connection ends here.
	in.link.Write(resp.AppendError(nil, fmt.Sprintf("ERR %.256s", err.Error())))
	return errors.Join(errNoSnapshot, err)
}

var errNoSnapshot = errors.New("snapshot not taken")
