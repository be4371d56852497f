package carrier

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// connect returns both ends of a TCP connection.
func connect(t *testing.T) (*Socket, net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s := NewSocket(accepted)
	limit := time.AfterFunc(time.Minute, s.Close) // a read that misses its end fails, and does not hang
	t.Cleanup(func() {
		limit.Stop()
		s.Close()
		client.Close()
	})
	return s, client
}

func TestReadContinuesAfterWakeAndDeadline(t *testing.T) {
	for name, until := range map[string]time.Time{"no deadline": {}, "a late deadline": time.Now().Add(time.Hour)} {
		t.Run(name, func(t *testing.T) {
			s, client := connect(t)
			p := make([]byte, 8)
			s.Wake()
			if _, err := s.Read(p, until); err != ErrWoken {
				t.Fatalf("after Wake: %v", err)
			}
			if _, err := s.Read(p, time.Now().Add(time.Millisecond)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("at the deadline: %v", err)
			}
			if _, err := client.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
			if n, err := s.Read(p, until); err != nil || string(p[:n]) != "x" {
				t.Fatalf("read %q, %v", p[:n], err)
			}
		})
	}
}

// Another goroutine changes a number and calls Wake, just when the owner begins to read.
func TestNoWakeIsLost(t *testing.T) {
	s, _ := connect(t)
	const rounds = 20_000
	var changed atomic.Int64
	next := make(chan struct{}, 1)
	defer close(next)
	go func() {
		for range next {
			changed.Add(1)
			s.Wake()
		}
	}()
	p := make([]byte, 1)
	for round := range int64(rounds) {
		next <- struct{}{}
		until := time.Now().Add(time.Minute)
		for changed.Load() == round {
			if _, err := s.Read(p, until); err != ErrWoken {
				t.Fatalf("round %d: %v", round, err)
			}
		}
	}
}

func TestTryWriteDoesNotWait(t *testing.T) {
	s, client := connect(t)
	chunk, taken := make([]byte, 1<<20), 0
	for n := len(chunk); n == len(chunk); taken += n {
		n = s.TryWrite(chunk, false)
	}
	s.Close()
	for got := 0; got < taken; {
		n, err := client.Read(chunk)
		if got += n; err != nil || got > taken {
			t.Fatalf("the client got %d of %d bytes: %v", got, taken, err)
		}
	}
}
