package number

import "math"

// wholePower computes x^y by multiplying integers. ok is true if at most the last product was
// rounded.
func wholePower(x, y float64) (float64, bool) {
	if y < 0 || y > 53 || y != math.Floor(y) || x != math.Floor(x) {
		return 0, false
	}
	power := 1.0
	for range int(y) {
		if math.Abs(power) > 1<<53 {
			return 0, false
		}
		power *= x
	}
	return power, true
}
