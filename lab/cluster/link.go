package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// LinkState describes the faults of a link. The zero value means no faults.
type LinkState struct {
	Cut     bool          // connections break, and new ones are refused
	Stalled bool          // connections remain open, but no data arrives
	Delay   time.Duration // delay of all data
	Jitter  time.Duration // maximum random additional delay; the order stays the same
	Loss    float64       // share of dropped messages, from 0 to 1
}

// Link carries all data from one node to another. Any goroutine may call its methods.
type Link struct {
	From, To string

	bend func(LinkState) error // sets the packet filter; nil = proxies read state

	mu      sync.Mutex
	state   LinkState
	changed chan struct{}   // closed by the next Set
	intact  context.Context // of the connections that From opens; it has ended while the link is cut
	cut     context.CancelFunc
}

func newLink(from, to string) *Link {
	l := &Link{From: from, To: to, changed: make(chan struct{})}
	l.intact, l.cut = context.WithCancel(context.Background())
	return l
}

// Set changes the state immediately. It can fail only between namespaces.
func (l *Link) Set(s LinkState) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bend != nil {
		if err := l.bend(s); err != nil {
			return fmt.Errorf("link from %s to %s: %w", l.From, l.To, err)
		}
	}
	if s.Cut {
		l.cut()
	} else if l.state.Cut {
		l.intact, l.cut = context.WithCancel(context.Background())
	}
	l.state = s
	close(l.changed)
	l.changed = make(chan struct{})
	return nil
}

// State returns the current state.
func (l *Link) State() LinkState {
	s, _ := l.now()
	return s
}

func (l *Link) now() (LinkState, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state, l.changed
}

// connect returns the context of a connection that From opens. It ends when the link is cut.
func (l *Link) connect() (context.Context, context.CancelCauseFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return context.WithCancelCause(l.intact)
}

// due returns when data that arrives now may be delivered.
func (s LinkState) due() time.Time {
	at := time.Now().Add(s.Delay)
	if s.Jitter > 0 {
		at = at.Add(rand.N(s.Jitter))
	}
	return at
}

// loses decides at random whether a message is dropped.
func (s LinkState) loses() bool { return s.Loss > 0 && rand.Float64() < s.Loss }

// pass waits until due, and then while the link is stalled. It returns false if ctx has ended.
func (l *Link) pass(ctx context.Context, due time.Time) bool {
	select {
	case <-time.After(time.Until(due)):
	case <-ctx.Done():
	}
	for s, changed := l.now(); s.Stalled && ctx.Err() == nil; s, changed = l.now() {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
