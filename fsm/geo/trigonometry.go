package geo

import "math"

// sin returns the sine of an angle from -π to π.
func sin(x float64) float64 {
	if x > math.Pi/2 {
		x = math.Pi - float64(x)
	} else if x < -math.Pi/2 {
		x = -math.Pi - float64(x)
	}
	square := float64(x * x)
	sum := 1.0
	for n := 24.0; n > 0; n -= 2 { // Taylor series, from its end: 1 - x²/(2·3)·(1 - x²/(4·5)·(…))
		sum = 1 - float64(square*sum/(n*(n+1)))
	}
	return float64(x * sum)
}

// cos returns the cosine of an angle from -π/2 to π/2.
func cos(x float64) float64 { return sin(math.Pi/2 - math.Abs(x)) }

// sinAtLeast returns a lower bound of |sin(x)|, for an angle from -π to π.
func sinAtLeast(x float64) float64 {
	x = math.Abs(x)
	if x > math.Pi/2 {
		x = math.Pi - x
	}
	return x - float64(x*x*x*(1.0/6))
}

// cosAtLeast returns a lower bound of cos(x), for the latitude of a place on the map.
func cosAtLeast(x float64) float64 {
	square := float64(x * x)
	return 1 - float64(square*(1.0/2-float64(square*(1.0/24-float64(square*(1.0/720))))))
}

// asin returns the arcsine. It treats values above 1 as 1.
func asin(x float64) float64 {
	x = min(x, 1)
	t := x / (1 + math.Sqrt(1-float64(x*x))) // the tangent of half the angle
	const halvings = 3
	for range halvings {
		t /= 1 + math.Sqrt(1+float64(t*t))
	}
	square := float64(t * t)
	sum := 0.0
	for n := 17.0; n > 0; n -= 2 { // arctangent series: t·(1 - t²/3 + t⁴/5 - …)
		sum = 1/n - float64(square*sum)
	}
	return 2 << halvings * float64(t*sum)
}
