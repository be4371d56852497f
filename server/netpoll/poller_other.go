//go:build !linux

package netpoll

import (
	"errors"
	"net"
)

// Only Linux has event loops. Here NewLoop fails, so nobody calls the methods.

type (
	poller     struct{}
	descriptor struct{}
)

func newPoller() (*poller, error)     { return nil, errors.ErrUnsupported }
func (*poller) add(int) error         { return errors.ErrUnsupported }
func (*poller) remove(int)            {}
func (*poller) poll(bool) []readiness { return nil }
func (*poller) wake()                 {}
func (*poller) close()                {}

func (*descriptor) duplicate(*net.TCPConn) (int, error) { return 0, errors.ErrUnsupported }
func (*descriptor) read([]byte) (int, error)            { return 0, errors.ErrUnsupported }
func (*descriptor) write([]byte) (int, error)           { return 0, errors.ErrUnsupported }
func (*descriptor) unread() int                         { return 0 }
func (*descriptor) unsent() int                         { return 0 }
func (*descriptor) endOutput() error                    { return errors.ErrUnsupported }
func (*descriptor) close()                              {}
