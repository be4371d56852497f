package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/redis/go-redis/v9"
)

// keysTab is the tab with the keys, and a client of the same node.
type keysTab struct {
	*console
	client *redis.Client
}

func (p keysTab) command(args ...any) string {
	p.c.t.Helper()
	reply, err := p.client.Do(p.ctx, args...).Result()
	if err != nil {
		p.c.t.Fatalf("%.100q: %v", args, err)
	}
	return fmt.Sprint(reply)
}

func (p keysTab) expect(want string, args ...any) {
	p.c.t.Helper()
	if got := p.command(args...); got != want {
		p.c.t.Errorf("%q: got %q, want %q", args, got, want)
	}
}

func (p keysTab) awaitText(selector, part string) {
	p.c.t.Helper()
	p.await(fmt.Sprintf("%q in %s", part, selector),
		fmt.Sprintf(`(e => !!e?.checkVisibility() && e.textContent.includes(%q))(document.querySelector(%q))`, part, selector))
}

// check evaluates a JavaScript expression only once.
func (p keysTab) check(what, expression string) {
	p.c.t.Helper()
	if ok, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](expression)); !ok || err != nil {
		p.c.t.Errorf("not true: %s (error: %v)", what, err)
	}
}

func (p keysTab) click(selector string) {
	p.c.t.Helper()
	p.await(selector+" can be clicked", fmt.Sprintf(`(e => !!e?.checkVisibility() && !e.disabled && (e.click(), true))(document.querySelector(%q))`, selector))
}

// open opens the key that the list shows with this name.
func (p keysTab) open(name, kind string) {
	p.c.t.Helper()
	p.await(name+" in the list", fmt.Sprintf(
		`(e => !!e && (e.click(), true))([...document.querySelectorAll("#key-list .name")].find(e => e.textContent === %q))`, name))
	p.awaitText("#value-type", kind)
}

// write types a text at the end of a field.
func (p keysTab) write(selector, text string) {
	p.c.t.Helper()
	p.await("the end of "+selector, fmt.Sprintf(`(e => (e.focus(), e.setSelectionRange(1e9, 1e9), true))(document.querySelector(%q))`, selector))
	p.do(chromedp.KeyEvent(text))
}

func (p keysTab) confirm() {
	p.c.t.Helper()
	p.click("#editor-ok")
	p.await("the editor is closed", `!document.querySelector("#editor").open`)
}

func TestConsoleKeys(t *testing.T) {
	t.Parallel()
	nightly(t)
	c := newCluster(t, 1)
	c.startAll()
	n := c.leader()
	p := keysTab{openConsole(c, n), n.client()}
	defer p.client.Close()
	p.dress("light", 1280, 720)
	p.click("#tab-keys")
	p.awaitText("#key-note", "is empty")
	p.showsEachType()
	p.showsGroupsAndJSON()
	p.createsKeys()
	p.editsSafely()
	p.survivesRepeats()
	p.keepsAnUnknownExpiry()
	p.keepsBytes()
	p.turnsPages()

	// Nothing is shown without the password.
	p.command("ACL", "SETUSER", "default", ">sésame")
	p.awaitText("#key-note", "A password is needed")
	p.await("no keys", `!document.querySelector("#key-list button") && document.querySelector("#value-body").hidden`)
	p.shoot("keys-login")
	p.write("#login-password", "sésame"+kb.Enter)
	p.open("greeting", "string")
	p.awaitText("#login-name", "default")
	p.logOut()
	p.awaitText("#key-note", "A password is needed")
	p.check("no keys", `!document.querySelector("#key-list button") && document.querySelector("#value-body").hidden`)

	// A link opens its key after the login.
	p.check("a link", `(location.hash = "#keys/0/greeting", true)`)
	p.write("#login-password", "sésame"+kb.Enter)
	p.awaitText("#value-name", "greeting")
	p.awaitText("#value-type", "string")

	// The outcome is unknown.
	p.click("#value-delete")
	n.Kill()
	p.click("#editor-ok")
	p.awaitText("#editor-error", "UNCERTAIN")
	p.await("no second try", `document.querySelector("#editor-ok").disabled`)

	p.mu.Lock()
	p.messages = slices.DeleteFunc(p.messages, func(m string) bool {
		return slices.ContainsFunc([]string{"400", "401", "412", "507"}, func(s string) bool { return strings.Contains(m, "status of "+s) })
	})
	p.mu.Unlock()
	p.checkMessages()
}

