package netpoll

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"redoubt/internal/await"
)

// echo starts an owner that sends its input back, and rests in between.
func echo(s *PolledConn) {
	p := make([]byte, 64)
	s.Start(func() {
		for !s.Rest(time.Time{}) {
			n, err := s.Read(p, time.Time{})
			if err != nil {
				return
			}
			s.TryWrite(p[:n], true)
		}
	})
}

func wantEcho(t *testing.T, client net.Conn) {
	t.Helper()
	send(t, client, "x")
	if p := []byte{0}; !read(t, client, p) || p[0] != 'x' {
		t.Errorf("got %q", p)
	}
}

func read(t *testing.T, client net.Conn, p []byte) bool {
	t.Helper()
	_, err := io.ReadFull(client, p)
	if err != nil {
		t.Error(err)
	}
	return err == nil
}

func TestOneCallOfWorkServesAllThatWait(t *testing.T) {
	const connections = 20
	var waiting []*PolledConn
	first := make(chan int, connections)
	l := newLoop(t, func() {
		first <- len(waiting)
		for _, s := range waiting {
			s.Resume()
		}
	}, never)
	var all []*PolledConn
	for range connections {
		s, _ := adopt(t, l)
		all = append(all, s)
	}
	starter, _ := adopt(t, l)
	starter.Start(func() { // so all become ready in the same pass
		for _, s := range all {
			s.Start(func() {
				waiting = append(waiting, s)
				s.Await()
			})
		}
	})
	if n := receive(t, "work", first); n != connections {
		t.Errorf("work was called for %d of %d connections", n, connections)
	}
}

func TestOthersContinueWhileOneIsSlow(t *testing.T) {
	for name, c := range map[string]struct {
		stall time.Duration
		owner func(s *PolledConn, slow func())
	}{
		"it has detached": {never, func(s *PolledConn, slow func()) { s.Detach(); slow() }},
		"it has not":      {StallTime, func(_ *PolledConn, slow func()) { slow() }},
		"work is slow":    {StallTime, func(s *PolledConn, _ func()) { s.Nudge() }},
	} {
		t.Run(name, func(t *testing.T) {
			began, release := make(chan struct{}), make(chan struct{})
			slow := func() {
				close(began)
				<-release
			}
			l := newLoop(t, slow, c.stall)
			s, first := adopt(t, l)
			s.Start(func() {
				c.owner(s, slow)
				_, _ = io.CopyN(s, reader{s}, 1)
			})
			receive(t, "the slow step", began)
			other, second := adopt(t, l)
			echo(other)
			wantEcho(t, second)
			if stalls := l.Stalls(); (stalls == 0) != (c.stall == never) {
				t.Errorf("%d stalls", stalls)
			}
			close(release)
			wantEcho(t, first)
			wantEcho(t, second)
		})
	}
}

// Each of these owners starts the next one and then replaces the runner, so no pass ever ends.
func TestWorkIsCalledWhileConnectionsDetach(t *testing.T) {
	var detached atomic.Int64
	result := make(chan int64, 1)
	l := newLoop(t, func() { result <- detached.Load() }, never)
	all := make([]*PolledConn, 20)
	for i := range all {
		all[i], _ = adopt(t, l)
	}
	var start func(i int)
	start = func(i int) {
		all[i].Start(func() {
			if detached.Add(1) == 1 {
				l.Nudge()
			}
			if i+1 < len(all) {
				start(i + 1)
			}
			all[i].Detach()
		})
	}
	start(0)
	if n := receive(t, "work", result); n > 2 {
		t.Errorf("work has waited for %d connections", n)
	}
	await.Until(t, "all owners", func() bool { return detached.Load() == int64(len(all)) })
}

// A connection that always has input does not keep the loop from serving others.
func TestGreedyClientGetsItsShare(t *testing.T) {
	l := newLoop(t, func() {}, never)
	greedy, first := adopt(t, l)
	modest, second := adopt(t, l)
	send(t, first, string(make([]byte, 1000)))
	reads, result := 0, make(chan int, 1)
	modest.Start(func() {
		_, _ = modest.Read(make([]byte, 1), time.Time{})
		result <- reads
	})
	greedy.Start(func() {
		for p := make([]byte, 1); reads < 1000; reads++ {
			if _, err := greedy.Read(p, time.Time{}); err != nil {
				return
			}
			if reads == 0 {
				send(t, second, "x")
				awaitInput(t, modest)
			}
		}
	})
	if n := receive(t, "the modest client", result); n > 3 {
		t.Errorf("the greedy client was served %d times first", n)
	}
}

// awaitInput returns when the kernel has bytes for s.
func awaitInput(t *testing.T, s *PolledConn) {
	await.Until(t, "input", func() bool {
		n, _, _ := syscall.Recvfrom(s.ends.Descriptor, make([]byte, 1), syscall.MSG_PEEK)
		return n > 0
	})
}

func TestConnectionsThatRestShareACoroutine(t *testing.T) {
	l := newLoop(t, func() {}, never)
	for range 100 {
		s, client := adopt(t, l)
		echo(s)
		wantEcho(t, client)
	}
	await.Until(t, "all connections to rest, and few coroutines", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for s := range l.owners {
			if s.coroutine != nil {
				return false
			}
		}
		return len(l.spare) <= 2
	})
}

