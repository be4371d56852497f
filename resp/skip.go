package resp

// Name returns the first argument of the command that caused a TooLongError, or nil if that argument is
// too long itself. It is valid until Skip.
func (r *Reader) Name() []byte {
	if len(r.spans) == 0 {
		return nil
	}
	return r.guard.buf[r.guard.start+r.spans[0].offset:][:r.spans[0].length]
}

// Skip reads and drops the rest of the command that caused a TooLongError. After an error the
// connection must end.
func (r *Reader) Skip() error {
	r.spans = r.spans[:0]
	return r.guard.skip()
}

func (g *Guard) skip() error {
	g.start += g.pos
	g.pos = 0
	for ; g.args > 0; g.args-- {
		length, err := g.skipHead()
		if err == nil {
			err = g.drop(length)
		}
		if err == nil {
			err = g.await(2)
		}
		if err != nil {
			return err
		}
		if string(g.buf[g.start:g.start+2]) != "\r\n" {
			return &ProtocolError{Text: ErrInvalidBulkLength}
		}
		g.start += 2
	}
	g.rewind()
	return nil
}

// skipHead waits for the header of the next argument and returns the length in it.
func (g *Guard) skipHead() (length int, err error) {
	for {
		if err := g.await(1); err != nil {
			return 0, err
		}
		b := g.buf[g.start:g.end]
		if b[0] != '$' {
			return 0, &ProtocolError{Text: ExpectedDollar(b[0])}
		}
		n, size, err := g.head(b, ErrInvalidBulkLength, ErrBulkLineTooLong)
		switch {
		case err != nil:
			return 0, err
		case n < 0 || n > maxBulkBytes:
			return 0, &ProtocolError{Text: ErrInvalidBulkLength}
		case size > 0:
			g.start += size
			return int(n), nil
		}
		if err := g.fill(); err != nil {
			return 0, err
		}
	}
}

// drop skips n bytes. It waits for those that have not arrived.
func (g *Guard) drop(n int) error {
	for n > g.end-g.start {
		n -= g.end - g.start
		g.start = g.end
		if err := g.fill(); err != nil {
			return err
		}
	}
	g.start += n
	return nil
}

// await reads until n bytes are in the buffer.
func (g *Guard) await(n int) error {
	for g.end-g.start < n {
		if err := g.fill(); err != nil {
			return err
		}
	}
	return nil
}
