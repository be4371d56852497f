package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"syscall"
)

// Offsets from the port for clients. The first two are the defaults of `redoubt serve`.
const (
	httpPortOffset = 1000
	peerPortOffset = 10000
	linkPortOffset = 20000
)

// nodePorts are the ports of a node. link is used only with Config.Links.
type nodePorts struct{ client, http, peer, link int }

// choosePorts returns ports for count nodes. If first is not 0, they are consecutive from first on,
// and all of them must be free. If first is 0, it chooses free ports. claim reserves them until it
// is closed; it may be nil.
func choosePorts(first, count int, links bool) (all []nodePorts, claim net.Listener, err error) {
	all = make([]nodePorts, count)
	if first == 0 {
		ports, claim, err := FreePorts(4 * count)
		if err != nil {
			return nil, nil, err
		}
		for i := range all {
			all[i] = nodePorts{ports[4*i], ports[4*i+1], ports[4*i+2], ports[4*i+3]}
		}
		return all, claim, nil
	}
	if count > httpPortOffset {
		return nil, nil, fmt.Errorf("%d nodes do not fit between the port offsets", count)
	}
	for i := range all {
		p := first + i
		all[i] = nodePorts{p, p + httpPortOffset, p + peerPortOffset, p + linkPortOffset}
	}
	if first < 1 || slices.Max(all[count-1].used(links)) > 65535 {
		return nil, nil, fmt.Errorf("port %d is too high: it leaves no room for the other ports", first)
	}
	// If a port is in use, the node would exit, and requests for it would reach a node of another cluster.
	for _, p := range all {
		for _, port := range p.used(links) {
			if err := tryPort(port); err != nil {
				return nil, nil, fmt.Errorf("the ports of the nodes are not free; is another cluster running there? %w", err)
			}
		}
	}
	return all, nil, nil
}

func (p nodePorts) used(links bool) []int {
	if links {
		return []int{p.client, p.http, p.peer, p.link}
	}
	return []int{p.client, p.http, p.peer}
}

// tryPort returns an error if the port is in use.
func tryPort(port int) error {
	l, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return err
	}
	return freePort(l.(*net.TCPListener))
}

// freePort closes a listener so that its port is free at once. Close is not enough while another
// goroutine starts a process: that process has a copy of the socket until it runs its program.
func freePort(l *net.TCPListener) error {
	socket, err := l.SyscallConn()
	if err == nil {
		err = socket.Control(func(fd uintptr) {
			_ = syscall.Shutdown(int(fd), syscall.SHUT_RD) // only Linux allows this for a listener
		})
	}
	return errors.Join(err, l.Close())
}

// Free ports are chosen below the range for outgoing connections. That range begins at 32768 on Linux and
// at 49152 on other systems.
const (
	firstFreePort = 20000
	lastFreePort  = 32767
)

// blockPorts is the size of a block of ports. A process reserves a block by listening on its first
// port.
const blockPorts = 64

// FreePorts returns free ports of this machine. They are in a block that is reserved until claim is
// closed, so other programs that use this function do not choose the same ports before they are in
// use.
func FreePorts(count int) (ports []int, claim net.Listener, err error) {
	if count >= blockPorts {
		return nil, nil, fmt.Errorf("%d ports do not fit into a block", count)
	}
	blocks := (lastFreePort - firstFreePort + 1) / blockPorts
	for range 10 * blocks {
		first := firstFreePort + blockPorts*rand.IntN(blocks)
		claim, err := net.Listen("tcp", loopback(first))
		if err != nil {
			continue
		}
		ports = nil
		for port := first + 1; port < first+blockPorts && len(ports) < count; port++ {
			if tryPort(port) == nil {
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

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
