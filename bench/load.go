package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// run is the state of one call of Run.
type run struct {
	o Options

	start    time.Time    // start of the warm-up
	from     time.Time    // start of the measurement
	until    time.Time    // requests are due only before this time; with Options.Requests it is far in the future
	requests int64        // open loop: number of scheduled requests, including the warm-up
	left     atomic.Int64 // closed loop: how many of Options.Requests are left
	unsent   atomic.Int64
}

// worker uses one connection.
type worker struct {
	*run
	number int
	g      *generator
	tally  *tally
	link   link
	dials  int
	batch  []request
}

// Run sends requests as described by o and counts their outcomes. It calls progress, unless it is
// nil, after each interval. If ctx ends, it stops sending and returns the results until then. An
// error means that nothing could be measured: the options are invalid or no server could be
// reached.
func Run(ctx context.Context, o Options, progress func(Point)) (*Result, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if progress == nil {
		progress = func(Point) {}
	}
	r, random := &run{o: o}, randomBytes(&o)
	if o.Fill && slices.ContainsFunc(o.Commands, func(s Share) bool { return lookupCommand(s.Command).reads }) {
		if err := storeKeys(ctx, o, random); err != nil {
			return nil, fmt.Errorf("storing keys: %w", err)
		}
	}
	// Histograms are large, so there is a tally for each processor and not for each connection.
	tallies := make([]*tally, min(runtime.GOMAXPROCS(0), o.Connections))
	for i := range tallies {
		tallies[i] = newTally(len(o.Commands))
	}
	var workers []*worker
	for i := range o.Connections {
		w := &worker{
			run: r, number: i, g: newGenerator(&o, i, random), tally: tallies[i%len(tallies)],
			dials: i, batch: make([]request, o.Pipeline),
		}
		if err := w.firstDial(ctx); err != nil {
			return nil, err
		}
		defer w.hangUp()
		workers = append(workers, w)
	}
	loop := (*worker).closedLoop
	if o.NoWait {
		loop = (*worker).noWaitLoop
	} else if o.Rate > 0 {
		loop = (*worker).openLoop
	}
	r.schedule()
	var working sync.WaitGroup
	for _, w := range workers {
		working.Go(func() { loop(w, ctx) })
	}
	over := make(chan struct{})
	go func() {
		working.Wait()
		close(over)
	}()
	sum, series := r.collect(tallies, over, progress)
	return r.result(sum, series, ctx.Err() != nil), nil
}

// schedule sets the times of the run. The run begins now.
func (r *run) schedule() {
	o := &r.o
	r.start = time.Now()
	r.from = r.start.Add(o.Warmup)
	r.until = r.from.Add(o.Duration)
	if o.Requests > 0 {
		r.until = r.start.Add(100 * 365 * 24 * time.Hour)
		r.requests = o.Requests + int64(math.Ceil(o.Rate*o.Warmup.Seconds()))
		if o.Rate == 0 {
			r.left.Store(o.Requests)
		}
	} else {
		r.requests = int64(o.Rate * (o.Warmup + o.Duration).Seconds())
	}
}

// closedLoop sends a batch whenever the previous one has all its replies.
func (w *worker) closedLoop(ctx context.Context) {
	for {
		giveUp := w.until
		if w.o.Requests > 0 {
			giveUp = time.Now().Add(w.o.Timeout)
		}
		if !w.connected(ctx, giveUp) {
			return
		}
		w.g.draw(w.batch)
		now := time.Now()
		n := w.take(len(w.batch), now)
		if n == 0 || ctx.Err() != nil {
			return
		}
		for i := range n {
			w.batch[i].due = now
		}
		w.send(w.batch[:n])
	}
}

// take returns how many of the next n requests may still be sent.
func (w *worker) take(n int, now time.Time) int {
	switch {
	case !now.Before(w.until):
		return 0
	case w.o.Requests == 0 || now.Before(w.from):
		return n
	}
	before := w.left.Add(-int64(n)) + int64(n)
	return int(max(0, min(before, int64(n))))
}

