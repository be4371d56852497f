package server

import (
	"errors"
	"net"
	"slices"

	"redoubt/server/netpoll"
)

// Event loops serve the connections without TLS. A loop gives the batches of all its connections to one
// turn, and then runs the applier if nobody else does. So a request wakes no goroutine.
//
// Code that waits for anything but its carrier or its batch calls Detach first. If it does not, it delays
// the other connections of the loop for up to twice netpoll.StallTime.

// startLoops starts the event loops. Without them each connection gets a goroutine. The caller holds s.mu.
func (s *Server) startLoops() {
	for range s.settings.load().EventLoops {
		l, err := netpoll.NewLoop(s.node.Work, s.stallTime)
		if err != nil {
			if !errors.Is(err, errors.ErrUnsupported) {
				s.log.Warn("fewer event loops than event-loops says", "event", "config", "loops", len(s.loops), "err", err)
			}
			break
		}
		s.loops = append(s.loops, l)
	}
	go s.resumeAfterStop()
}

// endLoops is called once, when all connections have ended.
func (s *Server) endLoops() {
	close(s.ended)
	for _, l := range s.loops {
		l.Close()
	}
}

// resumeAfterStop continues the connections that wait for a batch when the node has stopped. They get no
// answer any more.
func (s *Server) resumeAfterStop() {
	select {
	case <-s.ended:
	case <-s.node.Done():
		for _, l := range s.loops {
			l.ResumeAll()
		}
	}
}

// adopt moves a connection to the loop that has the fewest. It returns nil if the connection needs a
// goroutine.
func (s *Server) adopt(nc net.Conn) *netpoll.Polled {
	tcp, isPlain := nc.(*net.TCPConn)
	if !isPlain || len(s.loops) == 0 {
		return nil
	}
	best := slices.MinFunc(s.loops, func(a, b *netpoll.Loop) int { return a.Connections() - b.Connections() })
	polled, _ := best.Adopt(tcp) // it needs a free descriptor, and a goroutine does not
	return polled
}