func (p keysTab) showsGroupsAndJSON() {
	p.command("XGROUP", "CREATE", "orders", "billing", "0")
	p.open("orders", "stream")
	p.command("XREADGROUP", "GROUP", "billing", "ada", "COUNT", 1, "STREAMS", "orders", ">")
	p.awaitText("#value-groups", "billing1111-1")
	p.shoot("keys-groups")
	p.command("XACK", "orders", "billing", "1-1")
	p.awaitText("#value-groups", "billing1011-1")

	p.command("SET", "doc/é", `{"id":12345678901234567890,"a":[],"b":["x,\"y"]}`)
	p.open("doc/é", "string")
	p.awaitText("#value-text", "{\n  \"id\": 12345678901234567890,\n  \"a\": [],\n  \"b\": [\n    \"x,\\\"y\"\n  ]\n}")
	p.check("the URL names the key", `location.hash === "#keys/0/doc%2f%c3%a9"`)
	p.do(chromedp.Reload())
	p.awaitText("#value-name", "doc/é")
	p.awaitText("#value-text", "12345678901234567890")
	p.shoot("keys-json")
	p.click("#value-json input")
	p.awaitText("#value-text", `{"id":12345678901234567890,`)
	p.command("DEL", "doc/é")
	p.open("greeting", "string")
}

func (p keysTab) createsKeys() {
	p.command("COPY", "greeting", "other", "DB", 3)
	p.click("#databases button")
	p.open("other", "string")
	p.awaitText("#databases", "0 has 6 keys")
	p.click("#databases button")

	p.write("#pattern", "new"+kb.Enter)
	p.awaitText("#value-type", "no such key")
	p.shoot("keys-new")
	p.check("the type is chosen", `(document.querySelector("#value-new select").value = "hash", true)`)
	p.click("#value-create")
	p.write("#editor-name", "f")
	p.write("#editor-value", "v")
	token := p.command("REDOUBT", "LOCK", "new", "anna", 600_000)
	p.awaitText("#value-token", token)
	p.click("#editor-ok")
	p.awaitText("#editor-error", "has changed")
	p.expect("1", "REDOUBT", "UNLOCK", "new", "anna")
	p.confirm()
	p.expect("v", "HGET", "new", "f")
	p.command("DEL", "new")
	p.write("#pattern", strings.Repeat(kb.Backspace, 3))
	p.open("greeting", "string")
}

func (p keysTab) showsEachType() {
	for _, line := range []string{
		"SET greeting hello EX 5400", "RPUSH jobs:mail welcome invoice reminder", "SADD tags go raft redis", "ZADD scores 12.5 ada 7 grace",
		"XADD orders 1-1 item lamp amount 2", "XADD orders 2-1 item desk amount 1",
		"HSET user:1 name Ada city London code 402913 visits 17", "HEXPIRE user:1 1800 FIELDS 1 code",
	} {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		p.command(args...)
	}
	for _, k := range [][3]string{
		{"greeting", "string", "hello"}, {"jobs:mail", "list", "2reminder"}, {"tags", "set", "raft"},
		{"scores", "sorted set", "ada12.5"}, {"orders", "stream", "2-1itemdesk"}, {"user:1", "hash", "402913expires in"},
	} {
		p.open(k[0], k[1])
		p.awaitText("#value-body", k[2])
		p.shoot("keys-" + k[1])
	}
	p.command("HINCRBY", "user:1", "visits", 1)
	p.awaitText("#value-rows", "visits18")
	p.dress("dark", 390, 800)
	p.await("the page fits a phone", `innerWidth === 390 && document.documentElement.scrollWidth <= 390`)
	p.shoot("keys-phone")
	p.dress("light", 1280, 720)

	// only with the keyboard
	// KeyEvent would type the slash even though the page has taken it.
	const slash = `!document.body.dispatchEvent(new KeyboardEvent("keydown", {key: "/", bubbles: true, cancelable: true}))`
	p.await("the slash is taken", slash)
	p.do(chromedp.KeyEvent("eeti"))
	p.awaitText("#key-note", "1 of 6 keys")
	p.do(chromedp.KeyEvent(kb.ArrowDown))
	p.awaitText("#value-text", "hello")
	p.awaitText("#value-ttl", "expires in")
	p.await("the slash is taken", slash)
	p.do(chromedp.KeyEvent(kb.Backspace))
}

