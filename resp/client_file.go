package resp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// ReceiveLine returns one short line of a reply, such as that to SYNC, without its end. It skips the empty
// lines that a server sends while it prepares the file. An error reply is an ErrorReply.
func (c *Client) ReceiveLine() (string, error) {
	for {
		if err := c.conn.SetReadDeadline(c.deadline()); err != nil {
			return "", err
		}
		b, err := c.r.ReadSlice('\n')
		if err != nil {
			return "", err
		}
		line := strings.TrimSpace(string(b))
		if text, isError := strings.CutPrefix(line, "-"); isError {
			return "", ErrorReply(text)
		}
		if line != "" {
			return line, nil
		}
	}
}

// ReceiveFile returns the file in the reply to SYNC or PSYNC. It ends with io.EOF only if it is
// complete. What the server sends after it stays for Raw.
func (c *Client) ReceiveFile() (io.Reader, error) {
	line, err := c.ReceiveLine()
	if err != nil {
		return nil, err
	}
	if mark, ok := strings.CutPrefix(line, "$EOF:"); ok && mark != "" && len(mark) < 100 {
		return &fileReader{c: c, mark: []byte(mark), left: -1}, nil
	}
	size, err := strconv.ParseInt(strings.TrimPrefix(line, "$"), 10, 64)
	if err != nil || size < 0 {
		return nil, fmt.Errorf("unexpected reply to SYNC: %.50q", line)
	}
	return &fileReader{c: c, left: size}, nil
}

// KeepAlive sends an empty line at an interval until the connection is closed, as a replica of Redis does while it
// loads a file. No command may be sent afterwards.
func (c *Client) KeepAlive(every time.Duration) {
	time.AfterFunc(every, func() {
		_ = c.conn.SetWriteDeadline(time.Time{}) // if this fails, the write fails too
		if _, err := io.WriteString(c.conn, "\n"); err == nil {
			c.KeepAlive(every)
		}
	})
}

// errFileCut is not io.ErrUnexpectedEOF, which a reader would take for a damaged file.
var errFileCut = errors.New("the connection was closed before the end of the file")

// fileReader reads a known number of bytes, or the bytes before a mark.
type fileReader struct {
	c    *Client
	mark []byte
	left int64 // -1: unknown
}

func (r *fileReader) Read(b []byte) (int, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	in := r.c.r
	if err := r.c.conn.SetReadDeadline(r.c.deadline()); err != nil {
		return 0, err
	}
	if _, err := in.Peek(max(len(r.mark), 1)); err == io.EOF || err == io.ErrUnexpectedEOF { // within a record of TLS
		return 0, errFileCut
	} else if err != nil {
		return 0, err
	}
	some, _ := in.Peek(in.Buffered()) // Peek and Discard of buffered bytes cannot fail
	switch at := bytes.Index(some, r.mark); {
	case r.mark == nil:
		some = some[:min(int64(len(some)), int64(len(b)), r.left)]
		r.left -= int64(len(some))
	case at == 0:
		_, _ = in.Discard(len(r.mark))
		r.left = 0
		return 0, io.EOF
	case at > 0:
		some = some[:at]
	default: // the mark may begin in the last bytes
		some = some[:len(some)-len(r.mark)+1]
	}
	return in.Discard(copy(b, some))
}
