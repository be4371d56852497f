package netpoll

import "golang.org/x/sys/unix"

// unsent returns how many bytes of a socket the other side has not acknowledged.
func unsent(fd int) (int, error) {
	n, err := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
	return int(n), err
}

// unread returns how many bytes of a socket have arrived and were not read.
func unread(fd int) (int, error) {
	n, err := unix.IoctlGetUint32(fd, unix.SIOCINQ)
	return int(n), err
}

func hasHungUp(fd int) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
	return n > 0
}
