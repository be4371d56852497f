package humanize

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// Unknown stands for a value that is not known.
const Unknown = "–"

// Comma formats n with all digits, in groups of three.
func Comma[N int | uint64](n N) string {
	digits := strconv.FormatUint(uint64(n), 10)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// Count formats a number of things: "1 key", "2 keys". The plural of noun must end in s.
func Count[N int | int64 | uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Digits is like Comma, but omits the commas if the result would be wider than width.
func Digits(n uint64, width int) string {
	if s := Comma(n); len(s) <= width {
		return s
	}
	return strconv.FormatUint(n, 10)
}

// Fit formats n in at most width columns. If its digits do not fit, it uses a unit as in 12M.
func Fit(n uint64, width int) string {
	if digits := Digits(n, width); len(digits) <= width {
		return digits
	}
	return scaled(float64(n), 1000, "kMGTPE")
}

// scaled formats v with two or three digits and a unit. The first unit is step.
func scaled(v, step float64, units string) string {
	v /= step
	switch {
	case v < 9.95:
		return fmt.Sprintf("%.1f%c", v, units[0])
	case v < 999.5 || len(units) == 1:
		return fmt.Sprintf("%.0f%c", v, units[0])
	}
	return scaled(v, step, units[1:])
}

// Bytes formats bytes in at most five columns: 512B, 1.2K, 64M, 930G.
func Bytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%dB", n)
	}
	return scaled(float64(n), 1024, "KMGTPE")
}

// Latency formats microseconds in at most five columns. Zero and NaN mean unknown.
func Latency(us float64) string {
	switch {
	case !(us > 0):
		return Unknown
	case us < 1000:
		return fmt.Sprintf("%.0fµs", us)
	case us < 999_500:
		return scaled(us, 1000, "m") + "s"
	}
	return fmt.Sprintf("%.1fs", us/1e6)
}

// Rate formats commands per second in at most nine columns.
func Rate(v float64) string {
	if math.IsNaN(v) {
		return Unknown
	}
	return Fit(uint64(v+0.5), 9)
}

// Duration formats d with at most two units: 5s, 3m20s, 4h05m, 12d3h.
func Duration(d time.Duration) string {
	s := int64(d.Round(time.Second) / time.Second)
	switch {
	case s < 60:
		return fmt.Sprintf("%ds", max(s, 0))
	case s < 3600:
		return fmt.Sprintf("%dm%02ds", s/60, s%60)
	case s < 86400:
		return fmt.Sprintf("%dh%02dm", s/3600, s/60%60)
	case s < 100*86400:
		return fmt.Sprintf("%dd%dh", s/86400, s/3600%24)
	}
	return fmt.Sprintf("%dd", s/86400)
}
