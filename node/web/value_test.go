package web

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/url"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/registry"
	"redoubt/resp"
)

// command executes a command as the default user.
func (p *port) command(words ...string) resp.Value {
	p.t.Helper()
	v, problem := p.execute(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil), &keyRequest{}, (&keyRequest{}).commandOf(words...))
	if problem != nil || v[0].Err() != nil {
		p.t.Fatalf("%.100q: %v, %v", words, problem, v)
	}
	return v[0]
}

func (p *port) lines(lines ...string) {
	p.t.Helper()
	for _, line := range lines {
		p.command(strings.Fields(line)...)
	}
}

// getPage decodes the response to a GET.
func getPage[T any](p *port, uri string) (page T) {
	p.t.Helper()
	w := p.do("GET", uri, "")
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != 200 {
		p.t.Fatalf("%.100s: %d %.200s", uri, w.Code, w.Body)
	}
	return page
}

func TestValueOfEachType(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.lines("SET string <b> EX 4900", "RPUSH list a \xff", "HSET hash f 1 g 2", "HEXPIRE hash 6900 FIELDS 1 g", "SADD set m", "ZADD zset 1.5 m -inf n",
		"XADD stream 1-1 f a", "XADD stream 2-1 f b g c")
	seconds := regexp.MustCompile(`(\d)\d{6}\b`)
	for key, want := range map[string]string{
		"string":  `{"type":"string","size":3,"ttl_ms":4…,"items":[{"value":{"data":"\u003cb\u003e"}}]}`,
		"list":    `{"type":"list","size":2,"ttl_ms":-1,"items":[{"name":{"data":"0"},"value":{"data":"a"}},{"name":{"data":"1"},"value":{"data":{"base64":"/w=="}}}]}`,
		"hash":    `{"type":"hash","size":2,"ttl_ms":-1,"items":[{"name":{"data":"f"},"value":{"data":"1"},"ttl_ms":-1},{"name":{"data":"g"},"value":{"data":"2"},"ttl_ms":6…}]}`,
		"set":     `{"type":"set","size":1,"ttl_ms":-1,"items":[{"name":{"data":"m"}}]}`,
		"zset":    `{"type":"zset","size":2,"ttl_ms":-1,"items":[{"name":{"data":"n"},"value":{"data":"-inf"}},{"name":{"data":"m"},"value":{"data":"1.5"}}]}`,
		"stream":  `{"type":"stream","size":2,"ttl_ms":-1,"items":[{"name":{"data":"2-1"},"fields":[{"data":"f"},{"data":"b"},{"data":"g"},{"data":"c"}]},{"name":{"data":"1-1"},"fields":[{"data":"f"},{"data":"a"}]}]}`,
		"missing": `{"type":"none","items":[]}`,
	} {
		if got := seconds.ReplaceAllString(p.do("GET", "/v1/value?key="+key, "").Body.String(), "$1…"); got != want+"\n" {
			t.Errorf("%s:\ngot  %swant %s", key, got, want)
		}
	}
	same := []string{"If-None-Match: $E"}
	p.run([]step{
		{request: "GET /v1/value?key=string", code: 200, want: "~", answers: []string{"ETag: *", "Cache-Control: no-store"}},
		{request: "GET /v1/value?key=string", headers: same, code: 304},
		{request: "DELETE /v1/keys/string", headers: []string{"If-Match: $E"}, code: 204},
		{request: "GET /v1/value?key=string", headers: same, code: 200, want: "~none"},
		{request: "GET /v1/value?key=list&db=1", code: 200, want: "~none"},
		{request: "GET /v1/value", code: 400, want: "~key is missing"},
		{request: "GET /v1/value?key=list&cursor=-1", code: 400, want: "~not an index"},
		{request: "GET /v1/value?key=hash&cursor=x", code: 400, want: "~invalid cursor"},
		{request: "GET /v1/value?key=list&db=2", code: 400, want: "~db"},
		{request: "GET /v1/search?mtach=a", code: 400, want: "~no parameter"},
	})
}

