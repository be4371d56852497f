package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

func TestConsoleIndexes(t *testing.T) {
	t.Parallel()
	nightly(t)
	c := newCluster(t, 1)
	c.startAll()
	n := c.leader()
	p := keysTab{openConsole(c, n), n.client()}
	defer p.client.Close()
	p.dress("light", 1280, 720)
	p.click("#tab-indexes")
	p.awaitText("#index-note", "There is no index")

	const markup = `<img src=x onerror="document.title='broken'">`
	p.command("FT.CREATE", "books", "ON", "JSON", "PREFIX", 1, "book:", "SCHEMA",
		"$.title", "AS", "title", "TEXT", "$.year", "AS", "year", "NUMERIC", "$.tags[*]", "AS", "tags", "TAG")
	for i := range 25 {
		p.command("JSON.SET", fmt.Sprint("book:é/", i), "$",
			fmt.Sprintf(`{"title":"A history of lighthouses, part %d","year":%d,"tags":["sea"]}`, i, 1990+i))
	}
	p.command("FT.CREATE", "notes"+markup, "PREFIX", 1, "note:", "SCHEMA", markup, "TEXT")
	p.command("HSET", "note:"+markup, markup, markup)

	p.write("#query", kb.Enter)
	p.awaitText("#index-list", "25 documents")
	p.awaitText("#index-fields", "@year NUMERIC")
	p.awaitText("#hit-note", "25 hits")
	p.click("#hit-pager button:last-child")
	p.awaitText("#hit-list", "part 24")

	// Names and values are only text.
	p.click("#index-list button:last-child")
	p.awaitText("#hit-list", "note:"+markup+markup+markup)
	p.check("no markup", `!document.querySelector("#indexes-tab img")`)

	p.click("#index-list button")
	p.write("#query", "lighthouse @year:[2000"+kb.Enter)
	p.awaitText("#hit-note.error", "Syntax error")
	p.write("#query", " 2003]"+kb.Enter)
	p.awaitText("#hit-note", "4 hits")
	p.shoot("console-indexes")

	// A hit links to its key.
	p.click("#hit-list a")
	p.awaitText("#value-name", "book:é/10")
	p.awaitText("#value-type", "JSON document")
	p.awaitText("#value-text", "\n  \"year\": 2000,\n  \"tags\": [\n    \"sea\"\n  ]\n}")
	p.shoot("keys-document")

	// A user sees only what he may read.
	p.command("ACL", "SETUSER", "ada", "on", ">pw", "~note:*", "+@all")
	p.command("ACL", "SETUSER", "default", ">secret")
	p.click("#tab-indexes")
	p.awaitText("#index-note", "A password is needed")
	const isEmpty = `!document.querySelector("#index-list button, #hit-list li")`
	p.check("no data", isEmpty)
	p.write("#login-user", "ada")
	p.write("#login-password", "pw"+kb.Enter)
	p.awaitText("#index-name", "notes")
	p.check("one index", `document.querySelector("#index-list").children.length === 1`)
	p.logOut()
	p.check("no data", isEmpty)

	p.mu.Lock()
	p.messages = slices.DeleteFunc(p.messages, func(m string) bool {
		return strings.Contains(m, "status of 400") || strings.Contains(m, "status of 401")
	})
	p.mu.Unlock()
	p.checkMessages()
}
