package netpoll

import (
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Loop is an event loop. It serves many connections with one goroutine, the runner. All methods are
// safe for concurrent use.
//
// The runner repeats a pass: it asks the kernel which sockets are ready, continues each of their
// connections until it waits again, and then calls work once for all of them.
type Loop struct {
	poller *poller
	work   func()
	stall  time.Duration
	heap   Heap

	mu      sync.Mutex
	sockets map[int]*PolledConn      // by descriptor
	owners  map[*PolledConn]struct{} // the connections whose owners have started and not ended
	ready   []*PolledConn            // ready[first:] may continue, oldest first
	first   int
	hasWork bool // work must be called
	asleep  bool // the runner waits in the kernel, and nobody has woken it yet
	closed  bool
	spare   []*coroutine
	isShort bool // a goroutine waits for the end of a shortage

	// A step is one call of work, or one run of a connection. The runner can be replaced only in a step.
	runner  uint64 // number of the goroutine that runs the loop
	steps   uint64
	inStep  bool
	current *PolledConn // the connection of this step, or nil

	watchdog  *time.Timer
	isWatched bool   // the timer runs
	seenSteps uint64 // the value of steps when the timer was set
	stalls    uint64
	yields    bool // the runner should let Go's scheduler run
}

// Heap is the memory from which a Loop takes its stacks. Its methods must not block. See memory.Input.
type Heap interface {
	Allocated(bytes int)
	// Shortage returns nil, or a channel that is closed when connections may read again.
	Shortage() (ended <-chan struct{})
}

// A step may get a stack, or make one grow. The loop reports that for several steps at once.
const stepBytes, reportSteps = 4 << 10, 128

// StallTime is the usual argument of NewLoop. Each check wakes a thread, so a shorter time costs CPU.
const StallTime = 5 * time.Millisecond

// NewLoop starts a loop. It calls work after connections have begun to Await, and after Nudge. A watchdog
// checks the loop at intervals of stall. If one step lasts from one check to the next, another goroutine
// continues the loop. So work may be called concurrently. Only Linux has loops; elsewhere the error is
// errors.ErrUnsupported.
func NewLoop(work func(), stall time.Duration, heap Heap) (*Loop, error) {
	p, err := newPoller()
	if err != nil {
		return nil, fmt.Errorf("netpoll: event loop: %w", err)
	}
	l := &Loop{poller: p, work: work, stall: stall, heap: heap}
	l.sockets, l.owners = map[int]*PolledConn{}, map[*PolledConn]struct{}{}
	l.watchdog = time.AfterFunc(time.Hour, l.watch)
	l.watchdog.Stop()
	go l.run(l.runner)
	return l, nil
}

// Adopt moves a connection to the loop and closes tcp. After an error tcp is unchanged.
func (l *Loop) Adopt(tcp *net.TCPConn) (*PolledConn, error) {
	s := &PolledConn{loop: l, ends: Addrs{Remote: tcp.RemoteAddr(), Local: tcp.LocalAddr()}}
	// Go's own poller must forget the socket, or each request would wake a second thread. That needs a
	// new descriptor.
	var err error
	if s.ends.Descriptor, err = s.socket.duplicate(tcp); err != nil {
		return nil, fmt.Errorf("netpoll: %w", err)
	}
	l.mu.Lock()
	l.sockets[s.ends.Descriptor] = s
	l.mu.Unlock()
	if err := l.poller.add(s.ends.Descriptor); err != nil {
		s.Close()
		return nil, fmt.Errorf("netpoll: %w", err)
	}
	_ = tcp.Close() // the socket stays open
	return s, nil
}

// Connections returns the number of open connections.
func (l *Loop) Connections() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.sockets)
}

// Stalls returns how often a step took so long that another goroutine continued the loop.
func (l *Loop) Stalls() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stalls
}

// Nudge makes the loop call work soon. It does not block.
func (l *Loop) Nudge() {
	l.mu.Lock()
	l.hasWork = true
	l.unlockAndWake()
}

// ResumeAll calls Resume for all connections whose owners have not ended, also for closed ones.
func (l *Loop) ResumeAll() {
	l.mu.Lock()
	for s := range l.owners {
		s.note(resumed)
	}
	l.unlockAndWake()
}

// Close ends the loop. The owners of all its connections must have ended.
func (l *Loop) Close() {
	l.mu.Lock()
	l.closed = true
	l.unlockAndWake()
}

// unlockAndWake unlocks l.mu, and wakes the runner if it sleeps and has something to do.
func (l *Loop) unlockAndWake() {
	wakes := l.asleep && !l.mayWait()
	l.asleep = l.asleep && !wakes
	l.mu.Unlock()
	if wakes {
		l.poller.wake()
	}
}

