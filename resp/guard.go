package resp

import (
	"bytes"
	"errors"
	"io"
	"math"
	"sync/atomic"
	"unsafe"

	"redoubt/internal/bigbytes"
)

// Guard reads from an untrusted socket and finds the commands in the bytes. It checks each length
// before it allocates memory for it, and examines each byte once. Its buffer is at most three times
// as large as the bytes that have arrived, or maxIdleBytes. Before it there may be paddingBytes. The buffer
// may also lie in the larger memory of an earlier request, see spare.go.
//
// Only one goroutine may use it, but any goroutine may call BytesRead.
type Guard struct {
	// Allocate returns the memory for a buffer above maxIdleBytes, like make. It may block, and may be nil.
	// If it returns nil, the connection must end.
	Allocate func(bytes int) []byte
	// Reserve is told the size of a request or pipeline, as far as it is known, before more memory is allocated for
	// it. It may block, and may be nil. After its error the connection must end.
	Reserve func(bytes, commands, arguments int) error
	// MakeRoom is called before a long list of arguments is allocated. It may block, and may be nil. After its error
	// the connection must end.
	MakeRoom func(bytes int) error

	src    io.Reader
	limits Limits

	// buf[start:end] has been read and not returned yet. The current command begins at start.
	buf        []byte
	block      []byte // the memory that ends with buf, if there is padding before buf
	spare      []byte // the buffer of a pipeline that has ended, or nil
	start, end int
	reach      int   // end after the last read
	lastReach  int   // the same for the last read that got bytes
	usualBytes int   // size of the buffer before release
	takenBytes int   // memory of the newest batch
	readErr    error // came with the last bytes; returned after they are used up

	// State of the current command, after buf[start : start+pos].
	pos     int
	args    int // number of missing arguments; 0 between commands
	bulk    int // length of the next argument; -1 if its header is not complete
	scanned int // this many bytes of the line at pos do not contain its end

	bytesRead atomic.Int64
}

// span is one argument. offset counts from the first byte of its command.
type span struct{ offset, length int }

const (
	minBufferBytes = 4 << 10
	// smallBufferBytes is enough for a usual command.
	smallBufferBytes = 768
	// maxIdleBytes is the largest buffer that is kept between commands.
	maxIdleBytes = 64 << 10
)

// NewGuard returns a guard that reads from conn. It never writes to conn and never closes it.
func NewGuard(conn io.Reader, l Limits) *Guard {
	return &Guard{src: conn, limits: l, bulk: -1}
}

// SetLimits sets the limits for the next command and all later ones, also for those that are
// already in the buffer. Only the reading goroutine may call it.
func (g *Guard) SetLimits(l Limits) { g.limits = l }

// BytesRead returns how many bytes the client has sent.
func (g *Guard) BytesRead() int64 { return g.bytesRead.Load() }

// Buffered returns how many bytes in the buffer do not belong to a returned command.
func (g *Guard) Buffered() int { return g.end - g.start }

// BufferBytes returns the size of the buffer.
func (g *Guard) BufferBytes() int { return cap(g.buf) }

// release gives back a buffer that is mostly empty. A client with short commands keeps room for one of them. Others get
// room for one byte, because the next read may wait for long. After that the buffer has its usual size again, so that a
// pipeline is not read in many parts.
func (g *Guard) release() {
	g.spare = nil
	rest := g.buf[g.start:g.end]
	size := len(rest) + 1
	if g.lastReach < smallBufferBytes {
		size = smallBufferBytes
	}
	if g.buf != nil && size > cap(g.buf)/2 {
		return
	}
	g.usualBytes = min(max(len(g.buf), g.usualBytes, minBufferBytes), maxIdleBytes)
	g.buf, g.block = make([]byte, size), nil
	g.start, g.end, g.reach = 0, copy(g.buf, rest), 0
}

