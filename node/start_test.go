package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/resp"
	"redoubt/wal"
)

func onFreePorts(dir string, flags ...string) Config {
	flags = append([]string{"--addr", "127.0.0.1:0", "--data-dir", dir, "--fsync", "no"}, flags...)
	return Config{Flags: flags, NoBallast: true}
}

func mustStart(t *testing.T, c Config) *Node {
	t.Helper()
	n, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	return n
}

func dial(t *testing.T, n *Node) *resp.Client {
	t.Helper()
	client, err := resp.Dial(n.Addr(), await.Patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func call(t *testing.T, n *Node, command ...string) resp.Value {
	t.Helper()
	reply, err := dial(t, n).Call(command...)
	if err != nil {
		t.Fatalf("%q: %v", command, err)
	}
	return reply
}

// watchListeners returns a Config.Listen, and a check that all of its listeners are closed.
func watchListeners(t *testing.T) (listen func(network, addr string) (net.Listener, error), check func()) {
	var opened []net.Listener
	listen = func(network, addr string) (net.Listener, error) {
		l, err := net.Listen(network, addr)
		if err == nil {
			opened = append(opened, l)
		}
		return l, err
	}
	return listen, func() {
		t.Helper()
		for _, l := range opened {
			if l.Close() == nil {
				t.Errorf("the port %s was still open", l.Addr())
			}
		}
	}
}

func TestStartedNodeTellsItsRealAddresses(t *testing.T) {
	dir := t.TempDir()
	for _, run := range []string{"a new node", "the same data on other ports"} {
		n := mustStart(t, onFreePorts(dir))
		leader := call(t, n, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "redoubt").Array
		if got := net.JoinHostPort(leader[0].Str, leader[1].Str); got != n.Addr() || !n.IsLeader() {
			t.Errorf("%s: the leader is at %s, want %s", run, got, n.Addr())
		}
		reply, err := http.Get("http://" + n.HTTPAddr() + "/readyz")
		if err != nil || reply.StatusCode != http.StatusOK {
			t.Fatalf("%s: /readyz: %v, %v", run, reply, err)
		}
		reply.Body.Close()
		n.Kill()
	}
}

func TestEveryStopFreesEverythingAndKeepsTheData(t *testing.T) {
	slow.Test(t)
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	dir, runs := t.TempDir(), int64(0)
	for name, stop := range map[string]func(*Node){
		"Close":    func(n *Node) { _ = n.Close() },
		"Kill":     (*Node).Kill,
		"SHUTDOWN": func(n *Node) { _, _ = dial(t, n).Do("SHUTDOWN") },
	} {
		c := onFreePorts(dir, "--changes-retention", "1mb", "--event-loops", "1")
		listen, checkClosed := watchListeners(t)
		var log strings.Builder
		c.Listen, c.Log = listen, slog.New(slog.NewTextHandler(&log, nil))
		n := mustStart(t, c)
		runs++
		if got := call(t, n, "INCR", "runs").Int; got != runs {
			t.Errorf("before %s: the counter is %d, want %d", name, got, runs)
		}
		stop(n)
		<-n.Done()
		checkClosed()
		if orderly := strings.Contains(log.String(), "event=stop"); orderly == (name == "Kill") {
			t.Errorf("after %s: an orderly shutdown: %t\n%s", name, orderly, &log)
		}
		if err := errors.Join(n.Close(), n.Close()); err != nil || n.IsLeader() {
			t.Errorf("after %s: Close returns %v, IsLeader %t", name, err, n.IsLeader())
		}
	}
}

func TestOwnerLearnsWhyItsNodeHasStopped(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	var clients net.Listener
	c := onFreePorts(t.TempDir())
	c.Listen = func(network, addr string) (net.Listener, error) {
		l, err := net.Listen(network, addr)
		if clients == nil {
			clients = l
		}
		return l, err
	}
	n := mustStart(t, c)
	clients.Close()
	<-n.Done()
	for range 2 {
		if err := n.Close(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Close returns %v, want the error of the port", err)
		}
	}
}

func TestFailedStartLeavesNothingBehind(t *testing.T) {
	usedDir := t.TempDir()
	other := mustStart(t, onFreePorts(usedDir))
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	for want, c := range map[error]Config{
		syscall.EADDRINUSE: onFreePorts(t.TempDir(), "--http-addr", other.Addr()),
		wal.ErrLocked:      onFreePorts(usedDir),
		wal.ErrIdentity:    onFreePorts(usedDir, "--id", "n2"),
	} {
		listen, checkClosed := watchListeners(t)
		c.Listen = listen
		if _, err := Start(t.Context(), c); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", c.Flags, err, want)
		}
		checkClosed()
	}
	other.Kill()
}

func TestStartOfALonelyMemberEndsWithItsContext(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		if nc, err := silent.Accept(); err == nil { // the node has loaded, and looks for n2
			nc.Close()
		}
		cancel()
	}()
	dir := t.TempDir()
	members := fmt.Sprintf("n1=127.0.0.1:1@2,n2=127.0.0.1:3@%s", silent.Addr())
	_, err = Start(ctx, onFreePorts(dir, "--id", "n1", "--cluster", members, "--peer-addr", "127.0.0.1:0"))
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "the node to be ready") {
		t.Errorf("Start returns %v, want that it was cancelled while it waited", err)
	}
	lock, err := wal.OS().Lock(filepath.Join(dir, "LOCK"))
	if err != nil {
		t.Fatalf("the data directory is not free: %v", err)
	}
	lock.Close()
}

func TestBallastCanBeLeftOut(t *testing.T) {
	for _, noBallast := range []bool{false, true} {
		dir := t.TempDir()
		c := onFreePorts(dir)
		c.NoBallast = noBallast
		mustStart(t, c)
		if _, err := os.Stat(filepath.Join(dir, "BALLAST")); os.IsNotExist(err) != noBallast {
			t.Errorf("NoBallast is %t, and the file: %v", noBallast, err)
		}
	}
}
