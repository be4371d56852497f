package netpoll

import (
	"errors"
	"net"
	"time"
)

// Conn reads and writes the bytes of one connection. One goroutine, the owner, reads. Only one
// goroutine writes at a time.
// Any goroutine may call Addrs, Wake, SetWriteDeadline, Unsent, Unread, HasHungUp and Close.
type Conn interface {
	Addrs() Addrs

	// Read waits for bytes until a time; the zero time means without end. Then it returns
	// os.ErrDeadlineExceeded. It can be called again after this error and after ErrWoken.
	Read(p []byte, until time.Time) (int, error)
	// Rest asks whether the owner may return instead of waiting in Read, and so free its stack. If so, the
	// Conn calls the owner again when a Read with this deadline would end. Then Rest returns false,
	// and the next Read keeps the deadline.
	Rest(until time.Time) bool
	// Detach says that the owner will now wait for something else, or work for long. If it shares a
	// goroutine with other connections, these continue without it.
	Detach()
	// Wake ends the current or the next Read with ErrWoken. So the owner misses no change that was
	// made before Wake. It does not block.
	Wake()

	// TryWrite returns how many bytes were accepted at once. The caller must give the rest to Write,
	// which also reports any error. byOwner says whether the caller is the goroutine that reads.
	TryWrite(b []byte, byOwner bool) int
	// Write waits until all bytes are accepted, or until the deadline.
	Write(b []byte) (int, error)
	SetWriteDeadline(time.Time) error
	// Unsent returns how many written bytes still wait in the kernel, or 0 if the system does not say. It shows
	// that a client reads long before a Write goes on.
	Unsent() int
	// Unread returns how many received bytes wait in the kernel, or 0 if the system does not say.
	Unread() int
	// HasHungUp reports whether the client has ended its input, also behind unread bytes. It may still wait for
	// replies. On systems other than Linux, no hang-up is detected.
	HasHungUp() bool

	// Discard drops the input for some time. It returns false if the input has ended.
	Discard(time.Duration) bool
	// Linger ends the output, and gives the client a moment to read it and to disconnect.
	Linger()
	// Close ends the connection at once, also a current Read or Write.
	Close()
}

// Addrs describes both ends of a connection.
type Addrs struct {
	Remote, Local net.Addr
	Descriptor    int // of the socket; -1 = none
}

// ErrWoken means that the owner must check again what it waits for. Perhaps nothing has changed.
var ErrWoken = errors.New("netpoll: woken")
