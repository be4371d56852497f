package config

import (
	"math"
	"reflect"
	"testing"
)

func TestBytes(t *testing.T) {
	for _, tt := range []struct {
		in   string
		want int64
		out  string
	}{
		{"0", 0, "0"}, {"1", 1, "1"}, {"1b", 1, "1"}, {"1k", 1000, "1000"}, {"1kb", 1024, "1kb"}, {"2M", 2000000, "2000000"},
		{"2Mb", 2 << 20, "2mb"}, {"3g", 3000000000, "3000000000"}, {"3GB", 3 << 30, "3gb"}, {"1536kb", 1536 << 10, "1536kb"},
	} {
		var s Settings
		row, _ := Find("maxmemory")
		if err := s.Set(row, tt.in); err != nil || s.MaxMemoryBytes != tt.want || s.Text(row) != tt.out {
			t.Errorf("%s = %d (%s), %v; want %d (%s)", tt.in, s.MaxMemoryBytes, s.Text(row), err, tt.want, tt.out)
		}
	}
}

// Each row belongs to the field with its tag, and its limits can be read.
func TestRowsMatchTheFields(t *testing.T) {
	fields := reflect.TypeFor[Settings]()
	if len(Rows()) != fields.NumField()-1 {
		t.Errorf("%d rows for %d fields besides Derived", len(Rows()), fields.NumField()-1)
	}
	for _, row := range Rows() {
		if name := fields.Field(row.field).Tag.Get("name"); name != row.Name || row.Placeholder == "" || row.Help == "" {
			t.Errorf("%s has the field of %q, the placeholder %q and the help %q", row.Name, name, row.Placeholder, row.Help)
		}
		if low, high := row.limit("min", 0), row.limit("max", math.MaxInt64); low >= high {
			t.Errorf("%s is between %d and %d", row.Name, low, high)
		}
	}
}
