package keyspace

// Most work of a load is to check the pages, and to hash and count their records. A page of a thin image needs no other
// page for that, because its writer has checked the order. So the reader queues these pages, lets all cores work on
// them, and then appends them in order.

// Parallel calls work(i) for each 0 ≤ i < n, from any goroutines. It returns when all calls have ended.
type Parallel func(n int, work func(i int))

// UseParallel makes loads use p, which may be nil. It changes no result.
func (s *Space) UseParallel(p Parallel) { s.parallel = p }

const (
	maxQueuedLeaves = 256 // at most 1 MB
	// With fewer leaves than minParallelLeaves, a new goroutine costs more than it saves.
	minParallelLeaves = 32
)

type queuedLeaf struct {
	child
	isChecked bool
	totals    totals
	err       error
}

func (q *queuedLeaf) prepare() {
	if !q.isChecked {
		q.err = q.check()
	}
	if q.err == nil {
		q.sumLoaded()
		q.totals = q.storedTotals()
	}
}

// enqueue appends a leaf now or later. Large values do not wait, because they can be spilled only in the tree.
func (in *reader) enqueue(b *builder, q queuedLeaf) error {
	b.queue = append(b.queue, q)
	if len(b.queue) < maxQueuedLeaves && q.large == nil && in.space.parallel != nil {
		return nil
	}
	return in.flush(b)
}

// flush appends the queued leaves.
func (in *reader) flush(b *builder) error {
	queue := b.queue
	b.queue = queue[:0]
	defer clear(queue)
	if len(queue) >= minParallelLeaves {
		in.space.parallel(len(queue), func(i int) { queue[i].prepare() })
	} else {
		for i := range queue {
			queue[i].prepare()
		}
	}
	for i := range queue {
		q := &queue[i]
		if q.err != nil {
			return q.err
		}
		b.check.totals = q.totals
		in.appendLeaf(b, &q.child)
	}
	return nil
}
