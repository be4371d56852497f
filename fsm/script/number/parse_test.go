package number

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestParseRoundsLikeStrconv(t *testing.T) {
	seed := rand.Uint64()
	rng := rand.New(rand.NewPCG(seed, 0))
	texts := []string{
		"9e308", "1.7976931348623158e308", "1.7976931348623159e308", "2.4703282292062327e-324", "2.4703282292062328e-324",
		"0e100", "010e100", "1.e100", ".5E+100", "9e0308", "1e1200", "1e-1201", "1e99999999999999999999",
		"0." + strings.Repeat("0", 700) + "1e1000", strings.Repeat("9", 900),
	}
	for range 3000 {
		low := math.Float64frombits(rng.Uint64N(math.Float64bits(math.MaxFloat64)) >> (12 * rng.IntN(2)))
		halfway := new(big.Float).SetPrec(60).SetFloat64(low)
		halfway.Add(halfway, big.NewFloat(math.Nextafter(low, math.Inf(1))))
		halfway.Quo(halfway, big.NewFloat(2))
		texts = append(texts, halfway.Text('e', rng.IntN(790)), fmt.Sprintf("%de%d", rng.Uint64(), rng.IntN(700)-370))
		whole := fmt.Sprint(rng.Uint64() >> rng.IntN(64))
		texts = append(texts, whole, "-"+whole, "00"+whole, whole+".5", whole+"E2")
	}
	for _, text := range texts {
		want, _ := strconv.ParseFloat(text, 64)
		if got, ok := Parse(text); !ok || math.Float64bits(got) != math.Float64bits(want) {
			t.Errorf("seed %d: %s is %v, want %v", seed, text, got, want)
		}
	}
}

func TestWhatMaySurroundANumber(t *testing.T) {
	for text, want := range map[string]bool{
		"12": true, " \t\n\v\f\r12 \t\n\v\f\r": true, "12\x00x": true, "12 \x00x": true, "0xc": true, "0XC": true,
		"": false, " ": false, "\x0012": false, "12x": false, "12e": false, "12 1": false, "\b12": false, "12\x0e": false,
	} {
		if got, ok := Parse(text); ok != want || ok && got != 12 {
			t.Errorf("%q: got %v and %v, want %v", text, got, ok, want)
		}
	}
}
