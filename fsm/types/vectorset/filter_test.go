package vectorset

import "testing"

type unlimited struct{}

func (unlimited) Count(int)    {}
func (unlimited) Allocate(int) {}

const movie = `{"skipped":{"a":"}"}, "year":1984, "title":"a\tb", "tags":["x", 2, [3]], "seen":true, "note":null}`

var verdicts = map[string]bool{
	".year > 1980 and .year % 4 == 0": true,
	"1 + 2 * 3 == 7":                  true,
	"2 ** 3 ** 2 == 512":              true,
	"8 - 2 -1 == 5":                   true,
	"'1984' == .year":                 true,
	"'a\tb' == .title":                true,
	"'b' in .title && 2 in .tags":     true,
	"3 in .tags":                      false,
	"not .seen or .note != null":      false,
	"1 or .missing":                   false,
	"1 or .skipped":                   false,
}

func TestFilters(t *testing.T) {
	for expression, want := range verdicts {
		f, near := parseFilter(unlimited{}, []byte(expression))
		if f == nil {
			t.Errorf("%s has an error near %q", expression, near)
		} else if f.accepts([]byte(movie)) != want {
			t.Errorf("%s is not %v", expression, want)
		}
	}
}

// A filter keeps memory between its runs, which must not change a result.
func FuzzFilter(f *testing.F) {
	for expression := range verdicts {
		f.Add(expression, movie)
	}
	f.Fuzz(func(t *testing.T, expression, attributes string) {
		parsed, _ := parseFilter(unlimited{}, []byte(expression))
		if parsed == nil {
			return
		}
		first := parsed.accepts([]byte(attributes))
		parsed.accepts([]byte(movie))
		if parsed.accepts([]byte(attributes)) != first {
			t.Errorf("%q gives two results for %q", expression, attributes)
		}
	})
}
