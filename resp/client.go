package resp

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"time"

	"redoubt/internal/tlsconf"
)

// Client is one connection to a server, for tests, tools and load generation. It uses RESP2 until
// the caller sends HELLO 3. It never reconnects and never repeats a command, because the caller
// must know what was executed. Only one goroutine at a time may use it.
type Client struct {
	conn    net.Conn
	in      io.LimitedReader
	r       *bufio.Reader
	out     []byte
	pushes  []Value // that Do has read, for Receive
	timeout time.Duration
	broken  error
}

// maxKeptPushes limits the pushes that Do keeps, in case nobody calls Receive.
const maxKeptPushes = 1 << 16

// TLSDialer says how a client uses TLS. A nil TLSDialer means plain text.
type TLSDialer = tlsconf.Dialer

// NewTLSDialer returns a dialer that uses config. Without a ServerName, it expects the host of the address.
func NewTLSDialer(config *tls.Config) *TLSDialer { return tlsconf.NewDialer(config) }

// Dial connects to addr. timeout applies to the connection attempt, and later to each Flush and
// Receive; 0 means no limit.
func Dial(addr string, timeout time.Duration) (*Client, error) { return DialTLS(nil, addr, timeout) }

// DialTLS is like Dial, but uses TLS if d is not nil.
func DialTLS(d *TLSDialer, addr string, timeout time.Duration) (*Client, error) {
	conn, err := d.Dial(context.Background(), net.Dialer{Timeout: timeout}, addr, timeout)
	if err != nil {
		return nil, err
	}
	return NewClient(conn, timeout), nil
}

// Credential is what a client needs to log in. An empty User means the default user. If Password is
// empty too, the client does not send AUTH.
type Credential struct {
	User, Password string
	TLS            *TLSDialer // nil: plain text
}

// Login connects like Dial and logs in with the first credential that the server accepts. If any
// credential has TLS, the connection uses it. If the server has no password, Login succeeds with
// any credential.
func Login(addr string, credentials []Credential, timeout time.Duration) (*Client, error) {
	var dialer *TLSDialer
	for _, own := range credentials {
		dialer = cmp.Or(dialer, own.TLS)
	}
	c, err := DialTLS(dialer, addr, timeout)
	if err != nil {
		return nil, err
	}
	for _, own := range credentials {
		command := []string{"AUTH", own.User, own.Password}
		switch {
		case own.User == "" && own.Password == "":
			continue
		case own.User == "":
			command = []string{"AUTH", own.Password}
		}
		if _, err = c.Call(command...); err == nil || err.Error() == ErrAuthNotConfigured {
			return c, nil
		}
		if err.Error() != ErrWrongPass {
			break
		}
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// NewClient returns a client on an open connection.
func NewClient(conn net.Conn, timeout time.Duration) *Client {
	c := &Client{conn: conn, in: io.LimitedReader{R: conn, N: math.MaxInt64}, timeout: timeout}
	c.r = bufio.NewReaderSize(&c.in, 16<<10)
	return c
}

// SetMaxBytes limits how many bytes the client reads from now on, for all replies together. At the
// limit, reads fail as if the server had closed the connection.
func (c *Client) SetMaxBytes(n int) { c.in.N = int64(n) }

// SetTimeout changes the time limit of each later Flush and Receive; 0 means no limit.
func (c *Client) SetTimeout(d time.Duration) { c.timeout = d }

// Close closes the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Do sends one command and waits for its reply. The returned error is a connection error. An error
// reply is a Value whose Err is not nil. Do keeps pushes that arrive before the reply for Receive.
//
// In RESP3, the server answers SUBSCRIBE and similar commands only with pushes. Use Send, Flush and
// Receive for them.
func (c *Client) Do(args ...string) (Value, error) {
	c.Send(args...)
	if err := c.Flush(); err != nil {
		return Value{}, err
	}
	for {
		v, err := c.read()
		if err != nil {
			c.broken = err // the reply may still arrive, and would be taken for that of the next command
			return Value{}, err
		}
		if v.Type != '>' {
			return v, nil
		}
		if len(c.pushes) == maxKeptPushes {
			c.broken = fmt.Errorf("%d pushes and no Receive", maxKeptPushes)
			return Value{}, c.broken
		}
		c.pushes = append(c.pushes, v)
	}
}

// Call is like Do, but an error reply is an error too.
func (c *Client) Call(args ...string) (Value, error) {
	v, err := c.Do(args...)
	return v, cmp.Or(err, v.Err())
}

// Send queues a command for the next Flush.
func (c *Client) Send(args ...string) { c.out = AppendCommand(c.out, args...) }

// SendBytes is Send, but it does not copy a long argument. It writes that at once, with all that is queued.
func (c *Client) SendBytes(args ...[]byte) error {
	const longBytes = 64 << 10
	c.out = AppendArray(c.out, len(args))
	for _, arg := range args {
		if len(arg) < longBytes {
			c.out = AppendBulk(c.out, arg)
			continue
		}
		c.out = appendHead(c.out, '$', len(arg))
		if err := c.Flush(); err != nil {
			return err
		}
		if err := c.write(arg); err != nil {
			return err
		}
		c.out = append(c.out, "\r\n"...)
	}
	return nil
}

// Flush writes all queued commands.
func (c *Client) Flush() error {
	err := c.write(c.out)
	c.out = c.out[:0]
	return err
}

func (c *Client) write(b []byte) error {
	if c.broken != nil {
		return c.broken
	}
	if err := c.conn.SetWriteDeadline(c.deadline()); err != nil {
		return err
	}
	_, err := c.conn.Write(b)
	if err != nil {
		c.broken = err
	}
	return err
}

// Receive returns the next reply or push. If the timeout ends before its first byte arrives, the
// error is os.ErrDeadlineExceeded and the connection remains usable. After any other error it is
// not.
func (c *Client) Receive() (Value, error) {
	if len(c.pushes) > 0 {
		v := c.pushes[0]
		c.pushes = c.pushes[1:]
		return v, nil
	}
	return c.read()
}

// Raw returns the bytes after the last reply, without decoding them. After that, no method that
// reads may be called.
func (c *Client) Raw() io.Reader { return rawReader{c} }

type rawReader struct{ c *Client }

func (r rawReader) Read(b []byte) (int, error) {
	if err := r.c.conn.SetReadDeadline(r.c.deadline()); err != nil {
		return 0, err
	}
	return r.c.r.Read(b)
}

func (c *Client) read() (Value, error) {
	if c.broken != nil {
		return Value{}, c.broken
	}
	if err := c.conn.SetReadDeadline(c.deadline()); err != nil {
		return Value{}, err
	}
	if _, err := c.r.Peek(1); errors.Is(err, os.ErrDeadlineExceeded) {
		return Value{}, err
	}
	v, err := ReadValue(c.r)
	if err != nil {
		c.broken = err
	}
	return v, err
}

func (c *Client) deadline() time.Time {
	if c.timeout == 0 {
		return time.Time{}
	}
	return time.Now().Add(c.timeout)
}