func TestIdleLoopEndsUnusedCoroutines(t *testing.T) {
	var waiting atomic.Int64
	l := newLoop(t, func() {}, StallTime)
	for range 2 * maxIdleCoroutines {
		s, _ := adopt(t, l)
		s.Start(func() {
			waiting.Add(1)
			s.Await()
		})
		s.Close() // ResumeAll must reach it
	}
	await.Until(t, "all connections to wait", func() bool { return waiting.Load() == 2*maxIdleCoroutines })
	l.ResumeAll()
	await.Until(t, "an idle loop with few coroutines", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.owners) == 0 && len(l.spare) == maxIdleCoroutines && !l.isWatched
	})
}

func TestWhatEndsARest(t *testing.T) {
	for name, c := range map[string]struct {
		deadline time.Duration
		event    func(s *PolledConn, client net.Conn)
		want     error
	}{
		"input":      {time.Hour, func(_ *PolledConn, client net.Conn) { send(t, client, "x") }, nil},
		"disconnect": {time.Hour, func(_ *PolledConn, client net.Conn) { client.Close() }, io.EOF},
		"Wake":       {time.Hour, func(s *PolledConn, _ net.Conn) { s.Wake() }, ErrWoken},
		"Close":      {time.Hour, func(s *PolledConn, _ net.Conn) { s.Close() }, net.ErrClosed},
		"deadline":   {time.Millisecond, func(*PolledConn, net.Conn) {}, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			s, client := adopt(t, newLoop(t, func() {}, never))
			rests, result := make(chan struct{}), make(chan error, 1)
			s.Start(func() {
				if s.Rest(time.Now().Add(c.deadline)) {
					close(rests)
					return
				}
				_, err := s.Read(make([]byte, 1), time.Now().Add(time.Hour))
				result <- err
			})
			receive(t, "the rest", rests)
			c.event(s, client)
			if err := receive(t, "the read", result); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

// A read stops at urgent data, although more bytes wait. The kernel does not report them again.
func TestUrgentDataHidesNoInput(t *testing.T) {
	s, client := adopt(t, newLoop(t, func() {}, never))
	result := make(chan string, 1)
	s.Start(func() {
		send(t, client, "ab")
		raw, _ := client.SyscallConn()
		_ = raw.Control(func(fd uintptr) { _ = syscall.Sendto(int(fd), []byte("!"), syscall.MSG_OOB, nil) })
		send(t, client, "cd")
		p := make([]byte, 64)
		n, _ := io.ReadAtLeast(reader{s}, p, 4)
		result <- string(p[:n])
	})
	if got := receive(t, "the input", result); got != "abcd" {
		t.Errorf("got %q", got)
	}
}

func TestClosedConnNeverUsesItsDescriptor(t *testing.T) {
	l := newLoop(t, func() {}, never)
	old, _ := adopt(t, l)
	other, client := adopt(t, l)
	echo(other)
	old.Close()
	// The kernel may give the number to the next socket.
	reused, err := unix.FcntlInt(uintptr(other.ends.Descriptor), unix.F_DUPFD_CLOEXEC, old.ends.Descriptor)
	if err != nil {
		t.Fatal(err)
	}
	_, err = old.Write([]byte("secret"))
	if n := old.TryWrite([]byte("secret"), false); n != 0 || !errors.Is(err, net.ErrClosed) {
		t.Errorf("wrote %d bytes: %v", n, err)
	}
	old.Close()
	if err := unix.Close(reused); err != nil {
		t.Errorf("the second Close has closed another socket: %v", err)
	}
	wantEcho(t, client)
}

func TestDuringAShortageOnlyStepsThatFreeMemoryRun(t *testing.T) {
	steps := make(chan string, 4)
	l := newLoop(t, func() { steps <- "work" }, never)
	waiting, _ := adopt(t, l)
	waiting.Start(func() {
		waiting.Await()
		steps <- "reply"
	})
	receive(t, "the batch", steps)
	heap, ended := l.heap.(*fakeHeap), make(chan struct{})
	heap.shortage.Store(&ended)
	reading, _ := adopt(t, l)
	leaving, _ := adopt(t, l)
	reading.Start(func() { steps <- "read" })
	leaving.Start(func() { steps <- "close" })
	for _, step := range []struct {
		cause func()
		want  string
	}{
		{waiting.Resume, "reply"},
		{leaving.Close, "close"},
		{func() { close(*heap.shortage.Swap(nil)) }, "read"},
	} {
		step.cause()
		if got := receive(t, step.want, steps); got != step.want {
			t.Errorf("the step is %q, want %q", got, step.want)
		}
	}
}

func TestACrowdThatLeavesKeepsFewStacks(t *testing.T) {
	l := newLoop(t, func() {}, never)
	var waiting sync.WaitGroup
	for range 3 * maxIdleCoroutines {
		s, _ := adopt(t, l)
		waiting.Add(1)
		s.Start(func() {
			waiting.Done()
			s.Await()
		})
	}
	waiting.Wait()
	l.ResumeAll()
	await.Until(t, "the end of the owners and of most stacks", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.owners) == 0 && len(l.spare) == maxIdleCoroutines
	})
	if l.heap.(*fakeHeap).bytes.Load() == 0 {
		t.Error("the heap has not heard of the stacks")
	}
}
