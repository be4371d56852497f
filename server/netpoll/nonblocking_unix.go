//go:build unix

package netpoll

import "syscall"

// nonblockingWriter writes to a socket without waiting. Only one goroutine may use it at a time.
type nonblockingWriter struct {
	raw   syscall.RawConn // nil if the connection has no socket; then TryWrite accepts nothing
	write func(fd uintptr) (done bool)
	bytes []byte
	n     int
}

func newNonblockingWriter(nc any) nonblockingWriter {
	var t nonblockingWriter
	if socket, ok := nc.(syscall.Conn); ok {
		t.raw, _ = socket.SyscallConn()
	}
	return t
}

// TryWrite returns how many bytes the socket has accepted. The next normal write returns any error.
func (t *nonblockingWriter) TryWrite(b []byte) int {
	if t.raw == nil {
		return 0
	}
	if t.write == nil { // created once, so that writes do not allocate
		t.write = func(fd uintptr) bool {
			t.n, _ = syscall.Write(int(fd), t.bytes)
			return true
		}
	}
	t.bytes, t.n = b, 0
	_ = t.raw.Write(t.write)
	t.bytes = nil
	return max(t.n, 0)
}

func (t *nonblockingWriter) descriptor() int {
	fd := -1
	if t.raw != nil {
		_ = t.raw.Control(func(n uintptr) { fd = int(n) })
	}
	return fd
}

// unsent may be called by any goroutine.
func (t *nonblockingWriter) unsent() (bytes int) {
	if t.raw != nil {
		_ = t.raw.Control(func(fd uintptr) { bytes, _ = unsent(int(fd)) })
	}
	return bytes
}

// unread may be called by any goroutine.
func (t *nonblockingWriter) unread() (bytes int) {
	if t.raw != nil {
		_ = t.raw.Control(func(fd uintptr) { bytes, _ = unread(int(fd)) })
	}
	return bytes
}

// hasHungUp may be called by any goroutine.
func (t *nonblockingWriter) hasHungUp() (has bool) {
	if t.raw == nil {
		return false
	}
	err := t.raw.Control(func(fd uintptr) { has = hasHungUp(int(fd)) })
	return has || err != nil
}
