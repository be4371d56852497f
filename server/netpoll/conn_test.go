package netpoll

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
)

// eachKindOfConn runs owner as the owner of a connection, with each kind of Conn. It may be a coroutine,
// so it must not call t.Fatal.
func eachKindOfConn(t *testing.T, owner func(t *testing.T, c Conn, client *net.TCPConn)) {
	run := func(t *testing.T, c Conn, client *net.TCPConn, start func(func())) {
		ended := make(chan struct{})
		defer c.Close()
		start(func() {
			defer close(ended)
			owner(t, c, client)
		})
		receive(t, "the end of the owner", ended)
	}
	t.Run("goroutine", func(t *testing.T) {
		accepted, client := connect(t)
		run(t, NewBlockingConn(accepted), client, func(owner func()) { go owner() })
	})
	t.Run("event loop", func(t *testing.T) {
		s, client := adopt(t, newLoop(t, func() {}, never))
		run(t, s, client, s.Start)
	})
}

// reader reads from a Conn without a deadline.
type reader struct{ Conn }

func (r reader) Read(p []byte) (int, error) { return r.Conn.Read(p, time.Time{}) }

func TestReadContinuesAfterWakeAndDeadline(t *testing.T) {
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		for _, until := range []time.Time{{}, time.Now().Add(time.Hour), {}} {
			p := make([]byte, 8)
			c.Wake()
			if _, err := c.Read(p, until); err != ErrWoken {
				t.Errorf("after Wake: %v", err)
			}
			if _, err := c.Read(p, time.Now().Add(time.Millisecond)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("at the deadline: %v", err)
			}
			send(t, client, "x")
			if n, err := c.Read(p, until); err != nil || string(p[:n]) != "x" {
				t.Errorf("read %q, %v", p[:n], err)
			}
		}
	})
}

// A client that sends without end cannot delay a deadline, and loses no byte because of it.
func TestDeadlineComesBeforeInput(t *testing.T) {
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		send(t, client, "ab")
		p := make([]byte, 1)
		_, first := c.Read(p, time.Time{})
		_, late := c.Read(p, time.Now())
		c.Wake()
		_, woken := c.Read(p, time.Time{})
		if _, err := c.Read(p, time.Time{}); first != nil || !errors.Is(late, os.ErrDeadlineExceeded) || woken != ErrWoken || err != nil || p[0] != 'b' {
			t.Errorf("got %v, %v, %v, and then %q, %v", first, late, woken, p, err)
		}
	})
}

// Another goroutine changes a number and calls Wake, just when the owner begins to read.
func TestNoWakeIsLost(t *testing.T) {
	eachKindOfConn(t, func(t *testing.T, c Conn, _ *net.TCPConn) {
		const rounds = 20_000
		var changed atomic.Int64
		next := make(chan struct{}, 1)
		defer close(next)
		go func() {
			for range next {
				changed.Add(1)
				c.Wake()
			}
		}()
		p := make([]byte, 1)
		for round := range int64(rounds) {
			next <- struct{}{}
			until := time.Now().Add(await.Patience)
			for changed.Load() == round {
				if _, err := c.Read(p, until); err != ErrWoken {
					t.Errorf("round %d: %v", round, err)
					return
				}
			}
		}
	})
}

// The last bytes and the end of the input often cause only one event.
func TestAllInputArrivesAndThenItsEnd(t *testing.T) {
	for _, size := range []int{0, 1, 511, 512, 513, 100_000, 5 << 20} {
		want := randomBytes(size)
		eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
			sendAll := func() {
				send(t, client, string(want))
				_ = client.CloseWrite()
			}
			if size < 1000 {
				sendAll()
			} else {
				go sendAll()
			}
			if got, err := io.ReadAll(reader{c}); err != nil || !bytes.Equal(got, want) {
				t.Errorf("got %d of %d bytes: %v", len(got), size, err)
			}
		})
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// fill writes until the socket accepts no more, and returns the number of bytes.
func fill(c Conn) (taken int) {
	chunk := make([]byte, 1<<20)
	for n := len(chunk); n == len(chunk); taken += n {
		n = c.TryWrite(chunk, false)
	}
	return taken
}

func TestTryWriteDoesNotWait(t *testing.T) {
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		taken := fill(c)
		c.Close()
		if got, err := io.Copy(io.Discard, client); err != nil || got != int64(taken) {
			t.Errorf("the client got %d of %d bytes: %v", got, taken, err)
		}
	})
}

func TestWriteWaitsForTheClient(t *testing.T) {
	want := randomBytes(16 << 20)
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		c.Detach()
		go func() {
			defer c.Close()
			if n, err := c.Write(want); n != len(want) || err != nil {
				t.Errorf("wrote %d bytes: %v", n, err)
			}
		}()
		if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %d of %d bytes: %v", len(got), len(want), err)
		}
	})
}

func TestOthersEndAWriteThatWaits(t *testing.T) {
	long := make([]byte, 64<<20)
	for want, end := range map[error]func(Conn){
		net.ErrClosed:          Conn.Close,
		os.ErrDeadlineExceeded: func(c Conn) { _ = c.SetWriteDeadline(time.Now().Add(time.Millisecond)) },
	} {
		eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
			c.Detach()
			go func() {
				_, _ = client.Read(make([]byte, 1)) // the write has begun
				end(c)
			}()
			if _, err := c.Write(long); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

func TestCloseEndsARead(t *testing.T) {
	eachKindOfConn(t, func(t *testing.T, c Conn, _ *net.TCPConn) {
		go c.Close()
		if _, err := c.Read(make([]byte, 1), time.Time{}); !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v", err)
		}
		c.Close()
	})
}

func TestDiscardReportsTheEndOfTheInput(t *testing.T) {
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		send(t, client, "dropped")
		if !c.Discard(time.Millisecond) {
			t.Error("the input has not ended yet")
		}
		_ = client.CloseWrite()
		if c.Discard(await.Patience) {
			t.Error("the input has ended")
		}
	})
}

func TestAHangUpShowsWithoutARead(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells")
	}
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		c.Detach()
		send(t, client, "unread")
		if c.HasHungUp() {
			t.Error("the client is still there")
		}
		await.Until(t, "the unread bytes", func() bool { return c.Unread() == len("unread") })
		_ = client.Close()
		await.Until(t, "the hang-up", c.HasHungUp)
	})
}

// Without this, the kernel would reset the connection, and the client would lose its last replies.
func TestLingerReadsOnAfterAnEarlierWake(t *testing.T) {
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		send(t, client, "unread")
		_ = client.CloseWrite()
		c.Wake()
		c.Linger()
		n, err := c.Read(make([]byte, 8), time.Now().Add(await.Patience))
		for err == ErrWoken {
			n, err = c.Read(make([]byte, 8), time.Now().Add(await.Patience))
		}
		if err != io.EOF {
			t.Errorf("%d bytes were left: %v", n, err)
		}
	})
}

// A Write that waits goes on only much later.
func TestUnsentShowsThatTheClientReads(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("this system does not say what waits in a socket")
	}
	eachKindOfConn(t, func(t *testing.T, c Conn, client *net.TCPConn) {
		taken := fill(c)
		full := c.Unsent()
		for read := 0; c.Unsent() >= full; {
			n, err := client.Read(make([]byte, 4<<10))
			read += n
			if err != nil || read == taken {
				t.Errorf("%d bytes seem to wait after the client has read %d of %d: %v", full, read, taken, err)
				return
			}
		}
	})
}
