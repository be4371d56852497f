package bigbytes

import "testing"

func TestSurround(t *testing.T) {
	for _, tt := range []struct{ before, after, want string }{
		{"", "", "value"},
		{"a", "z", "avaluez"},
		{"abc", "yz", "abcvalueyz"},
		{"abcd", "", ""},
		{"", "xyz", ""},
	} {
		block := []byte("...value..")
		value, p := block[3:8], NewPadded(block, 3, 8)
		if !p.Is(value) || p.Is([]byte("value")) || p.Is(value[:4]) || p.Is(nil) {
			t.Fatal("Is must recognize the slice, and nothing else")
		}
		got := p.Surround([]byte(tt.before), []byte(tt.after))
		if string(got) != tt.want || string(value) != "value" {
			t.Errorf("%+v: got %q, and the slice is %q", tt, got, value)
		}
		if got != nil && (&got[len(tt.before)] != &value[0] || cap(got) != len(got)) {
			t.Errorf("%+v: the result must contain the slice itself, and have no spare capacity", tt)
		}
		if got != nil && (p.Is(value) || p.Surround(nil, nil) != nil) {
			t.Errorf("%+v: the memory can be used a second time", tt)
		}
	}
}
