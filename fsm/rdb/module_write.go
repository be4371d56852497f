package rdb

import (
	"iter"
	"math"
)

// ModuleWriter writes the parts of a module's value.
type ModuleWriter struct {
	out      *Writer // nil: it only counts
	maxBytes int
	bytes    int
}

// maxPartHeadBytes is the longest type of a part with its number or length.
const maxPartHeadBytes = 10

// ModuleBytes returns a bound for the length of the parts that write gives. It reads no chunks.
func ModuleBytes(write func(*ModuleWriter)) int {
	var w ModuleWriter
	write(&w)
	return w.bytes
}

// OnlyCounts reports whether w is that of ModuleBytes. Then the length of one Chunks may stand in for other parts.
func (w *ModuleWriter) OnlyCounts() bool { return w.out == nil }

// begin counts a part, and writes its type. It returns false if w only counts.
func (w *ModuleWriter) begin(part uint64, textBytes int) bool {
	w.bytes += maxPartHeadBytes + textBytes
	if w.out != nil {
		w.out.number(part)
	}
	return w.out != nil
}

// Module writes the value of a module's type. The name has nine characters. A payload that passes maxBytes is
// incomplete.
func (w *Writer) Module(name string, version, maxBytes int, write func(*ModuleWriter)) {
	w.form(formModule)
	w.number(moduleID(name, version))
	write(&ModuleWriter{out: w, maxBytes: maxBytes})
	w.number(partEnd)
}

// Indexes writes the definitions of search indexes into a file, before its databases.
func (w *Writer) Indexes(version int, write func(*ModuleWriter)) {
	const beforeKeys = 1
	w.moduleData(moduleID(IndexesType, version), beforeKeys, write)
}

// Dictionaries writes those of search into a file, after its databases.
func (w *Writer) Dictionaries(version int, write func(*ModuleWriter)) {
	const afterKeys = 2
	w.moduleData(moduleID(DictionariesType, version), afterKeys, write)
}

func (w *Writer) moduleData(id, when uint64, write func(*ModuleWriter)) {
	w.byte(opModule)
	w.number(id)
	parts := &ModuleWriter{out: w}
	parts.Unsigned(when)
	write(parts)
	w.number(partEnd)
}

// OmitLinks is for the DUMP of a client. As in Redis, its payload does not name other keys.
func (w *Writer) OmitLinks() { w.omitsLinks = true }

// OmitsLinks reports whether the value must leave out the names of other keys.
func (w *ModuleWriter) OmitsLinks() bool { return w.out != nil && w.out.omitsLinks }

// Key returns the name of the key in a file. It is empty in a payload, which can be restored under any name.
func (w *ModuleWriter) Key() []byte {
	if w.out == nil {
		return nil
	}
	return w.out.key
}

// Unsigned writes an integer. For a signed one, pass its two's complement.
func (w *ModuleWriter) Unsigned(n uint64) {
	if w.begin(partUnsigned, 0) {
		w.out.number(n)
	}
}

// Double writes a floating-point number.
func (w *ModuleWriter) Double(f float64) {
	if w.begin(partDouble, 0) {
		w.out.uint64(math.Float64bits(f))
	}
}

// Text writes a string.
func (w *ModuleWriter) Text(text []byte) {
	if w.begin(partText, len(text)) {
		w.out.Text(text)
	}
}

// Chunks writes a string of this length, which comes in chunks.
func (w *ModuleWriter) Chunks(length int, chunks iter.Seq[[]byte]) {
	if !w.begin(partText, length) {
		return
	}
	w.out.number(uint64(length))
	for chunk := range chunks {
		if w.out.Err() != nil || w.out.file == nil && w.out.Len() > w.maxBytes {
			return
		}
		w.out.append(chunk)
	}
}
