package config

import (
	"encoding"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/internal/cli"
)

// Row describes a field of Settings.
type Row struct {
	*cli.Flag
	Live   bool // CONFIG SET can change it
	Secret bool // it must not appear in logs and reports
	field  int
}

var rows = sync.OnceValue(func() (all []Row) {
	for i, flag := range cli.Flags(new(Settings)) {
		all = append(all, Row{Flag: flag, Live: flag.Has("live"), Secret: flag.Has("secret"), field: i})
	}
	return all
})

// Rows returns all settings in the order of the help text. The caller must not change them.
func Rows() []Row { return rows() }

// Find returns the setting with this name.
func Find(name string) (row Row, ok bool) {
	for _, row := range Rows() {
		if row.Name == name {
			return row, true
		}
	}
	return Row{}, false
}

func (s *Settings) field(row Row) reflect.Value { return reflect.ValueOf(s).Elem().Field(row.field) }

// Text returns the value of a setting as a user would write it.
func (s *Settings) Text(row Row) string {
	switch field := s.field(row); {
	case field.CanInt():
		return row.format(field.Int())
	case field.Kind() != reflect.Bool:
		return fmt.Sprint(field.Interface())
	case field.Bool():
		return "yes"
	}
	return "no"
}

// Set changes a setting. It changes nothing if the text is not valid.
func (s *Settings) Set(row Row, text string) error {
	switch p := s.field(row).Addr().Interface().(type) {
	case encoding.TextUnmarshaler:
		return p.UnmarshalText([]byte(text))
	case *string:
		if row.Enum != nil {
			i := slices.IndexFunc(row.Enum, func(word string) bool { return strings.EqualFold(word, text) })
			if i < 0 {
				return fmt.Errorf("%q is none of %s", text, strings.Join(row.Enum, ", "))
			}
			text = row.Enum[i]
		}
		*p = text
	case *bool:
		value, ok := map[string]bool{"yes": true, "true": true, "no": false, "false": false}[strings.ToLower(text)]
		if !ok {
			return invalid{fmt.Sprintf("%q is neither yes nor no", text), "argument must be 'yes' or 'no'"}
		}
		*p = value
	default:
		n, err := row.parse(text)
		if err == nil {
			err = row.checkLimits(n, text)
		}
		if err != nil {
			return err
		}
		s.field(row).SetInt(n)
	}
	return nil
}

// invalid is an error of Set that has another text in Redis.
type invalid struct{ text, redis string }

func (e invalid) Error() string { return e.text }

// The placeholder gives a number its unit.
const (
	inBytes = "BYTES" // k, m and g are powers of 1000; kb, mb and gb are powers of 1024
	inTime  = "DURATION"
)

// parse reads a number, a size or a duration.
func (r Row) parse(text string) (int64, error) {
	switch r.Placeholder {
	case inBytes:
		if n, ok := fsm.ParseMemory(text); ok {
			return n, nil
		}
		return 0, invalid{
			fmt.Sprintf("%q is not a size, or it is too large: write 1048576, 1024kb or 1mb", text),
			"argument must be a memory value",
		}
	case inTime:
		if n, err := strconv.ParseInt(text, 10, 32); err == nil && r.Has("seconds") {
			return n * int64(time.Second), nil
		}
		if d, err := time.ParseDuration(strings.ToLower(text)); err == nil {
			return int64(d), nil
		}
		return 0, fmt.Errorf("%q is not a duration: write 30ms, 5s or 1h", text)
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	return 0, invalid{fmt.Sprintf("%q is not a whole number", text), "argument couldn't be parsed into an integer"}
}

func (r Row) format(n int64) string {
	switch r.Placeholder {
	case inBytes:
		return formatBytes(n)
	case inTime:
		return formatDuration(time.Duration(n))
	}
	return strconv.FormatInt(n, 10)
}

// checkLimits checks n, which the user wrote as text.
func (r Row) checkLimits(n int64, text string) error {
	low, high := r.limit("min", 0), r.limit("max", math.MaxInt64)
	if low <= n && n <= high {
		return nil
	}
	why := fmt.Sprintf("%s is not between %s and %s", text, r.format(low), r.format(high))
	if r.Placeholder == inBytes && n < low {
		why = fmt.Sprintf("%s is less than the minimum of %s", text, r.format(low))
	} else if r.Placeholder == inBytes {
		why = fmt.Sprintf("%s is more than the maximum of %s", text, r.format(high))
	}
	return invalid{why, fmt.Sprintf("argument must be between %d and %d inclusive", low, high)}
}

// withinMaximum lowers a size that is too large. Users of Redis raise limits far beyond what they need.
func (r Row) withinMaximum(text string) string {
	if n, ok := fsm.ParseMemory(text); ok && r.Placeholder == inBytes && n > r.limit("max", math.MaxInt64) {
		return r.Tag.Get("max")
	}
	return text
}

func (r Row) limit(key string, otherwise int64) int64 {
	if !r.Has(key) {
		return otherwise
	}
	n, err := r.parse(r.Tag.Get(key))
	if err != nil {
		panic(key + " of " + r.Name + ": " + err.Error())
	}
	return n
}

// formatBytes writes a size with the largest unit that leaves a whole number.
func formatBytes(n int64) string {
	unit := ""
	for _, larger := range []string{"kb", "mb", "gb"} {
		if n != 0 && n%1024 == 0 {
			n, unit = n/1024, larger
		}
	}
	return strconv.FormatInt(n, 10) + unit
}

// formatDuration writes 1h, where time.Duration has 1h0m0s.
func formatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
