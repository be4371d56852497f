package valuefile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"redoubt/raft"
	"redoubt/wal"
)

// A thin snapshot leaves out the values that are in the value files. Its payload consists of parts, which each begin
// with an unsigned varint n:
//
//	n is even  n/2 bytes of the state
//	n is odd   a value of n/2 bytes is left out here; its offset follows as an unsigned varint
//
// It travels with its value files. A backup may also get it with the values in their places, as a snapshot of
// version 1.

// ThinWriter writes one thin snapshot. Call Commit or Abort at the end.
type ThinWriter struct {
	*wal.SnapshotWriter
	values *Files
	head   [2 * binary.MaxVarintLen64]byte // of a part

	// NeedsNoValues: the state is discarded. Its last values may find no room until this snapshot has freed some.
	NeedsNoValues bool
}

// CreateSnapshot is wal.Dir.CreateSnapshot for a thin one.
func (v *Files) CreateSnapshot(meta raft.SnapshotMeta, random uint64) (*ThinWriter, error) {
	w, err := v.dir.CreateThinSnapshot(meta, random)
	return &ThinWriter{SnapshotWriter: w, values: v}, err
}

// CreateDelta is wal.Dir.CreateDelta. Its values stay until a full snapshot is cleaned.
func (v *Files) CreateDelta(meta raft.SnapshotMeta, previousID string) (*ThinWriter, error) {
	w, err := v.dir.CreateDelta(meta, previousID)
	return &ThinWriter{SnapshotWriter: w, values: v}, err
}

// Write adds bytes of the state.
func (w *ThinWriter) Write(p []byte) (int, error) {
	w.SnapshotWriter.Write(binary.AppendUvarint(w.head[:0], uint64(len(p))<<1)) // the next call returns its error
	return w.SnapshotWriter.Write(p)
}

// Omit adds a value that is left out.
func (w *ThinWriter) Omit(e Extent) error {
	head := binary.AppendUvarint(w.head[:0], uint64(e.Length)<<1|1)
	_, err := w.SnapshotWriter.Write(binary.AppendUvarint(head, e.Offset))
	return err
}

// Commit makes the values durable, and then the snapshot.
func (w *ThinWriter) Commit() (wal.SnapshotFile, error) {
	end := w.values.endFile() // a file that travels must not change
	if err := w.values.Sync(); err != nil && !(w.NeedsNoValues && wal.IsTransient(err)) {
		w.Abort()
		return wal.SnapshotFile{}, err
	}
	file, err := w.SnapshotWriter.Commit()
	if err != nil {
		return file, err
	}
	w.values.noteSnapshot(file, end)
	return file, w.values.saveHashes()
}

// thinReader reads the state of a thin snapshot. For a value that is left out, it reads what fill returns.
type thinReader struct {
	r    *bufio.Reader
	fill func(Extent) ([]byte, error)
	// announce, if not nil, gets values that follow each other before fill gets the first.
	announce func(Extent)

	// These come next, in this order.
	value   []byte
	omitted []Extent // from position filled on
	filled  int
	left    uint64 // bytes of the state
}

// maxAnnounced is more than the keys of a usual page.
const maxAnnounced = 128

func newThinReader(payload io.Reader, fill func(Extent) ([]byte, error)) *thinReader {
	return &thinReader{r: bufio.NewReaderSize(payload, 64<<10), fill: fill}
}

func (t *thinReader) Read(p []byte) (n int, err error) {
	for err == nil && len(t.value) == 0 && (t.left == 0 || t.filled < len(t.omitted)) {
		if t.filled == len(t.omitted) {
			err = t.nextParts()
			continue
		}
		t.value, err = t.fill(t.omitted[t.filled])
		t.filled++
	}
	if err != nil {
		return 0, err
	}
	if len(t.value) > 0 {
		n = copy(p, t.value)
		t.value = t.value[n:]
		return n, nil
	}
	n, err = t.r.Read(p[:min(uint64(len(p)), t.left)])
	t.left -= uint64(n)
	return n, withinPart(err)
}

// nextParts reads the values that are left out before the next bytes of the state.
func (t *thinReader) nextParts() error {
	t.omitted, t.filled = t.omitted[:0], 0
	for t.left == 0 && len(t.omitted) < maxAnnounced {
		n, err := t.uvarint()
		switch {
		case err == io.EOF && len(t.omitted) > 0:
			return nil
		case err != nil:
			return err
		case n&1 == 0:
			t.left = n >> 1
			continue
		}
		e := Extent{Length: int(uint32(n >> 1))}
		if e.Offset, err = t.uvarint(); err != nil {
			return withinPart(err)
		}
		t.omitted = append(t.omitted, e)
		if t.announce != nil {
			t.announce(e)
		}
	}
	return nil
}

