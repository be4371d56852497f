package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/server/config"
)

// A node can also be stopped while it waits for a reply.
func TestStopDuringAJoinRequest(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		conn.Read(make([]byte, 1))
		stop()
		<-t.Context().Done()
	}()
	c := load(t, "--id", "n4", "--join", l.Addr().String(), "--command-timeout", "10m")
	_, err = newJoiner(c, "", slog.New(slog.DiscardHandler)).join(ctx, joinTimeout)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("join: %v", err)
	}
}

// TestJoinWithoutAReachableMember checks that a node that cannot join names the address that it asked, and ends.
func TestJoinWithoutAReachableMember(t *testing.T) {
	addrs := freeport.Addrs(t, 4)
	c, err := config.Load([]string{"--id", "n4", "--addr", addrs[0], "--peer-addr", addrs[1], "--announce", addrs[0] + "@1",
		"--join", addrs[2] + "," + addrs[3]}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	_, err = newJoiner(c, "", slog.New(slog.NewTextHandler(&log, nil))).join(t.Context(), 0)
	if err == nil || !strings.Contains(err.Error(), "not added within 0s: --join "+addrs[3]) || !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("it ends with %v", err)
	}
	for _, addr := range addrs[2:] {
		if !strings.Contains(log.String(), "by="+addr) {
			t.Errorf("the log does not name %s: %s", addr, &log)
		}
	}
}

// A single node gets other addresses. Then a node joins it that is also in the list of an earlier cluster.
func TestFromOneNodeToTwo(t *testing.T) {
	dir, addrs := t.TempDir(), freeport.Addrs(t, 4)
	if err := mustStart(t, onFreePorts(dir)).Close(); err != nil {
		t.Fatal(err)
	}
	first, second := addrs[0]+"@"+addrs[1], addrs[2]+"@"+addrs[3]
	n1 := mustStart(t, onFreePorts(dir, "--addr", addrs[0], "--peer-addr", addrs[1], "--announce", first, "--http-addr", ""))
	ctx, cancel := context.WithTimeout(t.Context(), await.Patience)
	defer cancel()
	hasMoved := func() (bool, error) { return n1.replica.Members().Members[0].PeerAddr == addrs[1], nil }
	if err := await.Done(ctx, "the new address in the log", hasMoved); err != nil {
		t.Fatal(err)
	}
	call(t, n1, "SET", "k", "v")
	n2, err := Start(ctx, onFreePorts(t.TempDir(), "--id", "n2", "--addr", addrs[2], "--http-addr", "",
		"--cluster", "n1="+first+",n2="+second, "--join", addrs[0]))
	if err != nil {
		t.Fatal(err)
	}
	defer n2.Kill()
	if got := call(t, n2, "GET", "k").Str; got != "v" {
		t.Errorf("k is %q", got)
	}
}
