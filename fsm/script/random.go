package script

import (
	"math"

	"redoubt/fsm/script/lua"
)

// random is the generator of Redis's math.random: lrand48 of POSIX. After math.randomseed it
// gives the same numbers on every node.
type random struct {
	state    uint64
	isSeeded bool
}

func (r *random) seed(n uint32) { r.state, r.isSeeded = uint64(n)<<16|0x330e, true }

// next returns a random number of 31 bits.
func (r *random) next() int64 {
	r.state = (r.state*0x5deece66d + 0xb) & (1<<48 - 1)
	return int64(r.state >> 17)
}

func (e *environment) addRandom(math *lua.Table) {
	math.SetString("random", e.lua.NewFunction(e.random))
	math.SetString("randomseed", e.lua.NewFunction(func(c *lua.Call) { e.run.random.seed(uint32(c.Int(1))) }))
}

func (e *environment) random(c *lua.Call) {
	if !e.run.random.isSeeded {
		e.run.random.seed(uint32(e.run.host.Seed()))
	}
	low, high := 1, 0
	fraction := float64(e.run.random.next()%math.MaxInt32) / math.MaxInt32
	switch c.Count() {
	case 0:
		c.Push(lua.Number(fraction))
		return
	case 1:
		high = int(int32(c.Int(1)))
	case 2:
		low, high = int(int32(c.Int(1))), int(int32(c.Int(2)))
	default:
		c.Errorf("wrong number of arguments")
	}
	if low > high {
		c.BadArgument(c.Count(), "interval is empty")
	}
	spread := float64(int32(high - low + 1)) // overflows as in Redis
	c.Push(lua.Number(math.Floor(float64(fraction*spread)) + float64(low)))
}