func TestValueOfEachRegisteredType(t *testing.T) {
	p := start(t, options{})
	for _, dataType := range registry.Types {
		p.command("EVAL", dataType.Example, "1", dataType.Group, "1000")
		page := getPage[valuePage](p, "/v1/value?key="+dataType.Group)
		if page.Type != dataType.Name || page.Title != dataType.Title || len(page.Items) == 0 || page.Items[0].Value.Data == "" {
			t.Errorf("%s: %+v", dataType.Title, page)
		}
	}
}

func TestPagesHaveEachItemOnce(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	const items = 1200
	p.command("EVAL", `for i = 1, ARGV[1] do
		redis.call('rpush', 'list', i) redis.call('hset', 'hash', i, i) redis.call('sadd', 'set', 'm' .. i)
		redis.call('zadd', 'zset', i, i) redis.call('xadd', 'stream', i, 'f', i) redis.call('set', 'key:' .. i, i)
	end`, "0", strconv.Itoa(items))
	walk := func(uri string, most int, names func(uri string) (_ []*preview, next string)) {
		seen, total := map[any]bool{}, 0
		for cursor, isFirst := "", true; isFirst || cursor != ""; isFirst = false {
			var found []*preview
			found, cursor = names(uri + "&cursor=" + url.QueryEscape(cursor))
			if len(found) > most {
				t.Errorf("%s: a page has %d items", uri, len(found))
			}
			for _, name := range found {
				seen[name.Data], total = true, total+1
			}
		}
		if len(seen) != items || total != items {
			t.Errorf("%s: %d items, %d of them different, want %d", uri, total, len(seen), items)
		}
	}
	for _, key := range []string{"list", "hash", "set", "zset", "stream"} {
		walk("/v1/value?key="+key, pageItems+5, func(uri string) (names []*preview, next string) {
			page := getPage[valuePage](p, uri)
			if len(page.Items) == 0 {
				t.Errorf("%s is empty", uri)
			}
			for _, it := range page.Items {
				names = append(names, it.Name)
			}
			return names, page.Next
		})
	}
	walk("/v1/search?match=key:*", pageKeys+pageItems+5, func(uri string) (names []*preview, next string) {
		page := getPage[searchPage](p, uri)
		for _, key := range page.Keys {
			names = append(names, key.Name)
		}
		return names, page.Next
	})
}

func TestKeysAreBytes(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	for _, key := range []string{"", "..", "a/../b", "a b+c&d=%", "\r\n", "\x00", "\xff\xfe", "<script>", "é"} {
		p.command("SET", key, key)
		want := encoded(json.Marshal(preview{Data: jsonText([]byte(key))}))
		found := getPage[searchPage](p, "/v1/search")
		if len(found.Keys) != 1 || encoded(json.Marshal(found.Keys[0].Name)) != want {
			t.Errorf("%q: the search finds %s", key, encoded(json.Marshal(found)))
		}
		p.run([]step{
			{request: "GET /v1/value?key=" + url.QueryEscape(key), code: 200, want: "~" + want},
			{request: "POST /v1/actions/edit?key=" + url.QueryEscape(key) + " " + editBody("string-set", "", key+"\r\x80"), headers: atVersion, code: 204},
		})
		if got := p.command("GETDEL", key).Str; got != key+"\r\x80" {
			t.Errorf("%q has the value %q", key, got)
		}
	}
}

