package e2e

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
)

// devProcess is a running `redoubt dev`.
type devProcess struct {
	cmd  *exec.Cmd
	pids []int // process ids of its nodes
	port int   // port of n1 for clients
}

// startDevProcess starts `redoubt dev` and reads its output up to the hint about Ctrl-C.
func startDevProcess(t *testing.T, nodes int, more ...string) *devProcess {
	t.Helper()
	d := &devProcess{port: freePortRange(t)}
	d.cmd = exec.Command(program, "dev", "--nodes", fmt.Sprint(nodes), "--port", fmt.Sprint(d.port))
	d.cmd.Args = append(d.cmd.Args, more...)
	d.cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir()) // because a killed process cannot delete its data
	out, err := d.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	d.cmd.Stderr = d.cmd.Stdout
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		d.cmd.Process.Kill()
		for _, pid := range d.pids {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	row := regexp.MustCompile(`^  n\d+ .*http://\S+ +(\d+)`)
	lines := bufio.NewScanner(out)
	var all strings.Builder
	for lines.Scan() {
		all.WriteString(lines.Text() + "\n")
		if m := row.FindStringSubmatch(lines.Text()); m != nil {
			pid, _ := strconv.Atoi(m[1])
			d.pids = append(d.pids, pid)
		}
		if strings.HasPrefix(lines.Text(), "Ctrl-C") {
			go io.Copy(io.Discard, out)
			break
		}
	}
	if len(d.pids) != nodes {
		t.Fatalf("%d nodes in what dev says:\n%s", len(d.pids), &all)
	}
	return d
}

func (d *devProcess) awaitNodesGone(t *testing.T) {
	t.Helper()
	await.Until(t, "the end of the nodes", func() bool {
		for _, pid := range d.pids {
			if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
				return false
			}
		}
		return true
	})
}

// When dev has printed its greeting, clients can use every node. A killed node restarts. After
// Ctrl-C, nothing is left.
func TestDev(t *testing.T) {
	t.Parallel()
	d := startDevProcess(t, 3)
	clients := make([]*redis.Client, 3)
	for i := range clients {
		n := &testNode{&cluster.Node{Addr: fmt.Sprintf("127.0.0.1:%d", d.port+i)}}
		clients[i] = n.client()
		defer clients[i].Close()
		if err := clients[i].Set(background(t), "a", i, 0).Err(); err != nil {
			t.Errorf("SET through n%d: %v", i+1, err)
		}
	}
	if err := syscall.Kill(d.pids[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	await.Until(t, "n1 to come back", func() bool {
		v, err := clients[0].Get(context.Background(), "a").Result()
		return err == nil && v == "2"
	})
	if err := d.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := d.cmd.Wait(); err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}
	d.awaitNodesGone(t)
}

// The nodes end when dev is killed.
func TestDevKilled(t *testing.T) {
	t.Parallel()
	d := startDevProcess(t, 3)
	if err := d.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	d.awaitNodesGone(t)
}

// The data directory contains the ports of the nodes, so the cluster cannot move to other ports.
func TestDevAtAnotherPort(t *testing.T) {
	t.Parallel()
	d := startDevProcess(t, 1, "--data-dir", t.TempDir())
	if err := d.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := d.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	var out, errs bytes.Buffer
	args := []string{"--nodes", "1", "--port", fmt.Sprint(d.port + 1), "--data-dir", d.cmd.Args[len(d.cmd.Args)-1]}
	want := fmt.Sprintf("holds a cluster whose first node is at port %d", d.port)
	if code := runCommand(t.Context(), "dev", args, &out, &errs); code != exitError || !strings.Contains(errs.String(), want) {
		t.Errorf("code %d, %s%s", code, &out, &errs)
	}
}

// dev must not show processes that already use these ports as its own cluster.
func TestDevWherePortsAreTaken(t *testing.T) {
	t.Parallel()
	d := startDevProcess(t, 1)
	out, err := exec.CommandContext(background(t), program, d.cmd.Args[1:]...).CombinedOutput()
	if exit := (*exec.ExitError)(nil); !errors.As(err, &exit) || exit.ExitCode() != exitError {
		t.Errorf("%v, want exit code %d", err, exitError)
	}
	if want := fmt.Sprintf("is another cluster running there? listen tcp 127.0.0.1:%d", d.port); !strings.Contains(string(out), want) {
		t.Errorf("no %q in:\n%s", want, out)
	}
}
