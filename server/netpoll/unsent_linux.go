package netpoll

import "golang.org/x/sys/unix"

// unsent returns how many bytes of a socket the other side has not acknowledged.
func unsent(fd int) (int, error) {
	n, err := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
	return int(n), err
}
