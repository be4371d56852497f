package typed

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func FuzzBytesWithoutAMarkStay(f *testing.F) {
	for _, text := range []string{"", "a", "\xff", "\xef\xbb", "caf\xe9\x00\r\n", "a\ufeffb", "a\x00b\x00"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		marks := []string{"\ufeff"}
		if !strings.HasPrefix(text, "\ufeff") && !strings.HasPrefix(text, "\xff\xfe") &&
			!strings.HasPrefix(text, "\xfe\xff") {
			marks = append(marks, "")
		}
		for _, mark := range marks {
			got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(mark + text))))
			if string(got) != text || err != nil {
				t.Errorf("%q is read as %q: %v", mark+text, got, err)
			}
		}
	})
}

func TestLines(t *testing.T) {
	for text, want := range map[string][]string{
		"": nil, "\n": {""}, "a": {"a"}, "a\n": {"a"}, "a\r\nb\rc\n\nd\r": {"a", "b", "c", "", "d"},
	} {
		if got := Lines(text); !slices.Equal(got, want) {
			t.Errorf("%q has the lines %q, want %q", text, got, want)
		}
	}
}

func TestHidden(t *testing.T) {
	for line, want := range map[string]string{
		"a b\tc": "", "Jörg 苹果 👩\u200d🔧": "", "caf\xe9": "",
		"a\x00": "UTF-16", "a\u00a0b": "space U+00A0", "a\u200b": "U+200B", "\x1b[0m": "U+001B", "a\ufeff": "U+FEFF",
	} {
		if got := Hidden(line); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q has %q, want %q", line, got, want)
		}
	}
}