// fill makes room in the buffer and reads once. It is called only if the buffer has no complete
// command. So it moves at most one incomplete command, and only once.
func (g *Guard) fill() error {
	if err := g.readErr; err != nil {
		g.readErr = nil
		return g.atEnd(err)
	}
	if g.start > 0 {
		g.end = bigbytes.Copy(g.buf, g.buf[g.start:g.end])
		g.start = 0
	}
	if err := g.resize(); err != nil {
		return err
	}
	n, err := g.src.Read(g.buf[g.end:])
	g.end += n
	g.reach = g.end
	if n > 0 {
		g.lastReach = g.end
	}
	g.bytesRead.Add(int64(n))
	if n == 0 && err != nil {
		return g.atEnd(err)
	}
	g.readErr = err
	return nil
}

// ErrQueryTooLong: the client has sent too many commands ahead.
var ErrQueryTooLong = errors.New("resp: the waiting commands are longer than client-query-buffer-limit")

// ReadAhead reads once while a command of this client is executed, so that the caller notices if
// the client disconnects. The bytes stay in the buffer for the next ReadPipeline. After a deadline
// error the guard remains usable. After any other error it is not.
func (g *Guard) ReadAhead() error {
	if g.Buffered() >= g.limits.MaxCommandBytes {
		return ErrQueryTooLong
	}
	return g.fill()
}

// atEnd replaces io.EOF inside a command with io.ErrUnexpectedEOF. Other errors, such as that of a
// deadline, lose no bytes: the next fill continues.
func (g *Guard) atEnd(err error) error {
	if err == io.EOF && g.end > g.start {
		return io.ErrUnexpectedEOF
	}
	return err
}

// resize changes the size of the buffer. A full buffer grows. An announced length alone never makes
// it larger than maxIdleBytes, so a client cannot reserve memory without sending data. If the last
// read filled the buffer, it also grows, up to maxIdleBytes. An empty buffer shrinks if the last
// read needed little of it.
func (g *Guard) resize() error {
	size, padding := len(g.buf), 0
	switch {
	case size == 0:
		size = minBufferBytes
	case g.reach == size && size < g.usualBytes:
		size, g.usualBytes = g.usualBytes, 0
	case g.end == size:
		size, padding = g.grown()
	case g.reach == size && size < maxIdleBytes:
		size = min(2*size, maxIdleBytes)
	case g.end == 0 && size > minBufferBytes && g.reach < size/4:
		size = max(min(size/2, maxIdleBytes), minBufferBytes)
	default:
		return nil
	}
	if g.end > 0 {
		if err := g.reserve(max(size/2, g.pos+g.bulk), 0, g.args); err != nil {
			return err
		}
	}
	if len(g.buf) < size && size <= cap(g.buf) {
		g.buf = g.buf[:size]
		return nil
	}
	block := g.allocate(padding + size)
	if block == nil {
		return io.ErrShortBuffer
	}
	bigbytes.Copy(block[padding:], g.buf[:g.end])
	g.buf, g.block = block[padding:], nil
	if padding > 0 {
		g.block = block
	}
	return nil
}

func (g *Guard) reserve(bytes, commands, arguments int) error {
	if g.Reserve == nil {
		return nil
	}
	return g.Reserve(bytes, commands, arguments)
}

func (g *Guard) allocate(bytes int) []byte {
	if spare := g.takeSpare(bytes); spare != nil {
		return spare
	}
	if bytes > maxIdleBytes && g.Allocate != nil {
		return g.Allocate(bytes)
	}
	return make([]byte, bytes)
}

// grown returns the next size of a full buffer. It grows by at least half, except for the first step
// toward a long argument. If it grew by one small argument at a time, a long command would be copied
// again and again.
func (g *Guard) grown() (size, padding int) {
	size, need := len(g.buf), 0
	if g.bulk >= 0 {
		need = g.pos + g.bulk + minBufferBytes // with room for the end of the command
	}
	switch {
	case g.limits.Unauthenticated: // anybody can repeat this, and so keep the garbage collector busy
		return 2 * size, 0
	case size < maxIdleBytes && need > 0:
		return min(max(need, 2*size), maxIdleBytes), 0
	case need <= size+size/2:
		return 2 * size, 0
	case need > 3*size:
		return bigbytes.NextCapacity(need, 3*size, 3), 0
	}
	return need, paddingBytes
}

