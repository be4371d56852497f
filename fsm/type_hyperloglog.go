package fsm

import (
	"slices"

	"redoubt/fsm/hll"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The commands on HyperLogLogs, which are stored as strings, see package hll.

func pfadd(c *call) {
	e := c.editString(c.args[1])
	h, changed := hll.New(), true
	if e.existed {
		h, changed = slices.Clone(c.sketch(&e.Record)), false
	}
	for _, element := range c.args[2:] {
		c.count(raiseSteps(h))
		next, raised, ok := h.Add(element, c.store.limit(hllMaxSparseBytes))
		c.refuseIf(!ok, resp.ErrHLLDamaged)
		h, changed = next, changed || raised
	}
	if changed {
		e.setHLL(h)
	}
	c.bool(changed)
}

// pfcount always computes the estimate again. Redis stores it in the value, but here a read
// changes nothing.
func pfcount(c *call) {
	if len(c.args) == 2 {
		if r := c.lookupString(c.args[1]); r.Exists() {
			if n, ok := c.sketch(&r).Cached(); ok {
				c.int(int64(n))
				return
			}
		}
	}
	merged, _ := c.mergeHLLs(c.args[1:])
	c.int(merged.Estimate())
}

func pfmerge(c *call) {
	merged, dense := c.mergeHLLs(c.args[1:])
	e, h := c.edit(c.args[1]), hll.New()
	if e.existed {
		h = slices.Clone(hll.Sketch(e.Bytes()))
	}
	if dense {
		h = merged.Dense(h)
	} else {
		for i, value := range merged {
			if value > 0 {
				c.count(raiseSteps(h))
				h, _, _ = h.Raise(i, value, c.store.limit(hllMaxSparseBytes))
			}
		}
	}
	e.setHLL(h)
	c.ok()
}

// hllSteps is the cost of reading all registers.
const hllSteps = 300

// raiseSteps is the cost of raising a register. In the sparse form it must be searched.
func raiseSteps(h hll.Sketch) int {
	if h.IsDense() {
		return 1
	}
	return 1 + len(h)/32
}

// mergeHLLs returns the maximum of each register over several keys, and whether one of the
// HyperLogLogs is dense.
func (c *call) mergeHLLs(keys [][]byte) (merged *hll.Registers, dense bool) {
	merged = new(hll.Registers)
	for _, key := range keys {
		c.count(hllSteps)
		if r := c.lookupString(key); r.Exists() {
			h := c.sketch(&r)
			c.refuseIf(!merged.Merge(h), resp.ErrHLLDamaged)
			dense = dense || h.IsDense()
		}
	}
	return merged, dense
}

// sketch returns the HyperLogLog in a string. It refuses other strings.
func (c *call) sketch(r *keyspace.Record) hll.Sketch {
	var head [hll.HeadBytes]byte
	r.ReadAt(head[:], 0)
	c.refuseIf(!hll.HasValidHead(head[:], r.Len()), resp.ErrNotHLL)
	c.refuseIf(r.Len() > hll.MaxBytes, resp.ErrHLLDamaged)
	c.countBytes(r.Len())
	return r.Bytes()
}

func (e *edit) setHLL(h hll.Sketch) {
	h.Outdate()
	e.setString(h, keyspace.EncodingRaw)
	e.done("pfadd")
}
