package fsm

import (
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The commands on HyperLogLogs, which are stored as strings, see hll.

func pfadd(c *call) {
	e := c.editString(c.args[1])
	h, changed := newHLL(), true
	if e.existed {
		h, changed = slices.Clone(c.hll(&e.Record)), false
	}
	for _, element := range c.args[2:] {
		c.count(h.raiseSteps())
		next, raised, ok := h.add(element, c.store.limit(hllMaxSparseBytes))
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
			if n, ok := c.hll(&r).cached(); ok {
				c.int(int64(n))
				return
			}
		}
	}
	merged, _ := c.mergeHLLs(c.args[1:])
	c.int(merged.estimate())
}

func pfmerge(c *call) {
	merged, dense := c.mergeHLLs(c.args[1:])
	e, h := c.edit(c.args[1]), newHLL()
	if e.existed {
		h = slices.Clone(hll(e.Bytes()))
	}
	if dense {
		h = merged.dense(h)
	} else {
		for i, value := range merged {
			if value > 0 {
				c.count(h.raiseSteps())
				h, _, _ = h.raise(i, value, c.store.limit(hllMaxSparseBytes))
			}
		}
	}
	e.setHLL(h)
	c.ok()
}

// hllSteps is the cost of reading all registers.
const hllSteps = 300

// raiseSteps is the cost of raising a register. In the sparse form it must be searched.
func (h hll) raiseSteps() int {
	if h.isDense() {
		return 1
	}
	return 1 + len(h)/32
}

// mergeHLLs returns the maximum of each register over several keys, and whether one of the
// HyperLogLogs is dense.
func (c *call) mergeHLLs(keys [][]byte) (merged *registers, dense bool) {
	merged = new(registers)
	for _, key := range keys {
		c.count(hllSteps)
		if r := c.lookupString(key); r.Exists() {
			h := c.hll(&r)
			c.refuseIf(!merged.merge(h), resp.ErrHLLDamaged)
			dense = dense || h.isDense()
		}
	}
	return merged, dense
}

// hll returns the HyperLogLog in a string. It refuses other strings.
func (c *call) hll(r *keyspace.Record) hll {
	var head [hllHeadBytes]byte
	r.ReadAt(head[:], 0)
	c.refuseIf(!isHLL(head[:], r.Len()), resp.ErrNotHLL)
	c.refuseIf(r.Len() > hllMaxBytes, resp.ErrHLLDamaged)
	c.countBytes(r.Len())
	return r.Bytes()
}

func (e *edit) setHLL(h hll) {
	h.outdate()
	e.setString(h, keyspace.EncodingRaw)
	e.done("pfadd")
}
