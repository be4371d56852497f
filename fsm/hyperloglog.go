package fsm

import (
	"slices"

	"redoubt/keyspace"
	"redoubt/resp"
)

// The commands on HyperLogLogs, which are stored as strings, see hll.

func pfadd(c *call) {
	e, ok := c.editString(c.args[1])
	if !ok {
		return
	}
	h, changed := newHLL(), true
	if e.existed {
		if h, ok = c.hll(&e.Record); !ok {
			return
		}
		h, changed = slices.Clone(h), false
	}
	for _, element := range c.args[2:] {
		var raised bool
		c.count(h.raiseSteps())
		if h, raised, ok = h.add(element, c.store.limit(hllMaxSparseBytes)); !ok {
			c.err(resp.ErrHLLDamaged)
			return
		}
		changed = changed || raised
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
		r, ok := c.lookupString(c.args[1])
		if !ok {
			return
		}
		if r.Exists() {
			h, ok := c.hll(&r)
			if !ok {
				return
			}
			if n, ok := h.cached(); ok {
				c.int(int64(n))
				return
			}
		}
	}
	if merged, _, ok := c.mergeHLLs(c.args[1:]); ok {
		c.int(merged.estimate())
	}
}

func pfmerge(c *call) {
	merged, dense, ok := c.mergeHLLs(c.args[1:])
	if !ok {
		return
	}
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
// HyperLogLogs is dense. If ok is false, an error was replied.
func (c *call) mergeHLLs(keys [][]byte) (merged *registers, dense, ok bool) {
	merged = new(registers)
	for _, key := range keys {
		c.spend(hllSteps)
		r, ok := c.lookupString(key)
		if !ok {
			return nil, false, false
		}
		if !r.Exists() {
			continue
		}
		h, ok := c.hll(&r)
		if !ok {
			return nil, false, false
		}
		if !merged.merge(h) {
			c.err(resp.ErrHLLDamaged)
			return nil, false, false
		}
		dense = dense || h.isDense()
	}
	return merged, dense, true
}

// hll returns the HyperLogLog in a string. If ok is false, the string is not a HyperLogLog, and
// an error was replied.
func (c *call) hll(r *keyspace.Record) (h hll, ok bool) {
	var head [hllHeadBytes]byte
	r.ReadAt(head[:], 0)
	if !isHLL(head[:], r.Len()) {
		c.err(resp.ErrNotHLL)
		return nil, false
	}
	if r.Len() > hllMaxBytes {
		c.err(resp.ErrHLLDamaged)
		return nil, false
	}
	c.countBytes(r.Len())
	return r.Bytes(), true
}

func (e *edit) setHLL(h hll) {
	h.outdate()
	e.setString(h, keyspace.EncodingRaw)
	e.done("pfadd")
}
