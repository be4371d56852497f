package search

import (
	"math/bits"
	"slices"

	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/index"
)

// top keeps the first of many things, in memory for about twice as many.
type top[T any] struct {
	engine  index.Engine
	most    int
	compare func(a, b T) int // a total order
	bytesOf func(T) int

	list      []T
	isCut     bool // list[most-1] is the last of the first ones so far
	bytes     int  // of the list
	keptBytes int
}

// wants reports whether a thing may be among the first.
func (t *top[T]) wants(thing T) bool {
	return t.most > 0 && (!t.isCut || t.compare(thing, t.list[t.most-1]) < 0)
}

// add takes a thing that it wants. The thing must own its memory.
func (t *top[T]) add(thing T) {
	const leastBatch = 16
	t.bytes += t.bytesOf(thing)
	if t.bytes > t.keptBytes {
		t.engine.Allocate(t.bytes - t.keptBytes)
		t.keptBytes = t.bytes
	}
	t.list = append(t.list, thing)
	if len(t.list)-t.most >= max(t.most, leastBatch) {
		t.sorted()
	}
}

// sorted returns the first things in their order.
func (t *top[T]) sorted() []T {
	const comparisonsPerStep, bytesPerStep = 4, 2048
	t.engine.Count(bits.Len(uint(len(t.list))) * (len(t.list)/comparisonsPerStep + t.bytes/bytesPerStep))
	slices.SortFunc(t.list, t.compare)
	if len(t.list) > t.most {
		for _, thing := range t.list[t.most:] {
			t.bytes -= t.bytesOf(thing)
		}
		t.list, t.isCut = slices.Delete(t.list, t.most, len(t.list)), true
	}
	return t.list
}

// valueBytes estimates the memory of a value in a list that grows.
func valueBytes(v expr.Value) int {
	bytes := 96 + len(v.Text)
	for _, element := range v.List {
		bytes += valueBytes(element)
	}
	return bytes
}

// owned returns a value whose text refers neither to the keyspace nor to the copy of a whole document.
func owned(e index.Engine, v expr.Value) expr.Value {
	e.Allocate(len(v.Text))
	v.Text = slices.Clone(v.Text)
	return v
}
