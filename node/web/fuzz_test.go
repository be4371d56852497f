package web

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"redoubt/server/config"
)

// FuzzRequest: every response has a status that docs/HTTP.md lists. Errors of the API say whether
// anything was executed.
func FuzzRequest(f *testing.F) {
	for _, head := range []string{
		"GET /v1/keys/a HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: W/\"3\", *\r\n\r\n",
		"PUT /v1/keys/%00%ff?ttl=1.5&db=1 HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 3\r\nIf-Match: \"1f\"\r\n\r\nabc",
		"DELETE /v1/keys/../%2e%2e//a?consistency=local HTTP/1.1\r\nHost: [::1]:1\r\nAuthorization: Basic Og==\r\n\r\n",
		"POST /v1/actions/snapshot HTTP/1.1\r\nHost: localhost\r\nRedoubt-Action: snapshot\r\nContent-Length: 13\r\n\r\n{\"node\":\"n1\"}",
		"GET /v1/search?match=%5B*&cursor=-1&db=1 HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"GET /v1/value?key=%00&cursor=(1 HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: \"0\"\r\n\r\n",
		"POST /v1/actions/edit?key= HTTP/1.1\r\nHost: localhost\r\nRedoubt-Action: edit\r\nIf-Match: *\r\nContent-Length: 15\r\n\r\n{\"do\":\"delete\"}",
		"GET /console/app.js HTTP/1.0\r\nRange: bytes=0-0\r\n\r\n",
	} {
		f.Add([]byte(head))
	}
	p := start(f, options{values: func(v *config.Settings) { v.MaxBulkBytes = 1000 }})
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(raw)))
		if err != nil || r.URL.Path == "/events" || r.URL.Path == "/v1/actions/transfer" {
			return // another handler; endless; slow without another voter
		}
		r.RemoteAddr = "127.0.0.1:5"
		w := httptest.NewRecorder()
		p.http.Handler.ServeHTTP(w, r)
		switch w.Code {
		case 200, 201, 204, 206, 301, 304, 307, 400, 403, 404, 405, 409, 412, 413, 416, 421, 422, 428, 502:
		default:
			t.Fatalf("%q: %d %s", raw, w.Code, w.Body)
		}
		if w.Header().Get("Content-Type") != "application/json" || w.Code < 400 || r.Method == http.MethodHead {
			return
		}
		var pr problem
		if err := json.Unmarshal(w.Body.Bytes(), &pr); err != nil || pr.Code == "" || pr.Message == "" {
			t.Fatalf("%q: %d %s (%v)", raw, w.Code, w.Body, err)
		}
		reads := r.Method == http.MethodGet
		if reads != (pr.Executed == "") || w.Code != 502 && !reads && pr.Executed != executedNo {
			t.Fatalf("%q: executed %q after %d", raw, pr.Executed, w.Code)
		}
	})
}
