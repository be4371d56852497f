package web

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// Each of these separators lets some parser make a list.
func TestAURLTakesAFewCopiesOfItsLength(t *testing.T) {
	p := start(t, options{})
	for _, path := range []string{"/readyz?", "/v1/search?", "/v1/value?", "/v1/changes?", "/v1/keys/a?", "/v1/keys/", "/"} {
		for _, separator := range []string{"&", "=&", ";", "/"} {
			var url strings.Builder
			for i := range 9000 {
				fmt.Fprintf(&url, "%x%s", i, separator)
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			p.do("GET", path+url.String(), "")
			runtime.ReadMemStats(&after)
			if bytes := int(after.TotalAlloc - before.TotalAlloc); bytes > 24*url.Len() {
				t.Errorf("%s with %q: %d bytes allocate %d", path, separator, url.Len(), bytes)
			}
		}
	}
}
