package replica

import (
	"slices"
	"sync"
)

// queue passes items from many goroutines to one. A channel would not do: push must never block a
// turn, and take must return everything at once, so that one fsync or one wake-up serves many
// batches. The callers of push limit the length: each connection has one batch in progress, and
// each peer has a window.
type queue[T any] struct {
	mu    sync.Mutex
	items []T
	spare []T
	ready chan struct{} // has a token when there may be items
}

func newQueue[T any]() *queue[T] { return &queue[T]{ready: make(chan struct{}, 1)} }

// push adds items and wakes the receiver.
func (q *queue[T]) push(items ...T) {
	q.add(items...)
	q.wake()
}

// add adds items without waking the receiver.
func (q *queue[T]) add(items ...T) {
	q.mu.Lock()
	q.items = append(q.items, items...)
	q.mu.Unlock()
}

func (q *queue[T]) wake() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

func (q *queue[T]) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items) == 0
}

func (q *queue[T]) contains(is func(T) bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.items, is)
}

// edit lets the receiver change the items that it has not taken yet.
func (q *queue[T]) edit(change func(items []T)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change(q.items)
}

// take returns all items. The slice is valid until the next take.
func (q *queue[T]) take() []T {
	q.mu.Lock()
	taken := q.items
	clear(q.spare)
	q.items, q.spare = q.spare[:0], taken
	q.mu.Unlock()
	return taken
}
