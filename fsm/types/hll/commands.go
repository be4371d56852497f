package hll

import (
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// PFAdd implements PFADD.
func PFAdd(c datatype.StringCall) {
	e, add := c.EditString(c.Args()[1]), addToSparse
	if e.Record().Exists() && headOf(c, e.Record()).IsDense() {
		add = addToDense
	}
	if !add(c, e) {
		c.Int(0)
		return
	}
	e.Done(true, "pfadd")
	c.Int(1)
}

// addToSparse also creates a missing key. The result may be dense.
func addToSparse(c datatype.StringCall, e datatype.StringEdit) (changed bool) {
	h, changed := New(), true
	if e.Record().Exists() {
		h, changed = slices.Clone(sketch(c, e.Record())), false
	}
	for _, element := range c.Args()[2:] {
		c.Count(raiseSteps(h))
		next, raised, ok := h.Add(element, c.MaxSparseBytes())
		c.RefuseIf(!ok, resp.ErrHLLDamaged)
		h, changed = next, changed || raised
	}
	if changed {
		h.Outdate()
		e.Set(h)
	}
	return changed
}

// addToDense reads and writes only the registers of the elements. So it makes no copy of the 12 KB.
func addToDense(c datatype.StringCall, e datatype.StringEdit) (changed bool) {
	var group [groupBytes]byte
	for _, element := range c.Args()[2:] {
		c.Count(1)
		index, value := registerOf(element)
		e.Record().ReadAt(group[:], groupAt(index))
		if raiseInGroup(group[:], index, value) {
			e.Write(groupAt(index), group[:])
			changed = true
		}
	}
	if !changed {
		return false
	}
	head := headOf(c, e.Record())
	if _, isCached := head.Cached(); isCached {
		head.Outdate()
		e.Write(0, head)
	}
	return true
}

// PFCount implements PFCOUNT. Redis stores the estimate in the value, but here a read changes nothing.
func PFCount(c datatype.StringCall) {
	h := New()
	if len(c.Args()) > 2 {
		h, _ = mergeKeys(c, c.Args()[1:])
		h.Outdate()
	} else if r := c.ReadString(c.Args()[1]); r.Exists() {
		h = sketch(c, &r)
	}
	if n, ok := h.Cached(); ok {
		c.Int(int64(n))
		return
	}
	c.Count(mergeSteps)
	n, ok := h.Estimate()
	c.RefuseIf(!ok, resp.ErrHLLDamaged)
	c.Int(n)
}

// PFMerge implements PFMERGE.
func PFMerge(c datatype.StringCall) {
	merged, dense := mergeKeys(c, c.Args()[1:])
	e, h := c.EditString(c.Args()[1]), New()
	if e.Record().Exists() {
		h = e.Record().Bytes()
	}
	if dense {
		copy(merged[5:], h[5:HeadBytes]) // as in Redis, the rest of the header stays
		h = merged
	} else {
		h = slices.Clone(h)
		for i, value := range merged.registers {
			c.Count(raiseSteps(h))
			h, _, _ = h.Raise(i, value, c.MaxSparseBytes())
		}
	}
	h.Outdate()
	e.Set(h)
	e.Done(true, "pfadd")
	c.OK()
}

// mergeSteps is the cost of reading all registers.
const mergeSteps = 300

// raiseSteps is the cost of raising a register. In the sparse form it must be searched.
func raiseSteps(h Sketch) int {
	if h.IsDense() {
		return 1
	}
	return 1 + len(h)/32
}

// mergeKeys returns the maximum of each register over several keys as a dense Sketch, and whether one of the
// HyperLogLogs is dense.
func mergeKeys(c datatype.StringCall, keys [][]byte) (merged Sketch, dense bool) {
	merged = New().newDense()
	for _, key := range keys {
		c.Count(mergeSteps)
		if r := c.ReadString(key); r.Exists() {
			h := sketch(c, &r)
			c.RefuseIf(!merged.Merge(h), resp.ErrHLLDamaged)
			dense = dense || h.IsDense()
		}
	}
	return merged, dense
}

// headOf returns a copy of the header of the HyperLogLog in a string. It refuses other strings.
func headOf(c datatype.StringCall, r *keyspace.Record) Sketch {
	head := make(Sketch, HeadBytes)
	r.ReadAt(head, 0)
	c.RefuseIf(!HasValidHead(head, r.Len()), resp.ErrNotHLL)
	c.RefuseIf(r.Len() > MaxBytes, resp.ErrHLLDamaged)
	return head
}

// sketch returns the HyperLogLog in a string. It refuses other strings.
func sketch(c datatype.StringCall, r *keyspace.Record) Sketch {
	headOf(c, r)
	c.CountBytes(r.Len())
	return r.Bytes()
}
