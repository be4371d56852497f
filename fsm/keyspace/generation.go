package keyspace

import "slices"

// generations tells which pages may be changed in place. Each clone and each savepoint ends a generation. A page
// that was created in the generation of a clone in use, or earlier, may belong to that clone.
// It is frozen: a write must copy it first.
type generations struct {
	current uint64
	newest  uint64   // the newest generation that a clone uses; 0: there is no clone
	clones  []uint64 // generations of the clones in use, ascending

	// Every change needs these two.
	changes *int64 // the number of records written or removed so far
	disk    *disk
}

// firstGeneration is also that of leaves which are only read. 0 marks a cold leaf.
const firstGeneration = 1

func (g *generations) frozen(made uint64) bool { return made <= g.newest }

// next begins a new generation and returns the previous one.
func (g *generations) next() uint64 {
	g.current++
	return g.current - 1
}

// hold freezes all present pages for a new clone and returns the clone's generation.
func (g *generations) hold() uint64 {
	g.newest = g.next()
	g.clones = append(g.clones, g.newest)
	return g.newest
}

// release ends the use of a clone. Pages that only this clone used may change again.
func (g *generations) release(held uint64) {
	at := slices.Index(g.clones, held)
	if at < 0 {
		panic("keyspace: a clone is released twice")
	}
	g.clones = slices.Delete(g.clones, at, at+1)
	g.newest = 0
	if n := len(g.clones); n > 0 {
		g.newest = g.clones[n-1]
	}
}
