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
	for _, path := range []string{"/readyz?", "/v1/search?", "/v1/value?", "/v1/indexes?", "/v1/query?", "/v1/changes?", "/v1/keys/a?", "/v1/keys/", "/"} {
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

// A response counts for no limit while the client does not read it.
func TestAnErrorQuotesLittleOfItsRequest(t *testing.T) {
	p := start(t, options{})
	long := strings.Repeat("%7f", 20_000)
	edit := []string{actionHeader + ": edit", "If-None-Match: *"}
	for i, test := range []struct {
		method, uri, body string
		headers           []string
	}{
		{"GET", "/v1/keys/a?db=" + long, "", nil},
		{"GET", "/v1/keys/a?" + long, "", nil},
		{"GET", "//" + long, "", nil},
		{"POST", "/v1/actions/" + long, "", nil},
		{"POST", "/v1/actions/edit?key=a", `{"do":"` + long + `"}`, edit},
		{"POST", "/v1/actions/edit?key=a", `{"` + long + `":1}`, edit},
	} {
		w := p.do(test.method, test.uri, test.body, test.headers...)
		if bytes := w.Body.Len() + len(w.Header().Get("Location")); bytes > 4<<10 || w.Code != 400 && w.Code != 404 {
			t.Errorf("request %d gets status %d and %d bytes", i, w.Code, bytes)
		}
	}
}
