package resp

import (
	"unsafe"

	"redoubt/internal/bigbytes"
)

// Reader returns the commands that a Guard finds in batches.
type Reader struct {
	guard *Guard

	// The current batch. spans has the arguments of all its commands, and after them the known
	// arguments of an incomplete command.
	spans    []span
	commands []frame

	long *bigbytes.Padded // an argument that fills nearly all of its block, for TakeLong
	pool *Pool            // nil: none
	lent *memory          // of the newest pipeline, if it came from the pool

	taken         []byte // the buffer of the guard that the newest pipeline has got, or nil
	pipelineBytes int
}

// frame is a complete command: its start in the buffer, and the index in spans after its last
// argument.
type frame struct{ start, spansEnd int }

// maxIdleSpans is the largest spans slice that is kept between batches.
const maxIdleSpans = 4 << 10

// NewReader returns a Reader for g. The caller must then read only through the Reader.
func NewReader(g *Guard) *Reader { return &Reader{guard: g} }

// ReadPipeline waits for a complete command. It returns that command and the complete commands
// after it in the buffer: at most maxCommands, and none that begins after maxBytes. The slices
// belong to the caller. All arguments of one call share a block of memory, so a caller that keeps
// one of them for long should clone it. The exception is that of TakeLong.
//
// After a *ProtocolError or *CrossProtocolError the connection must end. The commands before the
// wrong bytes were already returned. Any other error is a connection error. It is
// io.ErrUnexpectedEOF if the connection ended inside a command. After a deadline error the caller
// may read on.
func (r *Reader) ReadPipeline(maxCommands, maxBytes int) ([][][]byte, error) {
	r.long, r.taken = nil, nil
	if bytes := r.guard.Buffered(); bytes > minBufferBytes { // it was read ahead, and its spans take memory too
		if err := r.guard.reserve(min(bytes, maxIdleBytes/2), 0, 0); err != nil {
			return nil, err
		}
	}
	for {
		err := r.collect(maxCommands, maxBytes)
		if len(r.commands) > 0 {
			return r.take()
		}
		if err != nil {
			return nil, err
		}
		if err := r.guard.fill(); err != nil {
			return nil, err
		}
	}
}

// BufferBytes returns the memory that the Reader and its Guard keep between pipelines.
func (r *Reader) BufferBytes() int {
	listBytes := cap(r.spans)*int(unsafe.Sizeof(span{})) + cap(r.commands)*int(unsafe.Sizeof(frame{}))
	return cap(r.guard.buf) + cap(r.guard.spare) + listBytes
}

// PipelineBytes returns the memory of the newest pipeline, or 0 after Done.
func (r *Reader) PipelineBytes() int { return r.pipelineBytes }

// Release gives back the buffers that are not in use, for a connection that is idle. No input is lost.
func (r *Reader) Release() {
	if len(r.spans) == 0 {
		r.spans, r.commands = nil, nil
	}
	r.guard.release()
}

// collect finds the complete commands in the buffer, within the limits of the batch.
func (r *Reader) collect(maxCommands, maxBytes int) error {
	for len(r.commands) == 0 || len(r.commands) < maxCommands && r.guard.start-r.commands[0].start < maxBytes {
		if err := r.reserveFrames(); err != nil {
			return err
		}
		spans, start, err := r.guard.next(r.spans)
		r.spans = spans
		if start < 0 || err != nil {
			return err
		}
		r.commands = append(r.commands, frame{start, len(spans)})
	}
	return nil
}

// reserveFrames is called before each command. The frames and spans of short commands take much more memory than their
// bytes, and a crowd that waits in take would hold them all.
func (r *Reader) reserveFrames() error {
	const freeFrames = 16
	if n := len(r.commands); n >= freeFrames && n == cap(r.commands) {
		return r.guard.reserve(r.guard.start-r.commands[0].start, n, len(r.spans))
	}
	return nil
}

// take converts the batch to slices. It allocates at most three times for a batch of any size.
func (r *Reader) take() ([][][]byte, error) {
	// The spans of an incomplete command after the batch are dropped. The next call parses that
	// command again, which happens at most once per command.
	r.guard.rewind()
	first, last := r.commands[0], r.commands[len(r.commands)-1]
	if err := r.guard.reserve(r.guard.start-first.start, len(r.commands), last.spansEnd); err != nil {
		return nil, err
	}
	var m memory
	r.lent = r.pool.get(r.guard.start-first.start, last.spansEnd)
	if r.lent != nil {
		m = *r.lent
	}
	batch, buffer, block := r.guard.take(first.start, m.bytes[:0])
	r.taken = buffer
	args, commands := sized(m.args, last.spansEnd), sized(m.commands, len(r.commands))
	if r.lent != nil {
		*r.lent = memory{batch, args, commands, m.home}
	}
	r.pipelineBytes = r.guard.takenBytes + (cap(args)+cap(commands))*int(unsafe.Sizeof(args))
	i := 0
	for c, f := range r.commands {
		from, base := i, f.start-first.start
		for ; i < f.spansEnd; i++ {
			at, end := base+r.spans[i].offset, base+r.spans[i].offset+r.spans[i].length
			args[i] = batch[at:end:end]
		}
		commands[c] = args[from:i:i]
	}
	if block != nil {
		r.isolate(block, paddingBytes+first.start, args)
	}
	r.commands = r.commands[:0]
	r.spans = r.spans[:0]
	if cap(r.spans) > maxIdleSpans {
		r.spans, r.commands = nil, nil
	}
	return commands, nil
}
