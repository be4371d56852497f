package shrink

import (
	"iter"
	"maps"
)

const (
	// sparseFactor: a map is copied when it has had so many times its entries. The deletions pay for the copy.
	sparseFactor = 4
	// groupEntries fit into the smallest map.
	groupEntries = 8
)

// Map is a map whose memory follows its length. The zero value is empty.
type Map[K comparable, V any] struct {
	entries map[K]V
	peak    int
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return len(m.entries) }

// Entries returns the map itself, only for a lookup. In an index expression Go converts bytes to a key without a copy.
func (m *Map[K, V]) Entries() map[K]V { return m.entries }

// Get returns the zero value for a missing key.
func (m *Map[K, V]) Get(key K) V { return m.entries[key] }

// Lookup is Get that also reports whether the key exists.
func (m *Map[K, V]) Lookup(key K) (value V, ok bool) {
	value, ok = m.entries[key]
	return value, ok
}

// Set adds or replaces an entry.
func (m *Map[K, V]) Set(key K, value V) {
	if m.entries == nil {
		m.entries = map[K]V{}
	}
	m.entries[key] = value
	m.peak = max(m.peak, len(m.entries))
}

// Delete removes an entry, if it exists.
func (m *Map[K, V]) Delete(key K) {
	delete(m.entries, key)
	if m.peak > groupEntries && len(m.entries) <= m.peak/sparseFactor {
		m.entries = maps.Collect(maps.All(m.entries)) // Clone would keep the size
		m.peak = len(m.entries)
	}
}

// All returns the entries in any order. The caller may delete entries meanwhile, but must not add any. m may be nil.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if m == nil {
			return
		}
		peak := m.peak
		for key, value := range m.entries {
			exists := true
			if m.peak != peak { // the loop still has the old map
				value, exists = m.entries[key]
			}
			if exists && !yield(key, value) {
				return
			}
		}
	}
}

// Keys returns the keys in any order. The map must not change meanwhile.
func (m *Map[K, V]) Keys() iter.Seq[K] { return maps.Keys(m.entries) }
