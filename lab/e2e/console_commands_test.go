package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

const commandMarkup = `<img/src=x/onerror=alert(1)>`

func TestConsoleCommands(t *testing.T) {
	t.Parallel()
	nightly(t)
	c := newCluster(t, 3, "--http-token", "t0ken")
	c.startAll()
	n := c.leader()
	other := c.nodes[(slices.Index(c.nodes, n)+1)%3]
	p := keysTab{openConsole(c, n), n.client()}
	defer p.client.Close()
	p.dress("light", 1280, 720)
	p.showsSlowCommands(t, other)
	p.showsClients(t, other)
	p.printsReplies()
	p.confirmsChanges()

	// One member is down.
	other.Kill()
	for _, tab := range []string{"clients", "slowlog"} {
		p.click("#tab-" + tab)
		p.awaitText("#"+tab+"-tab [role=alert]", other.ID+": ")
		p.awaitText("#"+tab+"-tab tbody", n.ID)
	}
	p.shoot("slowlog-down")
	p.usesTheLogin()

	p.mu.Lock()
	p.messages = slices.DeleteFunc(p.messages, func(m string) bool { return strings.Contains(m, "with a status of") })
	p.mu.Unlock()
	p.checkMessages()
}

// shootAll takes screenshots of a tab on different screens.
func (p keysTab) shootAll(name string) {
	p.dress("dark", 1280, 720)
	p.shoot(name + "-dark")
	p.dress("light", 390, 720)
	p.check("the page fits", `document.documentElement.scrollWidth <= 390`)
	p.shoot(name + "-phone")
	p.dress("light", 1280, 720)
	p.shoot(name)
}

func (p keysTab) showsSlowCommands(t *testing.T, other *testNode) {
	client := dialRedis(t, other.Addr)
	p.command("CONFIG", "SET", "slowlog-log-slower-than", 0)
	must(t, client, "CONFIG", "SET", "slowlog-log-slower-than", "0")
	must(t, client, "CLIENT", "SETNAME", "reports")
	must(t, client, "SET", commandMarkup, "a \xff")
	must(t, client, "EVAL", "for i = 1, 3e6 do end", "0")
	p.click("#tab-slowlog")
	p.awaitText("#slowlog-tab tbody", other.ID+"SET "+commandMarkup+` "a \xff"`)
	p.check("no markup", `!document.querySelector("#slowlog-tab img")`)
	p.click("#slowlog-tab th:nth-child(2) button")
	p.awaitText("#slowlog-tab tbody tr", `EVAL "for i = 1, 3e6 do end" 0127.0.0.1:`)
	p.shootAll("slowlog")
}

func (p keysTab) showsClients(t *testing.T, other *testNode) {
	for i := range 250 {
		must(t, dialRedis(t, other.Addr), "CLIENT", "SETNAME", fmt.Sprint("worker=", i))
	}
	subscriber := dialRedis(t, other.Addr)
	must(t, subscriber, "CLIENT", "SETNAME", commandMarkup)
	must(t, subscriber, "SUBSCRIBE", "news")
	p.click("#tab-clients")
	p.awaitText("#clients-tab [role=status]", "The table shows the first 200.")
	p.check("200 rows", `document.querySelectorAll("#clients-tab tbody tr").length === 200`)
	p.awaitText("#clients-tab tbody", "go-redis")
	p.click("#clients-tab th:nth-child(7) button")
	p.click("#clients-tab th:nth-child(7) button")
	p.awaitText("#clients-tab tbody tr", commandMarkup)
	p.check("no markup", `!document.querySelector("#clients-tab img")`)
	p.shootAll("clients")

	p.write("#clients-tab input", "SUBSCRIBED")
	p.awaitText("#clients-tab [role=status]", "The filter leaves 1.")
	p.click("#clients-tab td button")
	p.awaitText("#confirm", other.ID+" ends the connection")
	p.write("#confirm-token", "wrong"+kb.Enter)
	p.awaitText("#clients-tab [role=alert]", "The token is wrong.")
	p.click("#clients-tab td button")
	p.write("#confirm-token", "t0ken"+kb.Enter)
	p.awaitText("#clients-tab [role=status]", "The filter leaves 0.")
	if reply, err := subscriber.Receive(); err == nil {
		t.Errorf("the closed client has received %v", reply)
	}
	p.write("#clients-tab input", strings.Repeat(kb.Backspace, len("SUBSCRIBED")))
}

