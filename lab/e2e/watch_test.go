package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unicode/utf8"

	"redoubt/admin/monitor"
	"redoubt/internal/await"
)

// run runs a subcommand of the program and returns its standard output.
func (c *testCluster) run(args ...string) (stdout string, code int) {
	c.t.Helper()
	if slices.Contains([]string{"status", "health", "watch"}, args[0]) {
		args = append(args, "--timeout", "1m") // the default is too short for a busy machine
	}
	cmd := exec.CommandContext(background(c.t), program, args...)
	var out bytes.Buffer
	cmd.Stdout = &out
	if err := cmd.Run(); cmd.ProcessState == nil {
		c.t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// members has the fields of redoubt status --json that scripts read.
type members struct {
	Leader  string `json:"leader"`
	Quorum  bool   `json:"quorum"`
	Members []struct {
		ID      string  `json:"id"`
		Addr    string  `json:"addr"`
		Role    string  `json:"role"`
		Error   string  `json:"error"`
		Term    uint64  `json:"term"`
		Commit  uint64  `json:"commit_index"`
		Applied uint64  `json:"applied_index"`
		Lag     *uint64 `json:"lag"`
	} `json:"members"`
}

func (c *testCluster) statusJSON(addr string) (m members, code int) {
	c.t.Helper()
	out, code := c.run("status", "--addr", addr, "--json")
	if err := json.Unmarshal([]byte(out), &m); err != nil {
		c.t.Fatalf("status --json: %v in\n%s", err, out)
	}
	return m, code
}

func TestStatusHealthAndWatch(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	c.await("status says that all is well and what is committed", func() bool {
		m, code := c.statusJSON(c.nodes[0].Addr)
		for _, got := range m.Members {
			if got.Commit == 0 {
				return false
			}
		}
		return code == exitOK
	})
	t.Run("all well", func(t *testing.T) {
		for _, n := range c.nodes {
			m, code := c.statusJSON(n.Addr)
			if code != exitOK || m.Leader == "" || !m.Quorum || len(m.Members) != 3 {
				t.Errorf("exit code %d, %+v", code, m)
			}
			for i, got := range m.Members {
				want := c.nodes[i]
				role := "follower"
				if want.ID == m.Leader {
					role = "leader"
				}
				if got.ID != want.ID || got.Addr != want.Addr || got.Role != role || got.Term == 0 || got.Commit == 0 || got.Lag == nil {
					t.Errorf("asked at %s: %+v, want %s %s at %s", n.ID, got, role, want.ID, want.Addr)
				}
			}
			if out, code := c.run("health", "--addr", n.Addr); code != exitOK || out != "ready: "+n.Addr+"\n" {
				t.Errorf("health of %s: exit code %d, %q", n.ID, code, out)
			}
		}
		out, _ := c.run("status", "--addr", c.nodes[1].Addr)
		if !strings.Contains(out, "healthy; 3 of 3 members up, leader n") {
			t.Errorf("status printed\n%s", out)
		}
	})
	t.Run("watch once", func(t *testing.T) {
		out, code := c.run("watch", "--once", "--interval", "200ms", "--addr", c.nodes[0].Addr)
		if code != exitOK || !strings.Contains(out, "● healthy") || !regexp.MustCompile(`(?m)^ n\d +leader `).MatchString(out) {
			t.Errorf("exit code %d\n%s", code, out)
		}
		for line := range strings.Lines(out) {
			if strings.Contains(line, "\x1b") || utf8.RuneCountInString(line) > 81 {
				t.Errorf("not 80 columns of plain text: %q", line)
			}
		}
	})
	leader := c.leader()
	leader.Kill()
	c.leader()
	others := strings.Join([]string{leader.Addr, c.nodes[0].Addr, c.nodes[1].Addr}, ",")
	t.Run("one down", func(t *testing.T) {
		c.await("a new leader in status", func() bool {
			m, code := c.statusJSON(others)
			if code != exitError {
				t.Fatalf("exit code %d with a dead node, want %d", code, exitError)
			}
			for _, got := range m.Members {
				if dead := got.ID == leader.ID; dead != (got.Role == "unreachable") || dead != (got.Error != "") {
					t.Fatalf("%+v, and %s is dead", got, leader.ID)
				}
			}
			return m.Quorum && m.Leader != "" && m.Leader != leader.ID
		})
		out, code := c.run("status", "--addr", others)
		if want := fmt.Sprintf("%s: connection refused\n", leader.ID); code != exitError || !strings.Contains(out, want) {
			t.Errorf("exit code %d, without %q\n%s", code, want, out)
		}
		if out, code := c.run("health", "--addr", leader.Addr); code != exitError || !strings.Contains(out, "connection refused") {
			t.Errorf("health of a dead node: exit code %d, %q", code, out)
		}
		if out, code := c.run("status", "--addr", leader.Addr); code != exitError || !strings.Contains(out, "no member answers") {
			t.Errorf("status at a dead node: exit code %d\n%s", code, out)
		}
	})
	t.Run("no quorum", func(t *testing.T) {
		last := c.leader()
		for _, n := range c.nodes {
			if n != last {
				n.Kill()
			}
		}
		c.await("health says that the node is not ready", func() bool {
			out, code := c.run("health", "--addr", last.Addr)
			return code == exitError && strings.Contains(out, "leader: none known")
		})
		m, code := c.statusJSON(last.Addr)
		if code != exitError || m.Quorum || m.Leader != "" {
			t.Errorf("exit code %d, %+v", code, m)
		}
	})
}

func TestToolsGiveThePassword(t *testing.T) {
	c := newCluster(t, 1, "--requirepass", "secret")
	c.startAll()
	addr := c.nodes[0].Addr
	if out, code := c.run("status", "--addr", addr); code != exitError || !strings.Contains(out, "REDOUBT_PASSWORD") {
		t.Errorf("without a password: exit code %d, %q", code, out)
	}
	if out, code := c.run("status", "--addr", addr, "--password", "wrong"); code != exitError || !strings.Contains(out, "the password is wrong") {
		t.Errorf("with a wrong one: exit code %d, %q", code, out)
	}
	if out, code := c.run("status", "--addr", addr, "--password", "secret"); code != exitOK {
		t.Errorf("with --password: exit code %d\n%s", code, out)
	}
	for _, name := range []string{"REDOUBT_PASSWORD", "REDOUBT_REQUIREPASS"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, "secret")
			if out, code := c.run("status", "--addr", addr); code != exitOK {
				t.Errorf("exit code %d, %q", code, out)
			}
		})
	}
}

