package rdb

import "encoding/binary"

// pieceBytes is the size of the pieces that are passed to send.
const pieceBytes = 256 << 10

// output receives the bytes of a file from a Writer.
type output struct {
	send func(piece []byte) error
	sum  uint64 // checksum of what was sent
	err  error
}

// NewFileWriter returns a Writer for a whole file. The writer passes the file to send in pieces.
// After an error it does not call send again.
//
// The caller writes Info fields first, then libraries and indexes, then the databases, and at the end
// calls End. A database consists of keys: each is a call of Key, followed by the calls for the value
// as in a payload.
func NewFileWriter(d Dialect, send func(piece []byte) error) *Writer {
	w := &Writer{b: make([]byte, 0, pieceBytes), file: &output{send: send}, dialect: d, dropsActive: true}
	w.backlen = d.Backlen()
	w.append([]byte(d.magic()))
	if d != Redis7 {
		w.Info(dialectInfo, string(d))
	}
	return w
}

// Info adds an auxiliary field that describes the file.
func (w *Writer) Info(name, text string) {
	w.byte(opAuxiliary)
	w.Text([]byte(name))
	w.Text([]byte(text))
}

// Database begins a database. keys and expiring are the numbers of all its keys and of those that
// expire.
func (w *Writer) Database(db, keys, expiring int) {
	w.byte(opDatabase)
	w.number(uint64(db))
	w.byte(opSizes)
	w.number(uint64(keys))
	w.number(uint64(expiring))
}

// Key begins a key. The caller must write its value next, and must not change key before that.
// expireAt is the Unix time in ms; 0 means never.
func (w *Writer) Key(key []byte, expireAt int64) {
	if expireAt != 0 {
		w.byte(opExpiryMs)
		w.uint64(uint64(expireAt))
	}
	w.key = key
}

// End ends the file. It returns the error of send, if any.
func (w *Writer) End() error {
	w.byte(opEnd)
	w.flush()
	w.b = binary.LittleEndian.AppendUint64(w.b, w.file.sum)
	w.flush()
	return w.file.err
}

// Err returns the error of send, if any. After an error, the caller can stop writing.
func (w *Writer) Err() error {
	if w.file == nil {
		return nil
	}
	return w.file.err
}

// fill passes full pieces to send until the rest of b fits into the buffer. It returns that rest.
func (w *Writer) fill(b []byte) []byte {
	for len(w.b)+len(b) > pieceBytes {
		n := pieceBytes - len(w.b)
		w.b = append(w.b, b[:n]...)
		b = b[n:]
		w.flush()
	}
	return b
}

func (w *Writer) flush() {
	out := w.file
	if out.err == nil {
		out.sum = addToChecksum(out.sum, w.b)
		out.err = out.send(w.b)
	}
	w.b = w.b[:0]
}
