package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

var screenshots = flag.String("screenshots", "", "directory for pictures of the console")

// console is a browser with the console of a node.
type console struct {
	c   *testCluster
	ctx context.Context

	mu       sync.Mutex
	messages []string // messages in the console of the browser
}

// openConsole starts a browser with the page of n.
func openConsole(c *testCluster, n *testNode) *console {
	c.t.Helper()
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if p, err := exec.LookPath(name); err == nil && path == "" {
			path = p
		}
	}
	if path == "" {
		c.t.Skip("needs chromium")
	}
	flags := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(path), chromedp.UserDataDir(c.t.TempDir()), chromedp.NoSandbox, chromedp.NoFirstRun,
	}
	for _, name := range []string{"headless", "disable-gpu", "disable-quic", "disable-background-networking", "disable-component-update", "disable-sync"} {
		flags = append(flags, chromedp.Flag(name, true))
	}
	ctx, cancel := chromedp.NewExecAllocator(background(c.t), flags...)
	c.t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	c.t.Cleanup(cancel)
	page := &console{c: c, ctx: ctx}
	page.do(chromedp.EmulateViewport(1280, 1180))
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			page.mu.Lock()
			page.messages = append(page.messages, m.String())
			page.mu.Unlock()
		}
	}()
	page.do(chromedp.Navigate("http://" + n.HTTPAddr + "/"))
	c.t.Cleanup(func() {
		if c.t.Failed() {
			text, _ := chromedp.Run(ctx, chromedp.Evaluate[string](`document.body.innerText.slice(0, 2000)`))
			c.t.Logf("the page:\n%s", text)
		}
	})
	return page
}

func (p *console) do(steps ...chromedp.Action[chromedp.Void]) {
	p.c.t.Helper()
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		p.c.t.Fatal(err)
	}
}

// await polls a JavaScript expression until it is true. It may fail for a while, because a logout loads the page again.
func (p *console) await(what, expression string) {
	p.c.t.Helper()
	var failure error
	defer func() {
		if failure != nil {
			p.c.t.Logf("%s: %v", expression, failure)
		}
	}()
	p.c.await(what, func() (ok bool) {
		ok, failure = chromedp.Run(p.ctx, chromedp.Evaluate[bool](`document.readyState === "complete" && (`+expression+")"))
		return ok
	})
}

func (p *console) awaitCard(id, state string) {
	p.c.t.Helper()
	p.await(id+" shown as "+state, fmt.Sprintf(`document.querySelector("#member-%s")?.dataset.state === %q`, id, state))
}

// shoot takes a screenshot if --screenshots is set.
func (p *console) shoot(name string) {
	p.c.t.Helper()
	if *screenshots == "" {
		return
	}
	picture, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		p.c.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(*screenshots, name+".png"), picture, 0o644); err != nil {
		p.c.t.Fatal(err)
	}
}

// dress sets the colour scheme and the size of the screen.
func (p *console) dress(scheme string, width, height int64) {
	p.c.t.Helper()
	p.do(chromedp.EmulateViewport(width, height), chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		})
		return err
	}))
}

// drawn checks that a chart has coloured pixels.
const drawn = `(() => {
	const canvas = document.querySelector("#%s-chart canvas");
	if (!canvas) return false;
	const data = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data;
	let coloured = 0;
	for (let i = 0; i < data.length; i += 4) {
		if (data[i + 3] > 128 && Math.max(data[i], data[i + 1], data[i + 2]) - Math.min(data[i], data[i + 1], data[i + 2]) > 60) coloured++;
	}
	return coloured > 100;
})()`

func TestConsole(t *testing.T) {
	t.Parallel()
	nightly(t)
	c := newCluster(t, 3)
	c.startAll()
	leader := c.leader()
	var followers []*testNode
	for _, n := range c.nodes {
		if n != leader {
			followers = append(followers, n)
		}
	}
	host, next := followers[0], followers[1]
	stop := c.work()
	page := openConsole(c, host)

	// the current state
	page.awaitCard(leader.ID, "leader")
	page.awaitCard(host.ID, "follower")
	page.awaitCard(next.ID, "follower")
	page.await("three cards", `document.querySelectorAll(".card").length === 3`)
	page.await("three answers", `document.querySelector("[data-key=answering]").textContent === "3 of 3"`)
	page.await("operations drawn", fmt.Sprintf(drawn, "ops"))
	page.await("latencies drawn", fmt.Sprintf(drawn, "latency"))
	page.await("who leads in the strip", `document.querySelector("#strip .led") !== null`)
	page.await("no banner", `document.querySelector("#banner").hidden`)
	page.portraits()

	// a new leader, by a button
	page.do(chromedp.Click(chromedp.CSS("#member-"+next.ID+" .transfer")), chromedp.WaitVisible(chromedp.CSS("#dialog-ok")))
	page.shoot("dialog")
	page.do(chromedp.Click(chromedp.CSS("#dialog-ok")))
	page.awaitCard(next.ID, "leader")
	page.awaitCard(leader.ID, "follower")
	page.await("the change in the log", fmt.Sprintf(`/%s leads.*, elected in term/.test(document.querySelector("#log").textContent)`, next.ID))
	if got := c.leader(); got != next {
		t.Errorf("%s leads, not %s", got.ID, next.ID)
	}

	// a snapshot, by a button
	page.do(chromedp.Click(chromedp.CSS("#member-"+leader.ID+" .snapshot")), chromedp.WaitVisible(chromedp.CSS("#dialog-ok")),
		chromedp.Click(chromedp.CSS("#dialog-ok")))
	c.await("a snapshot on "+leader.ID, func() bool { s, ok := leader.status(); return ok && s.Snapshot > 0 })
	page.await("the dialog is gone", `!document.querySelector("#dialog").open`)

	// a node dies
	next.Kill()
	page.awaitCard(next.ID, "down")
	page.await("a banner", fmt.Sprintf(`document.querySelector("#banner").textContent.includes("%s is down")`, next.ID))
	page.await("another leader", `document.querySelector(".card[data-state=leader]") !== null`)
	page.shoot("node-down")
	leader.Kill()
	page.await("no leader", `document.querySelector("[data-key=leader]").textContent === "none"`)
	page.await("no majority", `document.querySelector("#banner").textContent.includes("There is no majority")`)
	page.shoot("no-leader")
	c.start(next)
	c.start(leader)
	page.await("all is well", `document.querySelector("#banner").hidden && document.querySelectorAll(".card[data-state=follower]").length === 2`)
	page.shoot("recovered")

	// the node that serves the page dies
	host.Kill()
	page.await("the page says so", `document.querySelector("#banner").textContent.includes("does not answer") && document.querySelector("main").classList.contains("stale")`)
	page.await("nobody is shown as alive",
		`[...document.querySelectorAll(".card")].every(c => c.dataset.state === "unknown") && document.querySelector("[data-key=leader]").textContent === "–"`)
	page.await("links to the others", `document.querySelectorAll("#others a").length === 2`)
	page.shoot("lost")
	c.start(host)
	page.await("the page is back", `document.querySelector("#live").dataset.state === "live" && document.querySelector("#banner").hidden`)
	page.await("the time that it has not seen",
		`document.querySelector("#strip .unseen") !== null && document.querySelector("#log").textContent.includes("was away")`)
	page.do(chromedp.Reload())
	page.await("the time before the restart, after a reload", fmt.Sprintf(`(log =>
		/%s leads instead|%[1]s leads, elected/.test(log) && log.includes("is no longer the leader") && log.split("was away").length === 2 &&
		document.querySelector("#strip .leaderless") !== null
	)(document.querySelector("#log").textContent)`, next.ID))
	page.dress("dark", 1280, 1180)
	page.shoot("back")
	stop()
	page.checkMessages()
}

