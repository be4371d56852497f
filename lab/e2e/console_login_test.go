package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// startConsole starts a cluster, and opens the console of its leader. Then it runs the lines.
func startConsole(t *testing.T, size int, args []string, lines ...string) keysTab {
	t.Helper()
	c := newCluster(t, size, args...)
	c.startReady(c.nodes...)
	n := c.leader()
	p := keysTab{openConsole(c, n), n.client()}
	t.Cleanup(func() { p.client.Close() })
	p.dress("light", 1280, 720)
	p.await("the state", `document.querySelector(".card") !== null`)
	p.lines(lines...)
	return p
}

func (p keysTab) lines(lines ...string) {
	p.c.t.Helper()
	for _, line := range lines {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		p.command(args...)
	}
}

func (p keysTab) tryLogin(user, password string) {
	p.c.t.Helper()
	p.await("the form for the login", `(form => {
		if (form.hidden) document.querySelector("#login-button").click();
		form.reset();
		return form.checkVisibility();
	})(document.querySelector("#login"))`)
	p.write("#login-user", user)
	p.write("#login-password", password+kb.Enter)
}

func (p keysTab) logIn(user, password string) {
	p.c.t.Helper()
	p.tryLogin(user, password)
	p.awaitText("#login-name", "Logged in as "+user)
}

func (p keysTab) logOut() {
	p.c.t.Helper()
	p.awaitText("#login-button", "Log out")
	p.click("#login-button")
	p.awaitLogout()
}

func (p keysTab) awaitLogout() {
	p.c.t.Helper()
	p.await("the logout", `document.querySelector("#login-button").textContent === "Log in" && !!document.querySelector(".card")`)
}

// run types a command, and waits for a part of its reply.
func (p keysTab) run(line, reply string) {
	p.c.t.Helper()
	p.write("#command", line+kb.Enter)
	p.awaitText("#replies li", line+reply)
}

// wantNoTrace looks for a word in all elements and fields, in the storage, and in the history of the window.
func (p keysTab) wantNoTrace(word string) {
	p.c.t.Helper()
	traces, err := chromedp.Run(p.ctx, chromedp.Evaluate[[]string](fmt.Sprintf(`[
		document.documentElement.outerHTML, ...Array.from(document.querySelectorAll("input, textarea"), e => e.value),
		JSON.stringify([localStorage, sessionStorage, history.state, document.cookie]),
	].flatMap(text => text.match(/.{0,60}%s.{0,20}/g) ?? [])`, word)))
	check(p.c.t, err)
	p.do(chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		history, err := cdp.Call(ctx, t, page.GetNavigationHistory, cdp.Empty{})
		for _, entry := range history.Entries {
			if strings.Contains(entry.URL, word) {
				traces = append(traces, entry.URL)
			}
		}
		return err
	}))
	for _, trace := range traces {
		p.c.t.Errorf("the page still has %s", trace)
	}
}

// leaveTraces types and shows the word "private" in each tab and dialog. The reply to the last command is held back.
func (p keysTab) leaveTraces() {
	p.click("#tab-indexes")
	p.write("#query", "private"+kb.Enter)
	p.awaitText("#hit-list", "private:1")
	p.click("#hit-list a")
	p.awaitText("#value-rows", "private")
	p.write("#pattern", "private")
	p.click("#value-rows .edit")
	p.click("#editor-cancel")
	p.click("#tab-slowlog")
	p.write("#slowlog-tab input", "private")
	p.awaitText("#slowlog-tab tbody", "private")
	p.click("#tab-clients")
	p.write("#clients-tab input", "private")
	p.click("#tab-command")
	p.run("HGET private:1 text", `"private"`)
	p.write("#command", "ACL SETUSER x on >private"+kb.Enter)
	p.click("#confirm-ok")
	p.awaitText(newestReply, "OK")
	p.check("a late reply", `(send => {
		window.fetch = async (url, options) => {
			const answer = await send(url, options);
			if (options.body === "DEL private:1") await new Promise(resolve => window.deliver = resolve);
			return answer;
		};
		return true;
	})(fetch)`)
	p.write("#command", "DEL private:1"+kb.Enter+"private")
	p.await("the reply is held back", `!!window.deliver`)
}