func TestPagesAreBounded(t *testing.T) {
	p := start(t, options{})
	const longBytes = 14 << 20 // more than maxPageSteps allow
	long, medium := strings.Repeat("€", longBytes/3), strings.Repeat("€", previewBytes)
	p.command("SET", "string", long)
	p.command("RPUSH", "list", long, medium, "short")
	p.command("HSET", "hash", "f", long[:2<<20], "g", medium, "h", "short")
	p.command("XADD", "stream", "1", "f", long)
	p.command("XADD", "stream", "2", "f", medium)
	unread, begun := `{"data":"","cut":true}`, `€","cut":true}`
	for uri, parts := range map[string][]string{
		"string": {begun, fmt.Sprint(len(long))}, "list": {unread, begun, "short"}, "hash": {unread, begun, "short"},
		"stream": {begun, `"next":"(2-0"`}, "stream&cursor=(2-0": {"too large for a page"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		w := p.do("GET", "/v1/value?key="+uri, "")
		runtime.ReadMemStats(&after)
		if taken := after.TotalAlloc - before.TotalAlloc; taken > longBytes*3/4 || w.Body.Len() > stringBytes+200 {
			t.Errorf("%s takes %d bytes for a response of %d", uri, taken, w.Body.Len())
		}
		for _, part := range parts {
			if !strings.Contains(w.Body.String(), part) {
				t.Errorf("%s lacks %s: %.200s", uri, part, w.Body)
			}
		}
	}
	p.command("FLUSHALL")
	p.command("SET", strings.Repeat("a", 1<<20), "v")
	p.run([]step{
		{request: "GET /v1/search", code: 200, want: `~a","cut":true}`},
		{request: "GET /v1/search?match=*" + strings.Repeat("a", 20000) + "b*", code: 422, want: "~takes too long"},
	})
}

// A scan cannot end in the middle of its reply, and a control character takes six bytes in JSON.
func TestAPageThatCannotEndHasShortPreviews(t *testing.T) {
	p := start(t, options{})
	text := strings.Repeat("\x01", previewBytes-10)
	for i := range pageItems {
		name := fmt.Sprint(text, i)
		p.command("HSET", "hash", name, text)
		p.command("SADD", "set", name)
		p.command("SET", name, "v")
	}
	for _, uri := range []string{"/v1/value?key=hash", "/v1/value?key=set", "/v1/search"} {
		if w := p.do("GET", uri, ""); w.Code != 200 || w.Body.Len() > maxPageBytes+pageBytes/4 {
			t.Errorf("%s: status %d with %d bytes", uri, w.Code, w.Body.Len())
		}
	}
}

func TestAnEntryWithVeryManyFieldsIsNotDecoded(t *testing.T) {
	p := start(t, options{})
	p.command(append([]string{"XADD", "s", "*"}, strings.Fields(strings.Repeat("a ", 40_000))...)...)
	if w := p.do("GET", "/v1/value?key=s", ""); w.Code != 200 || !strings.Contains(w.Body.String(), "too large for a page") {
		t.Errorf("status %d: %.200s", w.Code, w.Body)
	}
}

const editAction = actionHeader + ": edit"

var atVersion = []string{editAction, "If-Match: $E"}

func editBody(do, name, value string) string {
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf(`{"do":%q,"name":%q,"value":%q}`, do, encode([]byte(name)), encode([]byte(value)))
}

func TestAStreamShowsItsGroups(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	p.command("XADD", "s", "1", "f", "a")
	p.command("XADD", "s", "2", "f", "b")
	p.command("XADD", "s", "3", "f", "c")
	p.command("XGROUP", "CREATE", "s", "mail", "0")
	p.command("XREADGROUP", "GROUP", "mail", "ada", "COUNT", "2", "STREAMS", "s", ">")
	p.setUser("reader", "on >pw ~* +@read -xinfo")
	const want = `"groups":[{"name":{"data":"mail"},"consumers":1,"pending":2,"lag":1,"last_delivered_id":"2-0"}]`
	if got := p.do("GET", "/v1/value?key=s", "").Body.String(); !strings.Contains(got, want) {
		t.Errorf("%s lacks %s", got, want)
	}
	asReader := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("reader:pw"))
	if w := p.do("GET", "/v1/value?key=s", "", asReader); w.Code != 200 || strings.Contains(w.Body.String(), "mail") {
		t.Errorf("without the right to XINFO: %d %s", w.Code, w.Body)
	}
}

func TestALockShowsItsToken(t *testing.T) {
	t.Parallel()
	p := start(t, options{})
	token := p.command("REDOUBT", "LOCK", "k", "anna", "600000").Str
	p.lines("REDOUBT EXTEND k anna 700000")
	p.run([]step{{request: "GET /v1/value?key=k", code: 200, want: `~"token":"` + token + `"`}})
	p.lines("SET k anna PX 600000")
	if page := p.do("GET", "/v1/value?key=k", "").Body.String(); strings.Contains(page, "token") {
		t.Errorf("a plain string has a token: %s", page)
	}
}
