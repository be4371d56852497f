package pubsub

import (
	"iter"
	"strings"
)

// prefixIndex finds the values whose prefixes a text begins with.
type prefixIndex[V comparable] struct {
	byPrefix map[string]map[V]struct{}
	lengths  []int // number of prefixes of each length
}

func (x *prefixIndex[V]) add(prefix string, v V) {
	if x.byPrefix == nil {
		x.byPrefix = map[string]map[V]struct{}{}
	}
	if x.byPrefix[prefix] == nil {
		x.byPrefix[strings.Clone(prefix)] = map[V]struct{}{}
		for len(x.lengths) <= len(prefix) {
			x.lengths = append(x.lengths, 0)
		}
		x.lengths[len(prefix)]++
	}
	x.byPrefix[prefix][v] = struct{}{}
}

// remove removes a value, which must be in the index.
func (x *prefixIndex[V]) remove(prefix string, v V) {
	delete(x.byPrefix[prefix], v)
	if len(x.byPrefix[prefix]) == 0 {
		delete(x.byPrefix, prefix)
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
