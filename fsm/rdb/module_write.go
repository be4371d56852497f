package rdb

import (
	"iter"
	"math"
)

// ModuleWriter writes the parts of a module's value.
type ModuleWriter struct {
	out      *Writer
	maxBytes int
}

// Module writes the value of a module's type. The name has nine characters. A payload that passes maxBytes is
// incomplete.
func (w *Writer) Module(name string, version, maxBytes int, write func(*ModuleWriter)) {
	w.form(formModule)
	w.number(moduleID(name, version))
	write(&ModuleWriter{w, maxBytes})
	w.number(partEnd)
}

// Unsigned writes an integer. For a signed one, pass its two's complement.
func (w *ModuleWriter) Unsigned(n uint64) {
	w.out.number(partUnsigned)
	w.out.number(n)
}

// Double writes a floating-point number.
func (w *ModuleWriter) Double(f float64) {
	w.out.number(partDouble)
	w.out.uint64(math.Float64bits(f))
}

// Text writes a string.
func (w *ModuleWriter) Text(text []byte) {
	w.out.number(partText)
	w.out.Text(text)
}

// Chunks writes a string of this length, which comes in chunks.
func (w *ModuleWriter) Chunks(length int, chunks iter.Seq[[]byte]) {
	w.out.number(partText)
	w.out.number(uint64(length))
	for chunk := range chunks {
		if w.out.Err() != nil || w.out.file == nil && w.out.Len() > w.maxBytes {
			return
		}
		w.out.append(chunk)
	}
}
