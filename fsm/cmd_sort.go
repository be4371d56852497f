package fsm

import (
	"bytes"
	"cmp"
	"iter"
	"math/bits"
	"slices"
	"strings"
	"unsafe"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

func sortRW(c *call) { c.sort(true) }
func sortRO(c *call) { c.sort(false) }

// sortOptions contains the arguments of SORT.
type sortOptions struct {
	descending  bool
	alpha       bool // compare as texts, not as numbers
	skip        int64
	count       int64  // negative: all
	by          []byte // pattern of the keys to compare by; nil: the elements themselves
	unsorted    bool   // BY has a text without a *: do not sort
	get         [][]byte
	destination []byte // nil: reply the result
	readsAll    bool   // the user may read all keys, which BY and GET require
}

// sort replies or stores the sorted elements of a list, a set or a sorted set.
func (c *call) sort(mayStore bool) {
	s := sortOptions{count: -1, readsAll: c.readsAllKeys()}
	s.parse(c, c.from(2), mayStore)
	r := c.lookup(c.args[1])
	isSortable := r.Kind == keyspace.List || r.Kind == keyspace.Set || r.Kind == keyspace.SortedSet
	c.refuseIf(r.Exists() && !isSortable, resp.ErrWrongType)
	if r.Kind == keyspace.Set && s.unsorted && (s.destination != nil || c.isScripted()) {
		s.unsorted, s.alpha, s.by = false, true, nil // makes the order deterministic, as Redis does for its replicas
	}
	items := c.store.space.Items(&r)
	from, to := s.limit(items.Len())
	var elements iter.Seq[[]byte]
	switch {
	case s.unsorted:
		elements = s.stored(c, &r, &items, from, to)
	case s.alpha && s.by != nil:
		elements = sorted(c, &s, s.stored(c, &r, &items, 0, items.Len()), items.Len(), orderOfTexts)
	default:
		elements = sorted(c, &s, s.stored(c, &r, &items, 0, items.Len()), items.Len(), orderOfNumbers)
	}
	if s.destination != nil {
		s.store(c, elements)
		return
	}
	c.array((to - from) * max(1, len(s.get)))
	s.each(c, elements, func(value []byte, found bool) {
		if found {
			c.bulk(value)
		} else {
			c.null()
		}
	})
}

// parse reads the options.
func (s *sortOptions) parse(c *call, args arguments, mayStore bool) {
	for len(args) > 0 {
		switch {
		case args.option("asc", 0):
			s.descending = false
		case args.option("desc", 0):
			s.descending = true
		case args.option("alpha", 0):
			s.alpha = true
		case args.option("limit", 2):
			s.skip, s.count = c.integer(args.next()), c.integer(args.next())
		case mayStore && args.option("store", 1):
			s.destination = args.next()
		case args.option("by", 1):
			s.by = args.next()
			isPattern := bytes.IndexByte(s.by, '*') >= 0
			c.refuseIf(isPattern && !s.readsAll, resp.ErrSortBy)
			s.unsorted = s.unsorted || !isPattern
		case args.option("get", 1):
			c.refuseIf(!s.readsAll, resp.ErrSortGet)
			s.get = append(s.get, args.next())
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
}

// limit returns the positions from ≤ i < to of the result among n sorted elements.
func (s *sortOptions) limit(n int) (from, to int) {
	from = int(min(max(s.skip, 0), int64(n)))
	if s.count < 0 {
		return from, n
	}
	return from, from + int(min(s.count, int64(n-from)))
}

// stored returns the elements at positions from ≤ i < to in their stored order. If the reply keeps this
// order but starts at the end, the positions count from there.
func (s *sortOptions) stored(c *call, r *keyspace.Record, items *keyspace.Items, from, to int) iter.Seq[[]byte] {
	dir := forwards
	if s.unsorted && s.descending && r.Kind != keyspace.Set {
		dir, from, to = backwards, items.Len()-to, items.Len()-from
	}
	return func(yield func([]byte) bool) {
		c.walkItems(items, from, to, dir, func(item *keyspace.Record) bool {
			c.count(memberSteps)
			if r.Kind == keyspace.List {
				return yield(c.bytes(item))
			}
			_, member := items.Member(item)
			return yield(member)
		})
	}
}

// sortItem is an element with the value that it is compared by. There may be very many, so the element is
// a string, which is smaller than a slice. It points into the keyspace.
type sortItem[V any] struct {
	element string
	value   V
}

// sortOrder says how values of one type are found and compared.
type sortOrder[V any] struct {
	valueOf func(c *call, s *sortOptions, text sortText) V
	compare func(a, b V) int
}

// sortText is an element, or what BY finds for it.
type sortText struct {
	text  []byte
	found bool
}

// In orderOfNumbers, an element without a number counts as 0. With ALPHA all do, so the elements decide.
var orderOfNumbers = sortOrder[float64]{
	valueOf: func(c *call, s *sortOptions, t sortText) float64 {
		if !t.found || s.alpha {
			return 0
		}
		c.countNumber(t.text)
		number, inRange, ok := looseDouble(c.copied(t.text))
		c.refuseIf(!ok || !inRange, resp.ErrSortNotFloat)
		return number
	},
	compare: cmp.Compare[float64],
}

// orderOfTexts puts elements without a text before the others.
var orderOfTexts = sortOrder[sortText]{
	valueOf: func(_ *call, _ *sortOptions, t sortText) sortText { return t },
	compare: func(a, b sortText) int {
		return cmp.Or(countPresent(a.found)-countPresent(b.found), bytes.Compare(a.text, b.text))
	},
}

// sorted sorts n elements, and returns those within LIMIT. If values are equal, the elements themselves
// are compared: the order must be the same on all nodes.
func sorted[V any](c *call, s *sortOptions, elements iter.Seq[[]byte], n int, by sortOrder[V]) iter.Seq[[]byte] {
	from, to := s.limit(n)
	first := topK[sortItem[V]]{k: max(to, 1), poll: c.poll, compare: func(a, b sortItem[V]) int {
		if s.descending {
			a, b = b, a
		}
		if order := by.compare(a.value, b.value); order != 0 {
			return order
		}
		return strings.Compare(a.element, b.element)
	}}
	c.countMemory(first.room(n) * int(unsafe.Sizeof(sortItem[V]{})))
	first.items = make([]sortItem[V], 0, first.room(n))
	mayBeCold := c.mayBeCold()
	// Few data may still be cold. The elements are read once, but BY may read the same page again and again.
	copiesText := s.by != nil && s.alpha
	first.bytesOf = func(item sortItem[V]) int {
		if t, hasText := any(item.value).(sortText); hasText && (mayBeCold || copiesText) {
			return len(item.element) + len(t.text)
		}
		return len(item.element)
	}
	for element := range elements {
		if mayBeCold {
			element = withoutPage(element)
		}
		t := sortText{element, true}
		if s.by != nil {
			t.text, t.found = c.valueByPattern(s.by, element)
		}
		if copiesText {
			t.text = withoutPage(t.text)
		}
		value := by.valueOf(c, s, t)
		c.countBytes((len(t.text) + len(element)) * bits.Len(uint(n)) / 8) // for the comparisons
		c.allocate(first.add(sortItem[V]{unsafe.String(unsafe.SliceData(element), len(element)), value}))
	}
	result := first.sorted()[from:to]
	return func(yield func([]byte) bool) {
		for _, item := range result {
			if !yield(unsafe.Slice(unsafe.StringData(item.element), len(item.element))) {
				return
			}
		}
	}
}

// withoutPage returns a text that does not keep a page of cold values in memory. A long one has its own memory, and a
// copy of it would need room.
func withoutPage(text []byte) []byte {
	if len(text) >= longBytes {
		return text
	}
	return bytes.Clone(text)
}

// topK finds the k first items of an order, and keeps at most twice as many. k must be positive.
type topK[T any] struct {
	k       int
	compare func(a, b T) int
	poll    func() // lets others end the command
	items   []T
	isCut   bool // the first k items are sorted, and later ones were dropped

	bytesOf          func(T) int // the memory that an item refers to
	bytes, peakBytes int         // of all items
}

// room returns how many of n items t keeps at most.
func (t *topK[T]) room(n int) int { return min(n, 2*min(t.k, n)) }

// grow makes room for one more of at most n items. For a moment the command has the old array and the new one.
func (t *topK[T]) grow(c *call, n, itemBytes int) {
	if length := len(t.items); length == cap(t.items) && length < t.room(n) {
		capacity := min(length+max(length/4, 32), t.room(n))
		c.allocate(capacity * itemBytes)
		t.items = append(make([]T, 0, capacity), t.items...)
	}
}

// add returns by how much the peak of the memory has risen.
func (t *topK[T]) add(item T) (grownBytes int) {
	if len(t.items)-t.k == t.k {
		t.items, t.isCut, t.bytes = t.sorted(), true, 0
		clear(t.items[t.k : 2*t.k])
		for _, kept := range t.items {
			t.bytes += t.bytesOf(kept)
		}
	}
	if !t.isCut || t.compare(item, t.items[t.k-1]) < 0 {
		t.items = append(t.items, item)
		t.bytes += t.bytesOf(item)
	}
	grownBytes = max(0, t.bytes-t.peakBytes)
	t.peakBytes += grownBytes
	return grownBytes
}

func (t *topK[T]) sorted() []T {
	comparisons := 0
	slices.SortFunc(t.items, func(a, b T) int {
		comparisons++
		if comparisons%lookSteps == 0 {
			t.poll()
		}
		return t.compare(a, b)
	})
	return t.items[:min(t.k, len(t.items))]
}

// valueByPattern inserts an element into a pattern of BY or GET and returns the value of this
// key. After "->" the pattern names a field of a hash. The pattern # means the element itself.
func (c *call) valueByPattern(pattern, element []byte) (value []byte, found bool) {
	const patternBytesPerStep = 1 << 10
	c.count(1 + len(pattern)/patternBytesPerStep)
	if len(pattern) == 1 && pattern[0] == '#' {
		return element, true
	}
	before, behind, ok := bytes.Cut(pattern, []byte("*"))
	if !ok {
		return nil, false
	}
	keyEnd, field, isHash := bytes.Cut(behind, []byte("->"))
	isHash = isHash && len(field) > 0
	if !isHash {
		keyEnd = behind
	}
	if nameBytes := len(pattern) + len(element); nameBytes > entryFreeBytes {
		c.allocate(nameBytes)
	}
	r := c.lookupFor(slices.Concat(before, element, keyEnd), keyspace.Hash)
	switch {
	case isHash && r.Kind == keyspace.Hash:
		items := c.liveItems(&r)
		stored, found := items.get(field)
		return c.bytes(&stored), found
	case isHash || r.Kind != keyspace.String:
		return nil, false
	}
	return c.bytes(&r), true
}

// each calls visit for every value of the result: the elements, or the values that GET finds
// for them.
func (s *sortOptions) each(c *call, elements iter.Seq[[]byte], visit func(value []byte, found bool)) {
	for element := range elements {
		if c.isFull() {
			return
		}
		c.count(memberSteps)
		if len(s.get) == 0 {
			visit(element, true)
		}
		for _, pattern := range s.get {
			visit(c.valueByPattern(pattern, element))
		}
	}
}

// store stores the result as a list. A value that GET did not find becomes an empty string.
func (s *sortOptions) store(c *call, elements iter.Seq[[]byte]) {
	var result keyspace.Record
	list := c.store.space.EditItems(&result, keyspace.List)
	s.each(c, elements, func(value []byte, _ bool) { addElement(list, right, element(value)) })
	c.propagateValue(s.destination, &result)
	c.storeItems(s.destination, &result, "sortstore")
}
