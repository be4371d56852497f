package main

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxWaitingBytes limits the text that waits for a slow reader: some thousand lines.
	maxWaitingBytes = 1 << 20
	// flushTimeout is how long a node that ends waits until its last lines are written.
	flushTimeout = time.Second
)

// output writes lines to standard error or standard output in its own goroutine, because such a
// write can block forever: nobody reads the pipe, or the terminal is stopped. If too many lines
// wait, or a write fails, lines are dropped and counted.
type output struct {
	to io.Writer
	// report writes the number of dropped lines to the same place.
	report  func(lines int) error
	dropped atomic.Int64 // number of lines since the start
	ended   chan struct{}

	mu      sync.Mutex
	changed *sync.Cond // when one of the following fields changes
	waiting []byte
	missing int // lines dropped after those in waiting
	closed  bool
}

func newOutput(to io.Writer, report func(lines int) error) *output {
	o := &output{to: to, report: report, ended: make(chan struct{})}
	o.changed = sync.NewCond(&o.mu)
	go o.run()
	return o
}

// Write accepts whole lines. It never blocks and never returns an error.
func (o *output) Write(lines []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.missing > 0 || len(o.waiting)+len(lines) > maxWaitingBytes {
		count := bytes.Count(lines, []byte("\n"))
		o.missing += count
		o.dropped.Add(int64(count))
	} else {
		o.waiting = append(o.waiting, lines...)
	}
	o.changed.Signal()
	return len(lines), nil
}

// close waits until everything is written, but not longer than the timeout.
func (o *output) close(timeout time.Duration) {
	o.mu.Lock()
	o.closed = true
	o.changed.Signal()
	o.mu.Unlock()
	select {
	case <-o.ended:
	case <-time.After(timeout):
	}
}

func (o *output) run() {
	defer close(o.ended)
	unreported := 0
	for {
		lines, missing, closed := o.next()
		for line := range bytes.Lines(lines) {
			if _, err := o.to.Write(line); err != nil {
				unreported++
				o.dropped.Add(1)
			}
		}
		unreported += missing
		if unreported > 0 && o.report(unreported) == nil {
			unreported = 0
		}
		if closed {
			return
		}
	}
}

// next waits for lines and returns all of them.
func (o *output) next() (lines []byte, missing int, closed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.waiting) == 0 && o.missing == 0 && !o.closed {
		o.changed.Wait()
	}
	lines, missing = o.waiting, o.missing
	o.waiting, o.missing = nil, 0
	return lines, missing, o.closed
}
