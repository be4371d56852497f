package transfers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"syscall"
	"time"

	"redoubt/admin/transfer"
)

// process is one run of a transfer. It implements transfer.World and transfer.Output.
type process struct {
	w      *world
	name   string
	wakeAt time.Time
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	err    error

	cutOverAt     int // the step from which the user wants the cut-over
	isCuttingOver bool
	untilCaughtUp bool
	exported      bytes.Buffer
	observed
}

var errKilled = errors.New("killed")

// start starts a process after a delay.
func (w *world) start(delay time.Duration) {
	if w.isHealed {
		w.lastTries++
		if w.lastTries > 4 {
			w.fail("progress", "the transfer fails again and again without any fault")
		}
	}
	w.result.Stats.Processes++
	w.isTurningPoint = true
	p := &process{
		w:         w,
		name:      fmt.Sprint("p", w.result.Stats.Processes),
		wakeAt:    w.now.Add(delay),
		cutOverAt: w.steps + w.cutOverSteps,
		err:       errKilled,
	}
	p.untilCaughtUp = w.job == follow && !w.isHealed && w.chance(w.catchUpShare)
	p.firstState, p.replace = w.source.version, w.replace
	p.next, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if cause := recover(); cause != nil && cause != errKilled {
				w.panicked(cause)
			}
		}()
		p.yield = yield
		p.err = p.main()
	})
	w.processes = append(w.processes, p)
	for _, other := range w.processes {
		other.hasRival = other.hasRival || len(w.processes) > 1
	}
}

func (p *process) main() error {
	w, ctx := p.w, context.Background()
	o := transfer.Options{
		World: p, Output: p, Source: p.server(w.source), Target: p.server(w.target),
		Overwrite: w.overwrite && w.job == load, Replace: p.replace, Pause: w.pause, UntilCaughtUp: p.untilCaughtUp,
	}
	if !p.untilCaughtUp {
		o.CutOver = func() bool {
			p.isCuttingOver = w.steps >= p.cutOverAt
			return p.isCuttingOver
		}
	}
	w.tracef("%s begins: replace %q, until caught up %v", p.name, o.Replace, o.UntilCaughtUp)
	switch {
	case w.handedOver != nil:
		p.source, p.sourceVersion, p.target, p.untilCaughtUp = w.handedOver.source, w.handedOver.sourceVersion, w.handedOver.target, false
		w.names["target"], o.Target = w.target, p.server(p.target) // the user names the server that has the data
		return transfer.Release(ctx, o)
	case w.job == migrate:
		return transfer.Migrate(ctx, o)
	case w.job == follow:
		return transfer.Follow(ctx, o)
	case w.job == export:
		return transfer.Export(ctx, o, &p.exported)
	case w.chance(0.5):
		return transfer.Load(ctx, o, bytes.NewBuffer(w.file)) // like a pipe
	}
	return transfer.Load(ctx, o, bytes.NewReader(w.file))
}

func (p *process) server(s *server) transfer.Server {
	return transfer.Server{Addrs: s.addrs(), Dial: p.dial, Timeout: timeout}
}

// resume runs the process until it waits again.
func (p *process) resume() {
	if _, isAlive := p.next(); !isAlive {
		p.w.ended(p, p.err)
	}
}

// kill ends the process where it waits. Its deferred calls only close connections and files, as the
// kernel would.
func (p *process) kill() {
	p.stop()
	p.w.ended(p, errKilled)
}

func (w *world) killAll() {
	for len(w.processes) > 0 {
		w.processes[0].kill()
	}
}

func (w *world) isCuttingOver() bool {
	return slices.ContainsFunc(w.processes, func(p *process) bool { return p.isCuttingOver })
}

func (p *process) Now() time.Time { return p.w.now }

func (p *process) Sleep(d time.Duration) {
	p.wakeAt = p.w.now.Add(d)
	if !p.yield(struct{}{}) {
		panic(errKilled)
	}
}

func (p *process) NewID() string { return p.name }

func (p *process) Show(string) {}

func (p *process) Say(line string) { p.w.tracef("%s says: %s", p.name, line) }

func (p *process) Result(line string) { p.Say(line) }

func (p *process) TempFile() (transfer.File, error) { return &file{w: p.w}, nil }

// file is a temporary file on a disk that may be full.
type file struct {
	w *world
	b []byte
}

func (f *file) ReadAt(b []byte, at int64) (int, error) { return bytes.NewReader(f.b).ReadAt(b, at) }

func (f *file) WriteAt(b []byte, at int64) (n int, err error) {
	if f.w.isDiskFull && len(b) > 0 {
		f.w.isDiskFull, b, err = false, b[:f.w.rng.IntN(len(b))], syscall.ENOSPC
	}
	n = copy(f.b[at:], b)
	f.b = append(f.b, b[n:]...)
	return len(b), err
}

func (f *file) Truncate(size int64) error {
	f.b = f.b[:size]
	return nil
}

func (f *file) Close() error { return nil }
