package web

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
	"redoubt/server/config"
)

func flat(v resp.Value) string {
	words := []string{v.Str}
	for _, inner := range v.Array {
		words = append(words, flat(inner))
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// Each edit needs the current version, changes only its part, and keeps all expiries.
func TestEdits(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	const (
		expiry                = 4_000_000_000
		list, hash, set, zset = "RPUSH k a b a", "HSET k f 1 g 2", "SADD k a b", "ZADD k 1 a 2 b"
	)
	for _, c := range []struct {
		before, do, name, value string
		code                    int
		read, want              string
	}{
		{"SET k a", "string-set", "", "b", 204, "GET k", "b"},
		{`JSON.SET k $ {"a":1}`, "json-set", "", "{\n  \"b\": 2\n}", 204, "JSON.GET k", `{"b":2}`},
		{`JSON.SET k $ {"a":1}`, "json-set", "", `{"b":`, 400, "JSON.GET k", `{"a":1}`},
		{"SET k a", "json-set", "", "1", 409, "GET k", "a"},
		{list, "list-add", "", "c", 204, "LRANGE k 0 -1", "a b a c"},
		{list, "list-set", "1", "c", 204, "LRANGE k 0 -1", "a c a"},
		{list, "list-remove", "2", "", 204, "LRANGE k 0 -1", "a b"},
		{list, "list-remove", "3", "", 400, "LRANGE k 0 -1", "a b a"},
		{list, "hash-remove", "a", "", 409, "LRANGE k 0 -1", "a b a"},
		{hash, "string-set", "", "b", 409, "HGETALL k", "f 1 g 2"},
		{hash, "hash-add", "h", "3", 204, "HGETALL k", "f 1 g 2 h 3"},
		{hash, "hash-add", "f", "3", 409, "HGETALL k", "f 1 g 2"},
		{hash, "hash-set", "f", "3", 204, "HGETALL k", "f 3 g 2"},
		{hash, "hash-remove", "g", "", 204, "HGETALL k", "f 1"},
		{set, "set-add", "c", "", 204, "SMEMBERS k", "a b c"},
		{set, "set-remove", "a", "", 204, "SMEMBERS k", "b"},
		{zset, "zset-add", "c", "0", 204, "ZRANGE k 0 -1", "c a b"},
		{zset, "zset-add", "b", "0", 409, "ZRANGE k 0 -1", "a b"},
		{zset, "zset-set", "b", "0", 204, "ZRANGE k 0 -1", "b a"},
		{zset, "zset-set", "b", "x", 400, "ZRANGE k 0 -1", "a b"},
		{zset, "zset-set", "c", "0", 404, "ZRANGE k 0 -1", "a b"},
		{zset, "zset-remove", "a", "", 204, "ZRANGE k 0 -1", "b"},
		{"XADD k 1 f v", "stream-remove", "1-0", "", 204, "XRANGE k - +", ""},
		{"SET k a", "expire", "", "0", 400, "GET k", "a"},
		{"SET k a", "expire", "", "keep", 400, "GET k", "a"},
		{"SET k a", "rename", "", "", 400, "GET k", "a"},
	} {
		p.lines("DEL k", c.before)
		old := p.do("GET", "/v1/value?key=k", "").Header().Get("ETag")
		p.lines("EXPIREAT k 4000000000")
		if c.before == hash {
			p.lines("HEXPIREAT k 4000000000 FIELDS 1 f")
		}
		request := "POST /v1/actions/edit?key=k " + editBody(c.do, c.name, c.value)
		if c.code == 204 {
			p.run([]step{
				{request: request, headers: []string{editAction, "If-Match: " + old}, code: 412, want: `~"executed":"no"`},
				{request: request, headers: []string{editAction, "If-Match: *"}, code: 428, want: "~If-Match"},
				{request: request, headers: []string{editAction}, code: 428, want: "~If-Match"},
			})
		}
		p.run([]step{{request: "GET /v1/value?key=k", code: 200, want: "~"}, {request: request, headers: atVersion, code: c.code, want: "~"}})
		if got := flat(p.command(strings.Fields(c.read)...)); got != c.want {
			t.Errorf("%+v: the value is %q", c, got)
		}
		if p.command("EXPIRETIME", "k").Int != expiry || c.before == hash && p.command("HEXPIRETIME", "k", "FIELDS", "1", "f").Array[0].Int != expiry {
			t.Errorf("%+v: an expiry has changed", c)
		}
	}
}

func TestEditsOfTheWholeKey(t *testing.T) {
	t.Parallel()
	p := start(t, options{values: func(v *config.Settings) { v.MaxBulkBytes = 1000 }})
	post := func(do, value string) string { return "POST /v1/actions/edit?key=k " + editBody(do, "", value) }
	look, anyVersion := "GET /v1/value?key=k", []string{editAction, "If-Match: *"}
	p.run([]step{
		{request: "PUT /v1/keys/k v", code: 201},
		{request: post("string-set", strings.Repeat("x", 1001)), headers: atVersion, code: 413, want: "~proto-max-bulk-len"},
		{request: post("string-set", strings.Repeat("x", maxEditBytes)), headers: atVersion, code: 413, want: "~an edit has at most"},
		{request: `POST /v1/actions/edit?key=k {"do":"string-set"}`, headers: atVersion, code: 400, want: "~needs a value"},
		{request: `POST /v1/actions/edit?key=k {"do":"set-add","value":""}`, headers: atVersion, code: 400, want: "~needs a name"},
		{request: post("expire", "8900"), headers: atVersion, code: 204},
		{request: post("delete", ""), headers: atVersion, code: 412, want: "~PRECONDITION"},
		{request: look, code: 200, want: `~"ttl_ms":8`},
		{request: post("persist", ""), headers: atVersion, code: 204},
		{request: look, code: 200, want: `~"ttl_ms":-1`},
		{request: post("delete", ""), headers: atVersion, code: 204},
		{request: look, code: 200, want: "~none"},
		{request: post("string-set", "v"), headers: atVersion, code: 412, want: "~PRECONDITION"},
		{request: post("delete", ""), headers: anyVersion, code: 404, want: "~NOTFOUND"},
		{request: "PUT /v1/keys/k v", code: 201},
		{request: post("string-set", ""), headers: atVersion, code: 204},
		{request: post("delete", ""), headers: anyVersion, code: 204},
	})
	_ = p.node.Close()
	p.run([]step{
		{request: post("delete", ""), headers: anyVersion, code: 504, want: `~"executed":"unknown"`},
		{request: look, code: 503, want: "~CLOSING"},
	})
}

func TestANewKeyReplacesNothing(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	isNew := []string{editAction, "If-None-Match: *"}
	for _, kind := range []string{"string-set", "list-add", "hash-add", "set-add", "zset-add"} {
		request := "POST /v1/actions/edit?key=k " + editBody(kind, "a", "1")
		name, _, _ := strings.Cut(kind, "-")
		p.run([]step{
			{request: request, headers: isNew, code: 204},
			{request: "GET /v1/value?key=k", code: 200, want: `~"type":"` + name + `","size":1`},
			{request: request, headers: isNew, code: 412, want: "~the key exists"},
		})
		p.lines("DEL k")
	}
}

// A browser repeats a request by itself if the connection breaks before the response.
func TestARepeatedEditGetsTheFirstAnswer(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.setUser("editor", "on >pw ~k +@all -redoubt -@transaction -@read")
	const login = "Authorization: Basic ZWRpdG9yOnB3"
	post := func(id, do, name, value string) string {
		return fmt.Sprintf(`POST /v1/actions/edit?key=k {"id":%q,%s`, id, editBody(do, name, value)[1:])
	}
	id := func(unique any) string { return fmt.Sprintf("%d-%v", time.Now().UnixMilli(), unique) }
	look := step{request: "GET /v1/value?key=k", code: 200, want: "~"}
	for i, c := range []struct {
		before, do, name, value string
		code                    int
		read, want              string
	}{
		{"RPUSH k a", "list-add", "", "b", 204, "LRANGE k 0 -1", "a b"},
		{"RPUSH k a b c", "list-remove", "0", "", 204, "LRANGE k 0 -1", "b c"},
		{"HSET k f 1", "hash-add", "g", "2", 204, "HGETALL k", "f 1 g 2"},
		{"HSET k f 1", "hash-add", "f", "2", 409, "HGETALL k", "f 1"},
		{"ZADD k 1 a 2 b", "zset-set", "a", "3", 204, "ZRANGE k 0 -1", "b a"},
		{"SET k a", "string-set", "", "b", 204, "GET k", "b"},
		{"SET k a", "delete", "", "", 204, "TYPE k", "none"},
	} {
		p.lines("DEL k", c.before)
		edit := step{request: post(id(i), c.do, c.name, c.value), headers: []string{editAction, login, "If-Match: $E"}, code: c.code, want: "~"}
		p.run([]step{look, edit, edit})
		if got := flat(p.command(strings.Fields(c.read)...)); got != c.want {
			t.Errorf("%+v: the value is %q", c, got)
		}
	}
	anyVersion := []string{editAction, "If-Match: *"}
	set := step{request: post(id("set"), "string-set", "", "b"), code: 204}
	remove := step{request: post(id("delete"), "delete", "", ""), headers: anyVersion, code: 204}
	p.run([]step{{request: "PUT /v1/keys/k a", code: 201}})
	set.headers = []string{editAction, "If-Match: " + p.do("GET", "/v1/value?key=k", "").Header().Get("ETag")}
	p.run([]step{set, remove})
	p.lines("RPUSH k new")
	p.run([]step{
		set, remove, // they leave the new key alone
		{request: post(id("stale"), "string-set", "", "b"), headers: set.headers, code: 412, want: `~"executed":"no"`},
		{request: post("1-old", "delete", "", ""), headers: anyVersion, code: 504, want: `~"executed":"unknown"`},
		{request: post("invalid", "delete", "", ""), headers: anyVersion, code: 400, want: "~Invalid request id"},
	})
	p.lines("REDOUBT SET maxmemory 1")
	p.run([]step{
		look,
		{request: post(id("add"), "list-add", "", "b"), headers: atVersion, code: 507, want: "~OOM"},
		{request: post(id("full"), "delete", "", ""), headers: atVersion, code: 204},
	})
}

// An edit passes the guard of actions and that of keys.
func TestGuardOfTheConsole(t *testing.T) {
	t.Parallel()
	const remove, password, token = `POST /v1/actions/edit?key=k {"do":"delete"}`, "Authorization: Bearer secret", tokenHeader + ": token"
	with := func(headers ...string) []string { return append(headers, editAction, "If-Match: *") }
	p := start(t, options{values: func(v *config.Settings) { v.RequirePass = "secret" }, config: func(c *Config) { c.Token = "token" }})
	p.run([]step{
		{request: "PUT /v1/keys/k v", headers: []string{password}, code: 201},
		{request: "GET /v1/search", code: 401, want: "~password"},
		{request: "GET /v1/value?key=k", code: 401, want: "~password"},
		{request: "GET /v1/search", headers: []string{"Authorization: Bearer token", token}, code: 401, want: "~password"},
		{request: remove, headers: with(password), code: 401, want: "~token"},
		{request: remove, headers: with(password, tokenHeader+": other"), code: 401, want: "~token is wrong"},
		{request: remove, headers: with(token), code: 401, want: "~password"},
		{request: remove, headers: with(token, "Authorization: Bearer token"), code: 401, want: "~password"},
		{request: remove, headers: with(token, password, "Sec-Fetch-Site: cross-site"), code: 403, want: "~another origin"},
		{request: remove, headers: []string{token, password, "If-Match: *"}, code: 403, want: "~" + actionHeader},
		{request: remove, headers: with(token, password), code: 204},
	})
	open := start(t, options{})
	open.loopback.Store(false)
	open.run([]step{
		{request: "GET /v1/search", code: 200, want: "~keys"},
		{request: "GET /v1/search", headers: []string{"Remote: 10.0.0.1:5"}, code: 403, want: "~protected mode"},
		{request: "GET /v1/value?key=k", headers: []string{"Host: evil.example"}, code: 421, want: "~WRONGHOST"},
		{request: remove, headers: with(), code: 403, want: "~actions are off"},
	})
}

func TestAnExpiryFitsAnyVersionOfAKeyThatExists(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	post := func(do, value string) string { return "POST /v1/actions/edit?key=k " + editBody(do, "", value) }
	look, anyVersion := "GET /v1/value?key=k", []string{editAction, "If-Match: *"}
	p.run([]step{
		{request: post("expire", "8900"), headers: anyVersion, code: 404, want: "~no such key"},
		{request: post("persist", ""), headers: anyVersion, code: 404, want: "~no such key"},
		{request: "PUT /v1/keys/k v", code: 201},
		{request: post("expire", "8900"), headers: anyVersion, code: 204},
		{request: look, code: 200, want: `~"ttl_ms":8`},
		{request: post("persist", ""), headers: anyVersion, code: 204},
		{request: post("persist", ""), headers: anyVersion, code: 204},
		{request: look, code: 200, want: `~"ttl_ms":-1`},
	})
}

// A refusal is the whole truth only for the first request with a ticket.
func TestARefusalOfAnEditSaysWhetherItWasRepeated(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.setUser("reader", "on >x ~* +@read")
	p.lines("SET other v", "REDOUBT SET maxmemory 1")
	request := "POST /v1/actions/edit?key=k " + editBody("string-set", "", "v")
	for login, code := range map[string]int{basic("default:"): 507, basic("reader:x"): 403, basic("reader:y"): 401} {
		var issued struct{ Ticket string }
		if err := json.Unmarshal(p.do("POST", "/v1/ticket", "").Body.Bytes(), &issued); err != nil {
			t.Fatal(err)
		}
		headers := []string{editAction, "If-None-Match: *", login, "Redoubt-Ticket: " + issued.Ticket}
		p.run([]step{
			{request: request, headers: headers, code: code, want: `~"executed":"no"}`},
			{request: request, headers: headers, code: code, want: `~"executed":"no","repeated":true}`},
			{request: request, headers: headers[:3], code: code, want: `~"executed":"no"}`},
		})
	}
}
