package web

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
)

// tryConsole is tryHTTP for the paths that the console uses.
func (u *oracle) tryConsole(t *testing.T, at place, login string) {
	allows := func(lines ...string) bool {
		return !slices.ContainsFunc(lines, func(line string) bool { return !u.allows(line) })
	}
	get := func(uri string, needs ...string) (body string) {
		for _, condition := range []string{"If-None-Match: *", "Accept: */*"} {
			w := at.port.do("GET", uri, "", login, condition)
			if want := allows(needs...); want == (w.Code == 403) || w.Code == 401 {
				t.Errorf("%.100q: %s with %s: allowed is %v, the answer is %d %s", u.selectors, uri, condition, want, w.Code, w.Body)
			}
			body = w.Body.String()
		}
		return body
	}
	shows := func(body, part string, needs ...string) {
		if want := allows(needs...); strings.Contains(body, part) != want {
			t.Errorf("%.100q: the right to %s is %v, the page is %s", u.selectors, part, want, body)
		}
	}
	for _, key := range []string{"a", "b"} {
		for _, c := range []struct{ write, read, size string }{
			{"set K v", "getrange K 0 0", "strlen K"}, {"rpush K v", "lrange K 0 0", "llen K"}, {"sadd K v", "sscan K 0", "scard K"},
			{"zadd K 1 v", "zrange K 0 0", "zcard K"}, {"xadd K 1 f v", "xrevrange K + -", "xlen K"}, {"hset K f v", "hget K f", "hlen K"},
		} {
			with := strings.NewReplacer("K", key).Replace
			at.port.lines("DEL a b", with(c.write))
			needs := []string{"type " + key, with(c.read)}
			if strings.HasPrefix(c.write, "hset") {
				needs = append(needs, with("hscan K 0"))
			}
			body := get("/v1/value?key="+key, needs...)
			shows(body, `"size"`, append(needs, with(c.size))...)
			shows(body, `"ttl_ms":-1,"items"`, append(needs, "pexpiretime "+key)...)
		}
		body := get("/v1/search", "scan 0")
		// The user may read the key if one selector gives read access to it, and allows any command of @read.
		mayRead := slices.ContainsFunc(u.selectors, func(rules string) bool {
			return slices.ContainsFunc(allSpecs(), func(s *command.Spec) bool {
				reads := slices.Contains(s.CategoryNames(), "read")
				return reads && selectorAllows(rules, request{line: strings.ReplaceAll(linesOf(s)[0], " a", " "+key), spec: s})
			}) && selectorAllows(rules+" +get", request{line: "get " + key, spec: specOf([]string{"get", key})})
		})
		if has := strings.Contains(body, fmt.Sprintf(`"data":%q`, key)); has != (mayRead && allows("scan 0")) {
			t.Errorf("%.100q: the right to read %s is %v, the page is %s", u.selectors, key, mayRead, body)
		}
		shows(body, `"total"`, "scan 0", "dbsize")
		shows(body, `{"db":0,"keys":`, "scan 0", "dbsize")
		at.port.lines("COPY " + key + " other DB 1 REPLACE")
		shows(get("/v1/search", "scan 0"), `{"db":1,"keys":`, "scan 0", "dbsize", "select 1")
		if mayRead {
			shows(body, `"type"`, "scan 0", "type "+key)
			shows(body, `"version"`, "scan 0", "watch "+key)
		}
		at.port.do("DELETE", "/v1/keys/"+key+"?db=1", "", "Authorization: Bearer x")
		get("/v1/value?db=1&key="+key, "select 1", "type "+key)
		for do, needs := range map[string][]string{
			"delete": {"del K"}, "expire": {"pexpire K 1"}, "persist": {"persist K"}, "string-set": {"set K v keepttl"},
			"list-add": {"rpush K v"}, "list-set": {"lset K 0 v"}, "list-remove": {"lset K 0 v", "lrem K 1 v"},
			"hash-add": {"hsetnx K f v"}, "hash-set": {"hsetex K a a a a a"}, "hash-remove": {"hdel K f"}, "set-add": {"sadd K v"}, "set-remove": {"srem K v"},
			"zset-add": {"zadd K 1 v"}, "zset-set": {"zadd K 1 v"}, "zset-remove": {"zrem K v"}, "stream-remove": {"xdel K 1"},
		} {
			for i := range needs {
				needs[i] = strings.Replace(needs[i], "K", key, 1)
			}
			// Without If-Match, an allowed edit ends before the log.
			w := at.port.do("POST", "/v1/actions/edit?key="+key, editBody(do, "1", "1"), login, editAction)
			if want := map[bool]int{true: 428, false: 403}[allows(needs...)]; w.Code != want {
				t.Errorf("%.100q: the edit %s of %s gets %d, want %d", u.selectors, do, key, w.Code, want)
			}
		}
	}
	get("/v1/search?db=1", "select 1", "scan 0")
	at.port.lines("DEL a b")
}
