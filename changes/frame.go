package changes

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"redoubt/fsm"
	"redoubt/pieces"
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
	dst = appendBytes(dst, c.Event)
	if c.Key == nil {
		dst = append(dst, 0)
	} else {
		dst = appendBytes(append(dst, 1), c.Key)
	}
	if c.Command == nil {
		return binary.AppendUvarint(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(c.Command))+1)
	for _, arg := range c.Command {
		dst = appendBytes(dst, arg)
	}
	return dst
}

func appendBytes[T []byte | string](dst []byte, s T) []byte {
	return pieces.Append(binary.AppendUvarint(dst, uint64(len(s))), s)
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
// the memory of encoded.
func readChanges(encoded []byte, after Position, f Filter) ([]fsm.Change, error) {
	var out []fsm.Change
	d := decoder{rest: encoded}
	for len(d.rest) > 0 && !d.failed {
		c := d.change()
		if !d.failed && PositionOf(&c).Compare(after) > 0 && f.passes(&c) {
			out = append(out, c)
		}
	}
	if d.failed {
		return nil, errDamaged
	}
	return out, nil
}

// decoder reads a frame from its beginning. After an error it returns empty values.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) change() fsm.Change {
	c := fsm.Change{Index: d.number(), Number: int(d.number())}
	ms, n := binary.Varint(d.rest)
	d.skip(n)
	c.TimeMs, c.DB = ms, int(d.number())
	c.Event = string(d.bytes())
	if d.number() > 0 {
		c.Key = d.bytes()
	}
	args := d.number()
	if args == 0 || d.failed {
		return c
	}
	if args--; args > uint64(len(d.rest)) { // each argument has at least one byte
		d.failed = true
		return c
	}
	c.Command = make([][]byte, args)
	for i := range c.Command {
		c.Command[i] = d.bytes()
	}
	return c
}

func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.rest)
	d.skip(n)
	return v
}

func (d *decoder) bytes() []byte {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.failed = true
	}
	if d.failed {
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) skip(n int) {
	if n <= 0 {
		d.failed, d.rest = true, nil
		return
	}
	d.rest = d.rest[n:]
}
