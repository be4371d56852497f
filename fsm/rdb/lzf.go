package rdb

// LZF is a sequence of literal bytes, and of copies of earlier output. See
// http://oldhome.schmorp.de/marc/liblzf.html.
const (
	maxCopyBytes     = 264
	maxDistanceBytes = 8 << 10
)

// unpack reads and decompresses a string.
func (r *reader) unpack(packedBytes, length uint64) []byte {
	if !r.mayHold(length) {
		return nil
	}
	if r.window == nil && packedBytes > uint64(len(r.b)) {
		r.fail("%w", errShort)
		return nil
	}
	if length > r.spare || length > min(packedBytes, r.spare)*maxCopyBytes {
		r.fail("a string of %d bytes would decompress to %d", packedBytes, length)
		return nil
	}
	if r.window == nil {
		r.spare -= length
	}
	if r.meter != nil {
		r.meter.Borrow(int(length))
	}
	// A file must prove a long length by its bytes.
	if r.window != nil && uint64(len(r.b)) < length/maxCopyBytes && !r.refill(length/maxCopyBytes) {
		return nil
	}
	in := lzfReader{in: r, packedBytes: packedBytes, length: length}
	out := in.readUpTo(make([]byte, 0, length), int(length)+1)
	if r.err != nil {
		return nil
	}
	return out
}

// unpackChunks is unpack in parts.
func (r *reader) unpackChunks(packedBytes, length uint64, chunkBytes int, visit func([]byte)) {
	in := lzfReader{in: r, packedBytes: packedBytes, length: length}
	var out []byte
	for visited := 0; ; { // the visited bytes of out stay for copies
		out = in.readUpTo(out, visited+chunkBytes)
		end := min(len(out), visited+chunkBytes)
		if r.err != nil {
			return
		}
		visit(out[visited:end])
		if in.packedBytes == 0 && end == len(out) {
			return
		}
		visited = min(end, maxDistanceBytes)
		out = out[:copy(out, out[end-visited:])]
	}
}

// lzfReader decompresses one string. Its numbers say what is left of the input and of the output.
type lzfReader struct {
	in                  *reader
	packedBytes, length uint64
}

// readUpTo appends to the earlier output until that has wantedBytes, or the string ends.
func (z *lzfReader) readUpTo(out []byte, wantedBytes int) []byte {
	for z.packedBytes > 0 && len(out) < wantedBytes && z.in.err == nil {
		code := int(z.byte())
		if code < 32 {
			out = append(out, z.take(z.produce(code+1))...)
		} else {
			out = z.appendCopy(out, code)
		}
	}
	if z.packedBytes == 0 && z.length > 0 {
		z.fail()
	}
	return out
}

func (z *lzfReader) appendCopy(out []byte, code int) []byte {
	n := code >> 5
	if n == 7 {
		n += int(z.byte())
	}
	from := len(out) - 1 - (code&31)<<8 - int(z.byte())
	if from < 0 || uint64(n+2) > z.length {
		if z.packedBytes > 0 { // RESTORE ignores a wrong copy after the last byte, and logs may have that
			z.fail()
		}
		return out
	}
	for i := range z.produce(n + 2) { // byte by byte, because a copy may overlap its own output
		out = append(out, out[from+i])
	}
	return out
}

// produce counts n bytes of output and returns n, or 0 if they are too many.
func (z *lzfReader) produce(n int) int {
	if uint64(n) > z.length {
		z.fail()
		return 0
	}
	z.length -= uint64(n)
	return n
}

func (z *lzfReader) take(n int) []byte {
	if uint64(n) > z.packedBytes {
		z.fail()
		return nil
	}
	z.packedBytes -= uint64(n)
	return z.in.take(uint64(n))
}

func (z *lzfReader) byte() byte {
	if b := z.take(1); len(b) > 0 {
		return b[0]
	}
	return 0
}

func (z *lzfReader) fail() { z.in.fail("a compressed string is damaged") }
