package peer

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"redoubt/internal/tlsconf"
)

// setUserTimeout breaks the connection when sent data is not confirmed for this time. Otherwise the
// kernel repeats it for a quarter of an hour, with pauses that double. After a network failure the
// connection would then stay dead for about as long again.
func setUserTimeout(conn net.Conn, d time.Duration) {
	socket, ok := tlsconf.Socket(conn).(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) {
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
		})
	}
}
