package number

import (
	"math/big"
	"testing"
)

// A small power of an integer can be calculated exactly, so the nearest float64 is known.
func TestPowIsTheNearestNumber(t *testing.T) {
	for x := int64(3); x < 200; x += 2 {
		for y := int64(2); y < 100; y++ {
			want, _ := new(big.Float).SetInt(new(big.Int).Exp(big.NewInt(x), big.NewInt(y), nil)).Float64()
			if got := Pow(float64(x), float64(y)); got != want {
				t.Errorf("%d^%d = %v, want %v", x, y, got, want)
			}
		}
	}
}
