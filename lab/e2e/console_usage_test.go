package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// Each step has its own node and browser.
func TestConsoleUsage(t *testing.T) {
	t.Parallel()
	nightly(t)
	for name, step := range map[string]func(keysTab){
		"readable keys":   keysTab.listsOnlyReadableKeys,
		"pasted lines":    keysTab.refusesPastedLines,
		"documents":       keysTab.editsDocuments,
		"changing key":    keysTab.setsTheExpiryOfAChangingKey,
		"refused edits":   keysTab.saysThatNothingWasChanged,
		"text in replies": keysTab.printsTextReadably,
		"slow client":     keysTab.linksToASlowClient,
		"names":           keysTab.findsNamesAsTheyAreTyped,
		"old numbers":     keysTab.selectsOldNumbers,
		"focus":           keysTab.keepsTheFocus,
		"titles":          keysTab.callsTypesByTheirTitles,
		"contrast":        keysTab.hasEnoughContrast,
	} {
		t.Run(name, func(t *testing.T) {
			p := startConsole(t, 1, nil)
			p.click("#tab-keys")
			step(p)
		})
	}
}

func (p keysTab) awaitKeys(names ...string) {
	p.c.t.Helper()
	p.await(fmt.Sprint("the keys ", names), fmt.Sprintf(
		`Array.from(document.querySelectorAll("#key-list .name"), e => e.textContent).join(" ") === %q`, strings.Join(names, " ")))
}

// paste replaces the text of a field, as the clipboard does.
func (p keysTab) paste(selector, text string) {
	p.c.t.Helper()
	p.await(selector, fmt.Sprintf(`(e => (e.focus(), e.select(), e.checkVisibility()))(document.querySelector(%q))`, selector))
	p.do(chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, input.InsertText, input.InsertTextParams{Text: text})
		return err
	}))
}

func (p keysTab) listsOnlyReadableKeys() {
	p.lines("MSET app:1 v app:2 v secret v", "ACL SETUSER ann on >x ~app:* +@read")
	p.awaitKeys("app:1", "app:2", "secret")
	p.logIn("ann", "x")
	p.awaitKeys("app:1", "app:2")
}

func (p keysTab) refusesPastedLines() {
	p.lines("MSET a 1 b 2")
	p.click("#tab-command")
	p.paste("#command", "DEL a\nGET b")
	p.shoot("command-lines")
	p.do(chromedp.KeyEvent(kb.Enter))
	p.awaitText(newestReply, "one command at a time")
	p.paste("#command", "MGET a b\n")
	p.do(chromedp.KeyEvent(kb.Enter))
	p.awaitText(newestReply, "1) \"1\"\n2) \"2\"")
}

func (p keysTab) editsDocuments() {
	p.lines(`JSON.SET doc $ {"id":9007199254740993,"name":"é"}`, "EXPIREAT doc 4000000000")
	p.open("doc", "JSON document")
	p.click("#value-edit")
	p.shoot("keys-edit-document")
	p.write("#editor-value", kb.Backspace+`,"new":[`)
	p.click("#editor-ok")
	p.awaitText("#editor-error", "Nothing was changed")
	p.write("#editor-value", "]}")
	p.confirm()
	p.expect(`{"id":9007199254740993,"name":"é","new":[]}`, "JSON.GET", "doc")
	p.expect("4000000000", "EXPIRETIME", "doc")

	p.write("#pattern", "second"+kb.Enter)
	p.awaitText("#value-type", "no such key")
	p.check("the type is chosen", `(document.querySelector("#value-new select").value = "ReJSON-RL", true)`)
	p.click("#value-create")
	p.write("#editor-value", "[1]")
	p.confirm()
	p.expect("[1]", "JSON.GET", "second")
}

