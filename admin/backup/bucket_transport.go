package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"
)

// newTransport returns the library's transport with a limit for each stall. The library limits only the wait for
// headers. A limit for a whole request would end a slow transfer, too.
func newTransport(isSecure bool, stallTimeout time.Duration) (http.RoundTripper, error) {
	transport, err := minio.DefaultTransport(isSecure)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: stallTimeout / 2, Control: limitUnsent}
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &watchedConn{Conn: conn, timeout: stallTimeout}, nil
	}
	return wholeAnswers{transport}, nil
}

// limitUnsent keeps the kernel from taking megabytes that a slow link has yet to carry. Their progress could not be
// seen, and would look like a stall. Bytes on their way do not count, so a fast link stays fast.
func limitUnsent(_, _ string, socket syscall.RawConn) error {
	const maxUnsentBytes = 256 << 10
	return socket.Control(func(fd uintptr) {
		// Some sandboxes lack this option. Then only a very slow link suffers.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
	})
}

// watchedConn fails when no byte has moved in either direction for some time. net/http already waits for the answer
// while it writes the request, so a write also extends the deadline of a read.
type watchedConn struct {
	net.Conn
	timeout    time.Duration
	hasStalled atomic.Bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // if this fails, the read fails too
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.hasStalled.Store(true)
	}
	return n, err
}

func (c *watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	n, err := c.Conn.Write(p)
	if err != nil && c.hasStalled.Load() {
		err = os.ErrDeadlineExceeded // the read saw it first, and net/http has closed the connection
	}
	return n, err
}

// wholeAnswers receives each answer to its end, except the content of a file. The library repeats a request only if
// it fails before the body, so a page of a list that breaks would end the run.
type wholeAnswers struct{ http.RoundTripper }

func (t wholeAnswers) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	asksForFile := request.Method == http.MethodGet && request.URL.RawQuery == ""
	if asksForFile && answer.StatusCode < http.StatusMultipleChoices {
		return answer, nil
	}
	body, err := io.ReadAll(answer.Body)
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		return nil, err
	}
	answer.Body = io.NopCloser(bytes.NewReader(body))
	return answer, nil
}
