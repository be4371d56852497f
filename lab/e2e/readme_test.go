package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/server/config"
)

const readme = "../../README.md"

// TestReadme runs each block of commands of README.md in a separate terminal. It uses other ports,
// because those of the page may be in use.
func TestReadme(t *testing.T) {
	t.Parallel()
	tool(t, "curl")
	tool(t, "make")
	page, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	r := newReader(t)
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	for i, block := range blocks {
		command, name := block[1], fmt.Sprint("block", i+1)
		if strings.Contains(command, "#") {
			t.Errorf("a comment, which zsh does not accept at its prompt:\n%s", command)
		}
		if regexp.MustCompile(`^go run ./cmd/redoubt( --.*)?\n$`).MatchString(command) {
			r.startNode(name, command)
			continue
		}
		r.awaitNodes()
		r.paste(name, command)
		r.awaitSuccess(name)
	}
	if len(r.nodes) != 1 {
		t.Errorf("%d nodes were started, want one", len(r.nodes))
	}
	for name := range r.nodes {
		r.term.tmux("send-keys", "-t", name, "C-c")
	}
	for name := range r.nodes {
		r.awaitSuccess(name)
	}
}

// reader has several terminals in the same directory.
type reader struct {
	t     *testing.T
	term  *terminal
	dir   string
	setup string         // first lines of every script
	base  int            // first port
	nodes map[string]int // HTTP port of each node, by terminal
}

func newReader(t *testing.T) *reader {
	tool(t, "tmux")
	r := &reader{t: t, dir: t.TempDir(), base: freePortRange(t), nodes: map[string]int{}}
	root, err := filepath.Abs("../..")
	check(t, err)
	r.setup = fmt.Sprintf("BASE=%d\nPATH=%s:$PATH\nROOT=%q\n", r.base, filepath.Dir(program), root) + redisCLI + `
go() { # runs what is built already
	local what="$1 $2"
	shift 2
	[ $# -gt 0 ] || export REDOUBT_ADDR=127.0.0.1:$BASE
	[ "${1-}" != cli ] || set -- cli -e -p "$BASE" "${@:2}"
	[ "$what" = "run ./cmd/redoubt" ] && redoubt "$@"
}
curl() { command curl --fail "$@"; }
make() { command make --dry-run -C "$ROOT" "$@"; } # only finds the target, which every change must pass
`
	r.term = &terminal{t: t, socket: filepath.Join(t.TempDir(), "tmux")}
	t.Cleanup(func() { r.term.tmux("kill-server") })
	return r
}

// paste runs the command in a new terminal.
func (r *reader) paste(name, command string) {
	r.t.Helper()
	script := filepath.Join(r.dir, name+".sh")
	if err := os.WriteFile(script, []byte(r.setup+movePorts(command, r.base)), 0o600); err != nil {
		r.t.Fatal(err)
	}
	r.term.tmux("new-session", "-d", "-s", name, "-c", r.dir, "-x", "80", "-y", "24",
		"bash -e "+script+"; echo exit code $?; exec cat")
}

func (r *reader) startNode(name, command string) {
	r.t.Helper()
	port := r.base + config.HTTPPortOffset
	if id := regexp.MustCompile(`--id n(\d)`).FindStringSubmatch(command); id != nil {
		port += int(id[1][0] - '0')
	}
	r.paste(name, command)
	r.nodes[name] = port
}

func (r *reader) awaitNodes() {
	r.t.Helper()
	for name, port := range r.nodes {
		await.Until(r.t, "the node in "+name, func() bool {
			res, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", port))
			if err != nil {
				return false
			}
			res.Body.Close()
			return res.StatusCode == http.StatusOK
		})
	}
}

// awaitSuccess waits until the commands in a terminal have ended. It ends the demo by a key.
func (r *reader) awaitSuccess(name string) {
	r.t.Helper()
	var screen, code string
	await.Until(r.t, "the end of "+name, func() bool {
		screen = r.term.tmux("capture-pane", "-p", "-S", "-", "-t", name)
		if strings.Contains(screen, "q ends the demo") {
			r.term.tmux("send-keys", "-t", name, "q")
		}
		_, after, ended := strings.Cut(screen, "exit code ")
		code, _, _ = strings.Cut(after, "\n")
		return ended
	})
	if code != "0" {
		r.t.Errorf("%s ended with exit code %s:\n%s", name, code, screen)
	}
}

// README.md repeats the commands that install redoubt. They must be those of docs/INSTALL.md and docs/KUBERNETES.md.
func TestReadmeInstallsAsTheInstallPage(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(readFile(t, readme), "\n## Install\n")
	section, _, _ = strings.Cut(section, "\n## ")
	install := readFile(t, "../../docs/INSTALL.md") + readFile(t, "../../docs/KUBERNETES.md")
	commands := regexp.MustCompile(`\x60([^\x60\n]*redoubt[-_:]\d[^\x60\n]*)\x60`).FindAllStringSubmatch(section, -1)
	if len(commands) == 0 {
		t.Error("README.md names no file of a release")
	}
	for _, c := range commands {
		if !strings.Contains(install, c[1]) {
			t.Errorf("neither docs/INSTALL.md nor docs/KUBERNETES.md has: %s", c[1])
		}
	}
}

func TestReadmeNamesTheGoVersion(t *testing.T) {
	t.Parallel()
	module, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	version := regexp.MustCompile(`(?m)^go (\S+)$`).FindSubmatch(module)[1]
	if want := fmt.Sprintf("Go %s or newer", version); !strings.Contains(string(page), want) {
		t.Errorf("README.md does not say %q, the version of go.mod", want)
	}
}

func TestReadmeIsAFrontPage(t *testing.T) {
	t.Parallel()
	if lines := strings.Count(readFile(t, readme), "\n"); lines > 130 {
		t.Errorf("README.md has %d lines: move details to the pages of docs", lines)
	}
}
