//go:build unix

package server

import "syscall"

// taker writes to a socket without waiting. Only one goroutine may use it at a time.
type taker struct {
	raw   syscall.RawConn // nil if the connection has no socket; then Take accepts nothing
	write func(fd uintptr) (done bool)
	part  []byte
	n     int
}

func newTaker(nc any) taker {
	var t taker
	if socket, ok := nc.(syscall.Conn); ok {
		t.raw, _ = socket.SyscallConn()
	}
	return t
}

// Take returns how many bytes the socket has accepted. The next normal write returns any error.
func (t *taker) Take(b []byte) int {
	if t.raw == nil {
		return 0
	}
	if t.write == nil { // created once, so that writes do not allocate
		t.write = func(fd uintptr) bool {
			t.n, _ = syscall.Write(int(fd), t.part)
			return true
		}
	}
	t.part, t.n = b, 0
	_ = t.raw.Write(t.write)
	t.part = nil
	return max(t.n, 0)
}

// descriptor returns the number of the socket for CLIENT LIST, or -1.
func descriptor(nc any) int {
	fd := -1
	if raw, ok := nc.(syscall.Conn); ok {
		if rc, err := raw.SyscallConn(); err == nil {
			_ = rc.Control(func(n uintptr) { fd = int(n) })
		}
	}
	return fd
}

func (t *taker) hasSocket() bool { return t.raw != nil }
