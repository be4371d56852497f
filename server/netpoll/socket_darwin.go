package netpoll

import "golang.org/x/sys/unix"

// unsent returns how many bytes of a socket the other side has not acknowledged.
func unsent(fd int) (int, error) { return unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NWRITE) }

func unread(int) (int, error) { return 0, nil }

func hasHungUp(int) bool { return false }