func (p keysTab) editsSafely() {
	expiry := p.command("PEXPIRETIME", "greeting")
	p.click("#value-edit")
	p.write("#editor-value", " world")
	p.command("APPEND", "greeting", ",")
	p.awaitText("#value-text", "hello,")
	p.click("#editor-ok")
	p.awaitText("#editor-error", "has changed")
	p.shoot("keys-conflict")
	p.expect("hello,", "GET", "greeting")
	p.click("#editor-cancel")
	p.click("#value-edit")
	p.write("#editor-value", " world")
	p.confirm()
	p.expect("hello, world", "GET", "greeting")
	p.expect(expiry, "PEXPIRETIME", "greeting")

	// A change of another field is no conflict.
	p.open("user:1", "hash")
	p.click("#value-rows .edit")
	p.write("#editor-value", " L.")
	p.command("HSET", "user:1", "city", "Paris")
	p.confirm()
	p.expect("[Ada L. Paris]", "HMGET", "user:1", "name", "city")

	// The same element at the same index may be another one.
	p.open("jobs:mail", "list")
	p.click("#value-rows .remove")
	p.check("the element is shown", `document.querySelector("#editor").innerText.includes("welcome")`)
	p.command("LPUSH", "jobs:mail", "welcome")
	p.click("#editor-ok")
	p.awaitText("#editor-error", "has changed")
	p.click("#editor-cancel")

	p.open("tags", "set")
	p.click("#value-delete")
	p.do(chromedp.KeyEvent(kb.Enter)) // Cancel has the focus
	p.await("the editor is closed", `!document.querySelector("#editor").open`)
	p.click("#value-delete")
	p.expect("1", "SADD", "tags", "new")
	p.click("#editor-ok")
	p.awaitText("#editor-ok", "Delete anyway")
	p.check("the second half of a double click does nothing",
		`(e => (e.dispatchEvent(new MouseEvent("click", {detail: 2, cancelable: true})), !e.disabled && e.checkVisibility()))(document.querySelector("#editor-ok"))`)
	p.expect("4", "SCARD", "tags")
	p.confirm()
	p.awaitText("#value-type", "no such key")
}

// From here on the page sends each edit twice, as a browser does after a broken connection. Also, its
// clock is a day ahead.
func (p keysTab) survivesRepeats() {
	p.check("the browser is changed", `((send, now) => {
		window.fetch = async (url, options) => (options?.method === "POST" && await send(url, options), send(url, options));
		Date.now = () => now() + 864e5;
		return true;
	})(fetch, Date.now)`)
	p.command("RPUSH", "queue", "order")
	p.open("queue", "list")
	p.click("#value-add")
	p.write("#editor-value", "pay")
	p.command("CONFIG", "SET", "maxmemory", "1")
	p.click("#editor-ok")
	p.awaitText("#editor-error", "maxmemory")
	p.check("the first request may have filled the memory", `!document.querySelector("#editor-error").textContent.includes("Nothing was changed")`)
	p.command("CONFIG", "SET", "maxmemory", "0")
	p.confirm()
	p.expect("[order pay]", "LRANGE", "queue", 0, -1)
}

func (p keysTab) keepsAnUnknownExpiry() {
	p.command("ACL", "SETUSER", "default", "-pexpiretime")
	p.open("greeting", "string")
	p.click("#value-expire")
	p.click("#editor-ok")
	p.awaitText("#editor-error", "not a number")
	p.click("#editor-cancel")
	p.command("ACL", "SETUSER", "default", "+pexpiretime")
	p.expect("1", "PERSIST", "greeting")
}

func (p keysTab) keepsBytes() {
	const html = `<img src=x onerror=alert(1)>`
	for _, k := range []struct{ key, shown, value string }{
		{"", "(empty)", "a\r\nb\\x41"}, {"..", "..", "\ufeffa"}, {"\xff/../a b+", `\xff/../a b+`, "\x00\xfe\\"},
		{"a\r\n", `a\x0d\x0a`, "\né\\x41\n"}, {html, html, html},
	} {
		p.command("SET", k.key, k.value)
		p.open(k.shown, "string")
		p.click("#value-edit")
		p.write("#editor-value", "!")
		p.confirm()
		p.expect(k.value+"!", "GET", k.key)
	}
	p.await("no HTML", `!document.querySelector("#keys-tab img, #editor img")`)
	p.command("SET", "long", strings.Repeat("line\n", 60_000))
	p.open("long", "string")
	p.awaitText("#value-size", "only the beginning")
	p.await("a preview cannot be edited", `document.querySelector("#value-edit").disabled`)
	p.shoot("keys-bytes")
}

func (p keysTab) turnsPages() {
	args := []any{"RPUSH", "numbers"}
	for i := range 150 {
		args = append(args, "n"+strconv.Itoa(i))
	}
	p.command(args...)
	p.open("numbers", "list")
	p.click("#value-pager button:last-child")
	p.awaitText("#value-rows", "149n149")
	p.shoot("keys-pages")
	p.click("#value-pager button")
	p.awaitText("#value-rows", "0n0")
}
