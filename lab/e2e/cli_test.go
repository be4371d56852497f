package e2e

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestProgramWithTheNameOfAClient(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	_, port, _ := net.SplitHostPort(c.nodes[0].Addr)
	for _, name := range []string{"redis-cli", "valkey-cli"} {
		link := filepath.Join(t.TempDir(), name)
		check(t, os.Symlink(program, link))
		cmd := exec.CommandContext(patience(t), link, "-p", port)
		cmd.Stdin = strings.NewReader("set k " + name + "\nget k\n")
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != "OK\n"+name+"\n" {
			t.Errorf("%s: %v: %q", name, err, out)
		}
	}
}

func TestPromptInATerminal(t *testing.T) {
	t.Parallel()
	tool(t, "tmux")
	c := newCluster(t, 1)
	c.startAll()
	node, home, seen := c.nodes[0], t.TempDir(), ""
	other := node.client()
	defer other.Close()
	term := &terminal{t: t, socket: filepath.Join(t.TempDir(), "tmux")}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the screen:\n%s", seen)
		}
		term.tmux("kill-server")
	})
	// step presses keys, and waits until the screen ends with want. The screen has ADDR for the address, and no
	// durations of slow commands.
	step := func(want string, keys ...string) {
		t.Helper()
		term.tmux(append([]string{"send-keys", ""}, keys...)...)
		c.await(want, func() bool {
			seen = strings.ReplaceAll(strings.TrimSpace(term.screen()), node.Addr, "ADDR")
			return strings.HasSuffix(regexp.MustCompile(`\([\d.]+s\)\n`).ReplaceAllString(seen, ""), want)
		})
	}
	term.tmux("new-session", "-d", "-x", "120", "-y", "24",
		"trap : INT; HOME="+home+" "+program+" cli -u redis://"+node.Addr+"; echo exit code $?; exec cat")
	step("ADDR>")
	step("OK\nADDR[2]>", "select 2", "Enter")
	step("OK\nADDR[2](TX)>", "mult", "Tab", "Enter")
	step("QUEUED\nADDR[2](TX)>", "ncr n", "Home", "i", "Enter")
	step("1) (integer) 1\nADDR[2]>", "exec", "Enter")
	step("incr n\n(integer) 2\nADDR[2]>", "Up", "Up", "Enter")
	step("disabled.\nADDR[2]>", "auth nobody secret", "Enter")

	step("(integer) 1\nADDR[2](subscribed mode)>", "subscribe news", "Enter")
	step("mode)> unsub", "unsub")
	check(t, other.Publish(patience(t), "news", "hello").Err())
	step("3) \"hello\"\nADDR[2](subscribed mode)> unsub")
	step("(integer) 0\nADDR[2]>", "scribe", "Enter")

	step("monitor\nOK", "monitor", "Enter")
	step("not connected>", "C-c")
	step("\"2\"\nADDR[2]>", "get n", "Enter")
	step("exit code 0", "C-d")
	const want = "select 2\nmulti \nincr n\nexec\nincr n\nsubscribe news\nunsubscribe\nmonitor\nget n\n"
	if got := readFile(t, filepath.Join(home, ".redoubt_history")); got != want {
		t.Errorf("the history is %q, want %q", got, want)
	}
}
