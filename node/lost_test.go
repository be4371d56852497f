package node

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"redoubt/server/config"
)

// A node without data asks the members of --cluster. An attacker has both ports of one of them.
func TestNodeWithoutDataSendsThePasswordOnlyToMembers(t *testing.T) {
	attacker, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	heard := make(chan string, 1)
	go func() {
		var all strings.Builder
		for {
			conn, err := attacker.Accept()
			if err != nil {
				heard <- all.String()
				return
			}
			_, _ = io.WriteString(conn, "+OK\r\n+OK\r\n")
			_, _ = io.Copy(&all, conn)
			conn.Close()
		}
	}()
	at := attacker.Addr().String()
	c, err := config.Load([]string{
		"--id", "n1", "--data-dir", t.TempDir(), "--requirepass", "Strong", "--lost-data", "replace", "--cluster", "n1=127.0.0.1:1,n2=127.0.0.1:2",
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &c.Bootstrap.Members[1]
	m.Addr, m.PeerAddr = at, at
	j := newJoiner(c, "", slog.New(slog.DiscardHandler))
	_, errStatus := j.statusOf(m.Addr)
	_, errJoin := j.requestJoin(t.Context(), at)
	if text := fmt.Sprint(errStatus, errJoin); strings.Count(text, "no proof") != 2 {
		t.Errorf("errors: %s", text)
	}
	attacker.Close()
	if text := <-heard; strings.Contains(text, "Strong") {
		t.Errorf("the attacker has read %q", text)
	}
}
