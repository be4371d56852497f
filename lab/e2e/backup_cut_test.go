package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"redoubt/admin/backup"
)

// breakingLink passes connections on to addr. It closes them when the node has sent left bytes.
func breakingLink(t *testing.T, addr string, left *atomic.Int64) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	pass := func(client net.Conn) {
		defer client.Close()
		node, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		defer node.Close()
		go func() { io.Copy(node, client); node.Close() }()
		for b := make([]byte, 4096); ; {
			n, err := node.Read(b)
			lacking := max(0, -int(left.Add(-int64(n))))
			client.Write(b[:max(0, n-lacking)])
			if err != nil || lacking > 0 {
				return
			}
		}
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go pass(client)
		}
	}()
	return l.Addr().String()
}

// The connection to the node breaks after each byte. This is no damage, and the next backup is complete.
func TestBackupWhoseConnectionBreaks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.startReady(n)
	c.set("k", "v")
	var left atomic.Int64
	link, dir, step := breakingLink(t, n.Addr, &left), t.TempDir(), 1
	if testing.Short() {
		step = 23
	}
	for length, code := 0, exitError; code != exitOK; length += step {
		place := filepath.Join(dir, fmt.Sprint(length))
		left.Store(int64(length))
		var out bytes.Buffer
		code = runProgram(t.Context(), []string{"backup", "--to", place, "--addr", link}, &out, &out)
		if code != exitOK && code != exitError {
			t.Fatalf("after %d bytes: code %d: %s", length, code, &out)
		}
		before, ok := n.status()
		if !ok {
			t.Fatalf("after %d bytes: the node shows no status", length)
		}
		if text := say(t, exitOK, "backup", "--to", place, "--addr", n.Addr); strings.Contains(text, "LOST") {
			t.Fatalf("after %d bytes: %s", length, text)
		}
		say(t, exitOK, "backup", "verify", place)
		p, _ := backup.OpenPlace(place, backup.S3Options{})
		b, err := backup.Open(t.Context(), p)
		if err != nil {
			t.Fatal(err)
		}
		replay, err := b.At(t.Context(), backup.Until{})
		check(t, err)
		// An idle node also appends entries: it logs a new limit when other programs fill its disk.
		index, hash := replay.Now().Index, fmt.Sprintf("%016x", replay.Store().Hash())
		if index < before.StateHashAt || index == before.StateHashAt && hash != before.StateHash {
			t.Fatalf("after %d bytes: the backup has state %s at entry %d, the node had %s at entry %d",
				length, hash, index, before.StateHash, before.StateHashAt)
		}
	}
}
