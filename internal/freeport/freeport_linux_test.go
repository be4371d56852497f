package freeport

import (
	"net"
	"testing"
)

// A process that is being started has copies of all sockets of its parent.
func TestPortIsFreeInSpiteOfACopyOfItsSocket(t *testing.T) {
	ports, claim, err := Reserve(1)
	if err != nil {
		t.Fatal(err)
	}
	defer claim.Close()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: ports[0]})
	if err != nil {
		t.Fatal(err)
	}
	copied, err := l.File()
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Close()
	if err := release(l); err != nil {
		t.Fatal(err)
	}
	if err := Check(ports[0]); err != nil {
		t.Error(err)
	}
}