const newestReply = "#replies li:first-child div"

func (p keysTab) printsReplies() {
	p.command("XADD", "orders", "1-1", "item", "lämp\n")
	p.command("EVAL", "for i = 1, 5000 do redis.call('RPUSH', 'long', ('x'):rep(1000)) end return 1", 0)
	p.click("#tab-command")
	for _, step := range [][2]string{
		{"LRANGE long 0 -1", "(only the beginning)"},
		{"INFO server", "# Server\nredis_version:"},
		{"MGET a b", "1) (nil)\n2) (nil)"},
		{"KEYS none", "(empty array)"},
		{"ECHO '" + commandMarkup + "'", `"` + commandMarkup + `"`},
		{"BLPOP jobs 0", "BLPOP needs a connection that stays open"},
		{"GET orders", "(error) WRONGTYPE"},
		{`XRANGE "\x6frders" - +`, "1) 1) \"1-1\"\n   2) 1) \"item\"\n      2) \"lämp\\n\""},
		{"XLEN orders", "(integer) 1"},
	} {
		p.write("#command", step[0]+kb.Enter)
		p.awaitText(newestReply, step[1])
	}
	p.check("no markup", `!document.querySelector("#command-tab img")`)
	p.check("a bounded reply", `document.querySelector("#replies").textContent.length < 70000`)
	p.shootAll("command")
	p.write("#command", strings.Repeat(kb.ArrowUp, 4)+kb.ArrowDown+kb.Enter)
	p.awaitText("#replies li", "> GET orders(error)")
}

func (p keysTab) confirmsChanges() {
	p.write("#command", "INCR n"+kb.Enter)
	p.awaitText("#confirm", "INCR n")
	p.shoot("command-confirm")
	p.do(chromedp.KeyEvent(kb.Enter)) // Cancel has the focus
	p.awaitText(newestReply, "was not run")
	p.write("#command", kb.ArrowUp+kb.Enter)
	p.click("#confirm-ok")
	p.awaitText(newestReply, "(integer) 1")

	p.check("the browser repeats each request", `(send => {
		window.fetch = async (url, options) => (await send(url, options), send(url, options));
		return true;
	})(fetch)`)
	p.write("#command", kb.ArrowUp+kb.Enter)
	p.click("#confirm-ok")
	p.awaitText(newestReply, "UNCERTAIN")
	p.expect("2", "GET", "n")
	p.do(chromedp.Reload())
}

func (p keysTab) usesTheLogin() {
	p.click("#tab-command")
	p.write("#command", "ACL SETUSER ada on >sesame +acl|whoami"+kb.Enter)
	p.awaitText("#confirm", "Token") // the reload has removed it
	p.write("#confirm-token", "t0ken"+kb.Enter)
	p.awaitText(newestReply, "OK")
	p.check("no stored password", `!JSON.stringify([localStorage, sessionStorage, location]).includes("sesame")`)
	p.command("ACL", "SETUSER", "default", ">secret")
	p.write("#command", "ACL WHOAMI"+kb.Enter)
	p.awaitText("#login-note", "now needs a login")
	p.logIn("ada", "sesame")
	p.write("#command", "ACL WHOAMI"+kb.Enter)
	p.awaitText(newestReply, `"ada"`)
	p.click("#tab-clients")
	p.awaitText("#clients-tab [role=alert]", "NOPERM")
	p.check("no rows", `!document.querySelector("#clients-tab td, #slowlog-tab td")`)
	p.shoot("clients-denied")
	p.logOut()
	p.click("#tab-command")
	p.write("#command", kb.ArrowUp)
	p.check("no history", `!document.querySelector("#command").value && !document.querySelector("#replies li")`)
}
