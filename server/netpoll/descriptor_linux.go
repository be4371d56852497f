package netpoll

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// descriptor is a file descriptor whose calls do not wait. The kernel reuses the numbers. So the
// lock is held during each call: a late write must never reach another client or a file.
type descriptor struct {
	mu     sync.Mutex
	number int // -1 after close
}

// duplicate gives d a new number for the socket of tcp, and returns it.
func (d *descriptor) duplicate(tcp *net.TCPConn) (number int, err error) {
	conn, err := tcp.SyscallConn()
	if err != nil {
		return 0, err
	}
	closed := conn.Control(func(fd uintptr) {
		d.number, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0)
	})
	if closed != nil {
		return 0, closed
	}
	return d.number, os.NewSyscallError("fcntl", err)
}

func (d *descriptor) use(call func(fd int) (int, error)) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.number >= 0 {
		switch n, err := call(d.number); err {
		case unix.EINTR:
		case unix.EAGAIN:
			return 0, errWouldBlock
		default:
			return max(n, 0), err
		}
	}
	return 0, net.ErrClosed
}

func (d *descriptor) read(p []byte) (int, error) {
	n, err := d.use(func(fd int) (int, error) {
		if len(p) > maxRawBytes {
			return syscall.Read(fd, p)
		}
		return raw(unix.SYS_RECVFROM, fd, p)
	})
	if n == 0 && err == nil && len(p) > 0 {
		return 0, io.EOF
	}
	return n, err
}

func (d *descriptor) write(b []byte) (int, error) {
	return d.use(func(fd int) (int, error) {
		if len(b) > maxRawBytes {
			return syscall.Write(fd, b)
		}
		return raw(unix.SYS_SENDTO, fd, b)
	})
}

// raw calls recvfrom or sendto without Go's scheduler and without the kernel's layer for files. This saves
// a twentieth of a GET. The garbage collector must wait for such a call, so it may copy only maxRawBytes.
func raw(call uintptr, fd int, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)),
		unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func (d *descriptor) unsent() int {
	bytes, _ := d.use(unsent)
	return bytes
}

func (d *descriptor) unread() int {
	bytes, _ := d.use(unread)
	return bytes
}

func (d *descriptor) endOutput() error {
	_, err := d.use(func(fd int) (int, error) { return 0, unix.Shutdown(fd, unix.SHUT_WR) })
	return err
}

func (d *descriptor) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = unix.Close(d.number) // Linux frees the descriptor also after an error
	d.number = -1
}
