package netpoll

import (
	"os"

	"golang.org/x/sys/unix"
)

// poller waits for sockets with epoll. Only one goroutine at a time may call poll.
type poller struct {
	epoll  descriptor
	wakeUp descriptor // an eventfd
	events [maxPolled]unix.EpollEvent
	found  []readiness
}

// maxPolled limits the sockets of one pass. So the first of them does not wait long for its turn.
const maxPolled = 256

func newPoller() (*poller, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	wakeUp, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		_ = unix.Close(epoll)
		return nil, os.NewSyscallError("eventfd", err)
	}
	p := &poller{epoll: descriptor{number: epoll}, wakeUp: descriptor{number: wakeUp}}
	// With EPOLLET each write is an event, so nobody needs to read the counter.
	if err := p.control(unix.EPOLL_CTL_ADD, wakeUp, unix.EPOLLIN|unix.EPOLLET); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *poller) control(operation, descriptor int, events uint32) error {
	_, err := p.epoll.use(func(epoll int) (int, error) {
		return 0, unix.EpollCtl(epoll, operation, descriptor, &unix.EpollEvent{Events: events, Fd: int32(descriptor)})
	})
	return os.NewSyscallError("epoll_ctl", err)
}

// add watches a socket. The kernel reports only changes. Otherwise it would report a client that sends
// more in every pass, while its connection waits for a batch.
func (p *poller) add(descriptor int) error {
	return p.control(unix.EPOLL_CTL_ADD, descriptor,
		unix.EPOLLIN|unix.EPOLLOUT|unix.EPOLLRDHUP|unix.EPOLLPRI|unix.EPOLLET)
}

// remove is necessary before a socket is closed, because it may have another descriptor.
func (p *poller) remove(descriptor int) { _ = p.control(unix.EPOLL_CTL_DEL, descriptor, 0) }

// poll returns the sockets that have changed. The slice is valid until the next call. If waits is true,
// it waits for a change or for wake.
func (p *poller) poll(waits bool) []readiness {
	timeoutMs := 0
	if waits {
		timeoutMs = -1
	}
	n, err := unix.EpollWait(p.epoll.number, p.events[:], timeoutMs)
	if err != nil && err != unix.EINTR {
		panic(os.NewSyscallError("epoll_wait", err)) // only wrong arguments cause this
	}
	p.found = p.found[:0]
	for _, e := range p.events[:max(n, 0)] {
		r := readiness{descriptor: int(e.Fd)}
		if e.Events&unix.EPOLLIN != 0 {
			r.events |= input
		}
		if e.Events&unix.EPOLLOUT != 0 {
			r.events |= room
		}
		if e.Events&^(unix.EPOLLIN|unix.EPOLLOUT) != 0 {
			r.events |= input | unusualInput | room
		}
		p.found = append(p.found, r)
	}
	return p.found
}

func (p *poller) wake() {
	one := [8]byte{1}
	_, _ = p.wakeUp.use(func(eventfd int) (int, error) { return unix.Write(eventfd, one[:]) })
}

func (p *poller) close() {
	p.epoll.close()
	p.wakeUp.close()
}
