package library

import (
	"math"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

// addMath adds the table math, without random and randomseed: their state belongs to one
// script.
func addMath(m *lua.Machine) {
	t := addTable(m, "math", mathFunctions)
	t.SetString("pi", lua.Number(math.Pi))
	t.SetString("huge", lua.Number(math.Inf(1)))
	t.SetString("mod", t.GetString("fmod"))
}

const radiansPerDegree = math.Pi / 180

var mathFunctions = functions{
	{"abs", of(math.Abs)},
	{"acos", slow(number.Acos)},
	{"asin", slow(number.Asin)},
	{"atan", slow(number.Atan)},
	{"atan2", slowOfTwo(number.Atan2)},
	{"ceil", of(math.Ceil)},
	{"cos", slow(number.Cos)},
	{"cosh", slow(number.Cosh)},
	{"deg", of(func(x float64) float64 { return x / radiansPerDegree })},
	{"exp", slow(number.Exp)},
	{"floor", of(math.Floor)},
	{"fmod", mathFmod},
	{"frexp", func(c *lua.Call) {
		fraction, exponent := math.Frexp(c.Number(1))
		c.Push(lua.Number(fraction))
		pushInt(c, exponent)
	}},
	{"ldexp", func(c *lua.Call) { c.Push(lua.Number(math.Ldexp(c.Number(1), int32Argument(c, 2)))) }},
	{"log", slow(number.Log)},
	{"log10", slow(number.Log10)},
	{"max", func(c *lua.Call) { extreme(c, func(a, b float64) bool { return a > b }) }},
	{"min", func(c *lua.Call) { extreme(c, func(a, b float64) bool { return a < b }) }},
	{"modf", func(c *lua.Call) {
		x := c.Number(1)
		whole := math.Trunc(x)
		fraction := math.Copysign(0, x)
		if whole != x {
			fraction = x - whole
		}
		c.Push(lua.Number(whole))
		c.Push(lua.Number(fraction))
	}},
	{"pow", slowOfTwo(number.Pow)},
	{"rad", of(func(x float64) float64 { return x * radiansPerDegree })},
	{"sin", slow(number.Sin)},
	{"sinh", slow(number.Sinh)},
	{"sqrt", of(number.Sqrt)},
	{"tan", slow(number.Tan)},
	{"tanh", slow(number.Tanh)},
}

func mathFmod(c *lua.Call) {
	x, y := c.Number(1), c.Number(2)
	_, high := math.Frexp(x)
	_, low := math.Frexp(y)
	c.Machine().Charge(max(high-low, 0) / 2) // the loop takes one step for each bit between them
	c.Push(lua.Number(number.Mod(x, y)))
}

func of(f func(x float64) float64) lua.GoFunction {
	return func(c *lua.Call) { c.Push(lua.Number(f(c.Number(1)))) }
}

// slowFunction is the cost of a slow function, in instructions.
const slowFunction = 20

func slow(f func(x float64) float64) lua.GoFunction {
	return func(c *lua.Call) {
		x := c.Number(1)
		price := slowFunction
		if math.Abs(x) > 1<<30 {
			price *= 30 // large angles take longer
		}
		c.Machine().Charge(price)
		c.Machine().SurchargeLazily(number.SeriesCost(x))
		c.Push(lua.Number(f(x)))
	}
}

func slowOfTwo(f func(x, y float64) float64) lua.GoFunction {
	return func(c *lua.Call) {
		c.Machine().Charge(slowFunction)
		x, y := c.Number(1), c.Number(2)
		c.Machine().SurchargeLazily(number.SeriesCost(x) + number.SeriesCost(y))
		c.Push(lua.Number(f(x, y)))
	}
}

// extreme pushes the argument that comes first in the order of isBefore.
func extreme(c *lua.Call, isBefore func(a, b float64) bool) {
	best := c.Number(1)
	for i := 2; i <= c.Count(); i++ {
		if x := c.Number(i); isBefore(x, best) {
			best = x
		}
	}
	c.Push(lua.Number(best))
}
