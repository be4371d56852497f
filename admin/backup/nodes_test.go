package backup

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
)

// nodeThat returns a Source whose only node answers each command with a function.
func nodeThat(t *testing.T, timeout time.Duration, answer func(command string, conn net.Conn)) *Nodes {
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close() })
	go func() {
		r := bufio.NewReader(far)
		for request, err := resp.ReadValue(r); err == nil; request, err = resp.ReadValue(r) {
			var words []string
			for _, word := range request.Array[2:] {
				words = append(words, word.Str)
			}
			answer(strings.Join(words, " "), far)
		}
	}()
	return &Nodes{Servers: resp.Servers{Addrs: []string{"node"}}, client: resp.NewClient(near, timeout)}
}

func TestPageMayTakeLongerThanTheTimeout(t *testing.T) {
	t.Parallel()
	const timeout, pieces = 500 * time.Millisecond, 100
	node := nodeThat(t, timeout, func(command string, conn net.Conn) {
		if command == "HISTORY" {
			io.WriteString(conn, "+h\r\n")
			return
		}
		fmt.Fprintf(conn, "*3\r\n+c1\r\n:9\r\n$%d\r\n", pieces)
		ticks := time.Tick(2 * timeout / pieces)
		for range pieces {
			<-ticks
			io.WriteString(conn, "x")
		}
		io.WriteString(conn, "\r\n")
	})
	if page, err := node.After(t.Context(), 1); err != nil || len(page.Pack) != pieces || page.History != "h" {
		t.Errorf("got %+v, %v", page, err)
	}
}

func TestStateOfEachRelease(t *testing.T) {
	for _, known := range []string{"FILES ALIVE", "FILES", "STATE"} {
		node := nodeThat(t, time.Minute, func(command string, conn net.Conn) {
			if command != known {
				io.WriteString(conn, "-"+resp.ErrSyntax+"\r\n")
				return
			}
			io.WriteString(conn, "+STATE c1 16 7 8 9\r\n$4\r\nfile")
		})
		stream, err := node.State(t.Context(), nil)
		if err != nil {
			t.Fatalf("a node that knows only %s: %v", known, err)
		}
		if file, err := io.ReadAll(stream); err != nil || string(file) != "file" || stream.State.Index != 7 {
			t.Errorf("a node that knows only %s sends %q: %v", known, file, err)
		}
		stream.Close()
	}
}
