package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"redoubt/server/config"
)

// TestQuickstart runs the console blocks of docs/QUICKSTART.md and compares the output. It uses
// other ports, because those of the page may be in use.
func TestQuickstart(t *testing.T) {
	t.Parallel()
	runPage(t, "../../docs/QUICKSTART.md")
}

// TestHTTPPage does the same with docs/HTTP.md.
func TestHTTPPage(t *testing.T) {
	t.Parallel()
	runPage(t, "../../docs/HTTP.md")
}

// TestSearchPage does the same with docs/SEARCH.md.
func TestSearchPage(t *testing.T) {
	t.Parallel()
	runPage(t, "../../docs/SEARCH.md")
}

// TestRecoveryDrill loses a cluster and restores it with the steps in docs/operations/BACKUP.md.
func TestRecoveryDrill(t *testing.T) {
	t.Parallel()
	_, drill, _ := strings.Cut(readFile(t, "../../docs/operations/BACKUP.md"), "\n## Recovery drill\n")
	drill, _, _ = strings.Cut(drill, "\n## ")
	runText(t, drill)
}

func runPage(t *testing.T, name string) { runText(t, readFile(t, name)) }

func runText(t *testing.T, page string) {
	for _, tool := range []string{"bash", "redis-cli", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("needs %s", tool)
		}
	}
	if strings.Contains(page, "```sh\n") {
		t.Error("commands in a block of sh, which is not run: make it one of console")
	}
	base := freePortRange(t)
	dir := t.TempDir()
	shells := strings.Split(page, "<!-- new shell -->")
	for i, text := range shells {
		t.Run(fmt.Sprintf("shell %d", i+1), func(t *testing.T) {
			steps := consoleSteps(text)
			if len(steps) == 0 {
				t.Fatal("no console blocks")
			}
			runConsole(t, steps, base, dir, filepath.Dir(program))
		})
	}
}

// consoleStep is a command and the output that the page shows.
type consoleStep struct{ command, output string }

func consoleSteps(text string) []consoleStep {
	var steps []consoleStep
	inside := false
	for line := range strings.Lines(text) {
		command, isCommand := strings.CutPrefix(line, "$ ")
		switch {
		case strings.HasPrefix(line, "```"):
			inside = line == "```console\n"
		case inside && isCommand:
			steps = append(steps, consoleStep{command: strings.TrimSpace(command)})
		case inside && len(steps) > 0:
			steps[len(steps)-1].output += line
		}
	}
	return steps
}

// redisCLI makes redis-cli use the port of the single node, print as in a terminal, and fail after
// an error reply.
const redisCLI = `
redis-cli() {
	case " $* " in
	*" -p "*) command redis-cli -e --no-raw "$@" ;;
	*) command redis-cli -e --no-raw -p $BASE "$@" ;;
	esac
}
`

// prelude makes the commands wait until a node is up or has ended, as a reader would.
const prelude = redisCLI + `
declare -A web
redoubt() {
	case $1 in import | export | backup | restore) command redoubt "$@"; return ;; esac
	case "$*" in dev) set -- dev --port $((BASE + 1)) ;; *--cluster* | *--config*) ;; *) export REDOUBT_ADDR=127.0.0.1:$BASE ;; esac
	exec redoubt "$@" >>nodes.log 2>&1
}
kill() { # waits for all of them, so that bash does not report their ends later
	builtin kill "$@" || return
	local job
	for job; do [[ $job = -* ]] || wait $job; done 2>/dev/null
	true
}
started() { # PID words of the command
	local pid=$1 id=0
	[ "$2" = redoubt ] || return
	[ "$3" = dev ] && web[$pid]="$((BASE + 1001)) $((BASE + 1002)) $((BASE + 1003))" && return
	while [ $# -gt 0 ]; do
		[ "$1" = --id ] && id=${2#n}
		shift
	done
	web[$pid]=$((BASE + id + 1000))
}
ready() {
	local pid port
	for pid in "${!web[@]}"; do
		for port in ${web[$pid]}; do
			while builtin kill -0 $pid 2>/dev/null && ! curl -fs http://127.0.0.1:$port/readyz >/dev/null; do
				sleep 0.02
			done
		done
	done
}
trap 'builtin kill -9 $(jobs -p) 2>/dev/null; wait' EXIT
`

