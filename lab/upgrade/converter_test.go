package upgrade

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/node"
	"redoubt/wal"
)

// These tests are about a converter that is missing, fails or is interrupted, and about the tools on old data.

// oldNode is a single node of this version on a golden directory of 0.3.0. It has not started.
type oldNode struct {
	*running
	*cluster.Node
	golden string
}

func newOldNode(t *testing.T, name string) oldNode {
	t.Helper()
	r := layOut(t, cluster.Config{Program: present, Nodes: 1})
	o := oldNode{r, r.cluster.Nodes[0], filepath.Join(unpack(t, "0.3.0", commandsArchive), name)}
	id, _, err := dirAt(o.golden).LoadIdentity()
	r.must(err)
	o.ID, o.DataDir = string(id.NodeID), copyOf(t, o.golden)
	return o
}

func (o oldNode) wantReplies() {
	o.Helper()
	o.startNodes(o.Node)
	if got := strings.Join(readMore(o.T, o.Addr), "\n"); got != readFile(o.T, o.golden+".replies") {
		o.Errorf("the replies are\n%s", got)
	}
	o.stop(o.Node)
}

func (o oldNode) recovery() []string {
	return []string{"recover", "--data-dir", o.DataDir, "--id", o.ID, "--announce", o.Announced(), "--yes"}
}

func segmentsOf(dir string) []string {
	paths, _ := filepath.Glob(filepath.Join(dir, "wal", "0*")) // the pattern is valid
	return paths
}

// wantExit runs a subcommand of this version that must fail.
func wantExit(t *testing.T, code int, message string, args ...string) {
	t.Helper()
	cmd := exec.Command(present, args...)
	if said, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(said), message) {
		t.Errorf("%q ends with %v, want code %d and %q:\n%s", args, err, code, message, said)
	}
}

func TestWithoutTheConverterNothingChanges(t *testing.T) {
	const wayOut = "make converter"
	o, member := newOldNode(t, "cold"), newOldNode(t, "leader")
	place, restored := filepath.Join(filepath.Dir(o.golden), "backup"), t.TempDir()
	o.must(os.WriteFile(filepath.Join(o.DataDir, "RESERVE"), nil, 0o600))
	o.must(os.Truncate(filepath.Join(o.DataDir, "RESERVE"), 1<<20)) // a start removes a sparse one
	t.Setenv("PATH", t.TempDir())
	wantNoChange(t, o.DataDir, func() {
		o.must(o.Start())
		o.awaitRefusal(o.Node, wayOut)
		_, err := node.Start(o.ctx, node.Config{Flags: []string{"--id", o.ID, "--data-dir", o.DataDir, "--addr", "127.0.0.1:0"}})
		if !errors.Is(err, convert.ErrMissing) || !strings.Contains(err.Error(), wayOut) {
			t.Errorf("node.Start returns %v", err)
		}
	})
	wantNoChange(t, member.DataDir, func() { wantExit(t, exitLevel, wayOut, member.recovery()...) })
	wantNoChange(t, place, func() { wantExit(t, exitLevel, wayOut, "backup", "verify", place) })
	wantNoChange(t, restored, func() {
		wantExit(t, exitLevel, wayOut, "restore", "--from", place, "--data-dir", restored, "--id", "n1", "--announce", o.Announced())
	})
	run(t, ".", present, "backup", "list", place)
}

func TestConverterBesideTheProgramIsFound(t *testing.T) {
	o, dir, links := newOldNode(t, "killed"), t.TempDir(), t.TempDir()
	run(t, ".", "cp", present, converter(t), dir)
	o.Program = filepath.Join(links, "redoubt")
	o.must(os.Symlink(filepath.Join(dir, "redoubt"), o.Program))
	t.Setenv("PATH", links)
	o.wantReplies()
}

func TestWrongFlagsConvertNothing(t *testing.T) {
	install(t, converter(t))
	o := newOldNode(t, "killed")
	o.Args = []string{"--databases", "3"}
	wantNoChange(t, o.DataDir, func() {
		o.must(o.Start())
		o.awaitFailure(o.Node, 3, "--databases")
	})
}

func TestFailureOfTheConverterEndsTheStart(t *testing.T) {
	install(t, converter(t))
	o := newOldNode(t, "stopped")
	segment := segmentsOf(o.DataDir)[0]
	content := []byte(readFile(t, segment))
	content[100]++
	o.must(os.WriteFile(segment, content, 0o600))
	wantNoChange(t, o.DataDir, func() {
		o.must(o.Start())
		o.awaitFailure(o.Node, 74, convert.Name+": ")
	})
}

func awaitPid(t *testing.T, file string) (pid int) {
	t.Helper()
	await.Until(t, "the converter runs", func() bool {
		text, _ := os.ReadFile(file)
		_, err := fmt.Sscanf(string(text), "%d\n", &pid)
		return err == nil
	})
	return pid
}

