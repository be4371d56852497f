package humanize

import (
	"math"
	"testing"
	"time"
)

func TestFit(t *testing.T) {
	for _, tt := range []struct {
		n     uint64
		width int
		want  string
	}{
		{0, 4, "0"}, {999, 4, "999"}, {1234, 4, "1234"}, {1234, 5, "1,234"}, {12345, 4, "12k"}, {999_999, 4, "1.0M"},
		{9_949_999, 4, "9.9M"}, {9_950_000, 4, "10M"}, {999_499_999, 4, "999M"}, {999_500_000, 4, "1.0G"},
		{math.MaxUint64, 4, "18E"}, {1_234_567, 7, "1234567"}, {1_234_567, 9, "1,234,567"},
	} {
		if got := Fit(tt.n, tt.width); got != tt.want {
			t.Errorf("%d in %d columns is %q, want %q", tt.n, tt.width, got, tt.want)
		}
	}
}

func TestUnits(t *testing.T) {
	for got, want := range map[string]string{
		Bytes(0): "0B", Bytes(999): "999B", Bytes(1000): "1.0K",
		Bytes(1 << 20): "1.0M", Bytes(1023 << 20): "1.0G", Bytes(64 << 20): "64M",
		Bytes(math.MaxInt64): "8.0E",
		Latency(0):           "–", Latency(999): "999µs", Latency(1000): "1.0ms",
		Latency(9949): "9.9ms", Latency(9950): "10ms",
		Latency(999_499): "999ms", Latency(999_500): "1.0s", Latency(6_553_600): "6.6s",
		Duration(-time.Second): "0s", Duration(59 * time.Second): "59s", Duration(time.Minute): "1m00s",
		Duration(59*time.Minute + 59*time.Second): "59m59s", Duration(23*time.Hour + 5*time.Minute): "23h05m",
		Duration(49 * time.Hour): "2d1h", Duration(400 * 24 * time.Hour): "400d",
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
