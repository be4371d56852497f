package keyspace

import "encoding/binary"

// PrefetchKeys is the maximum number of keys of a Prefetcher.
const PrefetchKeys = 16

// Prefetcher finds several keys together, and loads their records into the processor's cache. Finding
// one key takes several cache misses, one after the other: nodes, page, record. The Prefetcher makes
// each step for all keys together, so the processor waits for all of them at the same time. For
// that, no branch may depend on memory that is still being loaded: after a wrong prediction the
// processor drops the loads behind it.
type Prefetcher struct {
	n     int
	hints [PrefetchKeys]Hint
	at    [PrefetchKeys]*child
	// sum uses a byte of everything that was read. Otherwise the compiler would remove the
	// reads.
	sum byte
}

// Hint says where a key probably is. A wrong or old hint costs only time.
type Hint struct {
	route
	place uint32
}

// UseHint gives a hint for the key that will be used next; nil: there is none.
func (s *Space) UseHint(h *Hint) { s.hint = h }

// Add adds a key. There must be less than PrefetchKeys. After Run, the result says where the key is,
// until the next Add. It is nil for a long key, whose hash takes longer than its search.
func (w *Prefetcher) Add(s *Space, db int, key []byte) *Hint {
	if len(key) > maxInline {
		return nil
	}
	h := &w.hints[w.n]
	h.children, h.place = 0, uint32(s.Place(key))
	w.at[w.n] = &s.databases[db].root
	w.n++
	return h
}

// Run reads the nodes, pages and records on the way to the keys, and removes the keys.
func (w *Prefetcher) Run() {
	at, hints, sum := w.at[:w.n], w.hints[:w.n], w.sum
	for shift, moved := uint(0), true; moved; shift += 8 {
		moved = false
		for k, c := range at {
			if n := c.node; n != nil {
				i := n.lastFrom(hints[k].place)
				hints[k].children |= uint64(i) << shift
				at[k], moved = &n.children[i], true
			}
		}
		for _, c := range at {
			sum += byte(c.count)
		}
	}
	for _, c := range at {
		if end := pageHead + c.count*entryOf(true) - 1; c.count > 0 {
			sum += c.page[0] + c.page[end/3] + c.page[end-end/3] + c.page[end]
		}
	}
	var records [PrefetchKeys][]byte
	for k, c := range at {
		if c.count > 0 {
			hints[k].record = c.page.lastFrom(hints[k].place, c.count)
			records[k] = c.page.record(hints[k].record)
		}
	}
	const lineBytes = 64 // of the cache
	for _, b := range records[:w.n] {
		if last := len(b) - 1; last >= 0 {
			sum += b[0] + b[atMost(lineBytes, last)] + b[atMost(2*lineBytes-16, last)]
		}
	}
	w.sum, w.n = sum, 0
	clear(at) // so that the garbage collector can free nodes
}

// lastFrom returns the last child that begins at place or before it, or else 0.
func (n *node) lastFrom(place uint32) (i int) {
	for size := len(n.from); size > 1; size -= size / 2 {
		i += size / 2 & onesIfAtMost(n.from[i+size/2], place)
	}
	return i
}

// lastFrom is the same for the count records of a page with places.
func (p page) lastFrom(place uint32, count int) (i int) {
	for size := count; size > 1; size -= size / 2 {
		i += size / 2 & onesIfAtMost(binary.LittleEndian.Uint32(p[pageHead+(i+size/2)*6+2:]), place)
	}
	return i
}

// The compiler would use branches for the obvious forms of these two.

func onesIfAtMost(a, b uint32) int { return int((int64(a) - int64(b) - 1) >> 63) }

func atMost(a, b int) int { return b + (a-b)&((a-b)>>63) }
