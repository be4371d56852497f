package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
)

// Free ports are chosen below the range for outgoing connections. That range begins at 32768 on Linux and
// at 49152 on other systems.
const (
	firstPort = 20000
	lastPort  = 32767
)

// blockPorts is the size of a block of ports. A process reserves a block by listening on its first
// port.
const blockPorts = 64

// Reserve returns free ports of this machine. They are in a block that is reserved until claim is
// closed, so other programs that use this function do not choose the same ports before they are in
// use.
func Reserve(count int) (ports []int, claim net.Listener, err error) {
	if count >= blockPorts {
		return nil, nil, fmt.Errorf("%d ports do not fit into a block", count)
	}
	blocks := (lastPort - firstPort + 1) / blockPorts
	for range 10 * blocks {
		first := firstPort + blockPorts*rand.IntN(blocks)
		claim, err := net.Listen("tcp", loopback(first))
		if err != nil {
			continue
		}
		ports = nil
		for port := first + 1; port < first+blockPorts && len(ports) < count; port++ {
			if Check(port) == nil {
				ports = append(ports, port)
			}
		}
		if len(ports) == count {
			return ports, claim, nil
		}
		claim.Close()
	}
	return nil, nil, errors.New("no free ports")
}

// T is the part of [testing.TB] that Addrs needs. The program must not contain package testing.
type T interface {
	Helper()
	Cleanup(func())
	Fatal(args ...any)
}

// Addrs returns addresses that are reserved until the end of a test.
func Addrs(t T, count int) []string {
	t.Helper()
	ports, claim, err := Reserve(count)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { claim.Close() })
	var addrs []string
	for _, port := range ports {
		addrs = append(addrs, loopback(port))
	}
	return addrs
}

// Check returns an error if the port is in use.
func Check(port int) error {
	l, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return err
	}
	return release(l.(*net.TCPListener))
}

// release closes a listener so that its port is free at once. Close is not enough while another
// goroutine starts a process: that process has a copy of the socket until it runs its program.
func release(l *net.TCPListener) error {
	socket, err := l.SyscallConn()
	if err == nil {
		err = socket.Control(func(fd uintptr) {
			_ = syscall.Shutdown(int(fd), syscall.SHUT_RD) // only Linux allows this for a listener
		})
	}
	return errors.Join(err, l.Close())
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
