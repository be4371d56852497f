package pubsub

import (
	"iter"
	"strings"

	"redoubt/internal/shrink"
)

// prefixIndex finds the values whose prefixes a text begins with.
type prefixIndex[V comparable] struct {
	byPrefix shrink.Map[string, *shrink.Map[V, struct{}]]
	lengths  []int // number of prefixes of each length
}

func (x *prefixIndex[V]) add(prefix string, v V) {
	values := x.byPrefix.Get(prefix)
	if values == nil {
		values = &shrink.Map[V, struct{}]{}
		x.byPrefix.Set(strings.Clone(prefix), values)
		for len(x.lengths) <= len(prefix) {
			x.lengths = append(x.lengths, 0)
		}
		x.lengths[len(prefix)]++
	}
	values.Set(v, struct{}{})
}

// remove removes a value, which must be in the index.
func (x *prefixIndex[V]) remove(prefix string, v V) {
	values := x.byPrefix.Get(prefix)
	values.Delete(v)
	if values.Len() == 0 {
		x.byPrefix.Delete(prefix)
		x.lengths[len(prefix)]--
	}
}

// lengthsWithin returns the lengths of the prefixes with at most n bytes.
func (x *prefixIndex[V]) lengthsWithin(n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for length, prefixes := range x.lengths[:min(n+1, len(x.lengths))] {
			if prefixes > 0 && !yield(length) {
				return
			}
		}
	}
}