func (p keysTab) setsTheExpiryOfAChangingKey() {
	defer p.c.work()()
	p.open("visits", "string")
	for _, step := range [][2]string{{"5400", "expires in 90 min"}, {" ", "no expiry"}} {
		p.click("#value-expire")
		p.lines("INCR visits")
		p.paste("#editor-value", step[0])
		p.confirm()
		p.awaitText("#value-ttl", step[1])
	}
	p.lines("RPUSH jobs a")
	p.open("jobs", "list")
	p.click("#value-add")
	p.lines("RPUSH jobs b")
	p.write("#editor-value", "c")
	p.confirm()
	p.expect("[a b c]", "LRANGE", "jobs", 0, -1)
}

func (p keysTab) saysThatNothingWasChanged() {
	p.lines("SET k old")
	p.open("k", "string")
	p.click("#value-edit")
	p.write("#editor-value", "!")
	for _, step := range [][2]string{{"CONFIG SET maxmemory 1", "maxmemory"}, {"ACL SETUSER default -set", "no permissions"}} {
		p.lines(step[0])
		p.click("#editor-ok")
		p.awaitText("#editor-error", step[1])
		p.awaitText("#editor-error", "Nothing was changed")
	}
	p.expect("old", "GET", "k")
}

func (p keysTab) printsTextReadably() {
	p.click("#tab-command")
	for value, shown := range map[string]string{
		"Grüße, 世界 🙂": `"Grüße, 世界 🙂"`, "é\n\"\\": `"é\n\"\\"`, "é\u202e": `"é\xe2\x80\xae"`, "é\xff": `"\xc3\xa9\xff"`,
		strings.Repeat("世", 30_000): "世世 … (only the beginning)",
	} {
		p.command("SET", "k", value)
		p.run("GET k", `"`)
		p.awaitText(newestReply, shown)
	}
}

func (p keysTab) linksToASlowClient() {
	p.lines("CONFIG SET slowlog-log-slower-than 0")
	client := p.client.Conn()
	defer client.Close()
	check(p.c.t, client.ClientSetName(p.ctx, "reports").Err())
	check(p.c.t, client.Exists(p.ctx, "k").Err())
	p.click("#tab-slowlog")
	p.write("#slowlog-tab input", "reports")
	p.awaitText("#slowlog-tab tbody", "exists k")
	p.click("#slowlog-tab td a")
	p.awaitText("#clients-tab [role=status]", "The filter leaves 1.")
	p.awaitText("#clients-tab tbody", "reports")
}

func (p keysTab) findsNamesAsTheyAreTyped() {
	p.lines(`MSET arr[1] v arr1 v my:arr[1]:x v App\Models v /page?id=1 v a*b v`)
	for _, step := range [][]string{
		{"arr[1]", "arr[1]", "my:arr[1]:x"}, {`p\M`, `App\Models`}, {"[", "arr[1]", "my:arr[1]:x"}, {"page?id", "/page?id=1"},
		{"arr[1]*", "arr1"}, {`arr\[1]*`, "arr[1]"}, {`a\*`, "a*b"}, {`\x2fpage`, "/page?id=1"},
	} {
		p.paste("#pattern", step[0])
		p.awaitKeys(step[1:]...)
	}
	for _, name := range []string{"arr[1]", `App\Models`, "/page?id=1"} {
		p.paste("#pattern", name)
		p.do(chromedp.KeyEvent(kb.Enter))
		p.awaitText("#value-name", name)
		p.awaitText("#value-type", "string")
	}
}

func (p keysTab) selectsOldNumbers() {
	p.lines("ZADD scores 12 ada", "EXPIRE scores 9000")
	p.open("scores", "sorted set")
	p.click("#value-expire")
	p.do(chromedp.KeyEvent("5400" + kb.Enter))
	p.awaitText("#value-ttl", "expires in 90 min")
	p.click("#value-rows .edit")
	p.do(chromedp.KeyEvent("7" + kb.Enter))
	p.awaitText("#value-rows", "ada7")
}

