package bench

import (
	"context"
	"sync"
	"time"

	"redoubt/resp"
)

// noWaitLoop is an open loop that does not wait for replies.
func (w *worker) noWaitLoop(ctx context.Context) {
	giveUp := w.dueAt(w.requests - 1).Add(w.o.Timeout)
	for k := int64(w.number); k < w.requests && ctx.Err() == nil; {
		if !w.connected(ctx, giveUp) || time.Now().After(giveUp) {
			w.countUnsent(k)
			return
		}
		k = w.sendFrom(ctx, k, giveUp)
		w.hangUp()
	}
}

// sendFrom sends the requests from k on, until the connection fails. It returns the first one that it has not sent.
func (w *worker) sendFrom(ctx context.Context, k int64, giveUp time.Time) int64 {
	l, step := w.link.(*rawLink), int64(w.o.Connections)
	inFlight := make(chan request, min(w.requests/step+1, maxPipeline))
	var receiving sync.WaitGroup
	receiving.Go(func() { w.receive(l, inFlight) })
	defer receiving.Wait()
	defer close(inFlight)
	for err := l.conn.SetWriteDeadline(giveUp); err == nil && k < w.requests && ctx.Err() == nil; k += step {
		due := w.dueAt(k)
		if sleepUntil(ctx, due) && !due.Before(w.from) {
			w.tally.addLag(time.Since(due))
		}
		w.g.draw(w.batch[:1])
		inFlight <- request{command: w.batch[0].command, due: due}
		l.out = resp.AppendCommand(l.out[:0], w.batch[0].args...)
		_, err = l.conn.Write(l.out)
	}
	return k
}

// receive records the outcome of each request in flight.
func (w *worker) receive(l *rawLink, inFlight <-chan request) {
	var err error
	for q := range inFlight {
		if err == nil {
			err = l.conn.SetReadDeadline(time.Now().Add(l.timeout))
		}
		if err == nil {
			q.reply, err = readReply(l.r, maxReplyDepth)
		}
		if err == nil {
			q.arrived = l.arrived
		} else {
			l.close() // this stops the sender
		}
		w.tally.addBatch(w.g, []request{q}, w.from, err)
	}
}