// take returns the bytes of a batch, which begins at buf[from:]. They belong to the caller. If the
// batch fills most of the buffer, the caller gets the buffer itself. Otherwise take copies the
// batch to dst, so that a small batch does not keep a large buffer in memory, and buffer is nil. If the caller gets a
// buffer with padding, block is all of its memory.
func (g *Guard) take(from int, dst []byte) (batch, buffer, block []byte) {
	batch = g.buf[from:g.start:g.start]
	if len(batch) < minTakenBytes || len(batch) < len(g.buf)/2 {
		batch = bigbytes.Append(dst, batch)
		g.takenBytes = cap(batch)
		return batch, nil, nil
	}
	size := len(g.buf)
	g.takenBytes = cap(g.buf)
	if size > maxIdleBytes {
		size = minBufferBytes
	}
	rest := g.buf[g.start:g.end]
	size = max(len(rest), size)
	buffer, block = g.buf, g.block
	g.buf, g.block = g.takeSpare(size), nil
	if g.buf == nil {
		g.buf = make([]byte, size)
	}
	g.start, g.end = 0, bigbytes.Copy(g.buf, rest)
	return batch, buffer, block
}

// rewind resets the state of the current command.
func (g *Guard) rewind() { g.pos, g.args, g.bulk, g.scanned = 0, 0, -1, 0 }

// next finds the next command. It appends the command's arguments to spans and returns the start of
// the command in buf. If the command is not complete, start is -1; the caller must then pass the
// returned spans again after fill. Like Redis, next drops requests without arguments.
func (g *Guard) next(spans []span) (_ []span, start int, err error) {
	for g.args == 0 {
		b := g.buf[g.start:g.end]
		if len(b) == 0 {
			return spans, -1, nil
		}
		if b[0] != '*' {
			known := len(spans)
			spans, size, err := g.inline(b, spans)
			if size == 0 || err != nil {
				return spans, -1, err
			}
			g.start += size
			if len(spans) > known {
				return spans, g.start - size, nil
			}
			continue
		}
		count, size, err := g.head(b, ErrInvalidMultibulkLength, ErrMultibulkLineTooLong)
		if err == nil {
			err = g.checkCount(count)
		}
		if size == 0 || err != nil {
			return spans, -1, err
		}
		if count <= 0 {
			g.start += size
			continue
		}
		g.pos, g.args = size, int(count)
	}
	return g.arguments(spans)
}

// arguments finds the bulk strings of the current command.
func (g *Guard) arguments(spans []span) (_ []span, start int, err error) {
	b := g.buf[g.start:g.end]
	for g.args > 0 {
		if g.bulk < 0 {
			if err := g.bulkHead(b[g.pos:]); g.bulk < 0 || err != nil {
				return spans, -1, err
			}
		}
		end := g.pos + g.bulk
		if len(b) < end+2 {
			return spans, -1, nil
		}
		// Redis does not check these two bytes. If they are not CRLF, the length was wrong, and
		// the following bytes are not a request.
		if b[end] != '\r' || b[end+1] != '\n' {
			return spans, -1, &ProtocolError{Text: ErrInvalidBulkLength}
		}
		if len(spans) == cap(spans) && len(spans) >= freeSpans {
			if spans, err = g.grownSpans(spans); err != nil {
				return spans, -1, err
			}
		}
		spans = append(spans, span{g.pos, g.bulk})
		g.pos = end + 2
		g.bulk = -1
		g.args--
	}
	start = g.start
	g.start += g.pos
	g.rewind()
	return spans, start, nil
}

// freeSpans is how long the list of arguments may be without a call of MakeRoom.
const freeSpans = 256

// grownSpans doubles a long list, but not far beyond the end of the command. append would leave four times as much
// garbage.
func (g *Guard) grownSpans(full []span) ([]span, error) {
	capacity := len(full) + min(len(full), max(g.args, len(full)/4))
	if g.MakeRoom != nil {
		if err := g.MakeRoom(capacity * int(unsafe.Sizeof(span{}))); err != nil {
			return full, err
		}
	}
	return append(make([]span, 0, capacity), full...), nil
}

