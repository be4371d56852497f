package rdb

// Library adds the code of a function library. A payload of FUNCTION DUMP consists only of
// libraries, and may be empty.
func (w *Writer) Library(code []byte) {
	w.byte(formLibrary)
	w.Text(code)
}

// OpenLibraries opens a payload of FUNCTION DUMP, also of a newer server. maxBytes limits the decompressed code.
func OpenLibraries(payload []byte, maxBytes int) (l *Libraries, ok bool) {
	n := len(payload) - footBytes
	if n < 0 || !isIntact(payload) {
		return nil, false
	}
	return &Libraries{in: reader{b: payload[:n], spare: uint64(maxBytes)}}, true
}

// Libraries are the libraries in a payload.
type Libraries struct{ in reader }

// SetMeter makes m count.
func (l *Libraries) SetMeter(m Meter) { l.in.meter = m }

// Next returns the code of the next library, or nil after the last one. The code may share memory
// with the payload.
func (l *Libraries) Next() (code []byte, err error) {
	if len(l.in.b) == 0 {
		return nil, l.in.err
	}
	if form := l.in.byte(); form != formLibrary {
		l.in.fail("type %d in a payload of functions", form)
	}
	code = l.in.text()
	return code, l.in.err
}
