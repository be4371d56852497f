package rdb

import (
	"encoding/binary"
	"math"
)

// ModuleReader reads the parts of a module's value, in the order in which they were written. If a part is missing or
// has another type, the method does not return, and ReadModule returns an error. So no loop needs a check for errors.
type ModuleReader struct {
	// Version is that of the form. The module has chosen it.
	Version int

	in      *reader
	isAtEnd bool
}

// moduleFailure is the panic that ends ReadModule.
type moduleFailure struct{}

// ModuleChunkBytes is the length of the chunks of ModuleReader.Chunks.
const ModuleChunkBytes = 256 << 10

// ReadModule calls read, which must read all parts of the value.
func (v *Value) ReadModule(read func(*ModuleReader)) (err error) {
	defer func() {
		if v.in.err == nil { // other panics keep their stack
			return
		}
		if p := recover(); p != nil && p != (moduleFailure{}) {
			panic(p)
		}
		err = v.in.err
	}()
	r := &ModuleReader{in: v.in, Version: int(v.in.number() % (1 << moduleVersionBits))}
	read(r)
	if !r.isAtEnd {
		r.begin(partEnd)
	}
	return v.end()
}

// Require ends the reading unless isValid is true.
func (r *ModuleReader) Require(isValid bool) {
	if !isValid {
		r.in.fail("the value of a module is damaged")
	}
	if r.in.err != nil {
		panic(moduleFailure{})
	}
}

func (r *ModuleReader) begin(part uint64) { r.Require(r.in.number() == part) }

func checked[T any](r *ModuleReader, value T) T {
	r.Require(true)
	return value
}

// Unsigned reads an integer. Redis writes signed ones in the same way, as their two's complement.
func (r *ModuleReader) Unsigned() uint64 {
	part := r.in.number()
	r.Require(part == partUnsigned || part == partSigned)
	return checked(r, r.in.number())
}

// Double reads a floating-point number.
func (r *ModuleReader) Double() float64 {
	r.begin(partDouble)
	return checked(r, math.Float64frombits(r.in.uint64()))
}

// Text reads a string as a whole. It may share memory with the payload.
func (r *ModuleReader) Text() []byte {
	r.begin(partText)
	return checked(r, r.in.text())
}

// Chunks reads a string of any length, and returns that. All chunks but the last have ModuleChunkBytes. A chunk is
// valid during the call.
func (r *ModuleReader) Chunks(visit func(chunk []byte)) (length int) {
	r.begin(partText)
	return r.chunks(visit)
}

func (r *ModuleReader) chunks(visit func(chunk []byte)) (length int) {
	r.in.chunks(ModuleChunkBytes, func(chunk []byte) {
		length += len(chunk)
		visit(checked(r, chunk))
	})
	return checked(r, length)
}

// Rest reads all remaining parts. visit gets a number as eight bytes, and a string in chunks.
func (r *ModuleReader) Rest(visit func(b []byte)) {
	var number [8]byte
	for !r.isAtEnd {
		switch part := checked(r, r.in.number()); part {
		case partEnd:
			r.isAtEnd = true
		case partSigned, partUnsigned:
			visit(binary.LittleEndian.AppendUint64(number[:0], checked(r, r.in.number())))
		case partDouble:
			visit(checked(r, r.in.take(8)))
		case partText:
			r.chunks(visit)
		default:
			r.Require(false)
		}
	}
}

// ModulePayload returns the value of a module in the format of DUMP. The limits of its file apply to the whole payload.
func (v *Value) ModulePayload() ([]byte, error) {
	payload := v.in.modulePayload(v.in.number())
	return payload, v.end()
}

// modulePayload reads the parts after an id.
func (r *reader) modulePayload(id uint64) []byte {
	var w Writer
	w.form(formModule)
	w.number(id)
	for part := uint64(partText); part != partEnd && r.mayHold(uint64(w.Len())); {
		part = r.number()
		w.number(part)
		switch part {
		case partEnd:
		case partSigned, partUnsigned:
			w.number(r.number())
		case partDouble:
			w.append(r.take(8))
		case partText:
			w.Text(r.text())
		default:
			r.fail("a module's value has a part of type %d", part)
		}
	}
	return w.Payload()
}
