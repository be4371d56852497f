package cold

import (
	"container/list"
	"sync"

	"redoubt/fsm"
)

// maxParallelReads bounds the goroutines that wait for the disk. An SSD needs about so many reads to be busy.
const maxParallelReads = 32

// prefetch is one call of Prefetch.
type prefetch struct {
	values    values        // they hold their files until the last read has ended
	addresses []fsm.Address // whose reads have not begun
	openReads int           // that have not ended
	done      sync.WaitGroup
}

// prefetchQueue serves prefetches in order. So the values of one arrive together, and are still in the cache when
// their command runs.
type prefetchQueue struct {
	mu             sync.Mutex
	urgent, others list.List // of *prefetch
	readers        int
}

func (v values) Prefetch(addresses []fsm.Address, isUrgent bool) (wait func()) {
	s := v.store
	start := s.options.Go
	if start == nil {
		start = func(read func()) { read() }
		for _, a := range addresses {
			v.ReadAhead(a)
		}
	}
	p := &prefetch{values: values{s, v.files()}, addresses: addresses, openReads: len(addresses)}
	p.done.Add(1)
	for range s.queue.add(p, isUrgent) {
		start(s.readQueued)
	}
	return p.done.Wait
}

// readQueued returns when the queue is empty.
func (s *Store) readQueued() {
	for p, a := s.queue.beginRead(); p != nil; p, a = s.queue.beginRead() {
		if !p.values.IsCached(a) {
			_, _ = s.fetch(p.values.held, a, 0) // it has called Failed
		}
		isLast := s.queue.endRead(p)
		if isLast {
			p.values.Release()
			p.done.Done()
		}
	}
}

// add returns how many readers the caller must start.
func (q *prefetchQueue) add(p *prefetch, isUrgent bool) (newReaders int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if isUrgent {
		q.urgent.PushBack(p)
	} else {
		q.others.PushBack(p)
	}
	newReaders = min(len(p.addresses), maxParallelReads-q.readers)
	q.readers += newReaders
	return newReaders
}

// beginRead returns nil if the reader must end.
func (q *prefetchQueue) beginRead() (*prefetch, fsm.Address) {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting := &q.urgent
	if waiting.Len() == 0 {
		waiting = &q.others
	}
	if waiting.Len() == 0 {
		q.readers--
		return nil, fsm.Address{}
	}
	p := waiting.Front().Value.(*prefetch)
	a := p.addresses[0]
	p.addresses = p.addresses[1:]
	if len(p.addresses) == 0 {
		waiting.Remove(waiting.Front())
	}
	return p, a
}

func (q *prefetchQueue) endRead(p *prefetch) (isLast bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p.openReads--
	return p.openReads == 0
}
