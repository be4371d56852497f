package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"redoubt/resp"
)

// link is a connection that sends batches.
type link interface {
	// roundTrip sends the batch, waits for the replies, and sets reply and arrived of each request.
	// After an error the link cannot be used again, and it is unknown whether the requests without
	// a reply were executed.
	roundTrip(batch []request) error
	close()
}

// reply describes the reply of a server.
type reply struct {
	kind byte // first byte of the value in RESP2, or anyString
	null bool
	code string // code of an error
}

// anyString means that the reply was a string of unknown type.
const anyString = 's'

// rawLink uses RESP2 directly.
type rawLink struct {
	conn        net.Conn
	r           *bufio.Reader // reads through Read
	arrived     time.Time
	out         []byte
	waitsForAOF bool
	timeout     time.Duration
	deadline    time.Time // current deadline of conn
}

// Read records when bytes arrived. All replies that one read returns have arrived at that time, even
// if they are decoded later.
func (l *rawLink) Read(b []byte) (int, error) {
	n, err := l.conn.Read(b)
	l.arrived = time.Now()
	return n, err
}

func dialRaw(ctx context.Context, addr string, o *Options) (link, error) {
	conn, err := o.Dialer.Dial(ctx, net.Dialer{Timeout: o.Timeout}, addr, o.Timeout)
	if err != nil {
		return nil, err
	}
	greeting := resp.NewClient(conn, o.Timeout)
	var first [][]string
	switch {
	case o.User != "":
		first = append(first, []string{"AUTH", o.User, o.Password})
	case o.Password != "":
		first = append(first, []string{"AUTH", o.Password})
	}
	if o.DB != 0 {
		first = append(first, []string{"SELECT", strconv.Itoa(o.DB)})
	}
	for _, args := range first {
		v, err := greeting.Do(args...)
		if err == nil {
			err = v.Err()
		}
		if err != nil {
			conn.Close()
			return nil, fmt.Errorf("%s: %w", args[0], err)
		}
	}
	l := &rawLink{conn: conn, timeout: o.Timeout, waitsForAOF: o.WaitAOF}
	l.r = bufio.NewReaderSize(l, 16<<10)
	return l, nil
}

func (l *rawLink) close() { l.conn.Close() }

func (l *rawLink) roundTrip(batch []request) error {
	l.out = l.out[:0]
	for i := range batch {
		l.out = resp.AppendCommand(l.out, batch[i].args...)
	}
	if l.waitsForAOF {
		l.out = append(l.out, waitAOF...)
	}
	// Setting the deadline takes as long as a small read, so do not set it for each batch.
	if now := time.Now(); l.deadline.Sub(now) < l.timeout*9/10 {
		l.deadline = now.Add(l.timeout)
		if err := l.conn.SetDeadline(l.deadline); err != nil {
			return err
		}
	}
	if _, err := l.conn.Write(l.out); err != nil {
		return err
	}
	for i := range batch {
		p, err := readReply(l.r, maxReplyDepth)
		if err != nil {
			return err
		}
		batch[i].reply, batch[i].arrived = p, l.arrived
	}
	if l.waitsForAOF {
		return l.readWaitAOF(batch)
	}
	return nil
}

const waitAOF = "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n"

// readWaitAOF gives all requests the time of the reply to WAITAOF, and its failure.
func (l *rawLink) readWaitAOF(batch []request) error {
	p, err := readReply(l.r, maxReplyDepth)
	for i := range batch {
		batch[i].arrived = l.arrived
		if err != nil {
			batch[i].arrived = time.Time{}
		} else if p.kind == '-' {
			batch[i].reply = p
		}
	}
	return err
}

// maxReplyDepth is the maximum depth of nested arrays.
const maxReplyDepth = 8

// errMalformed: the server does not use RESP2.
var errMalformed = errors.New("malformed reply")

// readReply reads one RESP2 value and keeps only what a reply contains.
func readReply(r *bufio.Reader, depth int) (reply, error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return reply{}, err
	}
	if len(line) < 3 || line[len(line)-2] != '\r' || depth == 0 {
		return reply{}, errMalformed
	}
	p, rest := reply{kind: line[0]}, line[1:len(line)-2]
	switch p.kind {
	case '+', ':':
		return p, nil
	case '-':
		p.code, _, _ = strings.Cut(string(rest), " ")
		return p, nil
	case '$', '*':
	default:
		return p, errMalformed
	}
	n, err := strconv.Atoi(string(rest))
	if err != nil || n < -1 {
		return p, errMalformed
	}
	p.null = n < 0
	if p.null {
		return p, nil
	}
	if p.kind == '$' {
		_, err := r.Discard(n + len("\r\n"))
		return p, err
	}
	for range n {
		if _, err := readReply(r, depth-1); err != nil {
			return p, err
		}
	}
	return p, nil
}

// failure returns the kind of a connection error, without addresses and other details.
func failure(err error) string {
	var code syscall.Errno
	var said resp.ErrorReply
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
		return "connection closed"
	case errors.Is(err, bufio.ErrBufferFull):
		return errMalformed.Error()
	case errors.As(err, &said):
		return said.Code()
	case errors.As(err, &code):
		return code.Error()
	}
	return err.Error()
}
