package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Every start logs the weakened guarantees and the heap limit.
func TestServeLogsWhatItStartsWith(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "123456789")
	c := newCluster(t, 1, "--fsync", "no")
	c.startAll()
	text := readFile(t, c.nodes[0].LogFile)
	for _, want := range []string{`"level":"WARN","msg":"fsync is off`, `"event":"memory","bytes":123456789`} {
		if !strings.Contains(text, want) {
			t.Errorf("the log lacks %s: %s", want, text)
		}
	}
}

// --cluster does not change the members of a directory with data. The node must not refuse to start,
// because a restored node has such settings until the others have joined.
func TestSingleNodeWarnsThatClusterAddsNoMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first, second := c.nodes[0], c.nodes[1]
	list := []string{"--cluster", c.FounderList()}
	c.Founders = c.Founders[:1]
	second.Join = first.Addr
	restart := func(extra ...string) string {
		first.Kill()
		first.LogFile, first.Args = filepath.Join(t.TempDir(), "log"), extra
		c.start(first)
		c.await("the greeting", func() bool { return strings.Contains(readFile(t, first.LogFile), "  clients  ") })
		first.signal(syscall.SIGTERM)
		c.awaitExit(first)
		return readFile(t, first.LogFile)
	}
	const warning = "--cluster adds no members"
	if text := restart(); strings.Contains(text, warning) {
		t.Errorf("a single node warns: %s", text)
	}
	text := restart(list...)
	for _, want := range []string{`"level":"WARN","msg":"` + warning, "WARNING    " + warning} {
		if !strings.Contains(text, want) {
			t.Errorf("the output lacks %s: %s", want, text)
		}
	}
	c.startAll()
	c.awaitMembers(first, "n1 n2")
	if text := restart(list...); strings.Contains(text, warning) {
		t.Errorf("a node warns after the other has joined: %s", text)
	}
}

// systemd restarts a node after code 1. That node would take the port as soon as its owner restarts.
func TestPortInUse(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	other, err := net.Listen("tcp", n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	for flags, want := range map[string]int{"": exitError, "--strict-ports": exitUsage} {
		n.Args = strings.Fields(flags)
		c.start(n)
		if code := c.awaitExit(n); code != want {
			t.Errorf("%q: code %d, want %d", flags, code, want)
		}
	}
	if got := strings.Count(readFile(t, n.LogFile), "\nredoubt: listen tcp "+n.Addr); got != 2 {
		t.Errorf("%d of 2 starts name the port", got)
	}
}

// Another user who can write the data directory must not make a node write to a file elsewhere.
func TestLinksInTheDataDirectoryAreNotFollowed(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"ADDRESSES", "BALLAST", "LOCK"} {
		c := newCluster(t, 1)
		n, other := c.nodes[0], filepath.Join(t.TempDir(), "other")
		c.startAll()
		n.signal(syscall.SIGTERM)
		c.awaitExit(n)
		link := filepath.Join(n.DataDir, name)
		if err := errors.Join(os.WriteFile(other, []byte("data"), 0o600), os.Remove(link), os.Symlink(other, link), os.Chmod(n.DataDir, 0o777)); err != nil {
			t.Fatal(err)
		}
		c.start(n)
		c.await("the log names the link "+name, func() bool { return strings.Contains(readFile(t, n.LogFile), link+" is a symbolic link") })
		if got := readFile(t, other); got != "data" {
			t.Errorf("%s: the other file has %d bytes", name, len(got))
		}
		if !strings.Contains(readFile(t, n.LogFile), "all users can write the data directory") {
			t.Error("the log has no warning about the directory")
		}
	}
}

// A terminal that is closed must not end a node without TLS. With TLS, SIGHUP reloads certificates.
func TestHangUpIsIgnored(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	n := c.nodes[0]
	n.signal(syscall.SIGHUP)
	c.await("the signal in the log", func() bool { return strings.Contains(readFile(t, n.LogFile), "SIGHUP ignored") })
	client := n.client()
	defer client.Close()
	if err := client.Ping(background(t)).Err(); err != nil {
		t.Errorf("after SIGHUP: %v", err)
	}
}

// A node that is stopped while it waits to join ends with code 0.
func TestStopWhileJoining(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1) // it does not run
	n := c.joining("n2", c.nodes[0])
	c.start(n)
	c.await("n2 asks to join", func() bool { return strings.Contains(readFile(t, n.LogFile), "not added yet") })
	n.signal(syscall.SIGTERM)
	if code := c.awaitExit(n); code != exitOK || !strings.Contains(readFile(t, n.LogFile), `"event":"stop"`) {
		t.Errorf("code %d, and %s", code, readFile(t, n.LogFile))
	}
}

// If one node cannot add the new one, the node asks the next address of --join.
func TestJoinGoesOnToTheNextAddress(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	for i, reply := range []string{"ERR max number of clients reached", "LOADING Redis is loading the dataset in memory"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				conn.Read(make([]byte, 1000))
				fmt.Fprintf(conn, "-%s\r\n", reply)
				conn.Close()
			}
		}()
		n := c.joining(fmt.Sprintf("n%d", i+2), c.nodes[0])
		n.Join = l.Addr().String() + "," + n.Join
		c.start(n)
		c.awaitReady(n)
	}
	c.awaitMembers(c.nodes[0], "n1 n2 n3")
}

// An operator may add or replace a node before the node's own request, which is then refused. The
// node must join anyway.
func TestNodeIsAddedWhileItAsks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	first := c.nodes[0]
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	n := c.joining("n2", first)
	added := sync.OnceFunc(func() { c.mustMember([]*testNode{first}, "add", "n2", n.Announced(), "--learner") })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go forward(conn, first.Addr, func(request string) {
				if strings.Contains(request, "ADD") {
					added()
				}
			})
		}
	}()
	n.Join = l.Addr().String()
	c.start(n)
	c.awaitReady(n)
	c.awaitMembers(first, "n1 n2:learner")
	if text := readFile(t, n.LogFile); !strings.Contains(text, "there is a member of this id") {
		t.Errorf("its request was not refused: %s", text)
	}
}

// forward forwards a connection to an address, after before has seen the first request.
func forward(conn net.Conn, to string, before func(request string)) {
	defer conn.Close()
	next, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer next.Close()
	go io.Copy(conn, next)
	request := make([]byte, 1000)
	for {
		count, err := conn.Read(request)
		if err != nil {
			return
		}
		before(string(request[:count]))
		if _, err := next.Write(request[:count]); err != nil {
			return
		}
	}
}
