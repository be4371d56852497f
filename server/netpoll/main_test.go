package netpoll

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"redoubt/internal/await"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// connect returns both ends of a TCP connection.
func connect(t *testing.T) (accepted, client *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	_ = client.SetDeadline(time.Now().Add(await.Patience))
	if accepted, err = l.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	return accepted, client
}

// never is a stall time with which the loop does not replace its runner by itself.
const never = time.Hour

func newLoop(t *testing.T, work func(), stall time.Duration) *Loop {
	t.Helper()
	l, err := NewLoop(work, stall, &fakeHeap{})
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// adopt adds a new connection to a loop. At the end of the test it closes it, and waits for its owner.
func adopt(t *testing.T, l *Loop) (s *PolledConn, client *net.TCPConn) {
	t.Helper()
	accepted, client := connect(t)
	s, err := l.Adopt(accepted)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Close()
		await.Until(t, "the end of the owner", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			_, runs := l.owners[s]
			return !runs
		})
	})
	return s, client
}

// receive waits for a channel.
func receive[T any](t *testing.T, what string, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(await.Patience):
		t.Fatalf("waited in vain for %s", what)
	}
	return value
}

func send(t *testing.T, client net.Conn, text string) {
	if _, err := client.Write([]byte(text)); err != nil {
		t.Error(err)
	}
}

type fakeHeap struct {
	shortage atomic.Pointer[chan struct{}]
	bytes    atomic.Int64
}

func (h *fakeHeap) Allocated(bytes int) { h.bytes.Add(int64(bytes)) }

func (h *fakeHeap) Shortage() <-chan struct{} {
	if ended := h.shortage.Load(); ended != nil {
		return *ended
	}
	return nil
}
