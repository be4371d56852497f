package expr

import (
	"bytes"
	"math"

	"redoubt/fsm/geo"
	"redoubt/fsm/script/number"
)

// ofNumber makes a function of one number. Its result for any other argument is NaN.
func ofNumber(calculate func(float64) float64) application {
	return func(c Counter, args []Value) (Value, error) {
		return NumberOf(calculate(floatOrNaN(c, args[0]))), nil
	}
}

// ofSeries is ofNumber for a function that sums a series.
func ofSeries(calculate func(float64) float64) application {
	return func(c Counter, args []Value) (Value, error) {
		f := floatOrNaN(c, args[0])
		c.Count(number.SeriesCost(f) / instructionsPerStep)
		return NumberOf(calculate(f)), nil
	}
}

func floatOrNaN(c Counter, v Value) float64 {
	if f, ok := v.countedFloat(c); ok {
		return f
	}
	return math.NaN()
}

// log2 is exact for powers of two.
func log2(f float64) float64 {
	if fraction, exponent := math.Frexp(f); fraction == 0.5 {
		return float64(exponent - 1)
	}
	return number.Log(f) / math.Ln2
}

func toNumber(c Counter, args []Value) (Value, error) {
	f, ok := args[0].countedFloat(c)
	if !ok {
		return Value{}, errorf("to_number: cannot convert string '%s'", excerpt(args[0].Text))
	}
	return NumberOf(f), nil
}

// geoDistance returns the metres between two places, with two decimals, or NaN. A place is one argument or two.
func geoDistance(c Counter, args []Value) (Value, error) {
	const steps = 10
	c.Count(steps)
	cut := len(args) / 2
	if len(args) == 3 && !math.IsNaN(floatOrNaN(c, args[0])) {
		cut = 2
	}
	from, to := placeOf(c, args[:cut]), placeOf(c, args[cut:])
	if !isOnEarth(from) || !isOnEarth(to) {
		return NumberOf(math.NaN()), nil
	}
	return NumberOf(math.Round(geo.Distance(from, to)*100) / 100), nil
}

// placeOf reads a longitude and a latitude, a text with both, or a score. An invalid coordinate becomes NaN.
func placeOf(c Counter, args []Value) geo.Point {
	if len(args) == 2 {
		return geo.Point{Lon: floatOrNaN(c, args[0]), Lat: floatOrNaN(c, args[1])}
	}
	v := args[0]
	if v.Kind == Number && 0 <= v.Number && v.Number < 1<<52 {
		return geo.At(v.Number)
	}
	cut := bytes.IndexAny(excerpt(v.Text), ", ")
	if v.Kind != String || cut <= 0 || cut == len(v.Text)-1 {
		return geo.Point{Lon: math.NaN(), Lat: math.NaN()}
	}
	return placeOf(c, []Value{StringOf(v.Text[:cut]), StringOf(v.Text[cut+1:])})
}

func isOnEarth(p geo.Point) bool { return math.Abs(p.Lon) <= 180 && math.Abs(p.Lat) <= 90 }