// TestWatchWritesJSON checks that there is one line per interval, with its events.
func TestWatchWritesJSON(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	dead := c.nodes[0]
	ctx, cancel := context.WithTimeout(t.Context(), await.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "watch", "--json", "--interval", "100ms", "--timeout", "1m", "--addr", dead.Addr)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := json.NewDecoder(bufio.NewReader(out))
	for killed := false; ; {
		var line struct {
			members
			Events []monitor.Event
		}
		if err := lines.Decode(&line); err != nil {
			t.Fatalf("no event says that %s does not answer: %v", dead.ID, err)
		}
		if len(line.Members) != 3 {
			t.Fatalf("%d members", len(line.Members))
		}
		if !killed {
			dead.Kill()
			killed = true
		}
		// The reason is another one if the node dies during a request.
		isDeath := func(e monitor.Event) bool { return strings.HasPrefix(e.Text, dead.ID+" does not answer: ") }
		if slices.ContainsFunc(line.Events, isDeath) {
			break
		}
	}
	_ = cmd.Process.Signal(syscall.SIGTERM)
	_, _ = io.Copy(io.Discard, out)
	if err := cmd.Wait(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

// terminal is a tmux session that runs redoubt watch.
type terminal struct {
	t      *testing.T
	socket string
}

func (tt *terminal) tmux(args ...string) string {
	tt.t.Helper()
	cmd := exec.CommandContext(background(tt.t), "tmux", append([]string{"-u", "-S", tt.socket, "-f", "/dev/null"}, args...)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		tt.t.Fatalf("tmux %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (tt *terminal) screen() string { return tt.tmux("capture-pane", "-p") }

// TestWatchInATerminal checks the screen while nodes die and return.
func TestWatchInATerminal(t *testing.T) {
	t.Parallel()
	tool(t, "tmux")
	c := newCluster(t, 3)
	c.startAll()
	seen := ""
	term := &terminal{t: t, socket: filepath.Join(t.TempDir(), "tmux")}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the screen:\n%s", seen)
		}
		term.tmux("kill-server")
	})
	term.tmux("new-session", "-d", "-x", "80", "-y", "24",
		program+" watch --interval 200ms --addr "+c.nodes[0].Addr+"; echo exit code $?; exec cat")
	await := func(what string, patterns ...string) {
		t.Helper()
		c.await(what, func() bool {
			seen = term.screen()
			for _, p := range patterns {
				if !regexp.MustCompile(p).MatchString(seen) {
					return false
				}
			}
			return true
		})
	}
	await("the healthy cluster", `● healthy`, `members 3 of 3 up`, `leader n\d `, `(?m)^ n\d +leader `, `q quit`)
	leader := c.leader()
	leader.Kill()
	await("the dead leader, and a new one", `▲ degraded: `+leader.ID+` does not answer`,
		`(?m)^ `+leader.ID+` +no answer for \d+s: connection refused$`, leader.ID+` does not answer: connection refused`, `quorum yes`, `n\d leads`)
	for _, n := range c.nodes {
		n.Kill()
	}
	await("the end of all", `✖ no member answers since \d\d:\d\d:\d\d`, `members 0 of 3 up`)
	for _, n := range c.nodes {
		c.start(n)
	}
	await("all back", `● healthy`, `members 3 of 3 up`, `answers again after .*restarted`)
	term.tmux("send-keys", "?")
	await("the help", `what it means`, `lag +committed entries`)
	term.tmux("send-keys", "p")
	await("the pause", `PAUSED`)
	term.tmux("resize-window", "-x", "140", "-y", "40")
	await("the wide screen", `address +role`, `ops/s, highest`)
	term.tmux("send-keys", "q")
	await("the end", `^exit code 0`)
}
