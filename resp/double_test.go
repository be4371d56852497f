package resp

import (
	"flag"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

var doubleCount = flag.Int("compat.doubles", 50_000, "random doubles of TestDoublesAsInRedis")

func TestAppendFloat(t *testing.T) {
	for _, text := range []string{
		"0", "-0", "3", "-2.5", "0.1", "0.30000000000000004", "inf", "-inf", "nan",
		"0.000001", "1e-7", "0.0012345678", "1.2345678e-4", "1234.1234567", "1.23451234567e+4", "12345.123456",
		"4611686018427387904", "4611686018427389000", "1e+19", "1234567890123450000000", "1.23456789012345e+22",
		"5e-324", "2.2250738585072014e-308", "-1.7976931348623157e+308",
		"99999999999999990000000", // strconv prints 1e+23
	} {
		f, _ := strconv.ParseFloat(text, 64)
		if got := AppendFloat(nil, f); string(got) != text {
			t.Errorf("%s is printed as %s", text, got)
		}
	}
}

// randomDouble returns any bits, a number as people write it, or the result of a calculation.
func randomDouble(rng *rand.Rand) float64 {
	switch rng.IntN(4) {
	case 0:
		return math.Float64frombits(rng.Uint64N(math.Float64bits(math.Inf(1))))
	case 1:
		f, _ := strconv.ParseFloat(strconv.Itoa(rng.IntN(1e6))+"e"+strconv.Itoa(rng.IntN(60)-30), 64)
		return f
	case 2:
		return float64(rng.Int64()>>rng.IntN(63)) / math.Pow10(rng.IntN(20))
	}
	return rng.NormFloat64() * math.Pow10(rng.IntN(50)-25)
}

// TestDoublesAsInRedis compares all powers of two with their neighbors, and random doubles.
func TestDoublesAsInRedis(t *testing.T) {
	_, c := dialRedis(t, startRedis(t))
	seed := rand.Uint64()
	rng := rand.New(rand.NewPCG(seed, 0))
	compare := func(doubles []float64) {
		command := []string{"EVAL", "for i, text in ipairs(ARGV) do ARGV[i] = {double = tonumber(text)} end return ARGV", "0"}
		for _, f := range doubles {
			command = append(command, strconv.FormatFloat(f, 'e', -1, 64))
		}
		reply, err := c.Do(command...)
		if err != nil || len(reply.Array) != len(doubles) {
			t.Fatalf("%d replies for %d doubles: %v", len(reply.Array), len(doubles), err)
		}
		for i, f := range doubles {
			got := string(AppendFloat(nil, f))
			if back, _ := strconv.ParseFloat(got, 64); got != reply.Array[i].Str || back != f {
				t.Fatalf("seed %d: %v is printed as %s, by Redis as %s", seed, f, got, reply.Array[i].Str)
			}
		}
	}
	var doubles []float64
	for twos := -1074; twos <= 1023; twos++ {
		f := math.Ldexp(1, twos)
		doubles = append(doubles, math.Nextafter(f, 0), f, -math.Nextafter(f, math.Inf(1)))
	}
	compare(doubles)
	for done := 0; done < *doubleCount; done += len(doubles) {
		for i := range doubles {
			doubles[i] = randomDouble(rng)
		}
		compare(doubles)
	}
}
