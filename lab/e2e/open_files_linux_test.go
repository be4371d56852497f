package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"redoubt/internal/await"
)

// Clients have all descriptors when the node needs one for a snapshot or a segment of its log.
func TestNodeWithoutFreeFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--snapshot-bytes", "1mb")
	c.startAll()
	n := c.nodes[0]
	client := n.client()
	defer client.Close()
	if err := client.ConfigSet(t.Context(), "maxclients", "4294967295").Err(); err == nil || !strings.Contains(err.Error(), "try with") {
		t.Errorf("more clients than files: %v", err)
	}
	n.useAllFiles(t)
	for i := range 12 {
		if err := client.Set(t.Context(), "k", strings.Repeat("x", 1500_000), 0).Err(); err != nil {
			t.Fatalf("write %d: %v", i, err)
		}
	}
}

// Probes, operators and other nodes get in, although the node needs no file by itself.
func TestPortsWithoutFreeFiles(t *testing.T) {
	t.Parallel()
	// Each port gets its own node, because a node closes clients for a moment after the shortage has ended.
	for _, port := range []string{"http", "peer", "client"} {
		t.Run(port, func(t *testing.T) {
			c := newCluster(t, 1)
			c.startAll()
			n := c.nodes[0]
			addr := map[string]string{"http": n.HTTPAddr, "peer": n.PeerAddr, "client": n.Addr}[port]
			n.useAllFiles(t)
			nc, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			nc.SetDeadline(time.Now().Add(await.Patience))
			nc.(*net.TCPConn).CloseWrite()
			if _, err := io.ReadAll(nc); errors.Is(err, os.ErrDeadlineExceeded) { // who accepts it, closes it
				t.Fatalf("the port %s accepts no connection", addr)
			}
		})
	}
}

// useAllFiles connects clients, and then lowers the node's limit below the descriptors that are in use.
func (n *testNode) useAllFiles(t *testing.T) {
	pid := n.Pid()
	var limit unix.Rlimit
	err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit)
	limit.Cur = limit.Max
	if err == nil {
		err = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil)
	}
	for i := 0; i < 100 && err == nil; i++ {
		var nc net.Conn
		if nc, err = net.Dial("tcp", n.Addr); err == nil {
			t.Cleanup(func() { nc.Close() })
			io.WriteString(nc, "PING\r\n")
			_, err = nc.Read(make([]byte, 16))
		}
	}
	open, unread := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	limit.Cur = uint64(len(open) - 10)
	if err := errors.Join(err, unread, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil)); err != nil {
		t.Fatal(err)
	}
}
