package backup

import (
	"bufio"
	"errors"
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

func TestNodeOfAnOlderReleaseIsNamed(t *testing.T) {
	old := func() *Nodes {
		return nodeThat(t, time.Minute, func(_ string, conn net.Conn) { io.WriteString(conn, "-"+resp.ErrSyntax+"\r\n") })
	}
	if _, err := old().State(t.Context(), nil); !errors.Is(err, errOldNode) {
		t.Errorf("the state: %v", err)
	}
	if _, err := old().After(t.Context(), 1); !errors.Is(err, errOldNode) {
		t.Errorf("the log: %v", err)
	}
}