func (p keysTab) keepsTheFocus() {
	p.lines("SADD tags a b")
	p.open("tags", "set")
	for _, step := range [][2]string{{"#value-rows .remove", "1 member"}, {"#value-delete", "no such key"}, {"#value-create", "string"}} {
		p.await(step[0], fmt.Sprintf(`(e => (e.focus(), e.click(), true))(document.querySelector(%q))`, step[0]))
		p.confirm()
		p.await(step[1], fmt.Sprintf(`document.querySelector("#value .facts").innerText.includes(%q)`, step[1]))
		p.await("the focus after "+step[0], `(e => !!e.closest("#value") && e.checkVisibility())(document.activeElement)`)
	}
}

func (p keysTab) callsTypesByTheirTitles() {
	p.lines("JSON.SET doc $ 1", "BF.ADD seen a")
	p.awaitText("#key-list", "docJSON documentseenBloom filter")
}

// faintTexts lists the visible texts whose contrast is below the 4.5:1 of WCAG 2, level AA.
const faintTexts = `(() => {
	const channels = colour => colour.match(/[\d.]+/g).map(Number);
	const linear = c => (c /= 255) <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4;
	const luminance = ([r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b);
	const ground = e => (c => c[3] === 0 ? ground(e.parentElement) : c)(channels(getComputedStyle(e).backgroundColor));
	const hasText = e => [...e.childNodes].some(n => n instanceof Text && n.data.trim());
	return [...document.querySelectorAll("body *")].filter(e => hasText(e) && e.checkVisibility() && !e.disabled).flatMap(e => {
		const [a, b] = [channels(getComputedStyle(e).color), ground(e)].map(c => luminance(c) + 0.05);
		const contrast = Math.max(a / b, b / a);
		return contrast < 4.5 ? [e.textContent + ": " + contrast.toFixed(1)] : [];
	});
})()`

func (p keysTab) hasEnoughContrast() {
	p.lines("HSET k f \xff", "FT.CREATE all SCHEMA f TAG", "CONFIG SET slowlog-log-slower-than 0", "CONFIG SET maxmemory 1")
	p.open("k", "hash")
	p.click("#tab-command")
	p.run("GET k", "(error)")
	for _, scheme := range []string{"light", "dark"} {
		p.dress(scheme, 1280, 720)
		for tab, content := range map[string]string{
			"cluster": "#log time", "keys": "#value-rows td", "indexes": "#index-name", "clients": "#clients-tab td",
			"slowlog": "#slowlog-tab td", "command": newestReply,
		} {
			p.click("#tab-" + tab)
			p.awaitText(content, "")
			faint, err := chromedp.Run(p.ctx, chromedp.Evaluate[[]string](faintTexts))
			if len(faint) > 0 || err != nil {
				p.c.t.Errorf("%s, %s: %q %v", tab, scheme, faint, err)
			}
		}
	}
}

func TestConsoleRaisesAlarms(t *testing.T) {
	t.Parallel()
	nightly(t)
	p := startConsole(t, 3, nil, "SET k v", "CONFIG SET maxmemory 1")
	if err := p.client.Set(p.ctx, "more", "v", 0).Err(); err == nil || !strings.HasPrefix(err.Error(), "OOM") {
		t.Fatalf("a write to a full cluster: %v", err)
	}
	p.awaitText("#banner", "The cluster is full")
	p.awaitText("#log", "the cluster is full")

	follower := p.c.nodes[(slices.Index(p.c.nodes, p.c.leader())+1)%3]
	check(t, follower.Pause())
	p.awaitText("#banner", follower.ID+" does not answer. Another failure would stop the cluster.")
	p.awaitText("#log", follower.ID+" does not answer")
	p.dress("light", 1280, 1250)
	p.shoot("alarms")

	check(t, follower.Continue())
	p.lines("CONFIG SET maxmemory 0")
	p.awaitText("#log", follower.ID+" answers again")
	p.awaitText("#log", "room for writes again")
	p.await("no banner", `document.querySelector("#banner").hidden`)
}
