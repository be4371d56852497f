package web

import (
	"encoding/base64"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
)

// All paths of the port, on a node that cannot confirm its users.
func TestWithoutALeaderOnlyTheStatus(t *testing.T) {
	t.Parallel()
	p := start(t, options{absent: 1, timeout: 20 * time.Millisecond})
	users, _ := fsm.NewUsers().Set("eve", []string{"on", ">e", "~*", "+@all"}, acl.Options{})
	p.clients.UsersChanged(users)
	for _, login := range []string{"User-Agent: anybody", "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("eve:e"))} {
		var steps []step
		for _, request := range []string{"GET /v1/keys/a", "PUT /v1/keys/a x", "DELETE /v1/keys/a", "GET /v1/changes", "GET /v1/search", "GET /v1/value?key=a", "GET /v1/indexes", "GET /v1/query?index=a", "GET /v1/slowlog", "GET /v1/login", "POST /v1/command PING"} {
			steps = append(steps, step{request: request, headers: []string{login}, code: 503, want: "~CLUSTERDOWN"})
		}
		for _, name := range []string{"snapshot", "transfer", "edit"} {
			steps = append(steps, step{request: "POST /v1/actions/" + name, headers: []string{login, actionHeader + ": " + name}, code: 503, want: "~CLUSTERDOWN"})
		}
		for _, path := range []string{"/", "/status", "/v1/cluster", "/metrics", "/livez", "/healthz"} {
			steps = append(steps, step{request: "GET " + path, headers: []string{login}, code: 200, want: "~"})
		}
		p.run(steps)
	}
	if at := p.node.Status().SnapshotIndex; at != 0 {
		t.Errorf("a snapshot at %d", at)
	}
}
