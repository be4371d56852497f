package fsm

import (
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// lcsOptions are the options of LCS.
type lcsOptions struct {
	length, idx, withMatchLen bool
	minMatchLen               int64
}

func (c *call) lcsOptions(args arguments) (o lcsOptions) {
	for len(args) > 0 {
		switch {
		case args.option("IDX", 0):
			o.idx = true
		case args.option("LEN", 0):
			o.length = true
		case args.option("WITHMATCHLEN", 0):
			o.withMatchLen = true
		case args.option("MINMATCHLEN", 1):
			o.minMatchLen = c.integer(args.next())
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	c.refuseIf(o.length && o.idx, resp.ErrLCSLenAndIdx)
	return o
}

// lcs finds the longest common subsequence of two strings.
func lcs(c *call) {
	a, b := c.lookup(c.args[1]), c.lookup(c.args[2])
	c.refuseIf(a.Exists() && a.Kind != keyspace.String || b.Exists() && b.Kind != keyspace.String, resp.ErrLCSWrongType)
	opts := c.lcsOptions(c.from(3))
	// 4 bytes per cell, as Redis counts. The limit bounds time and memory.
	c.refuseIf(int64(a.Len()+1)*int64(b.Len()+1) > int64(c.store.maxBulkBytes)/4, resp.ErrLCSMemory)
	c.count(a.Len() * b.Len() / 64)
	c.countMemory(4 * (a.Len() + 1) * (b.Len() + 1))
	t := newLCSTable(a.Bytes(), b.Bytes())
	switch {
	case opts.idx:
		c.lcsIndexes(t, opts)
	case opts.length:
		c.int(int64(t.at(a.Len(), b.Len())))
	default:
		c.bulk(t.subsequence())
	}
}

// lcsTable contains the length of the longest common subsequence for each pair of prefixes of a
// and b.
type lcsTable struct {
	a, b  []byte
	cells []uint32 // row by row, (len(a)+1) × (len(b)+1)
}

func newLCSTable(a, b []byte) *lcsTable {
	width := len(b) + 1
	t := &lcsTable{a: a, b: b, cells: make([]uint32, (len(a)+1)*width)}
	for i := range a {
		above, row := t.cells[i*width:(i+1)*width], t.cells[(i+1)*width:(i+2)*width]
		for j := range b {
			if a[i] == b[j] {
				row[j+1] = above[j] + 1
			} else {
				row[j+1] = max(above[j+1], row[j])
			}
		}
	}
	return t
}

func (t *lcsTable) at(i, j int) uint32 { return t.cells[i*(len(t.b)+1)+j] }

// walk visits the pairs of positions of the subsequence, from the last to the first.
func (t *lcsTable) walk(match func(i, j int)) {
	i, j := len(t.a), len(t.b)
	for i > 0 && j > 0 {
		switch {
		case t.a[i-1] == t.b[j-1]:
			i, j = i-1, j-1
			match(i, j)
		case t.at(i-1, j) > t.at(i, j-1):
			i--
		default:
			j--
		}
	}
}

func (t *lcsTable) subsequence() []byte {
	s := make([]byte, 0, t.at(len(t.a), len(t.b)))
	t.walk(func(i, _ int) { s = append(s, t.a[i]) })
	slices.Reverse(s)
	return s
}

// lcsRun is a part of the subsequence that is contiguous in both strings.
type lcsRun struct{ a, b, length int }

// runs lists the contiguous parts of at least minLength bytes, the last one first.
func (t *lcsTable) runs(minLength int64) []lcsRun {
	var runs []lcsRun
	t.walk(func(i, j int) {
		if n := len(runs); n > 0 && runs[n-1].a == i+1 && runs[n-1].b == j+1 {
			runs[n-1] = lcsRun{i, j, runs[n-1].length + 1}
		} else {
			runs = append(runs, lcsRun{i, j, 1})
		}
	})
	return slices.DeleteFunc(runs, func(r lcsRun) bool { return int64(r.length) < minLength })
}

func (c *call) lcsIndexes(t *lcsTable, opts lcsOptions) {
	runs := t.runs(opts.minMatchLen)
	c.mapHeader(2)
	c.named("matches").array(len(runs))
	for _, r := range runs {
		c.array(2 + countPresent(opts.withMatchLen))
		for _, start := range []int{r.a, r.b} {
			c.array(2)
			c.int(int64(start))
			c.int(int64(start + r.length - 1))
		}
		if opts.withMatchLen {
			c.int(int64(r.length))
		}
	}
	c.named("len").int(int64(t.at(len(t.a), len(t.b))))
}
