package node

import (
	"context"
	"fmt"
	"net"
	"sync"

	"redoubt/internal/await"
)

// hiddenListener is the port for nodes of a node that has no other members and has not asked for them
// (config.Derived.HidesPeerPort). It is on loopback until reveal is called. The settings alone cannot decide this:
// the first node of a cluster keeps its settings when others join, and only its log knows them.
type hiddenListener struct {
	mu       sync.Mutex
	current  net.Listener
	isClosed bool
}

func (n *Node) listenHidden(p port) (net.Listener, error) {
	_, number, _ := net.SplitHostPort(p.Addr)
	l, err := n.openPort(p.Network, net.JoinHostPort("127.0.0.1", number))
	if err != nil {
		return nil, err
	}
	n.hiddenPeers = &hiddenListener{current: l}
	return n.hiddenPeers, nil
}

// revealPeerPort waits until the node has other members.
func (n *Node) revealPeerPort(ctx context.Context, failed chan<- error) {
	for n.isSingle() {
		if await.Time(ctx, joinRetryInterval/2) != nil {
			return
		}
	}
	c := n.settings.Current()
	err := c.CheckPeerPort()
	if err == nil {
		err = n.hiddenPeers.reveal(func() (net.Listener, error) { return n.openPort("tcp", c.PeerAddr) })
	}
	if err != nil {
		failed <- fmt.Errorf("this node has other members, and cannot listen for them: %w", err)
	}
}

func (l *hiddenListener) reveal(listen func() (net.Listener, error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed {
		return nil
	}
	_ = l.current.Close() // first, because the new address may include loopback
	next, err := listen()
	if err == nil {
		l.current = next
	}
	return err
}

func (l *hiddenListener) load() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

func (l *hiddenListener) Accept() (net.Conn, error) {
	for {
		from := l.load()
		if conn, err := from.Accept(); err == nil || l.load() == from {
			return conn, err
		}
	}
}

func (l *hiddenListener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isClosed = true
	return l.current.Close()
}

func (l *hiddenListener) Addr() net.Addr { return l.load().Addr() }
