package resp

import (
	"math"
	"strconv"
	"testing"
)

func TestParseIntAcceptsOnlyTheCanonicalSpelling(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1": 1, "-1": -1, "10": 10,
		"9223372036854775807": math.MaxInt64, "-9223372036854775808": math.MinInt64,
	} {
		if n, ok := ParseInt([]byte(text)); !ok || n != want {
			t.Errorf("ParseInt(%q) = %d, %v", text, n, ok)
		}
	}
	for _, text := range []string{
		"", "-", "+", "+1", "-0", "00", "01", "-01", " 1", "1 ", "1\x00", "1.0", "1e3", "0x1", "١",
		"9223372036854775808", "-9223372036854775809", "99999999999999999999", "18446744073709551616",
	} {
		if n, ok := ParseInt([]byte(text)); ok {
			t.Errorf("ParseInt(%q) = %d, want an error", text, n)
		}
	}
}

func FuzzParseInt(f *testing.F) {
	for _, seed := range []string{"0", "-0", "12", "9223372036854775807", "-9223372036854775808", "9223372036854775808", "1x"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got, ok := ParseInt(b)
		want, err := strconv.ParseInt(string(b), 10, 64)
		canonical := err == nil && strconv.FormatInt(want, 10) == string(b)
		if ok != canonical || ok && got != want {
			t.Fatalf("ParseInt(%q) = %d, %v; strconv says %d, %v", b, got, ok, want, err)
		}
	})
}
