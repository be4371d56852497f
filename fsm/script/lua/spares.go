package lua

// Spares is memory that one run after the other uses for its first objects: 200 KB at most. Without it, Go's
// allocator takes a third of the time that a short script spends outside of commands. The zero value is ready for use.
//
// Invariant: a spare object is zero, and the limits count it like a new one. So no run can tell the difference.
type Spares struct {
	tables    pool[Table]
	functions pool[Function]
	upvalues  pool[upvalue]
	captures  pool[*upvalue]
	arrays    pool[Value]
	nodes     pool[node]
	text      []byte // strings take its spare capacity. No byte is used twice, so a string stays valid after its run
}

// maxSparedBytes is what a run may allocate until it loses its Spares. They keep its garbage alive, with all that this
// references, and no limit counts that.
const maxSparedBytes = 128 << 10

// End frees the variables of a run, and takes back its Limits.Spares. After that, the caller must not use the tables
// and functions that the run has made, and must make none until the next Start.
func (m *Machine) End() {
	m.main.reset()
	s := m.spares
	if m.touched { // an older object may reference those of the run
		s.abandon()
	}
	s.tables.recycle()
	s.functions.recycle()
	s.upvalues.recycle()
	s.captures.recycle()
	s.arrays.recycle()
	s.nodes.recycle()
	const textBytes, leastBytes = 16 << 10, 2 << 10
	if cap(s.text)-len(s.text) < leastBytes {
		s.text = make([]byte, 0, textBytes)
	}
}

// abandon leaves all objects to Go's collector.
func (s *Spares) abandon() { *s = Spares{text: s.text} }

// buffer returns an empty slice with room for a string of n bytes.
func (s *Spares) buffer(n int) []byte {
	at := len(s.text)
	if n > cap(s.text)-at {
		return make([]byte, 0, n)
	}
	s.text = s.text[:at+n]
	return s.text[at : at : at+n]
}

// pool has short slices. Each is an allocation of its own, so one that outlives the pool keeps no other alive.
type pool[T any] struct {
	slices [][]T
	used   int
}

const poolSlices, maxPooledLength = 96, 16

// make is the built-in make.
func (p *pool[T]) make(n int) []T {
	if p.used == len(p.slices) || n == 0 || n > maxPooledLength {
		return make([]T, n)
	}
	s := &p.slices[p.used]
	p.used++
	if cap(*s) < n {
		*s = make([]T, n)
	}
	*s = (*s)[:n]
	return (*s)[:n:n]
}

func (p *pool[T]) recycle() {
	if p.slices == nil {
		p.slices = make([][]T, poolSlices)
	}
	for ; p.used > 0; p.used-- {
		clear(p.slices[p.used-1])
	}
}