// uvarint is a quicker binary.ReadUvarint.
func (t *thinReader) uvarint() (uint64, error) {
	buffered, _ := t.r.Peek(min(t.r.Buffered(), binary.MaxVarintLen64))
	value, size := binary.Uvarint(buffered)
	if size <= 0 {
		return binary.ReadUvarint(t.r)
	}
	_, err := t.r.Discard(size)
	return value, err
}

func withinPart(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// eachOmitted visits the values that a thin snapshot leaves out, until visit fails.
func eachOmitted(f wal.SnapshotFile, visit func(Extent) error) error {
	_, err := stateBytes(f, visit)
	return err
}

// stateBytes is eachOmitted, and also returns the number of bytes that are not left out.
func stateBytes(f wal.SnapshotFile, visit func(Extent) error) (int64, error) {
	r, err := f.Open()
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return io.Copy(io.Discard, newThinReader(r, func(e Extent) ([]byte, error) { return nil, visit(e) }))
}

// StateOf returns the state in the payload of a thin snapshot, without its values. If a file lacks one of them, Read
// returns a *wal.CorruptError. Call StateOf after Use, and before any Append.
func (v *Files) StateOf(payload io.Reader) io.Reader {
	mark := v.markerOfUsed()
	return newThinReader(payload, func(e Extent) ([]byte, error) { return nil, mark(e) })
}

// markerOfUsed returns a function that keeps the file of a value from RemoveUnused.
func (v *Files) markerOfUsed() func(Extent) error {
	set := v.Hold()
	set.Release() // only its figures are read, and these do not change
	isUsed := make([]bool, len(set.files))
	return func(e Extent) error {
		i, _, err := set.locate(e)
		if err == nil && !isUsed[i] {
			v.mu.Lock()
			defer v.mu.Unlock()
			set.files[i].isUnused, isUsed[i] = false, true
		}
		return err
	}
}

// StateWithoutValues is StateOf for a reader that has no files.
func StateWithoutValues(payload io.Reader) io.Reader {
	return newThinReader(payload, func(Extent) ([]byte, error) { return nil, nil })
}

// expandedSize returns the size of a thin snapshot with its values.
func expandedSize(f wal.SnapshotFile) (int64, error) {
	var valueBytes int64
	payload, err := stateBytes(f, func(e Extent) error {
		valueBytes += int64(e.Length)
		return nil
	})
	return wal.SnapshotSize(f.Meta, payload+valueBytes), err
}

// expansion makes the bytes of an expanded snapshot. They are the same each time, so a transfer can continue. To go
// back, it begins again.
type expansion struct {
	thin   wal.RawSnapshot
	path   string
	values *Set

	state   io.Reader // nil: not begun
	encoder *wal.SnapshotEncoder
	made    bytes.Buffer // from offset on
	offset  int64
	isAtEnd bool
	read    int64 // the position of Read
}

func (x *expansion) Close() error { return x.thin.Close() }

func (x *expansion) Read(p []byte) (int, error) {
	n, err := x.ReadAt(p, x.read)
	x.read += int64(n)
	return n, err
}

func (x *expansion) ReadAt(p []byte, offset int64) (n int, err error) {
	if x.state == nil || offset < x.offset {
		err = x.begin()
	}
	for err == nil && n < len(p) {
		x.offset += int64(len(x.made.Next(int(min(max(0, offset-x.offset), int64(x.made.Len()))))))
		if x.made.Len() == 0 {
			err = x.makeMore()
			continue
		}
		copied := copy(p[n:], x.made.Next(len(p)-n))
		n, x.offset = n+copied, x.offset+int64(copied)
	}
	return n, err
}

func (x *expansion) begin() error {
	x.state, x.offset, x.isAtEnd = nil, 0, false
	x.made.Reset()
	r, err := wal.ReadSnapshot(io.NewSectionReader(x.thin, 0, 1<<62), x.path)
	if err != nil {
		return err
	}
	if x.encoder, err = wal.EncodeSnapshot(&x.made, r.Meta(), r.Random()); err == nil {
		state := newThinReader(r, x.values.Read)
		x.state, state.announce = state, x.values.ReadAhead
	}
	return err
}

func (x *expansion) makeMore() error {
	if x.isAtEnd {
		return io.EOF
	}
	_, err := io.CopyN(x.encoder, x.state, valueBufferBytes)
	x.isAtEnd = errors.Is(err, io.EOF)
	if x.isAtEnd {
		return x.encoder.End()
	}
	if err != nil {
		x.state = nil
	}
	return err
}
