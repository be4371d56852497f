package web

import (
	"encoding/base64"
	"strings"
	"testing"

	"redoubt/server/config"
)

func TestSlowlog(t *testing.T) {
	t.Parallel()
	p := start(t, options{values: func(v *config.Settings) { v.SlowerThanMicros = 0 }})
	fill := func(line string) {
		for range 128 {
			p.do("POST", "/v1/command", line)
		}
	}
	p.setUser("ann", "on >x +@all -slowlog")
	ann := []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:x"))}
	fill("ECHO a")
	p.run([]step{
		{request: "GET /v1/slowlog", code: 200, want: "~*128\r\n"},
		{request: "GET /v1/slowlog?node=n1", code: 200, want: "~127.0.0.1:55555\r\n$7\r\nconsole"},
		{request: "GET /v1/slowlog?node=n9", code: 503, want: "~UNREACHABLE"},
		{request: "GET /v1/slowlog", headers: ann, code: 403, want: "~NOPERM"},
	})
	fill("MGET" + strings.Repeat(" "+strings.Repeat("k", 200), 40))
	if body := p.do("GET", "/v1/slowlog", "").Body.String(); len(body) > 256<<10 || !strings.Contains(body, "MGET") {
		t.Errorf("the reply has %d bytes, want the newest commands that fit into an RPC", len(body))
	}
}