// openLoop sends each request when it is due. The requests are distributed to the connections in
// turn.
func (w *worker) openLoop(ctx context.Context) {
	giveUp := w.dueAt(w.requests - 1).Add(w.o.Timeout)
	for k := int64(w.number); k < w.requests; {
		due := w.dueAt(k)
		if ctx.Err() != nil {
			return
		}
		if !w.connected(ctx, giveUp) || time.Now().After(giveUp) {
			w.countUnsent(k)
			return
		}
		if sleepUntil(ctx, due) && !due.Before(w.from) {
			w.tally.addLag(time.Since(due))
		}
		n, now := 0, time.Now()
		for n < len(w.batch) && k < w.requests && !due.After(now) {
			w.batch[n].due = due
			n++
			k += int64(w.o.Connections)
			due = w.dueAt(k)
		}
		w.g.draw(w.batch[:n])
		w.send(w.batch[:n])
	}
}

// dueAt returns when request k is due. k counts the requests of all connections.
func (r *run) dueAt(k int64) time.Time {
	return r.start.Add(time.Duration(float64(k) / r.o.Rate * float64(time.Second)))
}

// countUnsent counts the requests of this connection from k on as unsent.
func (w *worker) countUnsent(k int64) {
	for ; k < w.requests; k += int64(w.o.Connections) {
		if !w.dueAt(k).Before(w.from) {
			w.unsent.Add(1)
		}
	}
}

// send sends a batch and records its outcome. If the connection fails, it is closed.
func (w *worker) send(batch []request) {
	if len(batch) == 0 {
		return
	}
	err := w.link.roundTrip(batch)
	w.tally.addBatch(w.g, batch, w.from, err)
	if err != nil {
		w.hangUp()
	}
}

func (w *worker) hangUp() {
	if w.link != nil {
		w.link.close()
		w.link = nil
	}
}

// dialNext connects to the next address.
func (w *worker) dialNext(ctx context.Context) (err error) {
	addr := w.o.Addrs[w.dials%len(w.o.Addrs)]
	w.dials++
	dial := dialRaw
	if w.o.Compat {
		dial = dialCompat
	}
	if w.link, err = dial(ctx, addr, &w.o); err != nil {
		return fmt.Errorf("connecting to %s: %w", addr, err)
	}
	return nil
}

// firstDial fails if none of the addresses can be reached.
func (w *worker) firstDial(ctx context.Context) error {
	var errs []error
	for range w.o.Addrs {
		err := w.dialNext(ctx)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// redialPause is the time between attempts to connect again.
const redialPause = 10 * time.Millisecond

// connected reconnects if necessary. It returns false if that was not possible before giveUp.
func (w *worker) connected(ctx context.Context, giveUp time.Time) bool {
	for w.link == nil {
		if ctx.Err() != nil || !time.Now().Before(giveUp) {
			return false
		}
		if err := w.dialNext(ctx); err != nil {
			w.tally.addDialError(err)
			sleepUntil(ctx, time.Now().Add(redialPause))
		}
	}
	return true
}

// fillPipeline is the number of keys per batch when all keys are stored.
const fillPipeline = 128

// Many keys are stored through several connections, which share their syncs.
const (
	bytesPerFillConnection = 16 << 20
	maxFillConnections     = 32
)

// storeKeys stores each key once.
func storeKeys(ctx context.Context, o Options, random []byte) error {
	o.Commands = Mix{{"set", 1}}
	errs := make([]error, min(1+o.Keys*(64+o.ValueBytes.Max)/bytesPerFillConnection, maxFillConnections, o.Connections))
	var storing sync.WaitGroup
	for i := range errs {
		w := &worker{run: &run{o: o}, g: newGenerator(&o, -1-i, random), batch: make([]request, fillPipeline)}
		storing.Go(func() { errs[i] = w.store(ctx, uint64(i*o.Keys/len(errs)), uint64((i+1)*o.Keys/len(errs))) })
	}
	storing.Wait()
	return cmp.Or(errs...)
}

// store stores the keys from key to before end.
func (w *worker) store(ctx context.Context, key, end uint64) error {
	if err := w.firstDial(ctx); err != nil {
		return err
	}
	defer w.hangUp()
	w.g.next = func() uint64 { key++; return key - 1 }
	for key < end && ctx.Err() == nil {
		batch := w.batch[:min(uint64(len(w.batch)), end-key)]
		w.g.draw(batch)
		if err := w.link.roundTrip(batch); err != nil {
			return err
		}
		for i := range batch {
			if !w.g.commands[0].accepts(batch[i].reply) {
				return fmt.Errorf("SET replied with %s", batch[i].reply.code)
			}
		}
	}
	return ctx.Err()
}