// portraits takes screenshots on different screens.
func (p *console) portraits() {
	if *screenshots == "" {
		return
	}
	p.await("some history", `document.querySelector("#strip .led").clientWidth > 30`)
	p.shoot("light")
	p.dress("dark", 1280, 1180)
	p.await("dark", `matchMedia("(prefers-color-scheme: dark)").matches`)
	p.await("dark charts", `(c => !c.getContext("2d").getImageData(0, 0, c.width, c.height).data.join().includes("228,229,224,255"))(document.querySelector("canvas"))`)
	p.shoot("dark")
	p.dress("light", 390, 2350)
	p.await("narrow", `innerWidth === 390`)
	p.shoot("phone")
	p.dress("light", 1280, 1180)
}

// checkMessages allows only messages about broken connections, and about how this test reads
// pixels.
func (p *console) checkMessages() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.messages {
		if !strings.Contains(m, "net::ERR_") && !strings.Contains(m, "willReadFrequently") {
			p.c.t.Errorf("the page complains: %s", m)
		}
	}
}

// work writes and reads at every node until stop is called.
func (c *testCluster) work() (stop func()) {
	ctx, cancel := context.WithCancel(background(c.t))
	var wg sync.WaitGroup
	for i, n := range c.nodes {
		wg.Go(func() {
			client := n.client()
			defer client.Close()
			pause := time.NewTicker(time.Duration(3+2*i) * time.Millisecond)
			defer pause.Stop()
			for ctx.Err() == nil {
				client.Incr(ctx, "visits") // it may fail, because nodes are killed
				client.Get(ctx, "visits")
				<-pause.C
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

func TestConsoleShowsTheProgressOfABackup(t *testing.T) {
	t.Parallel()
	nightly(t)
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.startReady(n)
	page, client := openConsole(c, n), dialRedis(t, n.Addr)
	page.awaitCard(n.ID, "leader")
	for range 40 {
		must(t, client, "APPEND", "k", strings.Repeat("v", 1<<20))
	}
	client.Send("REDOUBT", "BACKUP", "FILES") // it does not read the reply
	check(t, client.Flush())
	const showsTask = `/backup: .* of 4\d.*B, .*\/s/.test(document.querySelector(".card").innerText)`
	page.await("the backup", showsTask)
	page.shoot("backup")
	client.Close()
	page.await("the end of the backup", "!"+showsTask)
}

func TestConsoleChartsKeepTheirPast(t *testing.T) {
	t.Parallel()
	nightly(t)
	c := newCluster(t, 1)
	c.startAll()
	n := c.leader()
	stop := c.work()
	page := openConsole(c, n)
	page.await("operations drawn", fmt.Sprintf(drawn, "ops"))
	stop()
	n.Kill()
	killedAt := time.Now().UnixMilli()
	c.start(n)
	c.awaitReady(n)

	// The page builds its charts when their tab is shown. Until then the test can replace uPlot.
	page.await("another tab", `(location.hash = "#keys", true)`)
	page.do(chromedp.Reload())
	page.await("the tab with the charts", `(Plot => {
		window.plots = [];
		window.uPlot = function(...args) { return plots[plots.length] = new Plot(...args); };
		location.hash = "";
		return true;
	})(uPlot)`)
	page.await("the past, a gap, and no spike", fmt.Sprintf(`(([times, ops]) => {
		const start = times.findIndex(t => 1000 * t > %d);
		const isIdle = ops.at(-1) !== null && ops.slice(start).every(n => n < 20);
		return ops.slice(0, start).some(n => n > 0) && ops[start] === null && isIdle;
	})(plots[0]?.data ?? [[], []])`, killedAt))
	page.shoot("charts-past")
	page.checkMessages()
}