func TestConsoleForgetsTheUserBefore(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(keysTab){
		"logout":       keysTab.logOut,
		"new password": func(p keysTab) { p.lines("ACL SETUSER admin resetpass >other"); p.awaitLogout() },
		"deleted user": func(p keysTab) { p.lines("ACL DELUSER admin"); p.awaitLogout() },
		"logout in another window": func(p keysTab) {
			ctx, cancel := chromedp.NewContext(p.ctx)
			other := keysTab{console: &console{c: p.c, ctx: ctx}}
			other.do(chromedp.Navigate("http://" + p.c.nodes[0].HTTPAddr + "/#keys"))
			other.logIn("admin", "a")
			other.logOut()
			cancel()
			p.awaitLogout()
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "logout" {
				nightly(t)
			}
			p := startConsole(t, 1, []string{"--slowlog-log-slower-than", "0"},
				"FT.CREATE notes PREFIX 1 private: SCHEMA text TEXT", "HSET private:1 text private",
				"ACL SETUSER admin on >a ~* &* +@all", "ACL SETUSER reader on >r ~app:* +@read", "ACL SETUSER default >d")
			p.click("#tab-keys")
			p.logIn("admin", "a")
			p.leaveTraces()
			leave(p)
			p.check("the late reply arrives", `(window.deliver?.(), true)`)
			p.logIn("reader", "r")
			p.write("#command", kb.ArrowUp)
			p.check("no question, no history", `!document.querySelector("dialog[open]") && !document.querySelector("#command").value`)
			p.wantNoTrace("private")
		})
	}
}

func TestConsoleActsWithTheRightsOfItsUser(t *testing.T) {
	t.Parallel()
	nightly(t)
	for _, token := range []string{"", "t0ken"} {
		t.Run("token="+token, func(t *testing.T) {
			p := startConsole(t, 3, []string{"--http-token", token},
				"ACL SETUSER admin on >a ~* &* +@all", "ACL SETUSER reader on >r ~* +@read", "ACL SETUSER default >d")
			const makeLeader, fields = ".card[data-state=follower] .transfer", `[...document.querySelectorAll("#dialog input")].filter(e => e.checkVisibility())`
			confirm := func() {
				if token == "" {
					p.check("no field", fields+".length === 0")
					p.click("#dialog-ok")
				} else {
					p.do(chromedp.KeyEvent(token + kb.Enter))
				}
			}
			p.click("#tab-command")
			p.tryLogin("admin", "wrong")
			p.awaitText("#login-note", "The password is wrong")
			p.check("nobody has logged in", `!document.body.innerText.includes("Logged in")`)
			p.shoot("login-wrong")
			p.logIn("admin", "a")

			first := p.c.leader()
			p.click("#tab-cluster")
			p.click(makeLeader)
			p.shoot("action" + token)
			confirm()
			p.awaitCard(first.ID, "follower")
			p.await("the dialog is closed", `!document.querySelector("#dialog").open`)
			second := p.c.leader()
			p.click("#member-" + first.ID + " .snapshot")
			p.check("nothing is asked twice", fields+".length === 0")
			p.click("#dialog-ok")
			p.c.await("a snapshot", func() bool { s, ok := first.status(); return ok && s.Snapshot > 0 })
			p.await("the dialog is closed", `!document.querySelector("#dialog").open`)

			p.logOut()
			if token == "" {
				p.click(makeLeader)
				p.awaitText("#login-note", "Log in first")
			}
			p.logIn("reader", "r")
			p.click(makeLeader)
			confirm()
			p.awaitText("#dialog-error", "no permissions")
			p.shoot("action-refused" + token)
			if now := p.c.leader(); now != second {
				t.Errorf("a reader has made %s the leader", now.ID)
			}
		})
	}
}

// The button Back must not bring back a page with the login.
func TestConsoleDoesNotReviveALogin(t *testing.T) {
	t.Parallel()
	nightly(t)
	p := startConsole(t, 1, nil, "SET private private", "ACL SETUSER default >d")
	p.click("#tab-keys")
	p.logIn("default", "d")
	p.open("private", "string")
	p.check("a link to the key", `document.querySelector("#value-link")?.hash === "#keys/0/private"`)
	p.click(`footer a[href="/status"]`)
	p.await("the way back", `location.pathname === "/status" && (history.back(), true)`)
	p.awaitLogout()
	p.wantNoTrace("private")
}
