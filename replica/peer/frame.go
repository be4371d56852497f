package peer

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"

	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

const (
	// eagerBytes is how much memory is reserved for an announced length. More is reserved only when
	// bytes arrive.
	eagerBytes = 4 << 20
	// growth is the factor by which a full buffer grows.
	growth = 8
	// anyBytes is no limit in practice. It only keeps the sizes of a growing buffer from overflowing.
	anyBytes = math.MaxInt / growth
)

// errProtocol is wrapped by all errors in frames.
var errProtocol = errors.New("protocol error")

var errNoMemory = errors.New("this node has no memory for a message")

// frameReader reads the RESP commands of a peer. It accepts only arrays of bulk strings with
// numbers in their shortest form. Anything else ends the connection.
type frameReader struct {
	r *bufio.Reader
	// allocate returns the memory for the beginning of a string of wholeBytes, or nil if there is none.
	allocate func(bytes, wholeBytes int) []byte
}

func allocate(bytes, _ int) []byte { return make([]byte, bytes) }

func newFrameReader(r io.Reader, bufferBytes int) frameReader {
	return frameReader{bufio.NewReaderSize(r, bufferBytes), allocate}
}

// number reads "<kind>N\r\n" with 0 ≤ N ≤ limit.
func (f frameReader) number(kind byte, limit int64) (int64, error) {
	// The first byte is read alone. So an HTTP request or a TLS handshake is refused before
	// anything else of it is read.
	first, err := f.r.ReadByte()
	if err != nil {
		return 0, err
	}
	if first != kind {
		return 0, fmt.Errorf("%w: expected '%c', got %q", errProtocol, kind, first)
	}
	digits, err := f.line()
	if err != nil {
		return 0, unexpected(err)
	}
	n, err := strconv.ParseInt(string(digits), 10, 64)
	switch {
	case err != nil, digits[0] < '0', digits[0] > '9', digits[0] == '0' && len(digits) > 1:
		return 0, fmt.Errorf("%w: bad number %.32q", errProtocol, digits)
	case n > limit:
		return 0, fmt.Errorf("%w: %d is over the limit of %d", errProtocol, n, limit)
	}
	return n, nil
}

// line returns the bytes before the next "\r\n". They are valid until the next read. The reader's
// buffer limits their number.
func (f frameReader) line() ([]byte, error) {
	b, err := f.r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, fmt.Errorf("%w: line too long", errProtocol)
	}
	if err != nil {
		return nil, err
	}
	if len(b) < 2 || b[len(b)-2] != '\r' {
		return nil, fmt.Errorf("%w: line without CR LF", errProtocol)
	}
	return b[:len(b)-2], nil
}

// bulk reads a bulk string into new memory.
func (f frameReader) bulk(maxBytes int) ([]byte, error) {
	return f.bulkInto(nil, maxBytes)
}

// bulkInto reads a bulk string into buf if it is large enough.
func (f frameReader) bulkInto(buf []byte, maxBytes int) ([]byte, error) {
	size, err := f.number('$', int64(maxBytes))
	if err != nil {
		return nil, err
	}
	n := int(size)
	if cap(buf) < n {
		buf = nil
	}
	buf = buf[:0]
	for len(buf) < n {
		if len(buf) == cap(buf) {
			grown := f.allocate(bigbytes.NextCapacity(n, max(eagerBytes, growth*len(buf)), growth), n)
			if grown == nil {
				return nil, fmt.Errorf("%w of %d bytes", errNoMemory, n)
			}
			buf = grown[:bigbytes.Copy(grown, buf)]
		}
		start := len(buf)
		buf = buf[:min(n, cap(buf))]
		if _, err := io.ReadFull(f.r, buf[start:]); err != nil {
			return nil, unexpected(err)
		}
	}
	return buf, f.end()
}

// end reads the "\r\n" after a bulk string.
func (f frameReader) end() error {
	b, err := f.r.Peek(2)
	if err != nil {
		return unexpected(err)
	}
	if b[0] != '\r' || b[1] != '\n' {
		return fmt.Errorf("%w: bulk string without CR LF", errProtocol)
	}
	_, err = f.r.Discard(2)
	return err
}

// open reads the beginning of a command, without allocating memory. The command must have this name
// and this number of arguments. io.EOF means that the stream ended between two commands.
func (f frameReader) open(name string, args int) error {
	n, err := f.number('*', 64)
	if err != nil {
		return err
	}
	// The name is checked before the number of arguments, so that the sender of another command
	// gets the better error.
	size, err := f.number('$', 64)
	if err != nil {
		return unexpected(err)
	}
	got, err := f.r.Peek(int(size))
	if err != nil {
		return unexpected(err)
	}
	if string(got) != name {
		return fmt.Errorf("%w: this is a redoubt peer port; expected %s, got %.32q", errProtocol, name, got)
	}
	if n != int64(args)+1 {
		return fmt.Errorf("%w: %s with %d arguments", errProtocol, name, n-1)
	}
	f.r.Discard(int(size)) // cannot fail after Peek
	return f.end()
}

// command reads a command with this name and number of arguments, each of at most maxBytes.
func (f frameReader) command(name string, args, maxBytes int) ([][]byte, error) {
	if err := f.open(name, args); err != nil {
		return nil, err
	}
	return f.bulks(args, maxBytes)
}

func (f frameReader) bulks(n, maxBytes int) ([][]byte, error) {
	out := make([][]byte, n)
	for i := range out {
		var err error
		if out[i], err = f.bulk(maxBytes); err != nil {
			return nil, unexpected(err)
		}
	}
	return out, nil
}

// unexpected changes io.EOF into an error for a stream that ends inside a frame.
func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

func appendCommand(dst []byte, args ...string) []byte {
	dst = resp.AppendArray(dst, len(args))
	for _, a := range args {
		dst = resp.AppendBulkString(dst, a)
	}
	return dst
}
