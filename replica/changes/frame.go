package changes

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"redoubt/fsm"
	"redoubt/internal/glob"
	"redoubt/internal/wire"
)

// A frame has all changes of the log entries (after, to]. doc.go shows the format.
const (
	frameVersion = 1
	headerBytes  = 33
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("changes: a frame is damaged")
)

// header is the beginning of a frame.
type header struct {
	after, to uint64 // log indexes
	writtenMs int64  // by the clock of this node
}

// newFrame begins a frame. It reuses buffer.
func newFrame(buffer []byte) []byte { return append(buffer[:0], make([]byte, headerBytes)...) }

// appendChange adds a change to a frame.
func appendChange(dst []byte, c *fsm.Change) []byte {
	dst = binary.AppendUvarint(dst, c.Index)
	dst = binary.AppendUvarint(dst, uint64(c.Number))
	dst = binary.AppendVarint(dst, c.TimeMs)
	dst = binary.AppendUvarint(dst, uint64(c.DB))
	dst = wire.AppendSized(dst, c.Event)
	if c.Key == nil {
		dst = append(dst, 0)
	} else {
		dst = wire.AppendSized(append(dst, 1), c.Key)
	}
	if c.Command == nil {
		return binary.AppendUvarint(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(c.Command))+1)
	for _, arg := range c.Command {
		dst = wire.AppendSized(dst, arg)
	}
	return dst
}

// maxEncodedBytes bounds what appendChange appends.
func maxEncodedBytes(c *fsm.Change) int {
	const numbers = 8
	n := numbers*binary.MaxVarintLen64 + len(c.Event) + len(c.Key)
	for _, arg := range c.Command {
		n += binary.MaxVarintLen32 + len(arg)
	}
	return n
}

// sealFrame completes a frame.
func sealFrame(frame []byte, h header) {
	binary.LittleEndian.PutUint64(frame[8:], h.after)
	binary.LittleEndian.PutUint64(frame[16:], h.to)
	binary.LittleEndian.PutUint64(frame[24:], uint64(h.writtenMs))
	frame[32] = frameVersion
	binary.LittleEndian.PutUint32(frame[4:], crc32.Checksum(frame[headerBytes:], castagnoli))
	binary.LittleEndian.PutUint32(frame, crc32.Checksum(frame[4:headerBytes], castagnoli))
}

// readHeader reads and checks the header only. b may end after it.
func readHeader(b []byte) (header, error) {
	if len(b) < headerBytes || binary.LittleEndian.Uint32(b) != crc32.Checksum(b[4:headerBytes], castagnoli) {
		return header{}, errDamaged
	}
	h := header{
		after: binary.LittleEndian.Uint64(b[8:]), to: binary.LittleEndian.Uint64(b[16:]),
		writtenMs: int64(binary.LittleEndian.Uint64(b[24:])),
	}
	if h.after > h.to || b[32] != frameVersion {
		return header{}, errDamaged
	}
	return h, nil
}

// openFrame checks a whole frame and returns its header.
func openFrame(frame []byte) (header, error) {
	h, err := readHeader(frame)
	if err == nil && binary.LittleEndian.Uint32(frame[4:]) != crc32.Checksum(frame[headerBytes:], castagnoli) {
		err = errDamaged
	}
	return h, err
}

// readChanges decodes changes, and returns those after a position that match the filter. They share
// the memory of encoded. reserve gets the memory of a long list of arguments before it is allocated, and may refuse it.
func readChanges(encoded []byte, after Position, f Filter, reserve func(bytes int) bool) ([]fsm.Change, error) {
	var out []fsm.Change
	m := glob.Matcher{MustStop: f.MustStop}
	for d := (wire.Decoder{Rest: encoded}); len(d.Rest) > 0; {
		c := decodeChange(&d, reserve)
		if d.Failed {
			return nil, errDamaged
		}
		if PositionOf(&c).Compare(after) > 0 && f.passes(&c, &m) {
			out = append(out, c)
		}
		if m.HasStopped {
			return nil, ErrStopped
		}
	}
	return out, nil
}

// decodeChange omits the command if reserve is nil.
func decodeChange(d *wire.Decoder, reserve func(bytes int) bool) fsm.Change {
	c := fsm.Change{
		Index:  d.Uvarint(),
		Number: int(d.Uvarint()),
		TimeMs: d.Varint(),
		DB:     int(d.Uvarint()),
		Event:  string(d.Sized()),
	}
	if d.Uvarint() > 0 {
		c.Key = d.Sized()
	}
	args := d.Uvarint()
	if args == 0 {
		return c
	}
	args--
	if args > uint64(len(d.Rest)) { // each argument has at least one byte
		d.Failed = true
		return c
	}
	if reserve == nil {
		for range args {
			d.Sized()
		}
		return c
	}
	if bytes := fsm.ArgumentBytes * int(args); bytes > windowBytes && !reserve(bytes) {
		d.Failed = true
		return c
	}
	c.Command = make([][]byte, args)
	for i := range c.Command {
		c.Command[i] = d.Sized()
	}
	return c
}