func runConsole(t *testing.T, steps []consoleStep, base int, dir, programDir string) {
	var script strings.Builder
	script.WriteString(prelude)
	for i, s := range steps {
		command := movePorts(s.command, base)
		if background, ok := strings.CutSuffix(command, " &"); ok {
			fmt.Fprintf(&script, "echo '>>>%d'\n%s &\nstarted $! %s\n", i, background, background)
		} else {
			fmt.Fprintf(&script, "ready\necho '>>>%d'\n%s\n", i, command)
		}
	}
	script.WriteString("echo '>>>end'\n")

	cmd := exec.CommandContext(background(t), "bash", "-c", script.String())
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), fmt.Sprint("BASE=", base), "PATH="+programDir+":"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%v", err)
	}
	for i, s := range steps {
		_, got, _ := strings.Cut(string(out), fmt.Sprintf(">>>%d\n", i))
		got, _, _ = strings.Cut(got, ">>>")
		if got != s.output && !isShorterTTL(s, got) {
			t.Errorf("$ %s\n%s\nwant\n%s", s.command, got, s.output)
		}
	}
	if t.Failed() {
		log, _ := os.ReadFile(filepath.Join(dir, "nodes.log"))
		t.Logf("whole output:\n%s\nlog of the nodes (its end):\n%s", out, log[max(0, len(log)-4000):])
	}
}

// isShorterTTL accepts a time to live that is shorter than that of the page: a busy machine needs
// some seconds for a few commands.
func isShorterTTL(s consoleStep, got string) bool {
	var left, want int
	fmt.Sscanf(got, "(integer) %d", &left)
	fmt.Sscanf(s.output, "(integer) %d", &want)
	return strings.HasPrefix(s.command, "redis-cli ttl ") && left > 0 && left < want
}

// movePorts replaces the ports of the page by those from base on. The machine 10.0.0.N becomes a
// port and a directory of this machine.
func movePorts(text string, base int) string {
	text = regexp.MustCompile(`10\.0\.0\.(\d):6379`).ReplaceAllString(text, "127.0.0.1:700$1")
	text = regexp.MustCompile(`-h 10\.0\.0\.(\d)`).ReplaceAllString(text, "-p 700$1")
	text = strings.NewReplacer(" /etc/", " etc/", " /var/", " var/").Replace(text)
	text = strings.ReplaceAll(text, ":7379/", fmt.Sprintf(":%d/", base+config.HTTPPortOffset)) // HTTP of a node without options
	return regexp.MustCompile(`\b([78])00([1-4$])`).ReplaceAllStringFunc(text, func(m string) string {
		from := base / 10
		if m[0] == '8' {
			from += 100
		}
		return fmt.Sprint(from) + m[3:]
	})
}

// freePortRange returns a multiple of ten, followed by free ports for a single node (+0) and four
// nodes of a cluster (+1 to +4). Their ports for HTTP and for nodes are free too. All are below the
// range of freeport.Reserve. A listener (+9) keeps other tests away until this one ends.
func freePortRange(t *testing.T) int {
	t.Helper()
	const first = 5010
	for base := first; base < first+config.HTTPPortOffset; base += 10 {
		claim, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", base+9))
		if err != nil {
			continue
		}
		if isRangeFree(base) {
			t.Cleanup(func() { claim.Close() })
			return base
		}
		claim.Close()
	}
	t.Fatal("no free ports")
	return 0
}

func isRangeFree(base int) bool {
	for i := range 5 {
		for _, offset := range []int{0, config.HTTPPortOffset, config.PeerPortOffset} {
			l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", base+i+offset))
			if err != nil {
				return false
			}
			l.Close()
		}
	}
	return true
}
