package cms

import (
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/script/number"
	"redoubt/resp"
)

// The texts of errors are those of RedisBloom.
const (
	errNotFound  = "CMS: key does not exist"
	errBadSize   = "CMS: invalid init arguments"
	errBadNumber = "CMS: Cannot parse number"
)

func initByDim(c datatype.Call) {
	e := editNew(c)
	width := dimension(c, c.Args()[2], "CMS: invalid width")
	depth := dimension(c, c.Args()[3], "CMS: invalid depth")
	create(c, e, head{width: width, depth: depth})
}

func dimension(c datatype.Call, arg []byte, errText string) int {
	n := c.Integer(arg, errText)
	c.RefuseIf(n < 1, errText)
	return int(n)
}

func initByProb(c datatype.Call) {
	const logarithmSteps = 20
	e := editNew(c)
	errorShare := fraction(c, c.Args()[2], "CMS: invalid overestimation value")
	probability := fraction(c, c.Args()[3], "CMS: invalid prob value")
	c.Count(2 * logarithmSteps)
	width := math.Ceil(2 / errorShare)
	depth := math.Ceil(float64(log10(probability) / log10(0.5)))
	c.RefuseIf(max(width, depth) >= math.MaxInt64, errBadSize)
	create(c, e, head{width: int(width), depth: int(depth)})
}

func fraction(c datatype.Call, arg []byte, errText string) float64 {
	f := c.Float(arg, errText)
	c.RefuseIf(f <= 0 || f >= 1, errText)
	return f
}

// log10 has single precision, as in RedisBloom. That decides the depth for a probability near a power of two.
func log10(x float64) float32 { return float32(number.Log10(float64(float32(x)))) }

func editNew(c datatype.Call) datatype.Edit {
	e := c.Edit(c.Args()[1])
	c.RefuseIf(e.Exists(), "CMS: key already exists")
	return e
}

func create(c datatype.Call, e datatype.Edit, h head) {
	c.RefuseIf(!h.hasAtMost(math.MaxInt64), errBadSize)
	c.RefuseIf(!h.hasAtMost(maxCounters), "CMS: Insufficient memory to create the key")
	e.Resize(headBytes + h.tableBytes())
	h.write(e)
	c.OK()
}

// headOf refuses a missing key.
func headOf(c datatype.Call, v datatype.Value) head {
	c.RefuseIf(!v.Exists(), errNotFound)
	return readHead(v)
}

func incrBy(c datatype.Call) {
	pairs := c.Args()[2:]
	c.RefuseIf(len(pairs)%2 != 0, resp.WrongArity("cms.incrby"))
	e := c.Edit(c.Args()[1])
	h := headOf(c, e)
	total := h.total
	for pair := range slices.Chunk(pairs, 2) {
		by := c.Integer(pair[1], errBadNumber)
		c.RefuseIf(by < 0, "CMS: Number cannot be negative")
		total += min(by, math.MaxInt64-total)
	}
	h.writeTotal(e, total)
	c.Array(len(pairs) / 2)
	for pair := range slices.Chunk(pairs, 2) {
		estimate := h.increment(c, e, pair[0], c.Integer(pair[1], errBadNumber))
		if estimate == maxCounter {
			c.Error("CMS: INCRBY overflow")
		} else {
			c.Int(int64(estimate))
		}
	}
}

func query(c datatype.Call) {
	v, items := c.Read(c.Args()[1]), c.Args()[2:]
	h := headOf(c, v)
	c.Array(len(items))
	for _, item := range items {
		c.Int(int64(h.estimate(c, v, item)))
	}
}

func info(c datatype.Call) {
	h := headOf(c, c.Read(c.Args()[1]))
	c.Map(3)
	c.Simple("width")
	c.Int(int64(h.width))
	c.Simple("depth")
	c.Int(int64(h.depth))
	c.Simple("count")
	c.Int(h.total)
}
