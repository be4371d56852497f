package number

import (
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
)

var functions = map[string]func(x float64) float64{
	"exp": Exp, "log": Log, "log10": Log10, "sinh": Sinh, "cosh": Cosh, "tanh": Tanh,
	"sin": Sin, "cos": Cos, "tan": Tan, "asin": Asin, "acos": Acos, "atan": Atan,
}

// testdata/functions.txt contains arguments, each with the float64 nearest to the exact result.
// mpmath has calculated the results with 1600 bits.
func TestFunctionsRoundOnce(t *testing.T) {
	text, err := os.ReadFile("testdata/functions.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		var numbers []float64
		for _, field := range fields[1:] {
			f, err := strconv.ParseFloat(field, 64)
			if err != nil {
				t.Fatal(err)
			}
			numbers = append(numbers, f)
		}
		var got float64
		switch fields[0] {
		case "pow":
			got = Pow(numbers[0], numbers[1])
		case "atan2":
			got = Atan2(numbers[0], numbers[1])
		default:
			got = functions[fields[0]](numbers[0])
		}
		if want := numbers[len(numbers)-1]; got != want {
			t.Errorf("%s%v is %v, not %v", fields[0], numbers[:len(numbers)-1], got, want)
		}
	}
}

// For these arguments the results of package math need no rounding, so they are right on every
// processor.
func TestFunctionsAtTheirEdges(t *testing.T) {
	edges := []float64{0, math.Copysign(0, -1), 1, -1, math.Inf(1), math.Inf(-1), math.NaN()}
	reference := map[string]func(x float64) float64{
		"exp": math.Exp, "log": math.Log, "log10": math.Log10, "sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh,
		"sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "asin": math.Asin, "acos": math.Acos, "atan": math.Atan,
	}
	same := func(a, b float64) bool {
		return a != a && b != b || a == b && math.Signbit(a) == math.Signbit(b) || math.Abs(a-b) < 1e-15*math.Abs(a)
	}
	for name, f := range functions {
		for _, x := range append(edges, 2, -2, 800, -800, 1e308, -1e308, 1e-300) {
			if got, want := f(x), reference[name](x); !same(got, want) {
				t.Errorf("%s(%v) is %v, not %v", name, x, got, want)
			}
		}
	}
	for _, x := range append(edges, 0.5, 2, -2, 3, -3, 1e300) {
		for _, y := range append(edges, 0.5, 2, -2, 3, -3, 1e300) {
			if got, want := Pow(x, y), math.Pow(x, y); !same(got, want) {
				t.Errorf("%v^%v is %v, not %v", x, y, got, want)
			}
			if got, want := Atan2(x, y), math.Atan2(x, y); !same(got, want) {
				t.Errorf("atan2(%v, %v) is %v, not %v", x, y, got, want)
			}
		}
	}
}

func TestPowOfIntegersIsExact(t *testing.T) {
	for base := 2; base <= 12; base++ {
		exact := 1.0
		for n := 0; exact < 1<<53; n++ {
			if got := Pow(float64(base), float64(n)); got != exact {
				t.Errorf("%d^%d is %v", base, n, got)
			}
			exact *= float64(base)
		}
	}
}
