package keyspace

import (
	"cmp"
	"math"
	"slices"
)

// Values lie on the disk in the order in which they were spilled. A scan in the order of the keys would need one read
// for each. So a scan sorts the stubs by their offsets. It does that in passes, so it needs less than a byte for a key.

const (
	maxScanPasses = 32
	minPassStubs  = 1 << 15
	// The offset of one in stubsPerSample stubs says where the passes begin.
	stubsPerSample = 64
)

// stubRef is a record with a stub.
type stubRef struct {
	offset uint64
	leaf   *leaf
	i      int
}

// stubAt returns the address in record i, if that has a stub. It does not panic for a damaged record.
func (l *leaf) stubAt(i int) (a Address, ok bool) {
	distance := l.page.distance(i)
	if distance > len(l.page) || distance <= stubBytes {
		return a, false
	}
	b := l.page.record(i)
	if !isStub(b) || layoutOf(b).size > len(b) {
		return a, false
	}
	return stubOf(b).address(), true
}

// inDiskOrder visits all records of a database until visit returns false, and returns its last result. The records
// with a stub come last, with their cold bytes. These are not checked.
func (s *Space) inDiskOrder(t *tree, visit func(l *leaf, i int, cold []byte) bool) bool {
	var samples []uint64
	stubs := 0
	goesOn := t.root.recordsFrom(0, func(l *leaf, i int) bool {
		a, ok := l.stubAt(i)
		if !ok || s.disk.values == nil {
			return visit(l, i, nil)
		}
		if stubs%stubsPerSample == 0 {
			samples = append(samples, a.Offset)
		}
		stubs++
		return true
	})
	slices.Sort(samples)
	step := max(minPassStubs, stubs/maxScanPasses) / stubsPerSample
	var refs []stubRef
	for from := uint64(0); goesOn && len(samples) > 0; {
		samples = samples[min(step, len(samples)):]
		to := uint64(math.MaxUint64)
		if len(samples) > 0 {
			to = samples[0]
		}
		refs = t.appendStubs(refs[:0], from, to)
		goesOn, from = s.disk.visitStubs(refs, visit), to
	}
	return goesOn
}

// appendStubs appends the stubs with from ≤ offset < to, in that order.
func (t *tree) appendStubs(refs []stubRef, from, to uint64) []stubRef {
	t.root.recordsFrom(0, func(l *leaf, i int) bool {
		if a, ok := l.stubAt(i); ok && from <= a.Offset && a.Offset < to {
			refs = append(refs, stubRef{a.Offset, l, i})
		}
		return true
	})
	slices.SortFunc(refs, func(a, b stubRef) int { return cmp.Compare(a.offset, b.offset) })
	return refs
}

func (d *disk) visitStubs(refs []stubRef, visit func(l *leaf, i int, cold []byte) bool) bool {
	var addresses []Address
	for ; len(refs) > 0; refs = refs[len(addresses):] {
		addresses = addresses[:0]
		for bytes := 0; bytes < maxAheadBytes/2 && len(addresses) < min(len(refs), maxMissing); {
			ref := refs[len(addresses)]
			a, _ := ref.leaf.stubAt(ref.i)
			addresses, bytes = append(addresses, a), bytes+a.Length
		}
		values, err := d.values.ReadMany(addresses, math.MaxInt) // so no cache takes them
		if err != nil {
			d.fail(err)
		}
		for n, cold := range values {
			if !visit(refs[n].leaf, refs[n].i, cold) {
				return false
			}
		}
	}
	return true
}
