package resp

import "redoubt/internal/bigbytes"

// paddingBytes is the free memory before a buffer that is made for a long argument. With the room after
// the argument, it is enough for the rest of a usual log entry.
const paddingBytes = 4 << 10

// TakeLong returns the argument of the newest batch that fills nearly all of its block of memory, or nil if
// there is none. The other arguments are not in this block. So the caller may keep the argument, and
// may use the rest of the block. The reader forgets it.
func (r *Reader) TakeLong() (long *bigbytes.Padded) {
	long, r.long = r.long, nil
	return long
}

// isolate looks for the argument for TakeLong, and moves all others out of block. The batch begins at
// block[base:]. Only its first command can have made the buffer grow.
func (r *Reader) isolate(block []byte, base int, args [][]byte) {
	for i, arg := range args[:r.commands[0].spansEnd] {
		if !bigbytes.IsLong(arg) || len(arg) < len(block)-len(block)/8 {
			continue
		}
		size := -len(arg)
		for _, other := range args {
			size += len(other)
		}
		rest := make([]byte, size)
		for j, other := range args {
			if j != i {
				n := bigbytes.Copy(rest, other)
				args[j], rest = rest[:n:n], rest[n:]
			}
		}
		from := base + r.spans[i].offset
		r.long = bigbytes.NewPadded(block, from, from+len(arg))
		return
	}
}
