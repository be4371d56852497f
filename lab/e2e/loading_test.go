package e2e

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redoubt/resp"
)

// slowDisk makes the next start of a node wait for its data until release is called.
func (c *testCluster) slowDisk(n *testNode) (release func()) {
	c.t.Helper()
	path := filepath.Join(n.DataDir, "IDENTITY")
	kept := path + ".kept"
	if err := os.Rename(path, kept); err != nil {
		c.t.Fatal(err)
	}
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.start(n)
	pipe, err := os.OpenFile(path, os.O_WRONLY, 0) // returns when the node opens it
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { pipe.Close() })
	if err := os.Rename(kept, path); err != nil {
		c.t.Fatal(err)
	}
	return func() {
		if _, err := io.WriteString(pipe, readFile(c.t, path)); err != nil {
			c.t.Error(err)
		}
		pipe.Close()
	}
}

// wantLoading checks the replies of a node that has not loaded its data.
func (n *testNode) wantLoading(t *testing.T, role, task string) {
	t.Helper()
	n.want(t, 200, "ok\n", "GET", "/livez", "")
	n.want(t, 503, "[-] loading: "+task+"\nnot ready\n", "GET", "/readyz", "")
	n.want(t, 503, `{"code":"LOADING","message":"Redis is loading the dataset in memory","executed":"no"}`+"\n", "GET", "/v1/keys/a", "")
	client := n.client()
	defer client.Close()
	if err := client.Get(background(t), "a").Err(); err == nil || err.Error() != resp.ErrLoading {
		t.Errorf("GET: %v", err)
	}
	if info, err := client.Info(background(t), "persistence").Result(); err != nil || !strings.Contains(info, "\r\nloading:1\r\n") {
		t.Errorf("INFO: %s, %v", info, err)
	}
	if s, ok := n.status(); !ok || string(s.Node) != n.ID || s.Role != role || s.Ready {
		t.Errorf("status: %+v, %t", s, ok)
	}
}

// A node replies to requests immediately, even while it loads its data.
func TestPortsAnswerWhileLoading(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	n := c.nodes[0]
	c.set("a", "1")
	n.signal(syscall.SIGTERM)
	c.awaitExit(n)

	release := c.slowDisk(n)
	n.wantLoading(t, "loading", "opens its data directory")
	release()
	c.awaitReady(n)
	c.wantGet(n, "a", "1")
	n.signal(syscall.SIGTERM)
	c.awaitExit(n)

	c.slowDisk(n)
	n.wantLoading(t, "loading", "opens its data directory")
	if err := n.client().Do(background(t), "SHUTDOWN").Err(); err == nil || !strings.HasPrefix(err.Error(), "LOADING") {
		t.Errorf("SHUTDOWN before the users are known: %v", err)
	}
	n.signal(syscall.SIGTERM)
	if code := c.awaitExit(n); code != exitOK {
		t.Errorf("stopped while it loads, it ends with code %d", code)
	}
}

// A node that waits to join a cluster also replies.
func TestPortsAnswerWhileJoining(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1) // it does not run yet
	n := c.joining("n2", c.nodes[0])
	c.start(n)
	c.await("n2 asks to join", func() bool { return strings.Contains(readFile(t, n.LogFile), "not added yet") })
	n.wantLoading(t, "new", "joins the cluster")
	c.start(c.nodes[0])
	c.awaitReady(c.nodes...)
}