// bulkHead reads the header of the next argument from b and sets bulk. If the header is not
// complete, bulk remains -1.
func (g *Guard) bulkHead(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	if b[0] != '$' {
		return &ProtocolError{Text: ExpectedDollar(b[0])}
	}
	length, size, err := g.head(b, ErrInvalidBulkLength, ErrBulkLineTooLong)
	if err == nil {
		err = g.checkBulk(length, size)
	}
	if size == 0 || err != nil {
		return err
	}
	g.pos += size
	g.bulk = int(length)
	return nil
}

// checkCount checks the number of arguments. A number that Redis never allows has the same error
// before and after AUTH.
func (g *Guard) checkCount(count int64) error {
	switch {
	case count <= int64(g.limits.MaxArgs):
		return nil
	case g.limits.Unauthenticated && count <= math.MaxInt32:
		return &ProtocolError{Text: ErrUnauthMultibulkLength}
	}
	return &ProtocolError{Text: ErrInvalidMultibulkLength}
}

// checkBulk checks the length of an argument. size is the length of its header. A length within
// Redis's default limit is always a valid request, even if this server's limits are lower. Then the
// error is a TooLongError, and the connection can continue.
func (g *Guard) checkBulk(length int64, size int) error {
	tooLong := length > int64(g.limits.MaxBulkBytes)
	switch {
	case length < 0 || tooLong && length > maxBulkBytes:
		return &ProtocolError{Text: ErrInvalidBulkLength}
	case !tooLong && int64(g.pos+size)+length+2 <= int64(g.limits.MaxCommandBytes):
		return nil
	case g.limits.Unauthenticated:
		return &ProtocolError{Text: ErrUnauthBulkLength}
	case tooLong:
		return &TooLongError{Text: ArgumentTooLong(length, g.limits.MaxBulkBytes)}
	}
	return &TooLongError{Text: CommandTooLong(g.limits.MaxCommandBytes)}
}

// head reads the number in the header line at b. size is the length of the line with CRLF, or 0 if
// the line is not complete.
func (g *Guard) head(b []byte, invalid, tooLong string) (n int64, size int, err error) {
	// Fast path for a complete line with few digits.
	for i := 1; i < len(b)-1 && i < 10; i++ {
		c := b[i] - '0'
		if c > 9 {
			if i > 1 && b[i] == '\r' && b[i+1] == '\n' && (b[1] != '0' || i == 2) {
				g.scanned = 0
				return n, i + 2, nil
			}
			break
		}
		n = n*10 + int64(c)
	}
	end, err := g.lineEnd(b, '\r', tooLong)
	if end < 0 || err != nil || end+1 == len(b) {
		return 0, 0, err
	}
	n, ok := ParseInt(b[1:end])
	if !ok || b[end+1] != '\n' {
		return 0, 0, &ProtocolError{Text: invalid}
	}
	g.scanned = 0
	return n, end + 2, nil
}

// lineEnd returns the index of the byte that ends the line at b, or -1 if it has not arrived. It
// examines each byte once, even if the line arrives in many reads.
func (g *Guard) lineEnd(b []byte, mark byte, tooLong string) (int, error) {
	window := b[:min(len(b), g.limits.MaxInlineBytes+1)]
	from := min(g.scanned, len(window))
	if i := bytes.IndexByte(window[from:], mark); i >= 0 {
		g.scanned = from + i
		return from + i, nil
	}
	if len(b) > g.limits.MaxInlineBytes {
		return -1, &ProtocolError{Text: tooLong}
	}
	g.scanned = len(b)
	return -1, nil
}

// ParseInt reads a decimal number like Redis's string2ll: no '+', no leading zeros, no spaces,
// no overflow.
func ParseInt(b []byte) (int64, bool) {
	negative := len(b) > 0 && b[0] == '-'
	if negative {
		b = b[1:]
	}
	if len(b) == 0 || len(b) > 19 || (b[0] == '0' && (len(b) > 1 || negative)) {
		return 0, false
	}
	var n uint64 // 19 digits always fit
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	if negative {
		return -int64(n), n <= 1<<63
	}
	return int64(n), n <= math.MaxInt64
}
