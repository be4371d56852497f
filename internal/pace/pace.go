package pace

import (
	"context"
	"io"
	"time"

	"redoubt/internal/await"
)

const (
	// workPerPause gives the copy four fifths of the time. A fixed rate would be too low for one disk, and too high for
	// another.
	workPerPause = 4
	// Timers cannot keep shorter pauses. Longer ones would only follow a stall.
	minPause, maxPause = 5 * time.Millisecond, 250 * time.Millisecond
)

// Reader returns a reader that pauses between the reads of r. What the caller does between two reads counts as work,
// too. After the end of ctx there are no pauses.
func Reader(ctx context.Context, r io.Reader) io.Reader { return &reader{ctx, r, time.Now()} }

type reader struct {
	ctx   context.Context
	r     io.Reader
	began time.Time // the end of the last pause
}

func (p *reader) Read(b []byte) (int, error) {
	if pause := time.Since(p.began) / workPerPause; pause >= minPause {
		_ = await.Time(p.ctx, min(pause, maxPause)) // the caller watches ctx
		p.began = time.Now()
	}
	return p.r.Read(b)
}
