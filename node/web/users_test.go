package web

import (
	"encoding/base64"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/registry"
	"redoubt/replica/batch"
)

// setUser changes a user of the node and of the server.
func (p *port) setUser(name, rules string) {
	p.t.Helper()
	args := [][]byte{[]byte("ACL"), []byte("SETUSER"), []byte(name)}
	for rule := range strings.FieldsSeq(rules) {
		args = append(args, []byte(rule))
	}
	spec, _ := registry.Commands.Resolve(args)
	b := batch.New()
	b.Commands = []fsm.Command{{Proto: 2, Spec: spec, Args: args}}
	if err := p.node.Execute(b); err != nil || string(b.Reply) != "+OK\r\n" {
		p.t.Fatalf("%s, %v", b.Reply, err)
	}
	users, errText := fsm.NewUsers().Set(name, strings.Fields(rules), acl.Options{})
	if errText != "" {
		p.t.Fatal(errText)
	}
	p.clients.UsersChanged(users)
}

// TestUsers: a user has the same rights as over RESP.
func TestUsers(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.setUser("ann", "on >x ~a* +get +set")
	ann := []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:x"))}
	wrong := []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:y"))}
	act := "Redoubt-Action: snapshot"
	p.run([]step{
		{request: "PUT /v1/keys/b 1", code: 201},
		{request: "PUT /v1/keys/a 1", headers: ann, code: 201},
		{request: "GET /v1/keys/a", headers: ann, code: 200, want: "1", answers: []string{"ETag: *"}},
		{request: "GET /v1/keys/a", headers: append(ann, "If-None-Match: $E"), code: 304},
		{request: "PUT /v1/keys/a 2", headers: append(ann, "If-Match: $E"), code: 204},
		{request: "GET /v1/keys/b", headers: ann, code: 403, want: "~NOPERM"},
		{request: "GET /v1/keys/b", headers: append(ann, "If-None-Match: *"), code: 403, want: "~NOPERM"},
		{request: "PUT /v1/keys/b 2", headers: ann, code: 403, want: "~NOPERM"},
		{request: "PUT /v1/keys/b 2", headers: append(ann, "If-Match: *"), code: 403, want: "~NOPERM"},
		{request: "DELETE /v1/keys/a", headers: ann, code: 403, want: "~NOPERM"},
		{request: "GET /v1/changes", headers: ann, code: 403, want: "~NOPERM"},
		{request: "POST /v1/actions/snapshot", headers: append(ann, act), code: 403, want: "~NOPERM"},
		{request: "GET /v1/keys/a", headers: wrong, code: 401, want: "~wrong"},
		{request: "GET /v1/keys/b", code: 200, want: "1"},
	})
	p.setUser("default", "off")
	p.run([]step{
		{request: "GET /v1/keys/b", code: 401, want: "~a password is needed"},
		{request: "GET /v1/keys/b", headers: []string{"Authorization: Bearer x"}, code: 401, want: "~wrong"},
	})
}
