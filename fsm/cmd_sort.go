package fsm

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"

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
	elements := c.elementsToSort(&r, &s)
	if !s.unsorted {
		s.sort(c, elements)
	}
	n := int64(len(elements))
	from := min(max(s.skip, 0), n)
	if s.count >= 0 {
		n = min(n, from+min(s.count, n))
	}
	elements = elements[from:n]
	if s.destination != nil {
		s.store(c, elements)
		return
	}
	c.array(len(elements) * max(1, len(s.get)))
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

// sort sorts the elements. If numbers are compared, it refuses a value that is not a number.
func (s *sortOptions) sort(c *call, elements [][]byte) {
	items := make([]sortItem, len(elements))
	for i, element := range elements {
		it := sortItem{element: element, text: element, found: true}
		if s.by != nil {
			it.text, it.found = c.valueByPattern(s.by, element)
		}
		if it.found && !s.alpha {
			c.countNumber(it.text)
			number, inRange, ok := looseDouble(it.text)
			c.refuseIf(!ok || !inRange, resp.ErrSortNotFloat)
			it.number = number
		}
		c.countBytes((len(it.text) + len(element)) * bits.Len(uint(len(elements))) / 8) // for the comparisons
		items[i] = it
	}
	slices.SortFunc(items, s.compare)
	for i := range items {
		elements[i] = items[i].element
	}
}

// elementsToSort returns the elements in their stored order. If the reply keeps this order but
// starts at the end, it returns them in reverse.
func (c *call) elementsToSort(r *keyspace.Record, s *sortOptions) (elements [][]byte) {
	items, dir := c.store.space.Items(r), forwards
	if s.unsorted && s.descending && r.Kind != keyspace.Set {
		dir = backwards
	}
	c.walkItems(&items, 0, items.Len(), dir, func(item *keyspace.Record) bool {
		switch r.Kind {
		case keyspace.List:
			elements = append(elements, c.bytes(item))
		case keyspace.Set:
			elements = append(elements, item.Key)
		default:
			elements = append(elements, memberOf(item))
		}
		c.count(memberSteps)
		return true
	})
	return elements
}

// sortItem is an element with the value that it is compared by.
type sortItem struct {
	element []byte
	text    []byte
	number  float64
	found   bool // the value exists
}

// compare puts elements without a text before the others. Elements without a number count as 0.
// If the values are equal, the elements themselves are compared: the order must be the same on
// all nodes.
func (s *sortOptions) compare(a, b sortItem) int {
	order := cmp.Compare(a.number, b.number)
	if s.alpha {
		order = bytes.Compare(a.text, b.text)
		if a.found != b.found {
			order = -1
			if a.found {
				order = 1
			}
		}
	}
	if order == 0 {
		order = bytes.Compare(a.element, b.element)
	}
	if s.descending {
		return -order
	}
	return order
}

// valueByPattern inserts an element into a pattern of BY or GET and returns the value of this
// key. After "->" the pattern names a field of a hash. The pattern # means the element itself.
func (c *call) valueByPattern(pattern, element []byte) (value []byte, found bool) {
	c.count(1 + len(pattern)/stepBytes)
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
	r := c.lookupFor(slices.Concat(before, element, keyEnd), keyspace.Hash)
	switch {
	case isHash && r.Kind == keyspace.Hash:
		items := c.liveItems(&r)
		stored, found := items.get(field)
		if !found && c.isLoggedBelow(Level4) {
			return r.Short, false // a bug of 0.1.0: it compares and stores the encoding of a small hash
		}
		return c.bytes(&stored), found
	case isHash || r.Kind != keyspace.String:
		return nil, false
	}
	return c.bytes(&r), true
}

// each calls visit for every value of the result: the elements, or the values that GET finds
// for them.
func (s *sortOptions) each(c *call, elements [][]byte, visit func(value []byte, found bool)) {
	for _, element := range elements {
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
func (s *sortOptions) store(c *call, elements [][]byte) {
	var result keyspace.Record
	list := c.store.space.EditItems(&result, keyspace.List)
	s.each(c, elements, func(value []byte, _ bool) { addElement(list, right, element(value)) })
	c.outcomeValue(s.destination, &result)
	c.storeItems(s.destination, &result, "sortstore")
}
