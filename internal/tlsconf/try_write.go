package tlsconf

// NonblockingWriter writes to a socket without waiting.
type NonblockingWriter interface {
	// TryWrite returns how many bytes the socket has accepted.
	TryWrite(b []byte) int
}

// tryBytes is how much TryWrite encrypts before it looks whether the socket is full.
const tryBytes = 16 << 10

// TryWrite is like Write, but it does not wait for the other side. It returns how many bytes are
// written. The caller must give the rest to Write before it writes anything else. Only the
// goroutine that reads may call it.
//
// A deadline cannot do this, because TLS cannot continue after one.
func (c *Conn) TryWrite(b []byte, socket NonblockingWriter) (n int) {
	s := c.stream.Load()
	switch {
	case s == nil:
		return 0
	case s.tls == nil:
		return socket.TryWrite(b)
	}
	s.socket.writer = socket
	defer func() { s.socket.writer = nil }()
	for n < len(b) {
		m, err := s.tls.Write(b[n:min(n+tryBytes, len(b))])
		n += m
		if err != nil {
			return n // the next Write fails too
		}
		if len(s.socket.unsent) > 0 {
			s.ahead = true // so that the caller always has a rest
			return n - 1
		}
	}
	return n
}

func (s *stream) Write(b []byte) (int, error) {
	if !s.ahead || len(b) == 0 {
		return s.Conn.Write(b)
	}
	s.ahead = false
	if _, err := s.socket.Write(nil); err != nil {
		return 0, err
	}
	n, err := s.Conn.Write(b[1:])
	return n + 1, err
}

// Write gets the records of TLS. It keeps their order, also if TryWrite has left some bytes.
func (r *replay) Write(b []byte) (int, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	if r.writer != nil {
		taken := 0
		if len(r.unsent) == 0 {
			taken = r.writer.TryWrite(b)
		}
		r.unsent = append(r.unsent, b[taken:]...)
		return len(b), nil
	}
	r.isBlocked.Store(true)
	defer r.isBlocked.Store(false)
	r.endTurn()
	if unsent := r.unsent; len(unsent) > 0 {
		r.unsent = nil
		if _, err := r.Conn.Write(unsent); err != nil {
			return 0, err
		}
	}
	return r.Conn.Write(b)
}
