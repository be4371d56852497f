package rdb

// LZF is a sequence of literal bytes, and of copies of earlier output. See
// http://oldhome.schmorp.de/marc/liblzf.html.
const (
	maxCodeBytes     = 1 + 32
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
	for z.packedBytes > 0 && len(out) < wantedBytes {
		codeBytes := min(z.packedBytes, maxCodeBytes)
		if uint64(len(z.in.b)) < codeBytes && !z.in.refill(codeBytes) {
			z.fail()
			return out
		}
		out = z.appendCode(out, z.in.b[:codeBytes])
	}
	if z.packedBytes == 0 && z.length > 0 {
		z.fail()
	}
	return out
}

// appendCode executes the code at the beginning of b: some literal bytes, or a copy.
func (z *lzfReader) appendCode(out, b []byte) []byte {
	const shortestCopy, longCopy = 1 << 5, 7 << 5 // lower first bytes begin literals
	head := int(b[0])
	size, n := 2, head>>5+2
	if head < shortestCopy {
		size, n = head+2, head+1
	} else if head >= longCopy {
		size = 3
	}
	if size > len(b) || head < shortestCopy && uint64(n) > z.length {
		z.fail()
		return out
	}
	z.in.b, z.packedBytes = z.in.b[size:], z.packedBytes-uint64(size)
	if head < shortestCopy {
		z.length -= uint64(n)
		return append(out, b[1:size]...)
	}
	if head >= longCopy {
		n += int(b[1])
	}
	from := len(out) - 1 - (head&31)<<8 - int(b[size-1])
	if from < 0 || uint64(n) > z.length {
		if z.packedBytes > 0 { // RESTORE ignores a wrong copy after the last byte, and logs may have that
			z.fail()
		}
		return out
	}
	z.length -= uint64(n)
	for end := len(out) + n; len(out) < end; { // a copy that overlaps its own output repeats
		out = append(out, out[from:min(len(out), from+end-len(out))]...)
	}
	return out
}

func (z *lzfReader) fail() { z.in.fail("a compressed string is damaged") }