func TestConverterEndsWithTheNode(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("reads /proc")
	}
	o := newOldNode(t, "killed")
	for signal, code := range map[syscall.Signal]int{syscall.SIGTERM: 0, syscall.SIGKILL: -1} {
		pidFile := filepath.Join(t.TempDir(), "pid")
		installScript(t, fmt.Sprintf("echo $$ >'%s'; exec sleep 600", pidFile))
		o.must(o.Start())
		pid := awaitPid(t, pidFile)
		await.Until(t, "clients hear what the node does", func() bool {
			page, _ := exec.Command(present, "health", "--addr", o.Addr).CombinedOutput()
			return strings.Contains(string(page), "converts its log")
		})
		o.must(syscall.Kill(o.Pid(), signal)) // not to its group
		o.must(o.AwaitExit(o.ctx))
		if o.ExitCode() != code {
			t.Errorf("after %v the exit code is %d", signal, o.ExitCode())
		}
		await.Until(t, "the converter has ended", func() bool {
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			return err != nil || strings.Contains(string(status), "zombie")
		})
	}
}

// The test lays out what a converter leaves after each of its steps (wal/convert.go).
func TestStartAfterAKilledConversion(t *testing.T) {
	o := newOldNode(t, "stopped")
	done := converted(t, copyOf(t, o.golden))
	steps := []string{
		`mkdir -p wal/converting/wal && cp "$0"/wal/0* wal/converting/wal`,
		`cp "$0"/HIGHWATER .`,
		`rm wal/0*`,
		`mv wal/converting/wal/0* wal`,
	}
	for i := range steps {
		t.Run(fmt.Sprint("after step ", i+1), func(t *testing.T) {
			o := newOldNode(t, "stopped")
			run(t, o.DataDir, "sh", "-ec", strings.Join(steps[:i+1], "\n"), done)
			if i == 0 {
				install(t, converter(t))
			} else {
				t.Setenv("PATH", t.TempDir()) // the conversion has decided
			}
			o.wantReplies()
			if _, err := os.Stat(filepath.Join(o.DataDir, "wal", "converting")); err == nil {
				t.Error("the files of the conversion are still there")
			}
		})
	}
}

// The converter refuses such a log, until the recovery has accepted it.
func TestRecoveryOfALogOfCommandsThatHasLostItsEnd(t *testing.T) {
	install(t, converter(t))
	o := newOldNode(t, "stopped")
	segment := slices.Max(segmentsOf(o.DataDir))
	o.must(os.Truncate(segment, int64(len(strings.TrimRight(readFile(t, segment), "\x00")))-2000))
	o.must(o.Start())
	o.awaitFailure(o.Node, 74, "lost its end")
	run(t, ".", present, append(o.recovery(), "--force")...)
	o.startNodes(o.Node)
	if got := ask(t, o.Addr, "EXISTS counter last"); got != "1" {
		t.Errorf("the node has %s of the keys from before and after the cut", got)
	}
}

func TestRequestForAUserSurvivesTheConversion(t *testing.T) {
	install(t, converter(t))
	o := newOldNode(t, "killed")
	run(t, ".", present, "reset-user", "--data-dir", o.DataDir, "--user", "rescuer")
	o.startNodes(o.Node)
	await.Until(t, "the user exists", func() bool { return strings.Contains(ask(t, o.Addr, "ACL USERS"), "rescuer") })
}

func TestCopyOfAStateIntoAnOldDirectory(t *testing.T) {
	install(t, converter(t))
	o, newer := newOldNode(t, "stopped"), newOldNode(t, "stopped")
	id, _, err := dirAt(o.DataDir).LoadIdentity()
	o.must(err)
	snapshot, _ := readLog(t, o.DataDir)
	payload, err := snapshot.Open()
	o.must(err)
	defer payload.Close()
	state, err := fsm.Restore(payload, fsm.Config{})
	o.must(err)
	oldHash, _ := state.OldHash()
	about := wal.DivergedState{Index: snapshot.Meta.Index, Hash: oldHash, ClusterID: id.ClusterID, Databases: id.Databases}
	saved, err := dirAt(t.TempDir()).SaveDiverged(about, func(w io.Writer) error {
		_, err := io.WriteString(w, readFile(t, snapshot.Path))
		return err
	})
	o.must(err)
	run(t, ".", present, "state", "diff", saved, saved)
	wantNoChange(t, o.DataDir, func() { wantExit(t, 1, "copy it with redoubt 0.4.0", "state", "copy", saved, o.DataDir) })

	newer.startNodes(newer.Node)
	run(t, ".", present, "state", "copy", newer.Addr, o.DataDir)
	o.wantReplies()
}