func (l *Loop) mayWait() bool { return l.first == len(l.ready) && !l.hasWork && !l.closed }

// run runs the loop until it is closed, or until another runner has replaced this one.
func (l *Loop) run(runner uint64) {
	l.mu.Lock()
	defer l.unlockAndWake()
	// The old runner did not reach the work of its pass. If each pass replaced its runner, none would.
	if !l.doWork(runner) {
		return
	}
	for !l.closed {
		l.poll()
		// Often work answers the batches at once. Their replies need not wait for the next pass.
		for range 2 {
			if !l.continueReady(runner) || !l.doWork(runner) {
				return
			}
		}
	}
	l.watchdog.Stop()
	l.poller.close()
	l.stopSpare(0)
}

// readiness has the events that the kernel reports for a socket.
type readiness struct {
	descriptor int
	events     events
}

// poll gives the events of the kernel to their connections. It waits if there is nothing else to do. Like
// the next methods, it is called with l.mu and unlocks it meanwhile.
func (l *Loop) poll() {
	waits, yields := l.mayWait(), l.yields
	l.asleep, l.yields = waits, false
	l.mu.Unlock()
	if yields {
		// Neither coroutines nor system calls pass through the scheduler. After 10 ms without it, Go's
		// monitor thread would take the processor away, and then wake up every 20 µs for a while.
		runtime.Gosched()
	}
	found := l.poller.poll(waits)
	l.mu.Lock()
	l.asleep = false
	for _, r := range found {
		// The event may be for a closed socket that had the same descriptor. A false event does no harm.
		if s := l.sockets[r.descriptor]; s != nil {
			s.note(r.events)
		}
	}
}

// continueReady continues the connections that are ready now. Those that become ready meanwhile come
// later, so that no client can keep the others waiting. It returns false if the runner was replaced.
func (l *Loop) continueReady(runner uint64) bool {
	l.ready, l.first = slices.Delete(l.ready, 0, l.first), 0
	for range len(l.ready) {
		s := l.ready[l.first]
		l.ready[l.first] = nil
		l.first++
		if ended := l.heap.Shortage(); ended != nil && s.wouldRead() {
			l.postpone(s, ended)
			continue
		}
		if s.coroutine == nil {
			s.coroutine = l.takeCoroutine(s)
		}
		l.beginStep(s)
		s.hasRead = false
		awaited, _ := s.coroutine.resume()
		isRunner := l.endStep(runner)
		s.settle(awaited)
		if !isRunner {
			return false
		}
	}
	return true
}

// postpone lets a connection wait for the end of a shortage. If it rests, it gets no stack until then.
func (l *Loop) postpone(s *PolledConn, ended <-chan struct{}) {
	s.events &^= resumed
	s.awaited = resumed | s.endings()
	if l.isShort {
		return
	}
	l.isShort = true
	l.stopSpare(maxIdleCoroutines)
	go func() {
		<-ended
		l.mu.Lock()
		l.isShort = false
		l.mu.Unlock()
		l.ResumeAll()
	}()
}

// doWork calls work if necessary. It returns false if the runner was replaced.
func (l *Loop) doWork(runner uint64) bool {
	if !l.hasWork {
		return true
	}
	l.hasWork = false
	l.beginStep(nil)
	l.work()
	return l.endStep(runner)
}

// beginStep unlocks l.mu.
func (l *Loop) beginStep(s *PolledConn) {
	l.steps++
	if l.steps%reportSteps == 0 {
		l.heap.Allocated(reportSteps * stepBytes)
	}
	l.inStep, l.current = true, s
	if !l.isWatched {
		l.setWatchdog()
	}
	l.mu.Unlock()
}

// endStep locks l.mu, and reports whether the caller is still the runner.
func (l *Loop) endStep(runner uint64) bool {
	l.mu.Lock()
	if l.runner != runner {
		return false
	}
	l.inStep, l.current = false, nil
	return true
}

// replaceRunner lets a new goroutine run the loop. The old one finishes its step and ends. The caller
// holds l.mu.
func (l *Loop) replaceRunner() {
	l.runner++
	l.inStep, l.current = false, nil
	go l.run(l.runner)
}

func (l *Loop) setWatchdog() {
	l.isWatched, l.seenSteps = true, l.steps
	l.watchdog.Reset(l.stall)
}

// watch replaces a runner that is still in the same step as at the last check. An idle loop needs no
// checks, and few coroutines.
func (l *Loop) watch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isWatched = false
	switch {
	case l.steps != l.seenSteps:
		l.yields = true
		l.setWatchdog()
	case l.inStep:
		l.stalls++
		l.replaceRunner()
	default:
		l.stopSpare(maxIdleCoroutines)
	}
}
